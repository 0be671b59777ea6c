package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// This file authenticates peers. The node that dials proves that it has a credential, and the node that listens
// proves that it knows the credential too. The messages are part of the hellos and of one more frame in each
// direction. A node without a credential sends a hello without them, and has no principal.

// greeting returns the first frame of a stream.
func (t *Transport) greeting(authentication string) ([]byte, error) {
	hello := &wire.Hello{}
	if authentication != "" {
		hello.Authentication = &authentication
	}
	return t.helloFrame(hello)
}

// helloFrame adds the description of this node to a hello, and encodes it.
func (t *Transport) helloFrame(hello *wire.Hello) ([]byte, error) {
	hello.Address, hello.Incarnation, hello.Kind = &t.self.Address, &t.self.Incarnation, &t.self.Kind
	hello.Version, hello.TroupeVersion = proto.Uint32(wireVersion), new(version.Reported())
	encoded, err := proto.Marshal(hello)
	return appendFrameHead(nil, frame{hello: encoded}), err
}

// admit responds to the hello of a peer that dialed this node, and authenticates the peer.
func (t *Transport) admit(ctx context.Context, stream *stream, conn net.Conn, peer *Peer, words string) error {
	guard := t.config.Access
	if secure, ok := conn.(*tls.Conn); ok {
		if chains := secure.ConnectionState().VerifiedChains; len(chains) > 0 {
			peer.Certificate = chains[0][0]
		}
	}
	if t.isRevoked(*peer) {
		if guard.IsRemoved != nil && guard.IsRemoved(peer.Certificate) {
			hello, err := t.helloFrame(&wire.Hello{Removed: new(true)})
			return errors.Join(t.refuse(*peer, errRemoved.Error()), err, stream.send(hello, nil))
		}
		return t.refuse(*peer, errRevoked.Error())
	}
	if guard.Authenticator == nil || words == "" {
		if guard.Demands(peer.Kind) && !t.certified(conn, peer) {
			return t.refuse(*peer, "it has no credential")
		}
		return stream.send(t.hello, nil)
	}
	challenge, examination, err := guard.Authenticator.Examine(words)
	if err != nil {
		err = fmt.Errorf("%w: authentication: %w", errMalformed, err)
		t.violated(peer.text(), err)
		return err
	}
	hello, err := t.greeting(challenge)
	if err != nil {
		return err
	}
	if guard.Timeout > 0 {
		impatience := time.AfterFunc(guard.Timeout, func() { conn.Close() })
		defer impatience.Stop()
	}
	if err := stream.send(hello, nil); err != nil {
		return err
	}
	proof, err := receiveAuthentication(stream)
	if err != nil {
		return err
	}
	host := acceptedConnOf(conn).host
	guard.Throttle.Slow(ctx, host, [32]byte{})
	who, verdict := examination.Judge(proof)
	peer.Principal = who.Name
	if who.IsZero() {
		guard.Throttle.Note(host, [32]byte{}, false)
		if guard.Demands(peer.Kind) && !t.certified(conn, peer) {
			return t.refuse(*peer, "the credential is unknown")
		}
		t.log.Warn().Str("peer", peer.text()).Str("kind", peer.Kind).
			Msg("accepted a node with an unknown credential, because authentication is not required")
	}
	return stream.send(appendFrameHead(nil, frame{authentication: verdict}), nil)
}

// certified sets the peer's principal to the name in its certificate, if a certificate authority has signed it. It
// reports whether it has.
func (t *Transport) certified(conn net.Conn, peer *Peer) bool {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return false
	}
	state := secure.ConnectionState()
	name := t.config.Access.Certified(&state)
	if name != "" {
		peer.Principal = name
	}
	return name != ""
}

var (
	errRevoked = errors.New("its certificate was revoked")
	errRemoved = errors.New("the host was removed from the cluster")
)

func (t *Transport) isRevoked(peer Peer) bool {
	isRevoked := t.config.Access.IsRevoked
	return peer.Certificate != nil && isRevoked != nil && isRevoked(peer.Certificate)
}

// CloseRevoked ends the streams of peers whose certificates were revoked after they connected.
func (t *Transport) CloseRevoked() {
	for _, s := range t.list() {
		if t.isRevoked(s.peer) {
			s.fail(errRevoked)
		}
	}
}

func (t *Transport) refuse(peer Peer, why string) error {
	t.count("transport/authentications_refused", 1)
	t.log.Warn().Str("peer", peer.text()).Str("kind", peer.Kind).Str("reason", why).Msg("rejected a node that failed to authenticate")
	return fmt.Errorf("this %s requires every %s to authenticate, but %s", t.self.Kind, peer.Kind, why)
}

// identify sends a hello to a peer that this node dialed, and authenticates if the peer supports it.
func (t *Transport) identify(stream *stream, patience time.Duration, giveUp func()) (Peer, error) {
	guard, hello, proof := t.config.Access, t.hello, access.Proof(nil)
	if guard.Own != nil {
		var words string
		var err error
		words, proof = guard.Own.Begin()
		if hello, err = t.greeting(words); err != nil {
			return Peer{}, err
		}
	}
	if err := stream.send(hello, nil); err != nil {
		return Peer{}, err
	}
	peer, challenge, err := receiveHello(stream)
	if err != nil || proof == nil || challenge == "" {
		return peer, err
	}
	if patience > 0 {
		impatience := time.AfterFunc(patience, giveUp)
		defer impatience.Stop()
	}
	answer, err := proof.Answer(challenge)
	if err != nil {
		return peer, fmt.Errorf("authenticate: %w", err)
	}
	if err := stream.send(appendFrameHead(nil, frame{authentication: answer}), nil); err != nil {
		return peer, err
	}
	verdict, err := receiveAuthentication(stream)
	if err != nil {
		return peer, err
	}
	err = proof.Accept(verdict)
	if errors.Is(err, access.ErrRefused) {
		t.log.Warn().Str("peer", peer.text()).Msg("credential of this node is unknown to its peer, which accepts it because authentication is not required")
		return peer, nil
	}
	if err != nil {
		return peer, fmt.Errorf("peer failed to prove that it knows the secret: %w", err)
	}
	return peer, nil
}

func receiveAuthentication(stream *stream) (string, error) {
	in, err := stream.receive()
	if err != nil {
		return "", err
	}
	defer in.free()
	if in.authentication == "" || in.hello != nil || len(in.items) > 0 {
		return "", fmt.Errorf("%w: expected an authentication frame", errMalformed)
	}
	return in.authentication, nil
}
