package daemon

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/rs/zerolog"

	clusterapi "github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/pemfile"
)

// serviceListen configures the API's listeners: HTTP, HTTPS with a keystore, or both.
type serviceListen struct {
	address, hostname  string
	port               uint16
	withoutHTTP        bool
	secureAddress      string
	securePort         uint16
	keystore, password string
}

func (l *serviceListen) define(set *flags.Set) {
	defer set.Section("API")()
	l.port, l.securePort = cmp.Or(l.port, 8080), cmp.Or(l.securePort, 8443)
	set.TextVar(&l.address, "http_address", "address to listen on (default: "+loopbackIP+")")
	set.Uint16Var(&l.port, "http_port", "API port")
	set.BoolVar(&l.withoutHTTP, "disable_http", "disable HTTP, and serve HTTPS only")
	set.TextVar(&l.secureAddress, "https_address", "address to listen on for HTTPS (default: --http_address)")
	set.Uint16Var(&l.securePort, "https_port", "HTTPS port of the API, with --ssl_keystore_path")
	set.TextVar(&l.keystore, "ssl_keystore_path", "file with this host's certificate and key: a Java keystore, PKCS #12 or PEM")
	set.TextVar(&l.password, "ssl_keystore_password", "password of the keystore and of its key")
	set.TextVar(&l.hostname, "hostname", "hostname that clients use for this instance (default: the hostname)")
	set.Secret("ssl_keystore_password")
	// The other daemons use this name.
	set.Alias("port", "http_port")
	set.Alias("ip", "http_address")
}

// apiAddress contains the addresses of the API.
type apiAddress struct {
	listeners []net.Listener
	// address is advertised to clients and other instances; secure means that it uses HTTPS.
	address string
	secure  bool
	// peers is the TLS configuration for requests to other instances; nil without TLS.
	peers *tls.Config
	// names are those in the certificate.
	names []string
}

func (l *serviceListen) listen() (*apiAddress, error) {
	if l.withoutHTTP && l.keystore == "" {
		return nil, errors.New("flag --disable_http requires --ssl_keystore_path")
	}
	e := &apiAddress{secure: l.withoutHTTP}
	if !l.withoutHTTP {
		listener, err := listenFor("http", l.address, l.port)
		if err != nil {
			return nil, err
		}
		e.listeners = append(e.listeners, listener)
	}
	if l.keystore != "" {
		if err := l.openSecure(e); err != nil {
			e.close()
			return nil, err
		}
	}
	advertised := e.listeners[0]
	if isLoopback(advertised) && !isLoopback(e.listeners[len(e.listeners)-1]) { // Other hosts can only use HTTPS.
		advertised, e.secure = e.listeners[1], true
	}
	if !e.secure {
		e.peers = nil
	}
	e.address = l.knownAddress(advertised)
	return e, nil
}

func isLoopback(listener net.Listener) bool { return listener.Addr().(*net.TCPAddr).IP.IsLoopback() }

func (l *serviceListen) openSecure(e *apiAddress) error {
	certificate, err := readKeystore(l.keystore, l.password)
	if err != nil {
		return fmt.Errorf("flag --ssl_keystore_path: %w", err)
	}
	address := cmp.Or(l.secureAddress, l.address)
	listener, err := listenFor("https", address, l.securePort)
	if err != nil {
		return err
	}
	e.listeners = append(e.listeners, tls.NewListener(listener, &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*certificate}, NextProtos: []string{"http/1.1"},
	}))
	e.names = certifiedNames(certificate)
	e.peers = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted(certificate)}
	return nil
}

// trusted returns the system's CA certificates and those in this host's certificate chain, which other instances use as
// well.
func trusted(own *tls.Certificate) *x509.CertPool {
	pool := pemfile.SystemAuthorities()
	for _, link := range own.Certificate {
		if certificate, err := x509.ParseCertificate(link); err == nil {
			pool.AddCert(certificate)
		}
	}
	return pool
}

func listenFor(scheme, address string, port uint16) (net.Listener, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(address, strconv.Itoa(int(port))))
	if err != nil {
		return nil, &listenError{"the API", err, fmt.Sprintf("--%s_port and --%[1]s_address", scheme)}
	}
	return listener, nil
}

// listenError reports a port in use, or an address that this host doesn't have.
type listenError struct {
	what  string
	err   error
	flags string // flags for this address
}

func (e *listenError) Error() string {
	return fmt.Sprintf("%s can't listen: %v; change %s", e.what, e.err, e.flags)
}
func (e *listenError) Unwrap() error { return e.err }

// knownAddress returns the address of the API for clients.
func (l *serviceListen) knownAddress(listener net.Listener) string {
	host := cmp.Or(l.hostname, l.address)
	if name, err := os.Hostname(); host == "" && err == nil {
		host = name
	}
	return net.JoinHostPort(host, strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
}

func (e *apiAddress) url() string {
	if e.secure {
		return "https://" + e.address
	}
	return "http://" + e.address
}

func (e *apiAddress) close() {
	for _, listener := range e.listeners {
		listener.Close()
	}
}

// serve answers requests until the returned function is called.
func (e *apiAddress) serve(handler http.Handler, logger zerolog.Logger) (stop func()) {
	server := clusterapi.Server(handler)
	server.ErrorLog = log.New(serverLog{logger}, "", 0)
	for _, listener := range e.listeners {
		go func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				logger.Error().Err(err).Msg("API stopped")
			}
		}()
	}
	return func() { server.Close() }
}

// serverLog receives the errors of an HTTP server.
type serverLog struct{ log zerolog.Logger }

func (s serverLog) Write(line []byte) (int, error) {
	message, level := strings.TrimSpace(string(line)), zerolog.ErrorLevel
	// Standbys watch the leader through connections on which they send nothing; see election.AwaitDeath.
	if strings.HasPrefix(message, "http: TLS handshake error") {
		level = zerolog.DebugLevel
	}
	s.log.WithLevel(level).Str("error", message).Msg("failed to serve a client")
	return len(line), nil
}
