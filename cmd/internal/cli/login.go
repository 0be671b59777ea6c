package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// This file connects with the line that `troupe invite --client` prints.

// loginVariable contains that line. A command uses it without writing a file.
const loginVariable = "TROUPE_LOGIN"

// MasterFlags and AccessFlags share only their set of flags. Results of Find that have no flag are therefore annotations of --master, with
// these keys and publicSetting.
const (
	// nameKey is for the name of the cluster.
	nameKey = "name"
	// authorityKey is for the CA certificate of a login, in PEM.
	authorityKey = "authority"
)

func (p MasterFlags) annotate(key, value string) {
	_ = p.set.SetAnnotation("master", key, []string{value}) // The flag exists.
}

func annotation(set *flags.Set, key string) string {
	if flag := set.Lookup("master"); flag != nil {
		return strings.Join(flag.Annotations[key], "")
	}
	return ""
}

// inLogin selects the cluster of a login.
func (p MasterFlags) inLogin(line string) error {
	login, err := clienttoken.ParseLogin(line)
	if err != nil {
		return fmt.Errorf("environment variable %s: %w", loginVariable, err)
	}
	for flag := range login.Settings {
		if !slices.Contains(ContextFlags, flag) {
			return fmt.Errorf("environment variable %s: unknown flag --%s; correct it, or upgrade troupe", loginVariable, Printable(flag))
		}
	}
	contexts, err := ReadContexts()
	if err != nil {
		return err
	}
	current, hasContext := contexts.Contexts[contexts.Current]
	authority, _ := os.ReadFile(current["ssl_ca_file"]) // A context without TLS has no such file.
	if bytes.Equal(bytes.TrimSpace(authority), bytes.TrimSpace(login.Authority)) {
		maps.Copy(login.Settings, current)
	} else if hasContext && !target.OnlyReads.Load() {
		return Refused(fmt.Errorf("%s is for the cluster %s, but the current context %s is another cluster; nothing was changed. "+
			"Unset the variable, select a cluster with --context, or run `troupe context remove %[3]s`", loginVariable, Printable(login.Name), Printable(contexts.Current)))
	}
	delete(login.Settings, "credential")
	login.Settings["master"], _ = cutLogin(login.Settings["master"])
	if err := p.apply(login.Settings); err != nil {
		return fmt.Errorf("environment variable %s: %w", loginVariable, err)
	}
	p.annotate(authorityKey, string(login.Authority))
	p.annotate(nameKey, login.Name+" (from "+loginVariable+")")
	if *p.defaultCredential, err = needsDefault(p.set); *p.defaultCredential {
		principal, secret, _ := strings.Cut(strings.TrimSpace(string(login.Credential)), " ")
		p.set.SetLogin(principal, secret)
	}
	return err
}

// trustOnly makes a transport verify servers with a CA certificate that isn't in a file.
func (f AccessFlags) trustOnly(direct *http.Transport, authority string) error {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(authority)) // The token's certificate is valid.
	direct.DialTLSContext, direct.TLSClientConfig = nil, config
	if *f.certFile == "" {
		return nil
	}
	own, err := pemfile.KeyPair(*f.certFile, *f.keyFile)
	config.Certificates = []tls.Certificate{own}
	return err
}

// natDialer connects to the public addresses of hosts. Requests keep the cluster's addresses, so TLS verifies those.
type natDialer struct {
	public clienttoken.PublicAddresses
	// direct contains the hosts that have responded only at their private address, because the client is inside their network.
	direct sync.Map
}

func (d *natDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: ToolTimeout/2 - 100*time.Millisecond} // Both attempts end before the request does.
	host, port, _ := net.SplitHostPort(address)                         // The dialer reports an invalid address.
	if _, isDirect := d.direct.Load(host); isDirect {
		return dialer.DialContext(ctx, network, address)
	}
	failure := fmt.Errorf("the login has no public address for %s; if the host is new, repeat `troupe invite --client`", host)
	if public := d.public[host]; public != "" {
		connection, err := dialer.DialContext(ctx, network, net.JoinHostPort(public, port))
		if err == nil {
			return connection, nil
		}
		failure = err
	}
	connection, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, fmt.Errorf("%w; %w", failure, err)
	}
	d.direct.Store(host, true)
	return connection, nil
}
