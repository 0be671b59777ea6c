package client

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/loopback"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// mailbox simulates the framework. The adapter's messages arrive in a channel.
type mailbox chan actors.Message

func (m mailbox) Self() actors.PID                      { return actors.PID{Name: "http-master", Address: "127.0.0.1:0"} }
func (m mailbox) Send(_ actors.PID, msg actors.Message) { m <- msg }
func (m mailbox) Watch(actors.PID)                      {}
func (m mailbox) Close()                                {}
func (m mailbox) Ask(context.Context, actors.PID, actors.Message) (actors.Message, error) {
	return nil, actors.ErrNoSuchActor
}
func (m mailbox) Open(string, actors.Adapter) (actors.Messenger, error) {
	return nil, actors.ErrNameTaken
}

func (m mailbox) next(t *testing.T) actors.Message {
	t.Helper()
	select {
	case msg := <-m:
		return msg
	case <-time.After(hosttest.Patience):
		t.Fatal("nothing arrived")
		return nil
	}
}

func call(kind schedulerv1.Call_Type) *schedulerv1.Call { return &schedulerv1.Call{Type: kind.Enum()} }

// standby redirects requests as a standby master does, without a scheme.
func standby(leader *httptest.Server) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", strings.TrimPrefix(leader.URL, "http:")+r.URL.Path)
		w.WriteHeader(http.StatusTemporaryRedirect)
	}))
}

// TestSubscription simulates a master. SUBSCRIBE is redirected to the leader, its events arrive, later calls contain
// the ID of the stream, and a rejected call and the end of the stream are reported.
func TestSubscription(t *testing.T) {
	for name, format := range map[string]Codec{"protobuf": Protobuf, "json": JSON} {
		t.Run(name, func(t *testing.T) {
			end := make(chan struct{})
			calls := make(chan string, 10)
			leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				received := &schedulerv1.Call{}
				decode := proto.Unmarshal
				encode := proto.Marshal
				if name == "json" {
					decode, encode = codec.UnmarshalJSON, codec.MarshalJSON
				}
				if err := decode(body, received); err != nil {
					t.Error(err)
				}
				calls <- fmt.Sprintf("%v stream=%q", received.GetType(), r.Header.Get("Mesos-Stream-Id"))
				switch received.GetType() {
				case schedulerv1.Call_SUBSCRIBE:
					w.Header().Set("Mesos-Stream-Id", "stream-1")
					event, _ := encode(&schedulerv1.Event{
						Type:       schedulerv1.Event_SUBSCRIBED.Enum(),
						Subscribed: &schedulerv1.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: new("F1")}},
					})
					w.Write(codec.AppendRecord(nil, event))
					w.(http.Flusher).Flush()
					<-end
				case schedulerv1.Call_DECLINE:
					http.Error(w, "Framework is not subscribed", http.StatusForbidden)
				default:
					w.WriteHeader(http.StatusAccepted)
				}
			}))
			defer leader.Close()
			follower := standby(leader)
			defer follower.Close()

			framework := actors.PID{Name: "framework"}
			messenger := make(mailbox, 10)
			master := NewScheduler(Config{Masters: []string{strings.TrimPrefix(follower.URL, "http://")}, Codec: format})
			defer master.Close()

			master.Receive(messenger, framework, call(schedulerv1.Call_SUBSCRIBE))
			event, ok := messenger.next(t).(*schedulerv1.Event)
			if !ok || event.GetSubscribed().GetFrameworkId().GetValue() != "F1" {
				t.Fatalf("got %v, want SUBSCRIBED", event)
			}
			master.Receive(messenger, framework, call(schedulerv1.Call_REVIVE))
			master.Receive(messenger, framework, call(schedulerv1.Call_DECLINE))
			refused := messenger.next(t).(*wire.SchedulerCallRefused)
			if refused.GetStatus() != http.StatusForbidden || refused.GetMessage() != "Framework is not subscribed" {
				t.Errorf("refused: %v", refused)
			}
			for _, want := range []string{`SUBSCRIBE stream=""`, `REVIVE stream="stream-1"`, `DECLINE stream="stream-1"`} {
				if got := <-calls; got != want {
					t.Errorf("the master received %s, want %s", got, want)
				}
			}
			close(end)
			if lost := messenger.next(t).(*local.NodeDisconnected); lost.Pid != messenger.Self().Text() {
				t.Errorf("the end of the stream: %v", lost)
			}
		})
	}
}

// An unreachable master or an invalid response is reported, without other effects.
func TestFaultyMasters(t *testing.T) {
	garbage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bufio.NewWriter(w).Flush()
		io.WriteString(w, "5\nabcde")
	}))
	defer garbage.Close()
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	loop := httptest.NewUnstartedServer(nil)
	loop.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "//"+loop.Listener.Addr().String()+callsPath)
		w.WriteHeader(http.StatusTemporaryRedirect)
	})
	loop.Start()
	defer loop.Close()

	for name, tc := range map[string]struct{ address, want string }{
		"garbage":       {strings.TrimPrefix(garbage.URL, "http://"), "closed the event stream"},
		"not there":     {strings.TrimPrefix(closed.URL, "http://"), "connection refused"},
		"redirect loop": {strings.TrimPrefix(loop.URL, "http://"), "redirect loop"},
	} {
		t.Run(name, func(t *testing.T) {
			messenger := make(mailbox, 10)
			master := NewScheduler(Config{Masters: []string{tc.address}})
			defer master.Close()
			master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
			if got := codec.Describe(messenger.next(t)); !strings.Contains(got, tc.want) {
				t.Errorf("got %s, want %q", got, tc.want)
			}
		})
	}
}

// A disconnected master doesn't respond at all. When the framework follows another master, it doesn't wait for the
// previous one.
func TestNewMasterCancelsPendingCalls(t *testing.T) {
	arrived, end := make(chan struct{}, 2), make(chan struct{})
	silent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		arrived <- struct{}{}
		<-end
	}))
	defer silent.Close()
	defer close(end)
	address := strings.TrimPrefix(silent.URL, "http://")
	messenger := make(mailbox, 10)
	master := NewScheduler(Config{Masters: []string{address}})
	defer master.Close()
	master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
	master.Follow(address) // the same master again has no effect
	called := make(chan struct{})
	go func() {
		master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_REVIVE))
		close(called)
	}()
	<-arrived
	<-arrived
	master.Follow("127.0.0.1:1")
	select {
	case <-called:
	case <-time.After(callTimeout * 2 / 3):
		t.Fatal("the call waits for the former master")
	}
	for {
		switch msg := messenger.next(t).(type) {
		case *wire.SchedulerCallRefused: // for the call, or for a subscription without a response
			if msg.GetType() == schedulerv1.Call_SUBSCRIBE {
				return
			}
		case *local.NodeDisconnected:
			return
		}
	}
}

// A standby master redirected the subscription to the new leader before the detector reported that leader. Expect: the
// stream continues, even if the response is pending, because a framework without a failover timeout would otherwise be
// removed.
func TestStreamAfterRedirectIsKept(t *testing.T) {
	for _, answered := range []bool{true, false} {
		t.Run(fmt.Sprint("answered ", answered), func(t *testing.T) {
			arrived, followed := make(chan struct{}), make(chan struct{})
			leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				say := func(kind schedulerv1.Event_Type) {
					content, _ := proto.Marshal(&schedulerv1.Event{Type: kind.Enum()})
					w.Write(codec.AppendRecord(nil, content))
					w.(http.Flusher).Flush()
				}
				if answered {
					say(schedulerv1.Event_HEARTBEAT)
				}
				close(arrived)
				<-followed
				say(schedulerv1.Event_OFFERS)
				<-r.Context().Done()
			}))
			defer leader.Close()
			former := standby(leader)
			defer former.Close()
			messenger := make(mailbox, 10)
			master := NewScheduler(Config{Masters: []string{strings.TrimPrefix(former.URL, "http://")}})
			defer master.Close()
			master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
			<-arrived
			master.Follow(strings.TrimPrefix(leader.URL, "http://"))
			close(followed)
			for {
				event, ok := messenger.next(t).(*schedulerv1.Event)
				if !ok {
					t.Fatal("the stream has ended")
				}
				if event.GetType() == schedulerv1.Event_OFFERS {
					return
				}
			}
		})
	}
}

// subscribingMaster announces the address leader:5050. It passes each subscription to the test, which grants it.
func subscribingMaster(t *testing.T) (address string, subscriptions chan openStream) {
	subscriptions = make(chan openStream)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		stream := openStream{r.Context(), make(chan schedulerv1.Event_Type, 2)}
		subscriptions <- stream
		for {
			select {
			case <-stream.Done():
				return
			case kind := <-stream.events:
				content, _ := proto.Marshal(&schedulerv1.Event{Type: &kind, Subscribed: &schedulerv1.Event_Subscribed{
					FrameworkId: &mesos.FrameworkID{Value: new("F1")},
					MasterInfo:  &mesos.MasterInfo{Id: new("m"), Ip: new(uint32(0)), Hostname: new("leader"), Port: new(uint32(5050))},
				}})
				w.Write(codec.AppendRecord(nil, content))
				w.(http.Flusher).Flush()
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), subscriptions
}

type openStream struct {
	context.Context
	events chan schedulerv1.Event_Type
}

// deliver sends an event, which must be the framework's next message.
func (s openStream) deliver(t *testing.T, kind schedulerv1.Event_Type, to mailbox) {
	t.Helper()
	s.events <- kind
	msg := to.next(t)
	if event, _ := msg.(*schedulerv1.Event); event.GetType() != kind {
		t.Fatalf("the framework received %v, want %v", msg, kind)
	}
}

// The client has found the new leader in its list, and the detector then reports it under its hostname.
func TestStreamAtAnotherAddressOfLeaderIsKept(t *testing.T) {
	for _, granted := range []bool{true, false} {
		t.Run(fmt.Sprint("granted ", granted), func(t *testing.T) {
			address, subscriptions := subscribingMaster(t)
			messenger, scheduler := make(mailbox, 10), NewScheduler(Config{Masters: []string{address}})
			defer scheduler.Close()
			scheduler.Follow("127.0.0.1:1")
			scheduler.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
			stream := <-subscriptions
			if !granted {
				scheduler.Follow("leader:5050")
			}
			stream.deliver(t, schedulerv1.Event_SUBSCRIBED, messenger)
			scheduler.Follow("leader:5050")
			stream.deliver(t, schedulerv1.Event_HEARTBEAT, messenger)

			scheduler.Follow("127.0.0.1:1")
			if _, disconnected := messenger.next(t).(*local.NodeDisconnected); !disconnected {
				t.Error("the stream of a former leader stays open")
			}
		})
	}
}

// A framework with an ID repeats its subscription before it has seen the response. The master must never be without its stream.
func TestGrantedStreamOutlastsRepeatedSubscribe(t *testing.T) {
	address, subscriptions := subscribingMaster(t)
	messenger, scheduler := make(mailbox, 10), NewScheduler(Config{Masters: []string{address}})
	defer scheduler.Close()
	subscribe := call(schedulerv1.Call_SUBSCRIBE)
	subscribe.FrameworkId = &mesos.FrameworkID{Value: new("F1")}
	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	first := <-subscriptions
	first.deliver(t, schedulerv1.Event_SUBSCRIBED, messenger)

	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	second := <-subscriptions
	second.deliver(t, schedulerv1.Event_HEARTBEAT, messenger)
	if first.Err() != nil {
		t.Error("the first stream was closed before the second one was granted")
	}
	first.events <- schedulerv1.Event_ERROR // "Framework failed over"
	second.deliver(t, schedulerv1.Event_SUBSCRIBED, messenger)
	<-first.Done()
}

// A call without a response may have been executed. It is not sent to another master, which could execute it again.
func TestUnansweredCallIsNotRepeated(t *testing.T) {
	calls := make(chan string, 10)
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls <- typesOf(t, r)
		if r.Header.Get("Mesos-Stream-Id") != "" {
			panic(http.ErrAbortHandler) // closes the connection
		}
		w.Header().Set("Mesos-Stream-Id", "stream-1")
		event, _ := proto.Marshal(&schedulerv1.Event{Type: schedulerv1.Event_HEARTBEAT.Enum()})
		w.Write(codec.AppendRecord(nil, event))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer leader.Close()
	follower := standby(leader)
	defer follower.Close()
	messenger, framework := make(mailbox, 10), actors.PID{Name: "framework"}
	master := NewScheduler(Config{Masters: []string{strings.TrimPrefix(leader.URL, "http://"), strings.TrimPrefix(follower.URL, "http://")}})
	defer master.Close()
	master.Receive(messenger, framework, call(schedulerv1.Call_SUBSCRIBE))
	messenger.next(t)
	for _, kind := range []schedulerv1.Call_Type{schedulerv1.Call_ACCEPT, schedulerv1.Call_REVIVE} {
		master.Receive(messenger, framework, call(kind))
		if refused := messenger.next(t).(*wire.SchedulerCallRefused); refused.GetType() != kind || refused.GetStatus() != http.StatusServiceUnavailable {
			t.Errorf("refused: %v", refused)
		}
	}
	for _, want := range []string{"[SUBSCRIBE]", "[ACCEPT]", "[REVIVE]"} {
		if got := <-calls; got != want {
			t.Errorf("the master received %s, want %s", got, want)
		}
	}
}

// A framework repeats its subscription while a busy master has not responded yet. This must not create a second
// framework that takes over the stream.
func TestRepeatedSubscribeCreatesOneFramework(t *testing.T) {
	var asked atomic.Int32
	answer := make(chan struct{})
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := fmt.Sprintf("F%d", asked.Add(1))
		<-answer
		event, _ := proto.Marshal(&schedulerv1.Event{
			Type:       schedulerv1.Event_SUBSCRIBED.Enum(),
			Subscribed: &schedulerv1.Event_Subscribed{FrameworkId: &mesos.FrameworkID{Value: &id}},
		})
		w.Write(codec.AppendRecord(nil, event))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer master.Close()
	messenger := make(mailbox, 10)
	scheduler := NewScheduler(Config{Masters: []string{strings.TrimPrefix(master.URL, "http://")}})
	defer scheduler.Close()
	subscribed := func() string {
		return messenger.next(t).(*schedulerv1.Event).GetSubscribed().GetFrameworkId().GetValue()
	}

	subscribe := call(schedulerv1.Call_SUBSCRIBE)
	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	close(answer)
	if id := subscribed(); id != "F1" {
		t.Errorf("subscribed as %s", id)
	}
	// This call was sent before the framework received the event.
	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	// A framework that knows its ID has lost its connection.
	subscribe.FrameworkId = &mesos.FrameworkID{Value: new("F1")}
	scheduler.Receive(messenger, actors.PID{Name: "framework"}, subscribe)
	if id := subscribed(); id != "F2" || asked.Load() != 2 {
		t.Errorf("subscribed by %s after %d requests, want the second", id, asked.Load())
	}
}

// Instances of a framework are notified of replaced masters. If the masters are the same, the order that turn created
// remains.
func TestInstancesLearnMasters(t *testing.T) {
	s := NewScheduler(Config{Masters: []string{"a:1", "b:1"}})
	defer s.Close()
	s.turn()
	for _, is := range []struct{ list, want string }{{"", "b:1 a:1"}, {"a:1,b:1", "b:1 a:1"}, {"b:1,c:1", "b:1 c:1 a:1"}} {
		s.learnMasters(is.list)
		if got := strings.Join(s.candidates(), " "); got != is.want {
			t.Errorf("after %q: %s, want %s", is.list, got, is.want)
		}
	}
}

// A framework with a long retry delay resubscribes as soon as the master is back, not half a minute later.
func TestReturningMasterIsDetected(t *testing.T) {
	number, err := loopback.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprint("127.0.0.1:", number)
	messenger := make(mailbox, 10)
	master := NewScheduler(Config{Masters: []string{address}})
	defer master.Close()
	master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
	if refused, ok := messenger.next(t).(*wire.SchedulerCallRefused); !ok {
		t.Fatalf("got %v, want an error", refused)
	}
	port, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	if back, ok := messenger.next(t).(*local.MasterDetected); !ok || !back.GetSame() || back.GetPid() != messenger.Self().Text() {
		t.Errorf("the framework received %v", back)
	}
}

// A framework repeats its subscription for as long as no master runs. Only the last attempt waits for a master.
func TestOneWaitForMaster(t *testing.T) {
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	messenger := make(mailbox, 10)
	master := NewScheduler(Config{Masters: []string{strings.TrimPrefix(closed.URL, "http://")}})
	defer master.Close()
	for range 3 {
		master.Receive(messenger, actors.PID{Name: "framework"}, call(schedulerv1.Call_SUBSCRIBE))
		messenger.next(t)
	}
	waiting := func() int {
		master.mu.Lock()
		defer master.mu.Unlock()
		return len(master.requests)
	}
	for deadline := time.Now().Add(hosttest.Patience); waiting() > 1; runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatalf("%d attempts wait for a master", waiting())
		}
	}
}
