package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/text"
)

// defaultServiceDir returns the default directory for the state of a service or, without permissions for it, of its
// user.
func defaultServiceDir(daemon string) string {
	home, err := os.UserHomeDir()
	if os.Getuid() == 0 || err != nil {
		return filepath.Join("/var/lib/troupe", daemon)
	}
	return filepath.Join(home, ".local", "state", "troupe", daemon)
}

// defaultServiceSettings returns the settings directory of the original packages. It is only used if the program has
// the original's name. Otherwise a test run could join the host's existing cluster of instances.
func defaultServiceSettings(daemon, program string) string {
	if filepath.Base(program) == daemon {
		return filepath.Join("/etc", daemon, "conf")
	}
	return ""
}

// olderVariables maps deprecated variables to flags.
var olderVariables = map[string]string{
	"MESOSPHERE_HTTP_CREDENTIALS": "http_credentials",
	"MESOSPHERE_KEYSTORE_PATH":    "ssl_keystore_path",
	"MESOSPHERE_KEYSTORE_PASS":    "ssl_keystore_password",
}

// complete sets flags that are not on the command line: --x of Marathon from MARATHON_X, from the file x in --conf_dir,
// or from the configuration file. The error contains all invalid values.
func (f *serviceFlags) complete(environ []string) error {
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		flagName, ours := strings.CutPrefix(name, strings.ToUpper(f.daemon)+"_")
		if other := olderVariables[name]; other != "" {
			flagName, ours = other, true
		}
		flag := f.set.Lookup(strings.ToLower(flagName))
		if !ours || flag == nil {
			continue
		}
		if value == "" {
			value = flag.NoOptDefVal // MARATHON_DISABLE_HTTP= means --disable_http.
		}
		if err := f.set.SetFrom("environment variable "+name, flag.Name, value); err != nil {
			return err
		}
	}
	if f.settings != "" {
		if err := f.readFiles(f.settings); err != nil {
			return err
		}
	}
	_, err := f.set.Complete(nil, f.config...)
	return err
}

func (f *serviceFlags) readFiles(folder string) error {
	files := hostSettings{daemon: f.daemon}
	if err := files.readFolder(folder); err != nil {
		return fmt.Errorf("flag --conf_dir: %w", err)
	}
	var wrong []error
	for _, setting := range files.flags {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(setting, "--"), "=")
		flag := f.set.Lookup(name)
		if flag == nil {
			wrong = append(wrong, fmt.Errorf("%s is not a flag; move the file away", filepath.Join(folder, name)))
			continue
		}
		if !hasValue {
			value = flag.NoOptDefVal
		}
		wrong = append(wrong, f.set.SetFrom(filepath.Join(folder, name), flag.Name, value))
	}
	return errors.Join(wrong...)
}

func (f *serviceFlags) readSecret() error {
	if f.secretFile == "" {
		return nil
	}
	content, err := text.ReadFile(f.secretFile)
	f.options.HTTP.Secret = text.Trim(content)
	return inFlag("mesos_authentication_secret_file", access.WithoutSecret(err))
}

// shown returns the flags for /v2/info. Clients expect numbers and booleans if the defaults have these types.
func (f *serviceFlags) shown() map[string]any {
	texts, values := f.set.Values(), map[string]any{}
	f.set.VisitAll(func(flag *pflag.Flag) {
		text := zookeeper.Hide(texts[flag.Name])
		if text == "" && !flag.Changed || strings.HasPrefix(flag.Name, "disable_") || flag.Name == "help" {
			return
		}
		values[flag.Name] = text
		var standard, value any
		if json.Unmarshal([]byte(flag.DefValue), &standard) == nil && json.Unmarshal([]byte(text), &value) == nil {
			values[flag.Name] = value
		}
	})
	return values
}

// serviceHeader returns a header that identifies the daemon, so that its absence can be reported. Daemons that run as
// tasks have none, since their framework replaces them, possibly on another host.
func serviceHeader(parts ...string) map[string]string {
	if isTask() {
		return nil
	}
	return map[string]string{calls.ServiceHeader: strings.Join(parts, " ")}
}

func isTask() bool { return os.Getenv("MESOS_SANDBOX") != "" }

// hostname returns the name of this machine, or the given alternative.
func hostname(otherwise string) string {
	if name, err := os.Hostname(); err == nil {
		return name
	}
	return otherwise
}

// serviceGuard configures access to the API.
type serviceGuard struct {
	group              access.Group
	credentials, realm string
	readers            string // in the format of credentials
	byMasters          bool
}

func (f *serviceGuard) define(set *flags.Set) {
	defer set.Section("API")()
	set.TextVar(&f.credentials, "http_credentials",
		"credentials that API clients must provide: user:password (default: MESOSPHERE_HTTP_CREDENTIALS)")
	set.TextVar(&f.readers, "http_readonly_credentials",
		"credentials for read-only API access: user:password; requires --http_credentials")
	set.BoolVar(&f.byMasters, "http_master_credentials", "also accept the credentials that the leading master accepts, with the permissions in its ACLs")
	set.TextVar(&f.realm, "http_realm", "authentication realm that browsers show")
	set.Secret("http_credentials", "http_readonly_credentials")
}

// guard requires credentials from clients if any are configured, and determines who has read-only access. Standby
// instances forward the clients' credentials. own is the credential for the master, which forwards requests of its users
// with tokens for this principal; nil: there is none.
func (f *serviceGuard) guard(own *access.Credential) (api gateway.Config, err error) {
	var accepted []access.Authenticator
	switch {
	case f.credentials != "":
		var basic realm
		if basic, api.Reader, err = f.basic(); err != nil {
			return api, err
		}
		accepted = append(accepted, basic)
	case f.readers != "":
		return api, errors.New("flag --http_readonly_credentials requires --http_credentials; without it, anyone could make changes")
	case !f.byMasters:
		return api, nil
	}
	if own != nil && own.Secret != "" {
		accepted = append(accepted, access.NewServiceTokens(own.Secret))
	}
	api.Access = &access.Guard{Group: f.group, Authenticators: map[access.Realm][]access.Authenticator{access.Marathon: accepted}}
	return api, nil
}

// basic returns the authenticator for the credentials in the flags, and the user who may only read.
func (f *serviceGuard) basic() (basic realm, reader string, err error) {
	user, err := login("http_credentials", f.credentials)
	if err != nil {
		return basic, "", err
	}
	known := []access.Credential{user}
	if f.readers != "" {
		one, err := login("http_readonly_credentials", f.readers)
		if err != nil {
			return basic, "", err
		}
		if reader = one.Principal; reader == user.Principal {
			return basic, "", errors.New("flag --http_readonly_credentials: expected a different user than in --http_credentials")
		}
		known = append(known, one)
	}
	if strings.ContainsFunc(f.realm, func(c rune) bool { return c == '"' || c == '\\' || !unicode.IsPrint(c) }) {
		return basic, "", errors.New("flag --http_realm: expected text without quotation marks and backslashes")
	}
	credentials := access.NewCredentials(known...)
	credentials.AddBalancers(func(principal string) bool { return principal == user.Principal })
	return realm{access.Basic{Credentials: credentials}, f.realm}, reader, nil
}

// login parses a flag with user:password.
func login(flag, value string) (access.Credential, error) {
	user, password, found := strings.Cut(value, ":")
	if !found || user == "" || password == "" {
		return access.Credential{}, fmt.Errorf("flag --%s: expected user:password", flag)
	}
	return access.Credential{Principal: user, Secret: password}, nil
}

// realm is HTTP basic authentication with a custom realm name.
type realm struct {
	access.Basic
	name string
}

func (r realm) Challenge(_ string, cause error) string { return r.Basic.Challenge(r.name, cause) }
