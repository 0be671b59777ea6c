package marathon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	marathonapi "github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// TestAPI runs testdata/*.txt:
//
//	http [text]           a request for JSON or text: method and path in the first line, then the body
//	offer HOST RESOURCES  offers the resources of an agent
//	update N STATE        status update of the Nth launched task
//	wait D                advances the clock
//
// The output contains the status, the relevant headers and the body of responses.
func TestAPI(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		h := newHouse()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "http":
				line, body, _ := strings.Cut(d.Input, "\n")
				method, target, _ := strings.Cut(line, " ")
				accept := "application/json"
				if d.HasArg("text") {
					accept = "text/plain"
				}
				return h.request(method, target, body, accept)
			case "offer":
				h.offer(d.CmdArgs[0].Key, d.CmdArgs[1].String())
			case "update":
				var n int
				fmt.Sscan(d.CmdArgs[0].Key, &n)
				h.update(n, d.CmdArgs[1].Key)
			case "wait":
				duration, err := time.ParseDuration(d.CmdArgs[0].Key)
				if err != nil {
					d.Fatalf(t, "%v", err)
				}
				h.see(h.rt.Advance(duration))
			default:
				d.Fatalf(t, "unknown command %s", d.Cmd)
			}
			return ""
		})
	})
}

var (
	self   = actors.PID{Name: "marathon", Address: "10.0.0.9:0"}
	master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}
	client = actors.PID{Name: "client", Address: "10.0.0.9:0"}
)

// house contains a scheduler with its API, and implements the messenger between them.
type house struct {
	rt      *actortest.Runtime
	gateway *marathonapi.Gateway
	answer  actors.Message // of the last call
	tasks   []*mesos.TaskInfo
	offers  int
}

func newHouse() *house {
	h := &house{}
	h.rt = actortest.New(self, framework.New(&local.FrameworkConfig{
		Info: &mesos.FrameworkInfo{User: new("root"), Name: new("marathon"), Roles: []string{"prod"}}, MasterPid: master.Text(),
	}, marathon.New(marathon.Config{Role: "prod"})))
	h.gateway = marathonapi.New(marathonapi.Config{Config: gateway.Config{Address: "marathon:8080"}, Version: "1.11.24", Now: h.rt.Now}, h, self)
	h.see(h.rt.Start())
	return h
}

var shown = []string{"Location", "Marathon-Deployment-Id", "Allow"}

func (h *house) request(method, target, body, accept string) string {
	recorder := httptest.NewRecorder()
	request := httptest.NewRequest(method, "http://marathon:8080"+target, strings.NewReader(body))
	request.Header.Set("Accept", accept)
	h.gateway.ServeHTTP(recorder, request)
	var out strings.Builder
	fmt.Fprintln(&out, recorder.Code)
	for _, name := range shown {
		if value := recorder.Header().Get(name); value != "" {
			fmt.Fprintf(&out, "%s: %s\n", name, value)
		}
	}
	var pretty bytes.Buffer
	if json.Indent(&pretty, recorder.Body.Bytes(), "", " ") != nil {
		return out.String() + recorder.Body.String()
	}
	return out.String() + short.ReplaceAllStringFunc(pretty.String(), func(list string) string {
		return strings.Join(strings.Fields(list), " ")
	})
}

// short matches small objects and lists of plain values, which are easier to read in a single line.
var short = regexp.MustCompile(`[\[{][^\[\]{}]{0,110}[\]}]`)

// see simulates the master, and delivers the scheduler's messages to itself.
func (h *house) see(effects actortest.Effects) {
	for _, effect := range effects {
		if effect.Kind != actortest.Sent {
			continue
		}
		switch {
		case effect.PID == self:
			h.see(h.rt.Receive(self, effect.Msg))
		case effect.PID == master:
			if call, isCall := effect.Msg.(*schedulerv1.Call); isCall { // Problems are reported as well.
				h.hear(call)
			}
		case effect.PID == client:
			h.answer = effect.Msg
		}
	}
}

func (h *house) hear(call *schedulerv1.Call) {
	switch call.GetType() {
	case schedulerv1.Call_SUBSCRIBE:
		h.tell(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId: &mesos.FrameworkID{Value: new("F1")}, HeartbeatIntervalSeconds: new(1e6),
		}})
	case schedulerv1.Call_ACCEPT:
		for _, operation := range call.GetAccept().GetOperations() {
			h.tasks = append(h.tasks, operation.GetLaunch().GetTaskInfos()...)
			h.tasks = append(h.tasks, operation.GetLaunchGroup().GetTaskGroup().GetTasks()...)
		}
	}
}

func (h *house) tell(event *schedulerv1.Event) { h.see(h.rt.Receive(master, event)) }

func (h *house) offer(host, text string) {
	h.offers++
	h.tell(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: []*mesos.Offer{{
		Id: &mesos.OfferID{Value: new(fmt.Sprintf("O%d", h.offers))}, Hostname: &host, AgentId: &mesos.AgentID{Value: new("S-" + host)},
		Resources: framework.MustParse(text).Protos(),
	}}}})
}

func (h *house) update(task int, state string) {
	of := h.tasks[task-1]
	h.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
		TaskId: of.TaskId, AgentId: of.AgentId, State: mesos.TaskState(mesos.TaskState_value["TASK_"+state]).Enum(),
		ContainerStatus: &mesos.ContainerStatus{NetworkInfos: []*mesos.NetworkInfo{{
			IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: new("10.0.0.5")}},
		}}},
	}}})
}

// Ask implements the only method of actors.Messenger that the API needs.
func (h *house) Ask(_ context.Context, _ actors.PID, msg actors.Message) (actors.Message, error) {
	h.answer = nil
	h.see(h.rt.Receive(client, msg))
	if h.answer == nil {
		return nil, errors.New("the scheduler has not answered")
	}
	return h.answer, nil
}

func (h *house) Self() actors.PID                                      { return client }
func (h *house) Send(actors.PID, actors.Message)                       {}
func (h *house) Watch(actors.PID)                                      {}
func (h *house) Open(string, actors.Adapter) (actors.Messenger, error) { return h, nil }
func (h *house) Close()                                                {}
