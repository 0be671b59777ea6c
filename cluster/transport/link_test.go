package transport_test

import (
	"bufio"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/wire"
)

// carrier is a peer that passes received messages to the test.
type carrier struct {
	carried chan proto.Message
	closed  chan error
}

func (c carrier) Carry(_ string, message proto.Message) { c.carried <- message }
func (c carrier) Closed(cause error)                    { c.closed <- cause }

func linked(t *testing.T, n *node, kind string) (*transport.Link, carrier) {
	t.Helper()
	c := carrier{make(chan proto.Message, 10), make(chan error, 1)}
	link, err := n.wire.Link(transport.Peer{Address: "127.0.0.1:9", Kind: kind}, c)
	if err != nil {
		t.Fatal(err)
	}
	return link, c
}

// For actors, a peer with another protocol behaves like a node: they exchange messages with it, watch it, and are
// notified when it disconnects.
func TestLinkedPeer(t *testing.T) {
	n := begin(t)
	link, peer := linked(t, n, "agent")
	if err := link.Deliver("echo", "somebody", text("hello")); err != nil {
		t.Fatal(err)
	}
	if got := <-peer.carried; word(got) != "hello" {
		t.Errorf("the answer is %v", got)
	}
	somebody := actors.PID{Name: "somebody", Address: "127.0.0.1:9", Incarnation: link.Peer().Incarnation}
	n.messenger.Watch(somebody)
	link.Close(errors.New("the end"))
	n.expectDisconnected(somebody)
	if err := link.Deliver("echo", "somebody", text("hello")); !errors.Is(err, transport.ErrLinkOver) {
		t.Errorf("after the end: %v", err)
	}
	n.messenger.Watch(somebody)
	n.expectDisconnected(somebody)
}

func TestRulesForLinkedPeers(t *testing.T) {
	n := begin(t, func(s *setting) {
		s.Allow = []transport.Rule{{From: "agent", To: []string{"echo"}, Messages: []string{"troupe.wire.PongAgent"}}}
	})
	link, _ := linked(t, n, "agent")
	for to, message := range map[string]proto.Message{"echo": text("hello"), "fragile": &wire.PongAgent{}} {
		if err := link.Deliver(to, "somebody", message); err == nil {
			t.Errorf("%s gets a %T", to, message)
		}
	}
	if err := link.Deliver("echo", "some body", &wire.PongAgent{}); err == nil {
		t.Error("a sender with an invalid actor name was accepted")
	}
	if err := link.Deliver("echo", "somebody", &wire.PongAgent{}); err != nil {
		t.Error(err)
	}
}

// Messages for one leader must not be mistaken for messages for the next one, in either direction.
func TestLinksEndWithTerm(t *testing.T) {
	n := begin(t)
	n.wire.Lead("", 1)
	_, peer := linked(t, n, "agent")
	n.wire.Lead("", 2)
	select {
	case <-peer.closed:
	case <-time.After(patience):
		t.Error("the link still exists after the end of the term")
	}
}

// The peer of a link takes the end of its connection for the loss of its master, however long it has been idle.
func TestIdleConnectionsOfLinkedPeersAreKept(t *testing.T) {
	hosttest.Long(t)
	t.Parallel()
	n := begin(t, func(s *setting) {
		s.Limits.Greeting, s.Limits.Idle = short, short
		s.web = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/master/message" {
				transport.Linked(r.Context())
			}
		})
	})
	const message, question = "POST /master/message HTTP/1.1\r\nHost: a\r\n\r\n", "GET /health HTTP/1.1\r\nHost: a\r\n\r\n"
	peer, other := from(t, n, "127.0.0.1", message), from(t, n, "127.0.0.2", question)
	answers := bufio.NewReader(peer)
	if _, err := http.ReadResponse(answers, nil); err != nil {
		t.Fatal(err)
	}
	for in := bufio.NewReader(other); ; { // until it is closed after the idle timeout
		if _, err := in.ReadByte(); err != nil {
			break
		}
	}
	if _, err := peer.Write([]byte(message)); err != nil {
		t.Fatal(err)
	}
	if _, err := http.ReadResponse(answers, nil); err != nil {
		t.Errorf("the peer's connection is closed too: %v", err)
	}
}

// olderTLS returns the configuration of libprocess with default ciphers: an RSA key, and a certificate for a name.
func (a *authority) olderTLS() (*transport.TLS, *tls.Config) {
	a.t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(3), Subject: pkix.Name{CommonName: "scheduler"}, DNSNames: []string{"scheduler.example"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageKeyEncipherment | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	files := &transport.TLS{Cert: a.write("cert.pem", "CERTIFICATE", der), Key: a.write("key.pem", "PRIVATE KEY", private), CA: a.file}
	return files, &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, MaxVersion: tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}, InsecureSkipVerify: true,
	}
}

func TestTLSOfLibprocess(t *testing.T) {
	ours := found(t)
	files, older := ours.olderTLS()
	n := begin(t, secured(files))
	conn, err := tls.Dial("tcp", n.wire.Address(), older)
	if err != nil {
		t.Fatalf("a peer can't connect: %v", err)
	}
	conn.Close()

	_, strange := found(t).olderTLS()
	for config, trusted := range map[*tls.Config]bool{older: true, strange: false} {
		listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		go func() {
			if conn, err := listener.Accept(); err == nil {
				conn.(*tls.Conn).Handshake()
				conn.Close()
			}
		}()
		back, err := n.wire.DialBack(t.Context(), listener.Addr().String(), true)
		if (err == nil) != trusted {
			t.Errorf("a peer with our address as authority: %v, connected: %v", trusted, err)
		}
		if err == nil {
			back.Close()
		}
	}
}

// A Mesos master may support only libprocess' default ciphers. A node that dials it gets far enough to verify its
// certificate.
func TestTLSToLibprocess(t *testing.T) {
	files, older := found(t).olderTLS()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", older)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	}()
	client, err := files.HTTPClient()
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.Get("https://" + listener.Addr().String())
	if _, looked := errors.AsType[x509.HostnameError](err); !looked {
		t.Errorf("got %v, want an error for a certificate with another name", err)
	}
}
