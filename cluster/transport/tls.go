package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// TLS contains the names of PEM files. If it is set, all connections to the port use TLS, including HTTP.
type TLS struct {
	// Cert and Key are the node's own certificate and key. They are optional for nodes that only dial.
	Cert, Key string
	// CA contains the certificate authorities for peers, as a file or a directory of files. If it is set, nodes must
	// present certificates to each other (mutual TLS), and HTTP clients may. Otherwise, servers are verified with the
	// system's authorities, and clients aren't verified.
	CA string
	// RequireClientCert also requires certificates from HTTP clients. It requires CA.
	RequireClientCert bool
	// Unverified accepts any certificate of a server, so that connections are encrypted, but not authenticated.
	Unverified bool
	// Downgrade also accepts unencrypted connections on the same port, and uses them for peers that don't support TLS
	// yet. It is intended for the time in which a cluster moves to TLS, node by node.
	Downgrade bool
	// MinVersion and MaxVersion limit the version of TLS, as in crypto/tls. The default minimum is TLS 1.2.
	MinVersion, MaxVersion uint16
	// Ciphers contains the OpenSSL names of the allowed cipher suites up to TLS 1.2, separated by colons. Unsupported
	// ones are ignored. The default applies if none is supported.
	Ciphers string
}

// certificates contains a node's TLS settings for both directions. They are reloaded when the files change, because
// an authority may renew them every day. Nil if the node doesn't use TLS.
type certificates struct {
	files TLS
	*reload.Value[*configs]
}

// configs contains the settings from one version of the files. server is nil if the node has no certificate of its
// own.
type configs struct{ server, client *tls.Config }

func (t *TLS) load(log zerolog.Logger) (*certificates, error) {
	if t == nil {
		return nil, nil
	}
	files := *t
	latest, err := reload.New(log, files.configs, files.Cert, files.Key, files.CA)
	if err != nil {
		return nil, err
	}
	return &certificates{files, latest}, nil
}

func (c *certificates) mutual() bool { return c.files.CA != "" }

func (t *TLS) configs() (*configs, error) {
	client, err := t.dialing()
	if err != nil {
		return nil, err
	}
	c := &configs{client: client}
	switch {
	case t.RequireClientCert && t.CA == "":
		return nil, fmt.Errorf("client certificates are required, but no certificate authority is set")
	case len(client.Certificates) == 0:
		return c, nil
	}
	c.server = &tls.Config{
		MinVersion:   client.MinVersion,
		MaxVersion:   client.MaxVersion,
		Certificates: client.Certificates,
		NextProtos:   []string{framedProtocol, "http/1.1"},
		ClientCAs:    client.RootCAs,
		CipherSuites: client.CipherSuites,

		GetConfigForClient: awaitTurn,
	}
	switch {
	case t.RequireClientCert:
		c.server.ClientAuth = tls.RequireAndVerifyClientCert
	case t.CA != "":
		c.server.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return c, nil
}

// dialing returns the configuration for outgoing connections.
func (t *TLS) dialing() (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: t.Unverified, MinVersion: cmp.Or(t.MinVersion, tls.VersionTLS12), MaxVersion: t.MaxVersion}
	if config.CipherSuites, _ = ParseCiphers(t.Ciphers); len(config.CipherSuites) == 0 {
		config.CipherSuites = olderCiphers()
	}
	if t.Cert != "" || t.Key != "" {
		own, err := pemfile.KeyPair(t.Cert, t.Key)
		if err != nil {
			return nil, fmt.Errorf("load certificate %s and key %s: %w", t.Cert, t.Key, err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	if t.CA != "" {
		authorities, err := pemfile.Authorities(t.CA)
		if err != nil {
			return nil, fmt.Errorf("load certificate authorities: %w", err)
		}
		config.RootCAs = authorities
	}
	return config, nil
}

// HTTPClient returns a client for the APIs of other nodes, with the same TLS settings as the native protocol. If t is
// nil, it doesn't use TLS. Like the native protocol, it ignores proxies, because those in a daemon's environment are
// for downloads. It needs its own certificate only if the server requires one. If the caller sets DialContext of the client's
// transport, that function opens the TCP connections.
func (t *TLS) HTTPClient() (*http.Client, error) {
	certificates, err := t.load(zerolog.Nop())
	if certificates != nil {
		way := &http.Transport{MaxIdleConnsPerHost: keptConnections, IdleConnTimeout: keptTime, DialContext: dialTCP}
		way.DialTLSContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			return certificates.dialWith(ctx, way.DialContext, address, "http/1.1")
		}
		return &http.Client{Transport: way}, nil
	}
	client := &http.Client{}
	if usual, ok := http.DefaultTransport.(*http.Transport); ok { // otherwise the program has replaced it; use its own
		way := usual.Clone()
		way.MaxIdleConnsPerHost = keptConnections
		way.Proxy = nil
		client.Transport = way
	}
	return client, err
}

// keptConnections is the number of idle connections kept per master. A framework acknowledges many updates
// concurrently, and Go's default is two.
const keptConnections = 16

// keptTime is how long idle connections are kept, as without TLS. A master doesn't close those of a host with an event stream.
const keptTime = 90 * time.Second

// answerTime is the timeout for establishing a TCP connection. A kernel responds immediately, however busy its
// processes are.
const answerTime = 5 * time.Second

func dialTCP(ctx context.Context, network, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: answerTime}).DialContext(ctx, network, address)
}

// dial opens a connection for a protocol.
func (c *certificates) dial(ctx context.Context, address, protocol string) (net.Conn, error) {
	return c.dialWith(ctx, dialTCP, address, protocol)
}

func (c *certificates) dialWith(
	ctx context.Context, open func(context.Context, string, string) (net.Conn, error), address, protocol string,
) (net.Conn, error) {
	conn, err := open(ctx, "tcp", address)
	if err != nil || c == nil {
		return conn, err
	}
	config := c.Now().client.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address)
	config.NextProtos = []string{protocol}
	secure := tls.Client(conn, config)
	if err = secure.HandshakeContext(ctx); err == nil {
		return secure, nil
	}
	conn.Close()
	// Only an unencrypted response means that the peer doesn't support TLS yet. Don't downgrade for an invalid
	// certificate.
	if _, isClear := errors.AsType[tls.RecordHeaderError](err); isClear && c.files.Downgrade {
		return open(ctx, "tcp", address)
	}
	return nil, fmt.Errorf("TLS connection to %s: %w", address, err)
}

// olderCiphers returns Go's default cipher suites and two without forward secrecy, the only ones that Go and
// libprocess' default have in common. Peers that support better ones use those.
func olderCiphers() []uint16 {
	suites := []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA}
	for _, suite := range tls.CipherSuites() {
		suites = append(suites, suite.ID)
	}
	return suites
}

// ParseCiphers returns the IDs of the cipher suites up to TLS 1.2 with these OpenSSL names, separated by colons, and the
// names that are not supported.
func ParseCiphers(names string) (suites []uint16, unsupported []string) {
	known := map[string]uint16{}
	for _, id := range olderCiphers() {
		if name := tls.CipherSuiteName(id); strings.Contains(name, "_WITH_") { // otherwise it is for TLS 1.3
			known[openSSLName(name)] = id
		}
	}
	for _, name := range strings.FieldsFunc(names, func(r rune) bool { return r == ':' || r == ' ' || r == ',' }) {
		if id, ok := known[name]; ok {
			suites = append(suites, id)
		} else {
			unsupported = append(unsupported, name)
		}
	}
	return suites, unsupported
}

// openSSLName converts a standard name: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 is ECDHE-RSA-AES128-GCM-SHA256.
func openSSLName(name string) string {
	return strings.NewReplacer("TLS_RSA_WITH_", "", "TLS_", "", "_WITH_", "-", "AES_", "AES", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-").Replace(name)
}
