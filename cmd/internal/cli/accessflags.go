package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/tunnel"
)

// AccessFlags configure the HTTP connections of a command, with the same TLS flags and environment variables as the
// daemons.
type AccessFlags struct {
	set                       *flags.Set
	enabled                   *bool
	keyFile, certFile, caFile *string
	ssh                       *string
	credential                CredentialFlag
	withoutProxy              bool
}

// WithoutProxy is for daemons, which belong to the cluster's network. A proxy in their environment is for downloads.
func (f AccessFlags) WithoutProxy() AccessFlags {
	f.withoutProxy = true
	return f
}

// DefineAccessFlags defines the --ssl flags of a command.
func DefineAccessFlags(set *flags.Set) AccessFlags {
	defer set.Section("Cluster connection")()
	set.Gather(nil) // Access reports the errors
	ssh := set.Text(sshFlag, "", "connect through SSH to one of these hosts")
	set.Lookup(sshFlag).Hidden = true // Contexts set it.
	return AccessFlags{
		set: set, credential: defineCredentialFlag(set), ssh: ssh,
		enabled:  set.Bool("ssl_enabled", TLSSwitchedOn("ENABLED"), "connect over TLS; implied by the other --ssl flags"),
		caFile:   set.Text("ssl_ca_file", TLSAuthorities(), "CA certificates (PEM) to verify the cluster with: a file or directory (default: the system's)"),
		certFile: set.Text("ssl_cert_file", TLSVariable("CERT_FILE"), "client certificate chain (PEM)"),
		keyFile:  set.Text("ssl_key_file", TLSVariable("KEY_FILE"), "private key (PEM) of the client certificate"),
	}
}

// Credential returns the configured credential; nil: there is none.
func (f AccessFlags) Credential() (*access.Credential, error) { return f.credential.Read() }

// Access contains the HTTP client for all nodes of a cluster.
type Access struct {
	Scheme string
	Client *http.Client // without its own timeout
}

// Access returns the configured client. It returns an error if any flag of the command is invalid.
func (f AccessFlags) Access() (Access, error) {
	if err := f.set.Refused(); err != nil {
		return Access{}, UsageError{Err: err}
	}
	scheme, files := "https", &transport.TLS{Cert: *f.certFile, Key: *f.keyFile, CA: *f.caFile}
	authority := annotation(f.set, authorityKey)
	if !*f.enabled && authority == "" && *files == (transport.TLS{}) {
		scheme, files = "http", nil
	}
	if files != nil {
		files.Unverified = TrustsAllServers()
	}
	if err := errors.Join(CheckTLSVariables(), CheckKeyPair(*f.keyFile, *f.certFile)); err != nil {
		return Access{}, UsageError{Err: err}
	}
	client, err := files.HTTPClient()
	if err != nil {
		return Access{}, err
	}
	if direct, ok := client.Transport.(*http.Transport); ok && !f.withoutProxy {
		if err := f.route(direct); err != nil {
			return Access{}, err
		}
	}
	if direct, ok := client.Transport.(*http.Transport); ok && authority != "" && *f.caFile == "" {
		if err := f.trustOnly(direct, authority); err != nil {
			return Access{}, err
		}
	}
	credential, err := f.credential.Read()
	if err != nil {
		return Access{}, UsageError{Err: err}
	}
	if _, isEmpty := needsDefault(f.set); credential == nil && isEmpty != nil {
		client = &http.Client{Transport: anonymousTransport{cmp.Or(client.Transport, http.DefaultTransport)}}
	}
	return Access{scheme, WithCredential(client, credential)}, nil
}

// route makes a transport connect through SSH, or to public addresses, or else through the proxy in the environment.
func (f AccessFlags) route(direct *http.Transport) error {
	direct.MaxIdleConnsPerHost, direct.MaxIdleConns = 2*Parallel, 0 // A step can read two streams.
	if destinations := SplitList(*f.ssh); len(destinations) > 0 {
		through, err := tunnel.To(destinations)
		if err != nil {
			return withStatus(StatusUnreachable, err)
		}
		direct.DialContext = through.Dial
	} else if pairs := annotation(f.set, publicSetting); pairs != "" {
		public, err := clienttoken.ParsePublicAddresses(pairs)
		if err != nil {
			return fmt.Errorf("setting --public of the context or login: %w", err)
		}
		direct.DialContext = (&natDialer{public: public}).dial
	} else if direct.DialTLSContext == nil {
		direct.Proxy = http.ProxyFromEnvironment
	}
	return nil
}

// SwitchedOff reports whether a boolean environment variable of libprocess is set to false.
func SwitchedOff(variable string) bool { return isBool(os.Getenv(variable), false) }

func isBool(text string, wanted bool) bool {
	value, err := strconv.ParseBool(text)
	return err == nil && value == wanted
}

// CheckKeyPair returns an error if only one of key and certificate is set.
func CheckKeyPair(keyFile, certFile string) error {
	if (keyFile == "") != (certFile == "") {
		return fmt.Errorf("flags --ssl_key_file and --ssl_cert_file must be used together")
	}
	return nil
}

// Prefixes of libprocess' TLS variables. Mesos reads both.
const (
	tlsPrefix           = "LIBPROCESS_SSL_"
	deprecatedTLSPrefix = "SSL_"
)

// tlsVariables are the supported TLS variables of libprocess, without their prefix. The value is true for booleans.
var tlsVariables = map[string]bool{
	"KEY_FILE": false, "CERT_FILE": false, "CA_FILE": false, "CA_DIR": false, "CIPHERS": false,
	"ENABLED": true, "SUPPORT_DOWNGRADE": true, "REQUIRE_CLIENT_CERT": true, "REQUIRE_CERT": true,
	"ENABLE_TLS_V1_2": true, "ENABLE_TLS_V1_3": true, "VERIFY_SERVER_CERT": true, "VERIFY_CERT": true,
}

// fixedTLS contains the TLS variables of libprocess without an effect, and the value that describes Troupe.
var fixedTLS = []struct{ name, value, reason string }{
	{"ENABLE_SSL_V3", "false", "the lowest supported version is TLS 1.2"},
	{"ENABLE_TLS_V1_0", "false", "the lowest supported version is TLS 1.2"},
	{"ENABLE_TLS_V1_1", "false", "the lowest supported version is TLS 1.2"},
	{"VERIFY_DEPTH", "", "the length of certificate chains isn't limited"},
	{"VERIFICATION_DEPTH", "", "the length of certificate chains isn't limited"},
	{"VERIFY_IPADD", "true", "IP addresses in certificates are always accepted"},
	{"HOSTNAME_VALIDATION_SCHEME", "openssl", "hostnames are always verified without reverse lookups"},
	{"ECDH_CURVE", "auto", "curves are selected automatically"},
	{"ECDH_CURVES", "auto", "curves are selected automatically"},
}

// IgnoredTLSVariables returns the TLS variables in the environment whose values have no effect, each with the reason.
func IgnoredTLSVariables() (names, reasons []string) {
	if TLSSwitchedOff("ENABLED") {
		for _, name := range slices.Sorted(maps.Keys(tlsVariables)) {
			if name != "ENABLED" && os.Getenv(tlsPrefix+name) != "" {
				names, reasons = append(names, tlsPrefix+name), append(reasons, "TLS is disabled by "+tlsPrefix+"ENABLED")
			}
		}
	}
	for _, fixed := range fixedTLS {
		value := TLSVariable(fixed.name)
		on, err := strconv.ParseBool(value)
		if value != "" && value != fixed.value && (err != nil || strconv.FormatBool(on) != fixed.value) {
			names, reasons = append(names, tlsPrefix+fixed.name), append(reasons, fixed.reason)
		}
	}
	if TLSVariable("CA_FILE") != "" && TLSVariable("CA_DIR") != "" {
		names, reasons = append(names, tlsPrefix+"CA_DIR"), append(reasons, "LIBPROCESS_SSL_CA_FILE is also set")
	}
	return names, reasons
}

// TrustsAllServers reports whether a variable disables the verification of servers. In Mesos, this is the default.
func TrustsAllServers() bool {
	return TLSSwitchedOff("VERIFY_SERVER_CERT") || TLSSwitchedOff("VERIFY_CERT")
}

// IsTLSVariable reports whether an environment variable is a known TLS variable of libprocess.
func IsTLSVariable(variable string) bool {
	name, ok := strings.CutPrefix(variable, tlsPrefix)
	_, supported := tlsVariables[name]
	return ok && (supported ||
		slices.ContainsFunc(fixedTLS, func(fixed struct{ name, value, reason string }) bool { return fixed.name == name }))
}

// TLSVariable returns the value of a TLS variable of libprocess, such as LIBPROCESS_SSL_KEY_FILE for "KEY_FILE". As in
// Mesos, LIBPROCESS_SSL_ENABLED=false disables the others.
func TLSVariable(name string) string {
	if name != "ENABLED" && TLSSwitchedOff("ENABLED") {
		return ""
	}
	if value := os.Getenv(tlsPrefix + name); value != "" || !deprecatedCounts(name) {
		return value
	}
	return os.Getenv(deprecatedTLSPrefix + name)
}

// TLSAuthorities returns the file or directory with CA certificates in the variables of libprocess.
func TLSAuthorities() string { return cmp.Or(TLSVariable("CA_FILE"), TLSVariable("CA_DIR")) }

// CheckTLSVariables returns an error for boolean TLS variables with other values. Otherwise, LIBPROCESS_SSL_ENABLED=yes
// would result in unencrypted connections.
func CheckTLSVariables() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(tlsVariables)) {
		if value := TLSVariable(name); value != "" && tlsVariables[name] {
			if _, err := strconv.ParseBool(value); err != nil {
				errs = append(errs, fmt.Errorf("%s%s=%s in the environment: expected true or false", tlsPrefix, name, value))
			}
		}
	}
	return errors.Join(errs...)
}

// TLSSwitchedOn reads a boolean TLS variable of libprocess.
func TLSSwitchedOn(name string) bool { return isBool(TLSVariable(name), true) }

// TLSSwitchedOff reports whether a boolean TLS variable of libprocess is set to false.
func TLSSwitchedOff(name string) bool { return isBool(TLSVariable(name), false) }

// deprecatedCounts reports whether a variable without the prefix LIBPROCESS_ is meant for libprocess. Other programs
// have variables with such names, too: for OpenSSL and Go, SSL_CERT_FILE contains the system's authorities. As in Mesos,
// they require that TLS is enabled by a variable, and a certificate also requires a key.
func deprecatedCounts(name string) bool {
	switch name {
	case "ENABLED":
		return true
	case "CERT_FILE":
		return TLSVariable("KEY_FILE") != ""
	}
	return TLSSwitchedOn("ENABLED")
}

// DeprecatedTLSVariables returns the variables without the prefix LIBPROCESS_ that have an effect, with their current
// names.
func DeprecatedTLSVariables() (deprecated, current []string) {
	for _, name := range slices.Sorted(maps.Keys(tlsVariables)) {
		if os.Getenv(tlsPrefix+name) == "" && TLSVariable(name) != "" {
			deprecated, current = append(deprecated, deprecatedTLSPrefix+name), append(current, tlsPrefix+name)
		}
	}
	return deprecated, current
}
