package cli

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// CredentialFlag is the file with the user's credentials for a cluster. There is no flag for the secret itself, since
// other users can read the command lines of processes.
type CredentialFlag struct {
	set  *flags.Set
	path *string
	// fallback means that environment variables can contain the credentials.
	fallback bool
}

// Environment variables that replace the flag. The last two are those of mesos-execute.
const (
	credentialVariable = "MESOS_CREDENTIAL"
	principalVariable  = "MESOS_PRINCIPAL"
	secretVariable     = "MESOS_SECRET"
)

func defineCredentialFlag(set *flags.Set) CredentialFlag {
	set.TakeLogin() // in --master
	return CredentialFlag{set: set, fallback: true, path: set.Path("credential", os.Getenv(credentialVariable),
		"file with the principal and secret to authenticate with (default: "+principalVariable+" and "+secretVariable+")")}
}

// A command uses the first of these credentials:
//
//  1. the one in the address of --master
//  2. the file of --credential
//  3. the one in the address of MESOS_MASTER
//  4. the file of MESOS_CREDENTIAL
//  5. MESOS_PRINCIPAL and MESOS_SECRET
//  6. a default: that of TROUPE_LOGIN, of the context, of Mesos' configuration, or of this host
//
// A default usually has all permissions, so it never replaces a credential that is rejected, incomplete or empty. Code that
// has a default calls needsDefault first.

// needsDefault reports whether the user has given no credential for the cluster. An empty one is an error: it is usually
// a variable that a script has failed to set. set contains the flags of the command; nil: there are none.
func needsDefault(set *flags.Set) (bool, error) {
	var empty []string
	if set != nil {
		flag := set.Lookup("credential")
		if _, _, inAddress := set.Login(); inAddress || flag != nil && flag.Value.String() != "" {
			return false, nil
		}
		if flag != nil && flag.Changed {
			return false, UsageError{Err: errors.New("flag --credential is empty; leave it out to use the default credential")}
		}
	}
	for _, variable := range []string{credentialVariable, principalVariable, secretVariable} {
		if value, isSet := os.LookupEnv(variable); value != "" {
			return false, nil
		} else if isSet {
			empty = append(empty, variable)
		}
	}
	if len(empty) > 0 {
		return false, UsageError{Err: fmt.Errorf("environment variable %s is empty; unset it to use the default credential", empty[0])}
	}
	return true, nil
}

// cutLogin returns a master's address without its credential, and whether it had one.
func cutLogin(address string) (plain string, hadLogin bool) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	set.TakeLogin()
	value := set.Text("master", "", "")
	err := set.Set("master", address)
	if _, _, hadLogin = set.Login(); err != nil || !hadLogin {
		return address, false
	}
	return *value, true
}

// Read returns the credentials, or nil if there are none.
func (f CredentialFlag) Read() (*access.Credential, error) {
	if f.path == nil {
		return nil, nil
	}
	if f.set != nil {
		if name, secret, given := f.set.Login(); given {
			return complete(name, secret, "the principal for the master", "the secret for the master")
		}
	}
	if *f.path != "" {
		warnings := zerolog.New(zerolog.ConsoleWriter{
			Out: os.Stderr, NoColor: !isatty.IsTerminal(os.Stderr.Fd()), PartsOrder: []string{"level", "message"},
		})
		// All users may read the file of the reader, and files on Windows have no modes.
		if *f.path == HostReaderFile || runtime.GOOS == "windows" {
			warnings = zerolog.Nop()
		}
		one, err := access.ReadCredential(*f.path, warnings)
		if err != nil {
			return nil, fmt.Errorf("flag --credential: %w", err)
		}
		return one, nil
	}
	if name, secret := os.Getenv(principalVariable), os.Getenv(secretVariable); f.fallback && name+secret != "" {
		return complete(name, secret, principalVariable, secretVariable)
	}
	return nil, nil
}

// complete returns a credential, or an error with the source of its missing half.
func complete(principal, secret, principalSource, secretSource string) (*access.Credential, error) {
	const format = "incomplete credential: %s is empty; set both the principal and the secret, or neither"
	switch {
	case principal == "":
		return nil, fmt.Errorf(format, principalSource)
	case secret == "":
		return nil, fmt.Errorf(format, secretSource)
	}
	return &access.Credential{Principal: principal, Secret: secret}, nil
}

// DefineCredentialFlag is for services other than the cluster, which must not receive the cluster's credentials. It
// only uses the flag and the given variable.
func DefineCredentialFlag(set *flags.Set, variable string) CredentialFlag {
	return CredentialFlag{set: set, path: set.Path("credential", os.Getenv(variable),
		"file with the principal and secret to authenticate with")}
}

// CredentialIn is for a service other than the one for which the command has a flag. It only uses the variable.
func CredentialIn(variable string) CredentialFlag {
	return CredentialFlag{path: new(os.Getenv(variable))}
}

// credentialTransport adds credentials to requests that have none.
type credentialTransport struct {
	credential access.Credential
	through    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (p credentialTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" {
		r = r.Clone(r.Context())
		r.SetBasicAuth(p.credential.Principal, p.credential.Secret)
	}
	return p.through.RoundTrip(r)
}

// Unwrap returns the transport without the credential.
func (p credentialTransport) Unwrap() http.RoundTripper { return p.through }

// anonymousTransport marks the client of a user who has given an empty credential, which no default may replace.
type anonymousTransport struct{ http.RoundTripper }

// WithCredential returns a client that adds the credentials to its requests. For nil, requests don't change.
func WithCredential(client *http.Client, credential *access.Credential) *http.Client {
	if credential == nil {
		return client
	}
	proved, through := *client, client.Transport
	if through == nil {
		through = http.DefaultTransport
	}
	proved.Transport = credentialTransport{*credential, through}
	return &proved
}
