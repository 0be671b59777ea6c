package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// operatorCall is a call of the operator API. Placeholders such as <agent> in its body are replaced by IDs of the
// tested cluster.
type operatorCall struct {
	body   string
	status int
	// like is the recorded response of a real Mesos cluster, if there is one. Our response must have the same members
	// with the same types.
	like string
}

func (c operatorCall) name() string {
	_, rest, _ := strings.Cut(c.body, `"type":"`)
	name, _, _ := strings.Cut(rest, `"`)
	return name
}

// TestEveryCall makes all calls of both operator APIs, in JSON and in protobuf, to a cluster like the recorded one. The
// test fails if a call is missing in the tables.
func TestEveryCall(t *testing.T) {
	t.Parallel()
	c := likeRecorded(t)
	for _, api := range []struct {
		daemon         *daemon
		all            protoreflect.EnumDescriptor
		calls          []operatorCall
		call, response proto.Message
	}{
		{c.master, masterv1.Call_UNKNOWN.Descriptor(), masterCalls, &masterv1.Call{}, &masterv1.Response{}},
		{c.agent, agentv1.Call_UNKNOWN.Descriptor(), agentCalls, &agentv1.Call{}, &agentv1.Response{}},
	} {
		missing := map[string]bool{}
		for i := range api.all.Values().Len() {
			missing[string(api.all.Values().Get(i).Name())] = true
		}
		for _, call := range api.calls {
			delete(missing, call.name())
		}
		for name := range missing {
			if !streams[name] {
				t.Errorf("there is no test of the call %s of the %s: add a row in everycall_tables_test.go", name, api.daemon.name)
			}
		}
		for _, media := range []string{inJSON, inProtobuf} {
			ids := c.ids(t, media)
			for _, call := range api.calls {
				t.Run(fmt.Sprint(api.daemon.name, " ", media[len("application/"):], " ", call.name()), func(t *testing.T) {
					message, response := proto.Clone(api.call), proto.Clone(api.response)
					if err := codec.UnmarshalJSON([]byte(ids.Replace(call.body)), message); err != nil {
						t.Fatal(err)
					}
					var answer []byte
					eventually(t, "the answer is the one expected", func() error {
						status, text := post(t, "http://"+api.daemon.address+"/api/v1", media, encode(t, media, message))
						answer = []byte(text)
						if status != call.status {
							return fmt.Errorf("%d %s, want %d", status, text, call.status)
						}
						return nil
					})
					if call.status != http.StatusOK || len(answer) == 0 {
						return
					}
					if err := decode(media, answer, response); err != nil {
						t.Fatal(err)
					}
					if call.like == "" {
						return
					}
					want := recorded(t, call.like)
					if media == inProtobuf { // protobuf doesn't distinguish empty and missing lists
						answer = encode(t, inJSON, response)
						proto.Reset(response)
						if err := codec.UnmarshalJSON(want, response); err != nil {
							t.Fatal(err)
						}
						want = encode(t, inJSON, response)
					}
					compareOutlines(t, answer, want)
				})
			}
		}
	}
}

// streams are the calls with unlimited responses. TestOperatorEvents and TestStreamsOfContainers test them.
var streams = map[string]bool{
	"SUBSCRIBE": true, "LAUNCH_NESTED_CONTAINER_SESSION": true, "ATTACH_CONTAINER_INPUT": true, "ATTACH_CONTAINER_OUTPUT": true,
}

// TestStreamsOfContainers reads the output of a task, opens a session in its container, and sends input.
func TestStreamsOfContainers(t *testing.T) {
	t.Parallel()
	c := likeRecorded(t)
	for _, media := range []string{inJSON, inProtobuf} {
		t.Run(media, func(t *testing.T) {
			id := &mesos.ContainerID{Value: proto.String("session-" + media[len("application/"):]), Parent: &mesos.ContainerID{Value: &c.container}}
			open := func(call *agentv1.Call) *codec.RecordReader {
				t.Helper()
				response := c.stream(t, bytes.NewReader(encode(t, media, call)), "Content-Type", media, "Accept", "application/recordio", "Message-Accept", media)
				if response.StatusCode != http.StatusOK {
					t.Fatalf("%v: %s", call.GetType(), response.Status)
				}
				return codec.NewRecordReader(response.Body, 1<<20)
			}
			session := open(&agentv1.Call{Type: agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION.Enum(), LaunchNestedContainerSession: &agentv1.Call_LaunchNestedContainerSession{
				ContainerId: id, Command: &mesos.CommandInfo{Value: proto.String("cat")},
			}})

			var input []byte
			for _, part := range []*agentv1.Call_AttachContainerInput{
				{Type: agentv1.Call_AttachContainerInput_CONTAINER_ID.Enum(), ContainerId: id},
				{Type: agentv1.Call_AttachContainerInput_PROCESS_IO.Enum(), ProcessIo: keyboard("hello")},
				{Type: agentv1.Call_AttachContainerInput_PROCESS_IO.Enum(), ProcessIo: keyboard("")},
			} {
				input = codec.AppendRecord(input, encode(t, media, &agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_INPUT.Enum(), AttachContainerInput: part}))
			}
			if response := c.stream(t, bytes.NewReader(input), "Content-Type", "application/recordio", "Message-Content-Type", media); response.StatusCode != http.StatusOK {
				t.Errorf("ATTACH_CONTAINER_INPUT: %s", response.Status)
			}
			if got, err := hear(media, session); got != "hello" || err != nil {
				t.Errorf("output of the session: %q, %v", got, err)
			}
			// The input may arrive after the session has finished, but its root container must exist.
			for root, want := range map[string]int{c.container: http.StatusOK, strings.Repeat("x", len(c.container)): http.StatusNotFound} {
				late := bytes.NewReader(bytes.ReplaceAll(input, []byte(c.container), []byte(root)))
				if response := c.stream(t, late, "Content-Type", "application/recordio", "Message-Content-Type", media); response.StatusCode != want {
					t.Errorf("input for a finished session in %s: %s", root, response.Status)
				}
			}
			if got, err := hear(media, session); err != io.EOF {
				t.Errorf("the session continues: %q, %v", got, err)
			}
			task := open(&agentv1.Call{Type: agentv1.Call_ATTACH_CONTAINER_OUTPUT.Enum(), AttachContainerOutput: &agentv1.Call_AttachContainerOutput{ContainerId: id.Parent}})
			// A record has all lines that the task has written since the agent last read its output.
			if got, err := hear(media, task); got == "" || strings.ReplaceAll(got, "it runs\n", "") != "" || err != nil {
				t.Errorf("output of the task: %q, %v", got, err)
			}
		})
	}
}

func keyboard(text string) *agentv1.ProcessIO {
	return &agentv1.ProcessIO{Type: agentv1.ProcessIO_DATA.Enum(), Data: &agentv1.ProcessIO_Data{Type: agentv1.ProcessIO_Data_STDIN.Enum(), Data: []byte(text)}}
}

// hear returns the next part of a process's output.
func hear(media string, output *codec.RecordReader) (string, error) {
	record, err := output.Next()
	if err != nil {
		return "", err
	}
	io := &agentv1.ProcessIO{}
	err = decode(media, record, io)
	return string(io.GetData().GetData()), err
}

func (c *recordedCluster) stream(t *testing.T, body io.Reader, headers ...string) *http.Response {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+c.agent.address+"/api/v1", body)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return response
}
