// Package nodekey authenticates the connections between the nodes of a framework.
//
// The masters derive one key for each framework, and give it to the agents that need it. No process of the framework gets the key.
// For each TLS connection, both ends ask their issuer for a proof: an executor or a task asks its agent, and a scheduler asks the
// leading master.
//
//	proof, err := prove(ctx, nodekey.Request{Framework: id, Role: nodekey.Member, Peer: nodekey.Listener, Connection: binding})
//	send(proof.Own)
//	if !proof.Accepts(receive()) { … }
//
// A proof is valid for one role on one connection. A task therefore can't connect after its end, and nothing depends on a clock.
package nodekey

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
)

// Path is the endpoint of masters and agents that responds to a Request with a Proof.
const Path = "/node-proof"

// IssuerVariable contains the URL at which a task of a group gets proofs. Its user name is the task's token.
const IssuerVariable = "TROUPE_NODE_ISSUER"

// Role is the part that a process has in a connection.
type Role string

const (
	// Listener is a process of the framework that accepts the connection.
	Listener Role = "listener"
	// Member is a process of the framework that opens it.
	Member Role = "member"
	// Client is a task of the framework's group that opens it.
	Client Role = "client"
)

// ConnectionSize is the length of Request.Connection.
const ConnectionSize = 32

// Request asks for the proof of one end of a connection.
type Request struct {
	// Framework is the ID of the listener's framework.
	Framework string `json:"framework_id"`
	Role      Role   `json:"role"`
	Peer      Role   `json:"peer"`
	// Connection is keying material exported from the TLS connection, which only its two ends know.
	Connection []byte `json:"connection"`
}

// MaxRequest limits the size of a Request in JSON.
const MaxRequest = 4 << 10

// Validate returns an error unless the request describes a connection.
func (r Request) Validate() error {
	switch [2]Role{r.Role, r.Peer} {
	case [2]Role{Member, Listener}, [2]Role{Client, Listener}, [2]Role{Listener, Member}, [2]Role{Listener, Client}:
	default:
		return errors.New("one of role and peer must be listener, and the other one member or client")
	}
	if r.Framework == "" || len(r.Connection) != ConnectionSize {
		return errors.New("expected framework_id, and 32 bytes in connection")
	}
	return nil
}

// Proof allows one end of a connection to authenticate itself, and to check the other end without being able to imitate it.
type Proof struct {
	Own        []byte `json:"own"`
	PeerDigest []byte `json:"peer_digest"`
}

// Accepts reports whether the other end has sent its own proof.
func (p Proof) Accepts(received []byte) bool {
	digest := sha256.Sum256(received)
	return hmac.Equal(digest[:], p.PeerDigest)
}

// Issuer returns a proof if its caller may have the role.
type Issuer func(context.Context, Request) (Proof, error)

// Key is the key of a framework.
type Key []byte

// Prove responds to a valid request. The caller has checked that the client may have the role.
func (k Key) Prove(r Request) Proof {
	digest := sha256.Sum256(k.sign(r.Peer, r.Role, r.Connection))
	return Proof{Own: k.sign(r.Role, r.Peer, r.Connection), PeerDigest: digest[:]}
}

func (k Key) sign(role, peer Role, connection []byte) []byte {
	mac := hmac.New(sha256.New, k)
	mac.Write([]byte(role + " to " + peer + " "))
	mac.Write(connection)
	return mac.Sum(nil)
}
