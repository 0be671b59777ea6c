package daemon

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/mail"
	"net/url"
	"os"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/certificates"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/network"
	"github.com/troupe-project/troupe/messages/egress"
)

// acmeFlags configure how Marathon orders certificates for domains.
type acmeFlags struct {
	directory, authority, resolver string
	email, bindingID, bindingFile  string
	challengePort                  uint16
}

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

func (f *acmeFlags) define(set *flags.Set) {
	defer set.Section("Certificates for domains")()
	f.directory, f.challengePort = letsEncrypt, 80
	set.TextVar(&f.directory, "acme_directory", "URL of the ACME server, whose terms you accept by giving an app a domain; empty: plain HTTP")
	set.TextVar(&f.email, "acme_email", "contact address for the account at the ACME server")
	set.TextVar(&f.bindingID, "acme_eab_key_id", "key ID for external account binding, which some ACME servers require")
	set.PathVar(&f.bindingFile, "acme_eab_key_file", "file with the HMAC key for external account binding, in Base64")
	set.PathVar(&f.authority, "acme_ca_file", "CA certificates (PEM) to verify the ACME server with (default: the system's)")
	set.TextVar(&f.resolver, "acme_resolver", "name server, as host:port, for the check of a domain before its order (default: the system's)")
	set.Uint16Var(&f.challengePort, "acme_http_port", "port at which the ACME server requests challenges")
}

func (f *acmeFlags) check() error {
	directory, err := url.Parse(f.directory)
	_, _, wrongResolver := net.SplitHostPort(f.resolver)
	_, wrongAuthority := f.client()
	_, wrongBinding := f.bindingKey()
	contact, wrongContact := mail.ParseAddress(f.email)
	return errors.Join(wrongAuthority, wrongBinding,
		when(f.email != "" && (wrongContact != nil || contact.Address != f.email), "flag --acme_email=%s: expected one address, such as ops@example.com", f.email),
		when((f.bindingID == "") != (f.bindingFile == ""), "flags --acme_eab_key_id and --acme_eab_key_file must be used together"),
		when(f.directory != "" && (err != nil || directory.Scheme != "https" || directory.Host == ""), "flag --acme_directory=%s: expected https://host/path", f.directory),
		when(f.resolver != "" && wrongResolver != nil, "flag --acme_resolver=%s: expected host:port", f.resolver))
}

// bindingKey returns the key for external account binding in Base64 for URLs; empty if there is none.
func (f *acmeFlags) bindingKey() (string, error) {
	if f.bindingFile == "" {
		return "", nil
	}
	content, err := os.ReadFile(f.bindingFile)
	if err != nil {
		return "", inFlag("acme_eab_key_file", err)
	}
	key := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(strings.TrimSpace(string(content)), "="))
	if decoded, err := base64.RawURLEncoding.DecodeString(key); err != nil || len(decoded) == 0 {
		return "", fmt.Errorf("flag --acme_eab_key_file: expected only a key in Base64 in %s", f.bindingFile)
	}
	return key, nil
}

func (f *acmeFlags) client() (*http.Client, error) {
	return clientTrusting("acme_ca_file", f.authority)
}

// certifier returns the adapter for the current term of a service.
func (f *acmeFlags) certifier(s *service) (*certificates.Adapter, error) {
	client, err := f.client()
	if err != nil {
		return nil, err
	}
	bindingKey, err := f.bindingKey()
	if err != nil {
		return nil, err
	}
	resolver := net.DefaultResolver
	if f.resolver != "" {
		resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, f.resolver)
		}}
	}
	return certificates.New(s.term, certificates.Config{
		Egress: egress.Policy{IsContainer: network.LeadsToContainer}, Email: f.email, BindingID: f.bindingID, BindingKey: bindingKey,
		Store: s.secrets(), Directory: f.directory, Client: client, Resolver: resolver, ChallengePort: f.challengePort, Log: s.log,
	}), nil
}

// secrets returns the service's client for the secrets of the masters.
func (s *service) secrets() secretstore.Client {
	client := s.options.HTTP.Client
	if secret := s.options.HTTP.Secret; secret != "" {
		client = cli.WithCredential(client, &access.Credential{Principal: s.options.Info.GetPrincipal(), Secret: secret})
	}
	return secretstore.Client{HTTP: client, Leader: func(ctx context.Context) (string, error) {
		leader, err := s.master.Leader(ctx, s.way)
		return leader.Scheme + "://" + leader.Address, err
	}}
}
