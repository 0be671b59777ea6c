package transport_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/transport"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// A receiver that reads nothing loses a framework's data, but neither its connection nor other messages.
func TestRelayedMessagesEndNoStream(t *testing.T) {
	resume := make(chan struct{})
	agent := begin(t, func(s *setting) {
		s.Allow = []transport.Rule{{From: "*", To: []string{"*"}, Messages: []string{"*"}}}
		s.Admit = func(_ transport.Peer, message proto.Message) (proto.Message, error) {
			if _, relayed := message.(*wire.FrameworkMessage); relayed {
				<-resume
			}
			return message, nil
		}
	})
	master := begin(t)
	echo := agent.configured("echo")
	if _, err := master.messenger.Ask(t.Context(), echo, text("connect")); err != nil {
		t.Fatal(err)
	}
	id := "id"
	data := &wire.FrameworkMessage{
		AgentId: &mesos.AgentID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: &id}, ExecutorId: &mesos.ExecutorID{Value: &id},
		Data: make([]byte, 1<<20),
	}
	for range 100 {
		master.messenger.Send(agent.configured("nobody"), data)
	}
	master.messenger.Send(echo, text("status"))
	close(resume)
	if counters := master.Counters(); counters["transport/overflows"] != 0 || counters["transport/messages_dropped"] == 0 {
		t.Fatalf("counters: %v", counters)
	}
	if got := <-master.mail; word(got.msg) != "status" {
		t.Errorf("got %v", got.msg)
	}
}
