package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/stack"
	"github.com/troupe-project/troupe/messages/version"
)

// mail is a message that protoactor sends to pid: *actor.MessageEnvelope, or a system message about watches.
type mail struct {
	pid         *actor.PID
	incarnation uint64 // from pid's Address; 0 matches any
	message     any
	obeyed      leadership // when it was queued for a connection
}

func (m mail) size() int {
	if envelope, ok := m.message.(*actor.MessageEnvelope); ok {
		if message, ok := envelope.Message.(proto.Message); ok {
			return proto.Size(message)
		}
	}
	return itemOverhead
}

// dialer manages the connection to one configured address. It connects when there is a message to send. Messages
// queued meanwhile are limited like any queue, and dropped if the attempt fails: actors repeat important messages.
type dialer struct {
	t       *Transport
	address string

	mu       sync.Mutex
	route    route // nil before the first connection
	waiting  []mail
	bytes    int
	attempt  chan struct{} // closed at the end of the current attempt to connect; nil if there is none
	failures int
	outdated int       // consecutive sessions that ended because a former leader responded
	retry    time.Time // earliest time of the next attempt
	// forgotten means that the transport has removed the dialer.
	forgotten bool
}

// route leads to the node that a dialer has connected to: a session, or the Link to a node with another protocol.
type route interface {
	Peer() Peer
	standing() bool
	dispatch(pid *actor.PID, message any)
}

const (
	firstBackoff   = 50 * time.Millisecond
	longestBackoff = 3 * time.Second
)

// retryDelay doubles with each failure. It varies randomly by up to half, because otherwise ten thousand agents would
// connect to a restarted master at the same instant.
func retryDelay(failures int) time.Duration {
	d := backoff.Nth(failures-1, firstBackoff, longestBackoff)
	return d/2 + rand.N(d)
}

var errForgotten = errors.New("the dialer was removed")

// send forwards or queues a message. In a mesh, it can instead return a route, on which the caller sends this message and later ones.
func (d *dialer) send(m mail) (route, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.forgotten {
		return nil, errForgotten
	}
	isMesh := d.t.config.Mesh != nil
	if isMesh && m.incarnation != 0 {
		if s := d.useExisting(m.incarnation); s != nil {
			return s, nil
		}
	}
	if d.route != nil && d.route.standing() {
		// In a mesh, the stream can lead to an ended process whose successor has the same address.
		d.forward(m, !isMesh)
	} else {
		d.queue(m)
	}
	return nil, nil
}

// queue keeps a message until the end of the next attempt to connect. It requires the lock.
func (d *dialer) queue(m mail) {
	if d.t.ctx.Err() != nil {
		d.t.undeliverable(m, false, errClosed.Error())
		return
	}
	size := m.size()
	if len(d.waiting) > 0 && d.bytes+size > d.t.limits.Queue {
		d.t.undeliverable(m, false, "too many messages are queued for "+d.address)
		return
	}
	m.obeyed = d.t.obeyed.get()
	d.waiting = append(d.waiting, m)
	d.bytes += size
	if d.attempt == nil {
		d.attempt = make(chan struct{})
		d.t.running.Go(d.connect)
	}
}

// forward requires the lock, which preserves the order of messages. isLatest means that the peer has replaced all other incarnations.
func (d *dialer) forward(m mail, isLatest bool) {
	if m.incarnation != 0 && m.incarnation != d.route.Peer().Incarnation {
		d.t.undeliverable(m, isLatest, "the node has been restarted")
		return
	}
	d.route.dispatch(m.pid, m.message)
}

// connect makes one attempt, and returns when the resulting session has ended.
func (d *dialer) connect() {
	stack.Grow()
	d.mu.Lock()
	pause, failures := time.Until(d.retry), d.failures
	d.mu.Unlock()
	if !sleep.For(d.t.ctx, pause) {
		d.giveUp(errClosed)
		return
	}
	if d.t.config.Mesh != nil {
		d.connectPeer()
		return
	}
	s, err := d.t.dial(d.address, failures)
	if errors.Is(err, errNotOurs) {
		link, why := d.t.linkMesosNode(d.address)
		if link != nil {
			d.adopt(link)
			return // The link's Carrier reports its end.
		}
		err = errors.Join(err, why)
	}
	if err != nil {
		d.giveUp(err)
		return
	}
	d.adopt(s)
	cause := s.serve()
	d.rest(errors.Is(cause, errOutdated)) // first, because watchers notified by end may request the next session at once
	s.end(cause)
}

// rest delays the next attempt after a former leader responded, with exponential backoff. An actor that watches an
// actor of a former leader repeats its request as soon as the stream is closed, and the response closes the next
// stream. Without a delay, both nodes would do nothing else until there is a new leader.
func (d *dialer) rest(outdated bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !outdated {
		d.outdated = 0
		return
	}
	d.outdated++
	d.retry = time.Now().Add(retryDelay(d.outdated))
}

// adopt sends the queued messages over a new session or link. Only then does it register the session, so that no
// later message overtakes them. It drops messages queued before the current leader's term: the same node may have led
// before, and an agent's task list from that time lacks the tasks of the leader in between, which would then be
// killed.
func (d *dialer) adopt(found route) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.route, d.failures = found, 0
	for _, m := range d.takeWaiting() {
		if envelope, is := m.message.(*actor.MessageEnvelope); is && m.obeyed.before(d.t.obeyed.get()) {
			d.t.deadLetter(m.pid, envelope.Message)
			continue
		}
		d.forward(m, true)
	}
	if s, ok := found.(*session); ok && d.t.config.Mesh == nil {
		_ = d.t.enter(s) // can't fail: peers dialed by this node have no principal
	}
	d.endAttempt()
}

func (d *dialer) giveUp(cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failures++
	d.retry = time.Now().Add(retryDelay(d.failures))
	d.t.log.Warn().Str("address", d.address).Err(cause).Int("failures", d.failures).Msg("failed to connect to a node")
	for _, m := range d.takeWaiting() {
		if s := d.t.sessionWith(Peer{Address: d.address, Incarnation: m.incarnation}); s != nil && d.t.config.Mesh != nil {
			s.dispatch(m.pid, m.message) // The peer has connected in the meantime.
			continue
		}
		d.t.undeliverable(m, false, "failed to connect to "+d.address+": "+cause.Error())
	}
	d.endAttempt()
}

func (d *dialer) endAttempt() {
	close(d.attempt)
	d.attempt = nil
}

// settled returns a channel that is closed when no message waits for a connection.
func (d *dialer) settled() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.attempt != nil {
		return d.attempt
	}
	none := make(chan struct{})
	close(none)
	return none
}

func (d *dialer) takeWaiting() []mail {
	waiting := d.waiting
	d.waiting, d.bytes = nil, 0
	return waiting
}

// DialBack opens a connection to the peer of a Link that accepts messages only on connections from other nodes. If
// the peer's own connection is encrypted, so is this one.
func (t *Transport) DialBack(ctx context.Context, address string, encrypted bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.limits.Greeting)
	defer cancel()
	dialer := net.Dialer{Timeout: answerTime}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	LimitSilence(conn)
	if !encrypted || t.tls == nil {
		return conn, nil
	}
	secure := tls.Client(conn, t.tls.dialBackConfig())
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS connection to %s: %w", address, err)
	}
	return secure, nil
}

// dialBackConfig returns the configuration for dialing back to peers. Only their address is known, and their
// certificates rarely contain it. If certificate authorities are configured, one of them must have signed the
// certificate, whatever names it contains.
func (c *certificates) dialBackConfig() *tls.Config {
	config := c.Now().client.Clone()
	config.InsecureSkipVerify = true
	if c.mutual() {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return errors.New("peer has no certificate")
			}
			options := x509.VerifyOptions{
				Roots: config.RootCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			}
			for _, between := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(between)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return config
}

// LinkMesosNodes makes the transport support Mesos nodes that it dials. It calls meet with a connection to such a
// node, and meet creates the Link. Call LinkMesosNodes before Serve.
func (t *Transport) LinkMesosNodes(meet func(conn net.Conn, address string) (*Link, error)) {
	t.linkMesos = meet
}

// linkMesosNode checks for a Mesos node at an address where no Troupe node responded, and links it. It must not
// mistake a Troupe node that was shutting down for one, because this node would then continue to use the old protocol
// with it.
func (t *Transport) linkMesosNode(address string) (*Link, error) {
	if t.linkMesos == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.limits.Greeting)
	defer cancel()
	conn, err := t.tls.dial(ctx, address, "http/1.1")
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	err = checkMesosNode(conn, address)
	if err == nil && !stop() {
		err = errSilent
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	LimitSilence(conn)
	link, err := t.linkMesos(conn, address)
	if err != nil {
		conn.Close()
	}
	return link, err
}

// checkMesosNode requests a path that every Troupe master has and no Mesos master.
func checkMesosNode(conn net.Conn, address string) error {
	answer, err := get(conn, address, "/masters")
	if err == nil && (answer.StatusCode != http.StatusNotFound || answer.Close) {
		return errors.New("no Mesos master at this address")
	}
	return err
}

// get requests a path from a node, and discards the body of the response.
func get(conn net.Conn, address, path string) (*http.Response, error) {
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n%s: %s\r\n\r\n", path, address, version.Header, version.Reported()); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, io.LimitReader(answer.Body, maxFrame))
	return answer, err
}
