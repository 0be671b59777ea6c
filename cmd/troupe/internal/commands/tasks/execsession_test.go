package tasks

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// An agent of Mesos prefers a single message over a stream, and rejects Message-Accept for a single message (src/slave/http.cpp).
func TestConverseWithAgentOfMesos(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		call := &agentv1.Call{}
		if err := proto.Unmarshal(body, call); err != nil {
			t.Error(err)
		}
		accept := r.Header.Get("Accept")
		if strings.Contains(accept, cli.InProtobuf) {
			if r.Header.Get("Message-Accept") != "" {
				http.Error(w, "Expecting 'Message-Accept' to be not set for non-streaming responses", http.StatusNotAcceptable)
				return
			}
			answer, _ := proto.Marshal(&agentv1.Response{Type: agentv1.Response_WAIT_CONTAINER.Enum(),
				WaitContainer: &agentv1.Response_WaitContainer{ExitStatus: new(int32(3 << 8))}})
			w.Write(answer)
			return
		}
		if accept != inRecords || call.GetType() != agentv1.Call_ATTACH_CONTAINER_OUTPUT {
			t.Errorf("%v accepts %q", call.GetType(), accept)
		}
		output, _ := proto.Marshal(&agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(),
			Data: &agentv1.ProcessIO_Data{Type: agentv1.ProcessIO_Data_STDOUT.Enum(), Data: []byte("hello")}})
		w.Write(codec.AppendRecord(nil, output))
	}))
	defer agent.Close()
	at := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: agent.Client()}, Address: agent.Listener.Addr().String()}
	id := &mesos.ContainerID{Value: new("c")}

	output, err := converse(t.Context(), at, attachOutput(id))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	var stdout bytes.Buffer
	if err := copyOutput(output, &stdout, io.Discard); err != nil || stdout.String() != "hello" {
		t.Errorf("the output is %q, %v", &stdout, err)
	}
	if status, err := endOf(t.Context(), at, id); err != nil || status != 3 {
		t.Errorf("the exit status is %d, %v", status, err)
	}
}

// After a revocation, attach ends with the reason. It keeps waiting for a restarted agent that can't verify credentials yet.
func TestAttachAfterRevocation(t *testing.T) {
	for _, test := range []struct {
		atAgent, atMaster int
		want              string
	}{
		{http.StatusUnauthorized, http.StatusUnauthorized, "your access to task web has ended: refused"},
		{http.StatusForbidden, http.StatusOK, "your access to task web has ended: refused"},
		{http.StatusUnauthorized, http.StatusOK, "finished while its agent was unreachable"},
	} {
		var attached, lookups atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				w.WriteHeader(test.atMaster)
				state := "TASK_RUNNING"
				if lookups.Add(1) > 1 {
					state = "TASK_KILLED"
				}
				io.WriteString(w, `{"tasks": [{"id": "web", "state": "`+state+`"}]}`)
			case r.Header.Get("Accept") != inRecords || attached.Add(1) > 1:
				http.Error(w, "refused", test.atAgent)
			}
		}))
		at := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		_, err := watchUntilExit(t.Context(), at, cli.TaskState{ID: "web"}, at, &mesos.ContainerID{Value: new("c")}, &inputStop{})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
		server.Close()
	}
}

// exec explains a revocation like attach. A restarted agent that can't verify credentials yet is not one.
func TestExecAfterRevocation(t *testing.T) {
	for _, test := range []struct {
		atAgent, atMaster int
		want              string
	}{
		{http.StatusUnauthorized, http.StatusUnauthorized, "your access to task web has ended: refused"},
		{http.StatusForbidden, http.StatusOK, "your access to task web has ended: refused"},
		{http.StatusUnauthorized, http.StatusOK, "refused"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				w.WriteHeader(test.atMaster)
				io.WriteString(w, `{"tasks": [{"id": "web", "state": "TASK_RUNNING"}]}`)
			case r.Header.Get("Accept") != inRecords:
				http.Error(w, "refused", test.atAgent)
			}
		}))
		at := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		_, err := newExecSession(at, "", "web", at, &mesos.ContainerID{Value: new("c")}).run(t.Context(), []string{"sh"}, false)
		if err == nil || !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
		server.Close()
	}
}

// After a long pause of the reader, the agent has removed the result of the command.
func TestExecAfterResultHasExpired(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("TE") != "trailers" {
			w.Header().Set("Connection", "close") // Otherwise, the server would wait for the end of the input.
			http.NotFound(w, r)
			return
		}
		w.(http.Flusher).Flush()
		w.Header().Set(http.TrailerPrefix+calls.WaitStatusTrailer, "768")
	}))
	defer server.Close()
	at := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	if status, err := newExecSession(at, "", "web", at, &mesos.ContainerID{Value: new("c")}).run(t.Context(), []string{"sh"}, false); status != 3 || err != nil {
		t.Errorf("got the status %d, %v", status, err)
	}
}

// An agent that finishes its recovery can refuse the request for the exit status, and accept the one for the output.
func TestAttachReturnsExitStatus(t *testing.T) {
	for name, hasTrailer := range map[string]bool{"recovering agent": true, "agent of Mesos": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			isWait := r.Header.Get("TE") != "trailers"
			switch {
			case isWait && hasTrailer:
				http.Error(w, "Agent has not finished recovery", http.StatusServiceUnavailable)
			case isWait:
				response, _ := proto.Marshal(&agentv1.Response{WaitContainer: &agentv1.Response_WaitContainer{ExitStatus: new(int32(3 << 8))}})
				w.Write(response)
			case hasTrailer:
				w.(http.Flusher).Flush()
				w.Header().Set(http.TrailerPrefix+calls.WaitStatusTrailer, "768")
			}
		}))
		agent := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		if status, _, err := watch(t.Context(), agent, &mesos.ContainerID{Value: new("c")}); status != 3 || err != nil {
			t.Errorf("%s: got the status %d, %v", name, status, err)
		}
		server.Close()
	}
}
