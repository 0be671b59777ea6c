package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// A launch that is too large returns its offer and ends its tasks. Other calls of the same request still take effect.
func TestLaunchThatIsTooLarge(t *testing.T) {
	const limit = 1000
	applied := make(chan string, 10)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if len(body) > limit {
			http.Error(w, "at most 1000 bytes", http.StatusRequestEntityTooLarge)
			return
		}
		received := &schedulerv1.Call{}
		if err := proto.Unmarshal(body, received); err != nil {
			t.Error(err)
		}
		text := received.GetType().String()
		for _, offer := range received.GetDecline().GetOfferIds() {
			text += " " + offer.GetValue()
		}
		applied <- text
		w.WriteHeader(http.StatusAccepted)
	}))
	defer master.Close()
	scheduler := NewScheduler(Config{Masters: []string{strings.TrimPrefix(master.URL, "http://")}})
	defer scheduler.Close()

	launch := &mesos.Offer_Operation_Launch{}
	for _, id := range []string{"a", "b"} {
		launch.TaskInfos = append(launch.TaskInfos, &mesos.TaskInfo{
			Name: &id, TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: new("S1")}, Data: make([]byte, limit/2),
		})
	}
	accept := call(schedulerv1.Call_ACCEPT)
	accept.Accept = &schedulerv1.Call_Accept{
		OfferIds:   []*mesos.OfferID{{Value: new("O1")}},
		Operations: []*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: launch}},
	}
	messenger, framework := make(mailbox, 10), actors.PID{Name: "framework"}
	scheduler.sendFirst([]queuedCall{{messenger, framework, accept}, {messenger, framework, call(schedulerv1.Call_REVIVE)}})

	var got []string
	for len(applied) > 0 {
		got = append(got, <-applied)
	}
	for len(messenger) > 0 {
		if event, ok := (<-messenger).(*schedulerv1.Event); ok {
			status := event.GetUpdate().GetStatus()
			got = append(got, status.GetTaskId().GetValue()+" "+status.GetState().String())
		}
	}
	if got, want := strings.Join(got, ", "), "DECLINE O1, REVIVE, a TASK_ERROR, b TASK_ERROR"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
