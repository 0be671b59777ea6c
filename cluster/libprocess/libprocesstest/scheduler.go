// Package libprocesstest simulates libmesos schedulers and Mesos masters for tests. A scheduler sends messages over one
// connection and receives them over another one, which the master opens. The format follows recordings of real
// programs.
package libprocesstest

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/mesos/v0"
)

// Scheduler is a simulated scheduler process in its own program.
type Scheduler struct {
	// ID of the process.
	ID string
	// Listener accepts connections of the master. Got contains its messages in order.
	Listener net.Listener
	Got      chan Message
	// Broken receives the remote address of each connection that ended.
	Broken chan net.Addr

	t       testing.TB
	master  string
	dial    func(address string) (net.Conn, error)
	conn    net.Conn
	masters chan net.Conn // accepted connections
}

// Message is a received message.
type Message struct {
	To, Name, From string
	Body           []byte
}

// New creates a scheduler and connects it to a master, as a driver does after detecting one.
func New(t testing.TB, master, id string) *Scheduler {
	t.Helper()
	s := listen(t, id)
	s.Follow(master)
	return s
}

// NewAt is like New, with a given listener and dial function.
func NewAt(t testing.TB, listener net.Listener, dial func(address string) (net.Conn, error), master, id string) *Scheduler {
	t.Helper()
	s := serve(t, listener, dial, id)
	s.Follow(master)
	return s
}

// listen creates a process on the loopback interface.
func listen(t testing.TB, id string) *Scheduler {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, listener, func(address string) (net.Conn, error) { return net.Dial("tcp", address) }, id)
}

func serve(t testing.TB, listener net.Listener, dial func(address string) (net.Conn, error), id string) *Scheduler {
	s := &Scheduler{
		ID: id, Listener: listener, Got: make(chan Message, 1000), Broken: make(chan net.Addr, 100), t: t, dial: dial, masters: make(chan net.Conn, 100),
	}
	t.Cleanup(func() { listener.Close() })
	go s.accept()
	return s
}

// Link reconnects to the master.
func (s *Scheduler) Link() {
	s.t.Helper()
	conn, err := s.dial(s.master)
	if err != nil {
		s.t.Fatal(err)
	}
	s.conn = conn
	s.t.Cleanup(func() { conn.Close() })
	go io.Copy(io.Discard, conn)
}

// PID returns the address of the process.
func (s *Scheduler) PID() string { return s.ID + "@" + s.Listener.Addr().String() }

// Follow connects to another master.
func (s *Scheduler) Follow(master string) {
	s.t.Helper()
	s.master = master
	s.Link()
}

// Write sends a message to a process of another node, and waits until it is accepted.
func (s *Scheduler) Write(pid, name string, message proto.Message) {
	s.t.Helper()
	to, address, _ := strings.Cut(pid, "@")
	conn, err := s.dial(address)
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(request(s.PID(), to, address, name, s.encode(message))); err != nil {
		s.t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusAccepted {
		s.t.Fatalf("%s responds with %s to a %s", pid, answer.Status, name)
	}
}

// Burst sends messages with one name to a process on a new connection, and closes it without reading the responses, as a
// driver does that has no connection to that node.
func (s *Scheduler) Burst(pid, name string, messages ...proto.Message) {
	s.t.Helper()
	to, address, _ := strings.Cut(pid, "@")
	var requests []byte
	for _, message := range messages {
		requests = append(requests, request(s.PID(), to, address, name, s.encode(message))...)
	}
	conn, err := s.dial(address)
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(requests); err != nil {
		s.t.Fatal(err)
	}
}

// Cut closes the oldest open connection of the master.
func (s *Scheduler) Cut() { (<-s.masters).Close() }

func (s *Scheduler) accept() {
	for {
		conn, err := s.Listener.Accept()
		if err != nil {
			return
		}
		s.t.Cleanup(func() { conn.Close() })
		s.masters <- conn
		go s.take(conn)
	}
}

func (s *Scheduler) take(conn net.Conn) {
	defer func() { s.Broken <- conn.RemoteAddr() }()
	in := bufio.NewReader(conn)
	for {
		m, err := Read(in)
		if err != nil {
			conn.Close()
			return
		}
		status := "202 Accepted"
		if m.From == "" {
			status = "404 Not Found" // The program has no HTTP API.
		} else {
			s.Got <- m
		}
		if _, err := io.WriteString(conn, "HTTP/1.1 "+status+"\r\nContent-Length: 0\r\n\r\n"); err != nil {
			return
		}
	}
}

// Read reads a message from a connection.
func Read(in *bufio.Reader) (Message, error) {
	request, err := http.ReadRequest(in)
	if err == nil && request.ProtoMajor != 1 {
		err = http.ErrNotSupported // The HTTP/2 preface looks like a request.
	}
	if err != nil {
		return Message{}, err
	}
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return Message{}, err
	}
	to, name, _ := strings.Cut(strings.TrimPrefix(request.URL.Path, "/"), "/")
	return Message{To: to, Name: name, From: request.Header.Get("Libprocess-From"), Body: body}, nil
}

// Say sends a message from a process of this program to a process of the master.
func (s *Scheduler) Say(to, name, from string, body []byte) {
	s.t.Helper()
	s.SayAs(from+"@"+s.Listener.Addr().String(), to, name, body)
}

// SayAs sends a message with any sender.
func (s *Scheduler) SayAs(sender, to, name string, body []byte) {
	s.t.Helper()
	if _, err := s.conn.Write(request(sender, to, s.master, name, body)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *Scheduler) encode(message proto.Message) []byte {
	s.t.Helper()
	body, err := proto.Marshal(message)
	if err != nil {
		s.t.Fatal(err)
	}
	return body
}

func request(sender, to, host, name string, body []byte) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, "POST /%s/%s HTTP/1.1\r\nUser-Agent: libprocess/%s\r\nLibprocess-From: %s\r\nConnection: Keep-Alive\r\nHost: %s\r\n",
		to, name, sender, sender, host)
	if len(body) > 0 {
		fmt.Fprintf(&text, "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n", len(body), body)
	}
	text.WriteString("\r\n")
	return text.Bytes()
}

// Tell sends the master a message of the scheduler.
func (s *Scheduler) Tell(name string, message proto.Message) {
	s.t.Helper()
	s.Say("master", name, s.ID, s.encode(message))
}

// Hear waits for the next message, which must have this name, and decodes it. It fails if the message has unknown
// fields.
func (s *Scheduler) Hear(name string, message proto.Message) Message {
	s.t.Helper()
	m := s.Next()
	for m.Name == "mesos.scheduler.Event" { // After a lost connection, the master sends this event to check the scheduler, even during shutdown.
		m = s.Next()
	}
	if m.Name != "mesos.internal."+name {
		s.t.Fatalf("got a %s, want a %s: %q", m.Name, name, m.Body)
	}
	if err := codec.UnmarshalWire(m.Body, message); err != nil {
		s.t.Fatal(err)
	}
	if unknown := unknownIn(message.ProtoReflect()); unknown != "" {
		s.t.Fatalf("a %s has fields that its protocol lacks, in %s", name, unknown)
	}
	return m
}

// Next waits for a message.
func (s *Scheduler) Next() Message {
	s.t.Helper()
	select {
	case m := <-s.Got:
		return m
	case <-time.After(hosttest.Patience):
		s.t.Fatal("the master did not respond")
		return Message{}
	}
}

// Authenticate authenticates by CRAM-MD5, and returns the name of the master's last message.
func (s *Scheduler) Authenticate(principal, secret string) string {
	s.t.Helper()
	const own = "crammd5-authenticatee(1)"
	send := func(to, name string, message proto.Message) {
		s.t.Helper()
		s.Say(to, "mesos.internal."+name, own, s.encode(message))
	}
	send("master", "AuthenticateMessage", &v0.AuthenticateMessage{Pid: new(s.PID())})
	session, _, _ := strings.Cut(s.Hear("AuthenticationMechanismsMessage", &v0.AuthenticationMechanismsMessage{}).From, "@")
	send(session, "AuthenticationStartMessage", &v0.AuthenticationStartMessage{Mechanism: new("CRAM-MD5"), Data: []byte{}})
	challenge := &v0.AuthenticationStepMessage{}
	s.Hear("AuthenticationStepMessage", challenge)
	mac := hmac.New(md5.New, []byte(secret))
	mac.Write(challenge.Data)
	send(session, "AuthenticationStepMessage", &v0.AuthenticationStepMessage{Data: []byte(principal + " " + hex.EncodeToString(mac.Sum(nil)))})
	return strings.TrimPrefix(s.Next().Name, "mesos.internal.")
}

// unknownIn returns the name of a message with unknown fields, if there is one.
func unknownIn(m protoreflect.Message) (found protoreflect.FullName) {
	if len(m.GetUnknown()) > 0 {
		return m.Descriptor().FullName()
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil || f.IsMap():
		case f.IsList():
			for i := 0; i < v.List().Len() && found == ""; i++ {
				found = unknownIn(v.List().Get(i).Message())
			}
		default:
			found = unknownIn(v.Message())
		}
		return found == ""
	})
	return found
}
