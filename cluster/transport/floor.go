package transport

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/version"
)

// This file refuses nodes below version.Floor. Every peer of a session is Troupe's, because the nodes of Apache Mesos use a Link.
//
// The hellos of version 0.4.0 have no version. Such a master reports it over HTTP, and such an agent when it registers. Masters send their
// votes and entries only over streams that they have dialed, so the check after dialing also keeps an old master out of the quorum.

// checkFloor returns an error if a peer's version is below the floor.
func (t *Transport) checkFloor(peer Peer, reported string) error {
	err := version.CheckFloor("the "+peer.Kind+" at "+peer.Address, reported)
	if tooOld, is := errors.AsType[*version.TooOldError](err); is && t.config.TooOld != nil {
		t.config.TooOld(peer, tooOld)
	}
	return err
}

// checkDialed checks the version of a peer that this node has dialed.
func (t *Transport) checkDialed(ctx context.Context, peer Peer) error {
	if peer.Version != "" {
		return t.checkFloor(peer, peer.Version)
	}
	conn, err := t.tls.dial(ctx, peer.Address, "http/1.1")
	if err != nil {
		return fmt.Errorf("request the version: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	answer, err := get(conn, peer.Address, "/health")
	if err != nil {
		return fmt.Errorf("request the version: %w", err)
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("request the version: %s", answer.Status)
	}
	return t.checkFloor(peer, answer.Header.Get(version.Header))
}

// checkRegistration checks the version of a peer if the message is an agent's registration.
func (t *Transport) checkRegistration(peer Peer, message proto.Message) error {
	if peer.Version != "" {
		return nil // acceptSession has checked it.
	}
	if registration, is := message.(interface{ GetTroupeVersion() string }); is {
		return t.checkFloor(peer, registration.GetTroupeVersion())
	}
	return nil
}

// refuseIfTooOld sends an agent the reason before its stream is closed. It waits first, because the agent connects again at once, and
// would flood both logs.
func (s *session) refuseIfTooOld(cause error) {
	if _, is := errors.AsType[*version.TooOldError](cause); is && sleep.For(s.t.ctx, longestBackoff) {
		s.stream.refuse(cause)
	}
}
