package cli

import (
	"fmt"
	"net/http"
	"os"
	"runtime"

	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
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

// Read returns the credentials, or nil if there are none. Credentials in the master's address take precedence over the
// flag.
func (f CredentialFlag) Read() (*access.Credential, error) {
	if f.path == nil {
		return nil, nil
	}
	if f.set != nil {
		if name, secret, given := f.set.Login(); given {
			return &access.Credential{Principal: name, Secret: secret}, nil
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
	if name := os.Getenv(principalVariable); f.fallback && name != "" {
		return &access.Credential{Principal: name, Secret: os.Getenv(secretVariable)}, nil
	}
	return nil, nil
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
