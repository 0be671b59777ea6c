package api

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

const timeout = hosttest.Patience

// startMaster starts a leading master with this actor on a loopback address.
func startMaster(t *testing.T, actor func(*apitest.Node, actors.Message) (actors.Message, error)) (*apitest.Node, *Master, string) {
	t.Helper()
	node := apitest.NewNode(actor)
	m := NewMaster(MasterConfig{Messenger: node.Messenger(), Actor: actors.PID{Name: "master", Address: apitest.Address}, StreamLimit: 1 << 20})
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: goldenFacts(t)[:1]})
	server := httptest.NewUnstartedServer(nil)
	server.Config = Server(m)
	server.Start()
	t.Cleanup(server.Close)
	return node, m, server.Listener.Addr().String()
}

// exchange sends a recorded request unchanged and reads the header of the response.
func exchange(t *testing.T, address string, raw []byte) (*http.Response, net.Conn) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(timeout))
	if _, err := conn.Write(raw); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	return response, conn
}

func records(t *testing.T, source io.Reader) [][]byte {
	t.Helper()
	var list [][]byte
	reader := codec.NewRecordReader(source, 1<<20)
	for {
		record, err := reader.Next()
		if err == io.EOF {
			return list
		}
		if err != nil {
			t.Fatalf("after %d records: %v", len(list), err)
		}
		list = append(list, bytes.Clone(record))
	}
}

// TestSubscriptionFormatOfMesos replays recorded subscriptions: it sends the recorded request, the actor sends the
// recorded events, and the stream must equal the recorded one.
func TestSubscriptionFormatOfMesos(t *testing.T) {
	for _, name := range []string{"command", "group", "kill", "fail", "invalid"} {
		t.Run(name, func(t *testing.T) {
			recorded, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(golden(t, "v1-scheduler-"+name+".subscribe.raw"))), nil)
			if err != nil {
				t.Fatal(err)
			}
			want := records(t, recorded.Body)
			_, _, address := startMaster(t, func(node *apitest.Node, question actors.Message) (actors.Message, error) {
				call := question.(*local.HandleSchedulerCall)
				for _, record := range want {
					event := &schedulerv1.Event{}
					if err := codec.UnmarshalJSON(record, event); err != nil {
						return nil, err
					}
					node.Send(call.StreamPid, event)
				}
				return &local.CallAnswered{Status: http.StatusOK}, node.Send(call.StreamPid, &local.CloseStream{})
			})
			got, _ := exchange(t, address, golden(t, "v1-scheduler-"+name+".subscribe.request"))
			for header := range recorded.Header {
				switch {
				case header == "Date" || header == "Mesos-Stream-Id":
					if got.Header.Get(header) == "" {
						t.Errorf("%s is missing", header)
					}
				case got.Header.Get(header) != recorded.Header.Get(header):
					t.Errorf("%s is %q, Mesos sent %q", header, got.Header.Get(header), recorded.Header.Get(header))
				}
			}
			if fmt.Sprint(got.TransferEncoding) != "[chunked]" {
				t.Errorf("transfer encoding is %v", got.TransferEncoding)
			}
			events := records(t, got.Body)
			if len(events) != len(want) {
				t.Fatalf("got %d events, want %d", len(events), len(want))
			}
			for i := range events {
				compare(t, events[i], want[i], sameOrder)
			}
		})
	}
}

// TestCallResponsesOfMesos replays recorded calls and compares the responses.
func TestCallResponsesOfMesos(t *testing.T) {
	date := regexp.MustCompile(`Date: [^\r]*\r\n`)
	for _, name := range []string{"command", "group", "kill", "fail", "invalid"} {
		t.Run(name, func(t *testing.T) {
			_, _, address := startMaster(t, func(_ *apitest.Node, question actors.Message) (actors.Message, error) {
				if question.(*local.HandleSchedulerCall).StreamId == "bogus-stream" {
					return &local.CallAnswered{Status: http.StatusBadRequest, Message: "Framework cannot be found"}, nil
				}
				return &local.CallAnswered{Status: http.StatusAccepted}, nil
			})
			text := strings.ReplaceAll(string(golden(t, "v1-scheduler-"+name+".calls.txt")), "\r\n", "\n")
			for _, part := range strings.Split(text, ">>> REQUEST\n")[1:] {
				call, want, _ := strings.Cut(part, "<<< RESPONSE\n")
				head, body, _ := strings.Cut(call, "\n\n")
				raw := strings.ReplaceAll(head, "\n", "\r\n") + "\r\n\r\n" + strings.TrimSuffix(body, "\n")
				response, _ := exchange(t, address, []byte(raw))
				var got strings.Builder
				response.Header.Del("Connection") // net/http adds the header if the client sent it, which makes no difference
				fmt.Fprintf(&got, "HTTP/1.1 %s\n", response.Status)
				for _, header := range []string{"Content-Type", "Content-Length", "Allow"} {
					if value := response.Header.Get(header); value != "" {
						fmt.Fprintf(&got, "%s: %s\n", header, value)
					}
				}
				fmt.Fprintf(&got, "\n%s", bodyOf(t, response))
				want = strings.ReplaceAll(date.ReplaceAllString(strings.ReplaceAll(want, "\n", "\r\n"), ""), "\r\n", "\n")
				if strings.TrimSpace(got.String()) != strings.TrimSpace(want) {
					t.Errorf("call:\n%s\nanswer:\n%s\nMesos answered:\n%s", call, &got, want)
				}
			}
		})
	}
}

func heartbeat() *schedulerv1.Event {
	return &schedulerv1.Event{Type: schedulerv1.Event_HEARTBEAT.Enum()}
}

const subscribeCall = `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"root","name":"test"}}}`

func subscribe(t *testing.T, address, accept string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+address+"/api/v1/scheduler", strings.NewReader(subscribeCall))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", accept)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

// TestProtobufStream subscribes in protobuf and reads an event.
func TestProtobufStream(t *testing.T) {
	_, _, address := startMaster(t, func(node *apitest.Node, question actors.Message) (actors.Message, error) {
		call := question.(*local.HandleSchedulerCall)
		return &local.CallAnswered{Status: http.StatusOK}, node.Send(call.StreamPid, heartbeat(), &local.CloseStream{})
	})
	response := subscribe(t, address, "application/x-protobuf")
	if got := response.Header.Get("Content-Type"); got != "application/x-protobuf" {
		t.Errorf("Content-Type is %q", got)
	}
	got := &schedulerv1.Event{}
	if list := records(t, response.Body); len(list) != 1 || proto.Unmarshal(list[0], got) != nil || !proto.Equal(got, heartbeat()) {
		t.Errorf("got %d records, the event is %v", len(list), got)
	}
}

// TestDisconnectClosesStream disconnects a client and expects that the stream closes, which notifies the actor.
func TestDisconnectClosesStream(t *testing.T) {
	node, _, address := startMaster(t, apitest.Answer(http.StatusOK, ""))
	response := subscribe(t, address, "application/json")
	response.Body.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := node.AwaitClosed(ctx, "stream-1"); err != nil {
		t.Error(err)
	}
}

// If a subscription is rejected, the response is the error, without a stream ID.
func TestRejectedSubscriptionClosesStream(t *testing.T) {
	node, _, address := startMaster(t, apitest.Answer(http.StatusForbidden, "Not you"))
	response := subscribe(t, address, "application/json")
	if got := string(bodyOf(t, response)); response.StatusCode != http.StatusForbidden || got != "Not you" {
		t.Errorf("got %s %q", response.Status, got)
	}
	if id := response.Header.Get("Mesos-Stream-Id"); id != "" {
		t.Errorf("the error has the stream ID %s", id)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := node.AwaitClosed(ctx, "stream-1"); err != nil {
		t.Error(err)
	}
}

// TestSlowReaderIsDisconnected sends many events to a client that doesn't read. Its stream must end, and be counted.
func TestSlowReaderIsDisconnected(t *testing.T) {
	node, m, address := startMaster(t, apitest.Answer(http.StatusOK, ""))
	response := subscribe(t, address, "application/json")
	defer response.Body.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	flood := &schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: new("t")}, State: mesos.TaskState_TASK_RUNNING.Enum(), Data: make([]byte, 256<<10),
	}}}
	for node.Open() > 0 && ctx.Err() == nil {
		node.Send("stream-1@"+apitest.Address, flood)
	}
	if err := node.AwaitClosed(ctx, "stream-1"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, response.Body); err == nil {
		t.Error("the stream ended without an error although events were lost")
	}
	if n := m.Metrics()["http/streams_dropped"]; n != 1 {
		t.Errorf("http/streams_dropped is %v", n)
	}
}

// TestInvalidCalls sends calls with all errors that are detected before the master receives them.
func TestInvalidCalls(t *testing.T) {
	m := goldenMaster(t)
	m.config.Messenger = nil
	framework := `"framework_id":{"value":"f"}`
	for _, test := range []struct {
		name, body string
		headers    []string
		status     int
		text       string
	}{
		{"no content type", `{}`, []string{}, 400, "Expecting 'Content-Type' to be present"},
		{"form", `{}`, []string{"Content-Type", "application/x-www-form-urlencoded"}, 415, "Expecting 'Content-Type' of application/json or application/x-protobuf"},
		{"charset", `{}`, []string{"Content-Type", "application/json; charset=utf-8"}, 400, "Failed to validate scheduler::Call: Expecting 'type' to be present"},
		{"broken protobuf", "\xff\xff", []string{"Content-Type", "application/x-protobuf"}, 400, "Failed to parse body into Call protobuf"},
		{"empty", ``, nil, 400, "Failed to parse body into JSON: "},
		{"list", `[]`, nil, 400, "Failed to convert JSON into Call protobuf: "},
		{"wrong type of field", `{"type":[{}]}`, nil, 400, "Failed to convert JSON into Call protobuf: "},
		{"no subscribe", `{"type":"SUBSCRIBE"}`, nil, 400, "Failed to validate scheduler::Call: Expecting 'subscribe' to be present"},
		{"framework without name", `{"type":"SUBSCRIBE","subscribe":{"framework_info":{"user":"u"}}}`, nil, 400, "Failed to convert JSON into Call protobuf: Missing required fields: subscribe.framework_info.name"},
		{"two ids", `{"type":"SUBSCRIBE",` + framework + `,"subscribe":{"framework_info":{"user":"u","name":"n"}}}`, nil, 400, "Failed to validate scheduler::Call: 'framework_id' differs from 'subscribe.framework_info.id'"},
		{"stream id", subscribeCall, []string{"Content-Type", "application/json", "Mesos-Stream-Id", "x"}, 400, "Subscribe calls should not include the 'Mesos-Stream-Id' header"},
		{"subscribe for html", subscribeCall, []string{"Content-Type", "application/json", "Accept", "text/html"}, 406, "Expecting 'Accept' to allow 'application/x-protobuf' or 'application/json'"},
		{"no framework", `{"type":"REVIVE"}`, nil, 400, "Failed to validate scheduler::Call: Expecting 'framework_id' to be present"},
		{"no accept", `{"type":"ACCEPT",` + framework + `}`, nil, 400, "Failed to validate scheduler::Call: Expecting 'accept' to be present"},
		{"short uuid", `{"type":"ACKNOWLEDGE",` + framework + `,"acknowledge":{"agent_id":{"value":"a"},"task_id":{"value":"t"},"uuid":"AAAA"}}`, nil, 400, "Failed to validate scheduler::Call: Not a valid UUID"},
		{"unknown", `{"type":"UNKNOWN",` + framework + `}`, nil, 501, "501 Not Implemented."},
		{"not gzip", `{}`, []string{"Content-Type", "application/json", "Content-Encoding", "gzip"}, 400, "Failed to read body: "},
		{"brotli", `{}`, []string{"Content-Type", "application/json", "Content-Encoding", "br"}, 415, "Expecting 'Content-Encoding' of gzip or none"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.headers == nil {
				test.headers = []string{"Content-Type", "application/json"}
			}
			response := request(m, "POST", "/api/v1/scheduler", test.body, test.headers...)
			got := string(bodyOf(t, response))
			exact := !strings.HasSuffix(test.text, ": ")
			if response.StatusCode != test.status || exact && got != test.text || !strings.HasPrefix(got, test.text) {
				t.Errorf("got %d %q, want %d %q", response.StatusCode, got, test.status, test.text)
			}
		})
	}
	if n := m.Metrics()["http/refused/400"]; n != 14 {
		t.Errorf("http/refused/400 is %v", n)
	}
	if n := m.Metrics()["master/invalid_status_update_acknowledgements"]; n != 1 {
		t.Errorf("master/invalid_status_update_acknowledgements is %v", n)
	}
}

// TestBodySizeLimit sends large bodies, uncompressed and as a gzip bomb.
func TestBodySizeLimit(t *testing.T) {
	m := goldenMaster(t)
	m.schedulers.BodyLimit = 1000
	var bomb bytes.Buffer
	compressor := gzip.NewWriter(&bomb)
	compressor.Write(bytes.Repeat([]byte(" "), 100_000))
	compressor.Close()
	for name, response := range map[string]*http.Response{
		"plain": request(m, "POST", "/api/v1/scheduler", strings.Repeat(" ", 1001), "Content-Type", "application/json"),
		"bomb":  request(m, "POST", "/api/v1/scheduler", bomb.String(), "Content-Type", "application/json", "Content-Encoding", "gzip"),
	} {
		if got := string(bodyOf(t, response)); response.StatusCode != http.StatusRequestEntityTooLarge || got != "Expecting a body of at most 1000 bytes" {
			t.Errorf("%s: got %d %q", name, response.StatusCode, got)
		}
	}
	var small bytes.Buffer
	compressor = gzip.NewWriter(&small)
	compressor.Write([]byte(`{"type":"REVIVE","framework_id":{"value":"f"}}`))
	compressor.Close()
	response := request(m, "POST", "/api/v1/scheduler", small.String(), "Content-Type", "application/json", "Content-Encoding", "gzip")
	if response.StatusCode != http.StatusAccepted {
		t.Errorf("a compressed call: got %s %s", response.Status, bodyOf(t, response))
	}
}

// If the actor doesn't respond, the status is 503.
func TestUnresponsiveActor(t *testing.T) {
	_, _, address := startMaster(t, func(*apitest.Node, actors.Message) (actors.Message, error) { return nil, actors.ErrNoSuchActor })
	response := subscribe(t, address, "application/json")
	if got := string(bodyOf(t, response)); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(got, "no such actor") {
		t.Errorf("got %s %q", response.Status, got)
	}
}
