package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// scheduler is a minimal client of the v1 scheduler API. With it, benchmarks measure the cluster without an SDK.
type scheduler struct {
	url, streamID string
	id            *mesos.FrameworkID
	stream        io.Closer
	events        *codec.RecordReader
	// offers were received while waiting for another event.
	offers []*schedulerv1.Event
}

const (
	mediaType = "application/x-protobuf"
	maxEvent  = 64 << 20
)

// subscribe registers a framework. With checkpoint, its tasks survive a restart of the agent.
func subscribe(ctx context.Context, master string, checkpoint bool) *scheduler {
	s := &scheduler{url: "http://" + master + "/api/v1/scheduler"}
	info := &mesos.FrameworkInfo{
		User: new("root"), Name: new("benchmark"), Roles: []string{"*"}, Checkpoint: &checkpoint,
		Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}},
	}
	response := s.post(ctx, &schedulerv1.Call{
		Type: schedulerv1.Call_SUBSCRIBE.Enum(), Subscribe: &schedulerv1.Call_Subscribe{FrameworkInfo: info},
	})
	s.streamID, s.stream = response.Header.Get("Mesos-Stream-Id"), response.Body
	s.events = codec.NewRecordReader(response.Body, maxEvent)
	s.id = s.next(schedulerv1.Event_SUBSCRIBED).GetSubscribed().GetFrameworkId()
	return s
}

// close disconnects the framework. The master then removes it and its tasks, because its failover timeout is 0.
func (s *scheduler) close() { s.stream.Close() }

// teardown removes the framework and its tasks.
func (s *scheduler) teardown(ctx context.Context) {
	s.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_TEARDOWN.Enum()})
}

func (s *scheduler) post(ctx context.Context, call *schedulerv1.Call) *http.Response {
	call.FrameworkId = s.id
	request := must(http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(must(proto.Marshal(call)))))
	request.Header = http.Header{"Content-Type": {mediaType}, "Accept": {mediaType}}
	if s.streamID != "" {
		request.Header.Set("Mesos-Stream-Id", s.streamID)
	}
	return must(accepted(http.DefaultClient.Do(request)))
}

// call sends a call that has no result.
func (s *scheduler) call(ctx context.Context, call *schedulerv1.Call) {
	response := s.post(ctx, call)
	defer response.Body.Close()
	must(io.Copy(io.Discard, response.Body))
}

// next returns the next event of a type. It keeps offers for later and ignores other events.
func (s *scheduler) next(expected schedulerv1.Event_Type) *schedulerv1.Event {
	if expected == schedulerv1.Event_OFFERS && len(s.offers) > 0 {
		event := s.offers[0]
		s.offers = s.offers[1:]
		return event
	}
	for {
		event := &schedulerv1.Event{}
		record, err := s.events.Next()
		if err == nil {
			err = proto.Unmarshal(record, event)
		}
		if event.GetType() == schedulerv1.Event_ERROR {
			err = fmt.Errorf("%s", event.GetError().GetMessage())
		}
		if err != nil {
			check(fmt.Errorf("wait for %s: %w", expected, err))
		}
		switch event.GetType() {
		case expected:
			return event
		case schedulerv1.Event_OFFERS:
			s.offers = append(s.offers, event)
		}
	}
}

// launch runs a command as several tasks on the next offer.
func (s *scheduler) launch(ctx context.Context, command string, ids ...string) (accepted time.Time) {
	offer := s.next(schedulerv1.Event_OFFERS).GetOffers().GetOffers()[0]
	launch := &mesos.Offer_Operation_Launch{}
	for _, id := range ids {
		launch.TaskInfos = append(launch.TaskInfos, &mesos.TaskInfo{
			Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: offer.GetAgentId(), Resources: taskResources,
			Command: &mesos.CommandInfo{Value: &command},
		})
	}
	accepted = time.Now()
	s.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_ACCEPT.Enum(), Accept: &schedulerv1.Call_Accept{
		OfferIds:   []*mesos.OfferID{offer.GetId()},
		Operations: []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch}},
		Filters:    &mesos.Filters{RefuseSeconds: new(0.0)},
	}})
	return accepted
}

// launchMany runs a command as n tasks, and returns when all have reached a state.
func (s *scheduler) launchMany(ctx context.Context, command string, n int, state mesos.TaskState) (accepted time.Time) {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("task-%d", i)
	}
	accepted = s.launch(ctx, command, ids...)
	s.await(ctx, n, state)
	return accepted
}

// await returns when n tasks have reached a state. It acknowledges all updates, because the agent sends the next update of a
// task only then.
func (s *scheduler) await(ctx context.Context, n int, state mesos.TaskState) {
	for n > 0 {
		status := s.next(schedulerv1.Event_UPDATE).GetUpdate().GetStatus()
		if len(status.GetUuid()) > 0 {
			s.call(ctx, &schedulerv1.Call{Type: schedulerv1.Call_ACKNOWLEDGE.Enum(), Acknowledge: &schedulerv1.Call_Acknowledge{
				AgentId: status.GetAgentId(), TaskId: status.GetTaskId(), Uuid: status.GetUuid(),
			}})
		}
		switch status.GetState() {
		case state:
			n--
		case mesos.TaskState_TASK_FAILED, mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_ERROR:
			check(fmt.Errorf("task %s: %s: %s", status.GetTaskId().GetValue(), status.GetState(), status.GetMessage()))
		}
	}
}

// accepted returns an error if the status of a response is not successful.
func accepted(response *http.Response, err error) (*http.Response, error) {
	if err != nil || response.StatusCode < http.StatusMultipleChoices {
		return response, err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1000))
	return nil, fmt.Errorf("%s %s: %s: %s", response.Request.Method, response.Request.URL, response.Status, text)
}

// send sends a request with a JSON body and writes the response to a writer.
func send(ctx context.Context, client *http.Client, method, url, body string, into io.Writer) (size int64, err error) {
	request := must(http.NewRequestWithContext(ctx, method, url, bytes.NewReader([]byte(body))))
	request.Header.Set("Content-Type", "application/json")
	response, err := accepted(client.Do(request))
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return io.Copy(into, response.Body)
}

func get(ctx context.Context, client *http.Client, url string, into io.Writer) (size int64, err error) {
	return send(ctx, client, http.MethodGet, url, "", into)
}

// probe queries a URL every 2 ms on one connection, and returns the response times.
func probe(ctx context.Context, url string, during time.Duration) report.Sample {
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	var times []time.Duration
	for until := time.Now().Add(during); time.Now().Before(until); {
		times = append(times, timed(func() { must(get(ctx, client, url, io.Discard)) }))
		check(pause(ctx, 2*time.Millisecond))
	}
	return report.Milliseconds(times)
}
