package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/reload"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/peers"
)

// This file connects the nodes of a framework. They are equals, so either of them can dial, and both may do so at once:
//
//	dialing node                    listening node
//	hello with the framework  ->
//	                          <-    hello with the framework
//	proof                     ->
//	                          <-    proof
//	the node with the higher incarnation confirms the stream, or refuses it because the two already have one
//
// One stream for each pair keeps the end of an actor behind its messages.

// Mesh makes a node one of a framework. It always uses TLS, dials addresses with an incarnation too, and accepts messages for all its
// actors. Config.TLS, Allow and Access have no effect then.
type Mesh struct {
	// Framework returns the ID of the node's framework; empty before the first subscription. It is nil for a client, which doesn't listen.
	Framework func() string
	// Prove is called once for each connection.
	Prove nodekey.Issuer
	// Inbox returns a function that reserves room for a message in the mailbox of an actor, like live.Node.Inbox. Nil: there is no limit.
	Inbox func(name string) (reserve func(size int) bool)
}

// Kinds of the nodes in a mesh.
const (
	KindMember = string(nodekey.Member)
	KindClient = string(nodekey.Client)
)

// MeshWithKey returns the Mesh of a member that has its framework's key, for tests and benchmarks.
func MeshWithKey(framework string, key nodekey.Key) *Mesh {
	return &Mesh{
		Framework: func() string { return framework },
		Prove:     func(_ context.Context, r nodekey.Request) (nodekey.Proof, error) { return key.Prove(r), nil },
	}
}

// forMesh sets the kind, the rules and the default limits of a framework's node.
func (c Config) forMesh() Config {
	c.Kind, c.Allow = KindMember, []Rule{{From: "*", To: []string{"*"}, Messages: []string{"*"}}}
	if c.Mesh.Framework == nil {
		c.Kind = KindClient
	}
	c.Limits = c.Limits.or(Limits{Message: peers.MaxMessage, Queue: peers.MaxQueue, Watches: 1_000_000, Greeting: 10 * time.Second})
	return c
}

// meshCertificates returns TLS settings with a new key. Peers don't verify the certificate, because the proofs are bound to the connection.
// Creating it takes 5 ms, so it waits for the first peer, which short commands never have.
func meshCertificates() (*certificates, error) {
	certificate := sync.OnceValues(func() (*tls.Certificate, error) {
		public, private, _ := ed25519.GenerateKey(nil) // It fails only with a given reader.
		encoded, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
		return &tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: private}, err
	})
	value, err := reload.New(zerolog.Nop(), func() (*configs, error) {
		return &configs{
			client: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true},
			server: &tls.Config{
				MinVersion: tls.VersionTLS13, NextProtos: []string{framedProtocol}, SessionTicketsDisabled: true,
				GetConfigForClient: awaitTurn,
				GetCertificate:     func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
			},
		}, nil
	})
	return &certificates{Value: value}, err
}

var (
	errUnsubscribed   = errors.New("the scheduler has not subscribed yet")
	errOtherFramework = errors.New("the nodes belong to different frameworks")
	errUnproved       = errors.New("the proof of the connection is invalid")
	errDuplicate      = errors.New("the nodes already have a stream")
)

// acceptPeer authenticates a node that has dialed this one, and registers its session.
func (t *Transport) acceptPeer(ctx context.Context, stream *stream, conn net.Conn, peer Peer, claimed string) (*session, error) {
	framework := t.config.Mesh.Framework()
	switch {
	case framework == "":
		return nil, errUnsubscribed
	case peer.Kind == KindClient && !listens(peer.Address): // With a port, it could receive the messages for a member.
	case peer.Kind != KindMember || claimed != framework:
		return nil, t.refusePeer(peer, errOtherFramework)
	}
	if err := t.sendHello(stream, framework); err != nil {
		return nil, err
	}
	proof, err := t.prove(ctx, conn, nodekey.Request{Framework: framework, Role: nodekey.Listener, Peer: nodekey.Role(peer.Kind)})
	if err != nil {
		t.dropped.Warn().Str("peer", peer.text()).Err(err).Msg("failed to accept a connection")
		return nil, err
	}
	if err := receiveProof(stream, proof); err != nil {
		return nil, t.refusePeer(peer, err)
	}
	if err := sendProof(stream, proof); err != nil {
		return nil, err
	}
	s := newSession(t, peer, false, stream, func() { conn.Close() })
	return s, t.agree(s)
}

func (t *Transport) refusePeer(peer Peer, cause error) error {
	t.count("transport/authentications_refused", 1)
	t.dropped.Warn().Str("peer", peer.text()).Err(cause).Msg("rejected a node that failed to authenticate")
	return cause
}

// dialPeer opens a stream to a node of the framework, and registers its session. If the two nodes already have a stream, it returns
// that one, and isNew is false.
func (t *Transport) dialPeer(address string) (s *session, isNew bool, err error) {
	ctx, cancel := context.WithCancelCause(t.ctx)
	impatience := time.AfterFunc(t.limits.Greeting, func() { cancel(errSilent) })
	defer impatience.Stop()
	stream, peer, err := t.greetPeer(ctx, address)
	if err == nil {
		s = newSession(t, peer, true, stream, func() { cancel(nil) })
		if err = t.agree(s); err == nil {
			return s, true, nil
		}
	}
	defer cancel(nil)
	if err.Error() != errDuplicate.Error() { // A refusal by the peer is only a text.
		return nil, false, errors.Join(context.Cause(ctx), err)
	}
	for range duplicateChecks { // The confirmation of the other stream can still be on its way.
		if s := t.sessionWith(peer); s != nil {
			return s, false, nil
		}
		sleep.For(ctx, duplicateInterval)
	}
	return nil, false, err
}

const duplicateChecks, duplicateInterval = 400, 5 * time.Millisecond

// greetPeer connects to a node, and authenticates both ends. The connection ends with ctx.
func (t *Transport) greetPeer(ctx context.Context, address string) (*stream, Peer, error) {
	own := ""
	if framework := t.config.Mesh.Framework; framework != nil {
		if own = framework(); own == "" {
			return nil, Peer{}, errUnsubscribed
		}
	}
	conn, err := t.tls.dial(ctx, address, framedProtocol)
	if err != nil {
		return nil, Peer{}, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	stream := newFramed(conn).stream
	if err := t.sendHello(stream, own); err != nil {
		return nil, Peer{}, err
	}
	peer, framework, err := receiveHello(stream)
	switch {
	case err != nil:
		return nil, peer, err
	case peer.Incarnation == t.self.Incarnation:
		return nil, peer, fmt.Errorf("the address leads to this node, which is %s", t.self.Address)
	case peer.Kind != KindMember || own != "" && framework != own:
		return nil, peer, errOtherFramework
	}
	proof, err := t.prove(ctx, conn, nodekey.Request{Framework: framework, Role: nodekey.Role(t.self.Kind), Peer: nodekey.Listener})
	if err == nil {
		err = sendProof(stream, proof)
	}
	if err == nil {
		err = receiveProof(stream, proof)
	}
	return stream, peer, err
}

func (t *Transport) sendHello(stream *stream, framework string) error {
	hello, err := t.greeting(framework)
	if err != nil {
		return err
	}
	return stream.send(hello, nil)
}

// prove completes a request with the connection, and passes it to the issuer.
func (t *Transport) prove(ctx context.Context, conn net.Conn, request nodekey.Request) (proof nodekey.Proof, err error) {
	state := conn.(*tls.Conn).ConnectionState() // A mesh has no other connections.
	if request.Connection, err = state.ExportKeyingMaterial("EXPORTER-troupe-node-proof", nil, nodekey.ConnectionSize); err != nil {
		return proof, err
	}
	ctx, cancel := context.WithTimeout(ctx, t.limits.Greeting)
	defer cancel()
	if proof, err = t.config.Mesh.Prove(ctx, request); err != nil {
		return proof, fmt.Errorf("get a proof for %s: %w", t.self.Address, err)
	}
	return proof, nil
}

func sendProof(stream *stream, proof nodekey.Proof) error {
	return stream.send(appendFrameHead(nil, frame{authentication: base64.StdEncoding.EncodeToString(proof.Own)}), nil)
}

func receiveProof(stream *stream, proof nodekey.Proof) error {
	text, err := receiveAuthentication(stream)
	if err != nil {
		return err
	}
	if received, err := base64.StdEncoding.DecodeString(text); err != nil || !proof.Accepts(received) {
		return errUnproved
	}
	return nil
}

// agree registers a session if it becomes the stream of the two nodes.
func (t *Transport) agree(s *session) error {
	if t.self.Incarnation < s.peer.Incarnation {
		if _, err := receiveAuthentication(s.stream); err != nil {
			return err
		}
		return t.enter(s)
	}
	t.agreeing.Lock()
	defer t.agreeing.Unlock()
	if existing := t.sessionWith(s.peer); existing != nil {
		existing.tell() // If the peer has closed that stream, this node finds out by writing to it.
		s.stream.refuse(errDuplicate)
		return errDuplicate
	}
	if err := s.stream.send(appendFrameHead(nil, frame{authentication: "confirmed"}), nil); err != nil {
		return err
	}
	return t.enter(s)
}

// sessionWith returns the open session with a node, or nil.
func (t *Transport) sessionWith(peer Peer) *session {
	if s, ok := t.routeTo(peer.text()).(*session); ok && s.standing() {
		return s
	}
	return nil
}

// connectPeer is connect for the dialer of a mesh.
func (d *dialer) connectPeer() {
	s, isNew, err := d.t.dialPeer(d.address)
	if err != nil {
		d.giveUp(err)
		return
	}
	d.adopt(s)
	if isNew {
		_ = s.run() // The session reports its end itself.
	}
}

// useExisting returns the session with an incarnation of the node, which either side may have opened, or nil. It first sends the waiting
// messages for that incarnation, so that no later one overtakes them. It requires the lock.
func (d *dialer) useExisting(incarnation uint64) *session {
	s := d.t.sessionWith(Peer{Address: d.address, Incarnation: incarnation})
	if s == nil {
		return nil
	}
	for _, m := range d.takeWaiting() {
		if m.incarnation == incarnation || m.incarnation == 0 {
			d.route = s
			s.dispatch(m.pid, m.message)
		} else {
			d.waiting, d.bytes = append(d.waiting, m), d.bytes+m.size()
		}
	}
	return s
}

// forgetIdleDialers removes the dialers of ended executors, whose addresses are not used again.
func (t *Transport) forgetIdleDialers() {
	for _, d := range t.allDialers() {
		d.mu.Lock()
		isConnected := d.route != nil && d.route.standing()
		if d.attempt == nil && !isConnected && time.Since(d.retry) > longestBackoff {
			d.forgotten = true
			t.mu.Lock()
			delete(t.dialers, d.address)
			t.mu.Unlock()
		}
		d.mu.Unlock()
	}
}

// dropReceived counts and logs a message from a node of the framework that can't be delivered. The stream stays open for the others.
func (s *session) dropReceived(one *item, cause error) {
	s.t.count("transport/messages_dropped", 1)
	s.t.dropped.Warn().Str("peer", s.peer.text()).Bytes("to", one.a[:min(len(one.a), maxName)]).Err(cause).Msg("dropped a message from another node")
}

var errInboxFull = errors.New("the mailbox of the receiver is full")
