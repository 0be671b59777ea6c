package transport_test

import (
	"crypto/x509"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/wire"
)

// guard requires nodes of some kinds to authenticate with ann's credential.
func guard(demanded ...string) func(*setting) {
	return func(s *setting) {
		s.Access = &access.Wire{Authenticator: access.NewCredentials(access.Credential{Principal: "ann", Secret: "right"}), Demanded: demanded}
		s.Admit = func(from transport.Peer, message proto.Message) (proto.Message, error) {
			return text("from " + from.Principal + ": " + word(message)), nil
		}
	}
}

// holder gives a node a credential.
func holder(principal, secret string) func(*setting) {
	return func(s *setting) {
		s.Access = &access.Wire{Own: access.NewProver(access.Credential{Principal: principal, Secret: secret})}
	}
}

// TestEnableAuthenticationGradually connects nodes with and without credentials to nodes without authentication, with
// optional and with required authentication.
func TestEnableAuthenticationGradually(t *testing.T) {
	nobody := func(*setting) {}
	for _, test := range []struct {
		name           string
		caller, callee func(*setting)
		want           string // empty: it is rejected
	}{
		{"open", nobody, nobody, "hello"},
		{"all nodes get credentials", holder("ann", "right"), nobody, "hello"},
		{"masters know them", holder("ann", "right"), guard(), "from ann: hello"},
		{"some have none yet", nobody, guard(), "from : hello"},
		{"some have a wrong one", holder("ann", "wrong"), guard(), "from : hello"},
		{"masters demand them", holder("ann", "right"), guard("agent"), "from ann: hello"},
		{"who has none stays out", nobody, guard("agent"), ""},
		{"and who has a wrong one", holder("ann", "wrong"), guard("agent"), ""},
		{"or none that is known", holder("eve", "right"), guard("agent"), ""},
		{"other kinds are not asked", nobody, guard("framework"), "from : hello"},
	} {
		t.Run(test.name, func(t *testing.T) {
			caller, callee := begin(t, test.caller), begin(t, test.callee)
			to := callee.configured("echo")
			if test.want == "" {
				caller.messenger.Watch(to)
				caller.expectDisconnected(to)
				callee.expectCount("transport/authentications_refused", 1)
				return
			}
			caller.messenger.Send(to, text("hello"))
			caller.expect(text(test.want))
		})
	}
}

// TestAuthenticateByCertificate checks that a node can authenticate with a certificate signed by an authority.
func TestAuthenticateByCertificate(t *testing.T) {
	ca := found(t)
	callee := begin(t, secured(ca.certify()), guard("agent"))
	caller := begin(t, secured(ca.certify()))
	caller.messenger.Send(callee.configured("echo"), text("hello"))
	caller.expect(text("from node: hello"))
}

// TestStreamOfPrincipalIsProtected claims the address and incarnation of an authenticated node.
func TestStreamOfPrincipalIsProtected(t *testing.T) {
	callee := begin(t, guard())
	caller := begin(t, holder("ann", "right"), func(s *setting) { s.incarnation = 7 })
	caller.messenger.Send(callee.configured("echo"), text("hello"))
	caller.expect(text("from ann: hello"))

	f := forge(t, callee)
	address := caller.wire.Address()
	f.Send(&wire.Frame{Hello: &wire.Hello{
		Address: &address, Incarnation: proto.Uint64(7), Kind: proto.String("agent"), Version: proto.Uint32(1),
	}})
	f.receive() // the other side's hello
	f.AwaitEnd()
	callee.expectCount("transport/violations", 1)
	caller.messenger.Send(callee.configured("echo"), text("still"))
	caller.expect(text("from ann: still"))
}

// TestInvalidAuthentications checks that unexpected or malformed authentication messages end the stream.
func TestInvalidAuthentications(t *testing.T) {
	callee := begin(t, guard())
	greet := func(words string) *forger {
		f := forge(t, callee)
		first := hello()
		first.Authentication = &words
		f.Send(&wire.Frame{Hello: first})
		return f
	}
	greet("garbage").AwaitEnd()

	f := greet("n,,n=ann,r=nonce")
	if challenge := f.receive().GetHello().GetAuthentication(); challenge == "" {
		t.Error("the challenge is missing")
	}
	f.Send(&wire.Frame{Items: []byte{1}}) // without waiting for the verdict
	f.AwaitEnd()

	f = forge(t, callee)
	f.greet()
	f.Send(&wire.Frame{Authentication: proto.String("c=biws,r=nonce,p=")})
	f.AwaitEnd()
}

// Only a peer with a verified certificate can tell a node that its host was removed. A revocation doesn't.
func TestRefusalOfRemovedHost(t *testing.T) {
	authority := found(t)
	for _, test := range []struct{ isRemoved, isVerified bool }{{true, true}, {true, false}, {false, true}} {
		var told atomic.Bool
		own := authority.certify()
		own.Unverified = !test.isVerified
		caller := begin(t, secured(own), func(s *setting) { s.Removed = func(transport.Peer) { told.Store(true) } })
		callee := begin(t, secured(authority.certify()), func(s *setting) {
			s.Access = &access.Wire{IsRevoked: func(*x509.Certificate) bool { return true }, IsRemoved: func(*x509.Certificate) bool { return test.isRemoved }}
		})
		to := callee.configured("echo")
		caller.messenger.Watch(to)
		caller.expectDisconnected(to)
		callee.expectCount("transport/authentications_refused", 1)
		if told.Load() != (test.isRemoved && test.isVerified) {
			t.Errorf("%+v: the node was notified: %t", test, told.Load())
		}
	}
}
