package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
)

// Endpoint is the HTTP API of a master or agent, which can also be one of Mesos.
type Endpoint struct {
	Access
	Address string   // host:port
	origin  string   // source of the address if the user didn't specify it
	leading *leading // nil for others than the leading master
}

// leading finds the next leading master after a failover, for commands that run for long.
type leading struct {
	address atomic.Pointer[string] // nil after a connection has failed
	find    func(context.Context) (Endpoint, error)
}

func (l *leading) current(ctx context.Context) (string, error) {
	if address := l.address.Load(); address != nil {
		return *address, nil
	}
	next, err := l.find(ctx)
	if err == nil {
		l.address.Store(&next.Address)
	}
	return next.Address, err
}

// failed makes the next request look for the leader again. It does nothing for other masters and agents.
func (l *leading) failed() {
	if l != nil {
		l.address.Store(nil)
	}
}

// ToolTimeout limits the time to find the master, and to connect to an address.
const ToolTimeout = 5 * time.Second

// FailoverTime is how long the next leading master may not know a task or a service, because its agent or framework has
// not re-registered yet.
const FailoverTime = 30 * time.Second

// detect returns the available information about the leading master without connecting to it: everything with
// ZooKeeper, otherwise its address.
func detect(ctx context.Context, source election.Source) (*mesos.MasterInfo, error) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, ToolTimeout)
	defer cancel()
	var why Complaint
	for now := range source.Watch(ctx, why.Log()) {
		if now.Leader != nil {
			return now.Leader, nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, withStatus(StatusUnreachable, fmt.Errorf("%s: no leading master found within %v%s", source, time.Since(begun).Round(time.Second), why.Suffix()))
}

func (a Access) Endpoint(address string) (Endpoint, error) {
	if !strings.Contains(address, ":") {
		return Endpoint{}, fmt.Errorf("address %q: expected host:port", address)
	}
	return Endpoint{Access: a, Address: address}, nil
}

// Get requests a path, which can contain a query, and decodes the JSON response into a value or a message.
func (e Endpoint) Get(ctx context.Context, path string, into any) error {
	return e.Exchange(ctx, http.MethodGet, path, nil, into)
}

// Exchange sends JSON, and decodes the JSON response into a value or a message; nil: the response is ignored.
func (e Endpoint) Exchange(ctx context.Context, method, path string, body io.Reader, into any) error {
	answer, err := e.Open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	switch into := into.(type) {
	case nil:
	case proto.Message:
		var text []byte
		if text, err = io.ReadAll(answer); err == nil {
			err = codec.UnmarshalJSON(text, into)
		}
	default:
		err = json.NewDecoder(answer).Decode(into)
	}
	if err != nil {
		return fmt.Errorf("read %s from %s: %w", path, e.Address, err)
	}
	return nil
}

// Read returns the complete response for a path.
func (e Endpoint) Read(ctx context.Context, path string) ([]byte, error) {
	answer, err := e.Open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(answer)
}

// Call calls the v1 operator API. `into` can be nil if the response is empty.
func (e Endpoint) Call(ctx context.Context, call, into proto.Message) error {
	body, err := proto.Marshal(call)
	if err != nil {
		return err
	}
	answer, err := e.Ask(ctx, http.MethodPost, "/api/v1", bytes.NewReader(body), InProtobuf)
	if err != nil {
		return err
	}
	defer answer.Close()
	if into == nil {
		return nil
	}
	content, err := io.ReadAll(answer)
	if err == nil {
		err = proto.Unmarshal(content, into)
	}
	if err != nil {
		return fmt.Errorf("read response from %s: %w", e.Address, err)
	}
	return nil
}

// isStarting reports whether a master or agent refused a request because it has just been elected or started.
func isStarting(err error) bool {
	code := rest.CodeOf(err)
	return code == calls.CodeNoLeader || code == calls.CodeRecovering
}

// ChangeMasters asks the leading master to add or remove a master of the built-in quorum.
func (e Endpoint) ChangeMasters(ctx context.Context, change *local.ChangeMasters) (*local.MastersChanged, error) {
	changed := &local.MastersChanged{}
	return changed, e.Exchange(ctx, http.MethodPost, "/change-masters", bytes.NewReader(codec.AppendJSON(nil, change)), changed)
}

// MasterCall makes a call without parameters to a master.
func (e Endpoint) MasterCall(ctx context.Context, call masterv1.Call_Type) (*masterv1.Response, error) {
	answer := &masterv1.Response{}
	return answer, e.Call(ctx, &masterv1.Call{Type: call.Enum()}, answer)
}

const (
	inJSON     = "application/json"
	InProtobuf = "application/x-protobuf"
)

// Open sends a request and returns the response body as a stream.
func (e Endpoint) Open(ctx context.Context, method, path string, body io.Reader) (io.ReadCloser, error) {
	return e.Ask(ctx, method, path, body, inJSON)
}

// Ask sends a request with a body of this media type. An error response results in an HTTPError.
func (e Endpoint) Ask(ctx context.Context, method, path string, body io.Reader, media string) (io.ReadCloser, error) {
	answer, _, err := e.AskWith(ctx, method, path, body, media, nil)
	return answer, err
}

// AskWith is like Ask with additional headers. It also returns those of the response. It waits for a server that has just
// started, unless the body is a stream, which can't be sent again.
func (e Endpoint) AskWith(ctx context.Context, method, path string, body io.Reader, media string, headers map[string]string) (io.ReadCloser, http.Header, error) {
	content, inMemory := body.(*bytes.Reader)
	for began := time.Now(); ; {
		if inMemory {
			body = new(*content) // The transport may still read the copy of the previous attempt.
		}
		answer, header, err := e.askOnce(ctx, method, path, body, media, headers)
		if !isStarting(err) || body != nil && !inMemory || time.Since(began) > ToolTimeout || !sleep.For(ctx, ToolTimeout/50) {
			return answer, header, err
		}
	}
}

func (e Endpoint) askOnce(ctx context.Context, method, path string, body io.Reader, media string, headers map[string]string) (io.ReadCloser, http.Header, error) {
	if e.leading != nil {
		var err error
		if e.Address, err = e.leading.current(ctx); err != nil {
			return nil, nil, err
		}
	}
	header := http.Header{"Accept-Encoding": {"identity"}} // compressing a long response takes longer than sending it
	if body != nil {
		header.Set("Content-Type", media)
	}
	if media != inJSON {
		header.Set("Accept", media)
	}
	for name, value := range headers {
		header.Set(name, value)
	}
	var target url.URL
	target.Path, target.RawQuery, _ = strings.Cut(path, "?")
	ctx, watch := withTimeout(ctx, e.leading)
	response, err := rest.Client{HTTP: e.Client, URL: e.Scheme + "://" + e.Address, Header: header}.Open(ctx, method, target.RequestURI(), body)
	if err == nil {
		watch.body = response.Body
		return watch, response.Header, nil
	}
	defer watch.end()
	if refused := rest.Refusal(err); refused != nil {
		text := string(refused.Body[:min(len(refused.Body), 1024)])
		switch refused.StatusCode {
		case http.StatusUnauthorized:
			if code := rest.CodeOf(err); code == calls.CodeNoLeader || code == calls.CodeTokenExpired { // The response has the reason.
				break
			}
			text = "set --credential to a file with a valid principal and secret, or run `troupe login` if the cluster has an identity provider" + HostCredentialHint()
		case http.StatusForbidden:
			text = explainForbidden(strings.TrimRight(text, ".\n"), target.Path) + HostCredentialHint()
		}
		return nil, nil, refusal{&HTTPError{refused.StatusCode, fmt.Sprintf("%s returned %s for %s: %s", e.Address, refused.Status, target.Path, text)}, refused}
	}
	if isInvalidURL(err) {
		return nil, nil, fmt.Errorf("address %q: %w", e.Address, err)
	}
	e.leading.failed()
	if errors.Is(err, io.EOF) && e.Scheme == "http" {
		return nil, nil, fmt.Errorf("connect to %s: connection closed; if it uses TLS, set --ssl_enabled or --ssl_ca_file", e.Name())
	}
	if request, is := errors.AsType[*url.Error](err); is { // It repeats the request.
		err = request.Err
	}
	if watch.timedOut() {
		err = errSilence
	}
	return nil, nil, withStatus(StatusUnreachable, fmt.Errorf("connect to %s: %w", e.Name(), err))
}

// explainForbidden returns the reason in a response with status 403. The endpoints of Mesos give none.
func explainForbidden(reason, path string) string {
	switch {
	case reason != "" && reason != "403 Forbidden":
		return reason
	case strings.Contains(path, "files/"):
		return "Not authorized: the output of a task requires the level viewer for its group. Other files require deployer, " +
			"or admin for / if the task is not confined. A batch job without an image is open only to its submitter and admins of /. The ACLs can also forbid it"
	}
	return "Not authorized: the ACLs or your grants don't allow it. Changes of hosts, quotas and weights require the level admin for /; " +
		"`troupe access whoami` shows your levels"
}

func isInvalidURL(err error) bool {
	failed, is := err.(*url.Error)
	return is && failed.Op == "parse"
}

// refusal is an *HTTPError or a *ServiceError, with the response for rest.CodeOf.
type refusal struct {
	error
	response *rest.Error
}

func (r refusal) Unwrap() []error { return []error{r.error, r.response} }

// Name returns the address, with its source if the user didn't specify it.
func (e Endpoint) Name() string {
	if e.origin == "" {
		return e.Address
	}
	return e.Address + " (" + e.origin + ")"
}

// HTTPError is an error response.
type HTTPError struct {
	Status int
	text   string
}

func (e *HTTPError) Error() string { return e.text }

// silence is the maximum pause in a response, since a large cluster may need time to create a long one. The total
// duration isn't limited.
const silence = time.Minute

var errSilence = errors.New("response timeout")

// idleTimeoutReader reads a response and fails if there is no data for too long.
type idleTimeoutReader struct {
	body   io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	master *leading // nil if the response is from another server
}

// withTimeout returns the context for a request. It ends after ToolTimeout if there is no connection by then, and earlier
// than after the silence if the host of the leading master disappears.
func withTimeout(ctx context.Context, master *leading) (context.Context, *idleTimeoutReader) {
	a := &idleTimeoutReader{master: master}
	a.ctx, a.cancel = context.WithCancelCause(ctx)
	a.timer = time.AfterFunc(ToolTimeout, func() { a.cancel(errSilence) })
	connected := func(to httptrace.GotConnInfo) {
		a.timer.Reset(silence)
		if master != nil && to.Conn.RemoteAddr().Network() == "tcp" { // A tunnel watches its hosts itself.
			go a.watchHost(to.Conn.RemoteAddr().String())
		}
	}
	return httptrace.WithClientTrace(a.ctx, &httptrace.ClientTrace{GotConn: connected}), a
}

// hostCheckInterval is the pause between two checks whether a host still exists.
const hostCheckInterval = 2 * time.Second

// watchHost ends the request when the host, which can be a proxy, doesn't respond to new connections. A refused
// connection is a response: the server may be about to exit after this request.
func (a *idleTimeoutReader) watchHost(address string) {
	for sleep.For(a.ctx, hostCheckInterval) {
		connection, err := (&net.Dialer{Timeout: ToolTimeout}).DialContext(a.ctx, "tcp", address)
		if err == nil {
			connection.Close()
		} else if !errors.Is(err, syscall.ECONNREFUSED) {
			a.cancel(errSilence)
		}
	}
}

func (a *idleTimeoutReader) Read(p []byte) (int, error) {
	a.timer.Reset(silence)
	defer a.timer.Stop() // The caller may take longer than that to use the data, such as a pager.
	n, err := a.body.Read(p)
	if err != nil && err != io.EOF {
		a.master.failed()
	}
	if err != nil && a.timedOut() {
		err = errSilence
	}
	return n, err
}

func (a *idleTimeoutReader) Close() error {
	defer a.end()
	return a.body.Close()
}

func (a *idleTimeoutReader) end() {
	a.timer.Stop()
	a.cancel(nil)
}

func (a *idleTimeoutReader) timedOut() bool { return context.Cause(a.ctx) == errSilence }

// errHungUp is returned if an event stream ends unexpectedly.
var errHungUp = errors.New("master closed the connection")

// Events is a subscription to a master's events.
type Events struct {
	// Headers are the response headers.
	Headers http.Header
	stream  io.ReadCloser
	records *codec.RecordReader
	from    string
}

// Subscribe requests the current state from a master and all subsequent events.
func (e Endpoint) Subscribe(ctx context.Context, headers map[string]string) (*Events, error) {
	call, err := proto.Marshal(&masterv1.Call{Type: masterv1.Call_SUBSCRIBE.Enum()})
	if err != nil {
		return nil, err
	}
	stream, answered, err := e.AskWith(ctx, http.MethodPost, "/api/v1", bytes.NewReader(call), InProtobuf, headers)
	if err != nil {
		return nil, err
	}
	const longest = 1 << 31 // the first event contains the state of the whole cluster
	return &Events{answered, stream, codec.NewRecordReader(stream, longest), e.Name()}, nil
}

// Next waits for an event and skips heartbeats.
func (e *Events) Next() (*masterv1.Event, error) {
	for {
		record, err := e.records.Next()
		if errors.Is(err, io.EOF) {
			return nil, errHungUp
		}
		event := &masterv1.Event{}
		if err == nil {
			err = proto.Unmarshal(record, event)
		}
		if err != nil {
			return nil, fmt.Errorf("read events from %s: %w", e.from, err)
		}
		if event.GetType() != masterv1.Event_HEARTBEAT {
			return event, nil
		}
	}
}

// Close ends the subscription.
func (e *Events) Close() { e.stream.Close() }

// OpenZooKeeper opens a session with the same timeout as for finding a master. Errors include the last message of the
// ZooKeeper client.
func OpenZooKeeper(ctx context.Context, ensemble zookeeper.Ensemble) (*zookeeper.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, ToolTimeout)
	defer cancel()
	var why Complaint
	session, err := zookeeper.Open(ctx, ensemble, zookeeper.DefaultSessionTimeout, why.Log())
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, why.Suffix())
	}
	return session, nil
}

// Complaint stores the last log message for commands without a log, since it usually explains why the command failed.
type Complaint struct {
	mu   sync.Mutex
	last string
}

// Log returns a logger that writes to the Complaint.
func (c *Complaint) Log() zerolog.Logger { return zerolog.New(c) }

// Write implements io.Writer for one log line.
func (c *Complaint) Write(line []byte) (int, error) {
	var said struct{ Message, Error string }
	if err := json.Unmarshal(line, &said); err != nil {
		return 0, err
	}
	if said.Error != "" {
		said.Message += ": " + said.Error
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = said.Message
	return len(line), nil
}

// Suffix returns text to append to an error; empty if nothing was logged.
func (c *Complaint) Suffix() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == "" {
		return ""
	}
	return ": " + c.last
}

// frameworksFor returns the frameworks whose names contain a kind, such as marathon. If there are none, it returns the frameworks that
// have declared that kind. Names take precedence, so that commands don't turn to a second Marathon while the usual one is disconnected.
func frameworksFor(text string, listed *masterv1.Response) []*masterv1.Response_GetFrameworks_Framework {
	var named, declared []*masterv1.Response_GetFrameworks_Framework
	for _, f := range listed.GetGetFrameworks().GetFrameworks() {
		info := f.GetFrameworkInfo()
		switch kind := service.ClaimedKind(info); {
		case kind != "" && kind != text && !service.IsFormer(info): // It has declared another kind.
		case isNamed(info.GetName(), text) && info.GetWebuiUrl() != "":
			named = append(named, f)
		case kind == text:
			declared = append(declared, f)
		}
	}
	if len(named) > 0 {
		return named
	}
	return declared
}

func isNamed(name, text string) bool { return strings.Contains(strings.ToLower(name), text) }

// ServiceURLs returns the addresses of the active frameworks whose names contain a text, such as marathon. If no name does, it uses the
// frameworks that have declared that kind. Any framework can claim an address, so don't send credentials there. After a failover,
// ServiceURLs waits until the frameworks have re-registered.
func (e Endpoint) ServiceURLs(ctx context.Context, name string) ([]string, error) {
	for began := time.Now(); ; {
		answer, err := e.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
		var found []string
		isAwaited := false
		for _, framework := range frameworksFor(name, answer) {
			info := framework.GetFrameworkInfo()
			if info.GetWebuiUrl() == "" {
				continue
			}
			if framework.GetActive() {
				found = append(found, info.GetWebuiUrl())
			}
			isAwaited = isAwaited || framework.GetRecovered()
		}
		if len(found) > 0 || !isAwaited || time.Since(began) > ToolTimeout || !sleep.For(ctx, ToolTimeout/50) {
			return found, err
		}
	}
}
