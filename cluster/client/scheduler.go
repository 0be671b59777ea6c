package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// maxEvent limits the size of an event. It is large enough for the offers of a large cluster.
const maxEvent = 256 << 20

// callTimeout applies to calls that don't open a stream.
const callTimeout = 30 * time.Second

// patience is the time during which repeated subscriptions are ignored while the first one is pending. A busy master
// would treat the second one as another framework, and an unreachable master is detected soon enough.
const patience = 5 * time.Second

// Config contains the addresses of the masters and the settings for connections.
type Config struct {
	// Masters are the host:port addresses of the masters. Calls are sent to the first one that responds, and redirected
	// to the leader.
	Masters []string
	// Codec is Protobuf (the default) or JSON.
	Codec Codec
	// Principal and Secret are used for HTTP basic authentication if Principal is not empty.
	Principal, Secret string
	// Client is the HTTP client to use; nil: a default one. A client with TLS needs Scheme "https".
	Client *http.Client
	// Scheme is "http" if empty.
	Scheme string
	// Subscribed is called with the name of the cluster after each successful subscription; optional. The name may be
	// empty.
	Subscribed func(cluster string)
	// Heard is called with each event from the master, and with nil if the master rejected a call; optional.
	Heard func(*schedulerv1.Event)
	// Check returns an error if the response of a master must be ignored; optional.
	Check func(*http.Response) error
	// Epoch is that in which the masters' quorum has elected this instance; optional. Masters that were restored since refuse its
	// subscription, because its framework ID belongs to the replaced state.
	Epoch uint64
	Log   zerolog.Logger
}

// Scheduler is an adapter that connects one framework to its masters.
type Scheduler struct {
	config Config
	http   *http.Client
	// acknowledging contains the acknowledgments in progress.
	acknowledging errgroup.Group
	outbox        outbox
	// breaks receives a value when the event stream ended or could not be opened.
	breaks chan struct{}

	mu       sync.Mutex
	masters  []string
	leader   string // last host:port that responded
	stream   *subscription
	last     *subscription // the latest one, even if it has ended
	former   *subscription // a granted one that stays open until the master grants its replacement
	requests map[*pendingRequest]bool
	closed   bool
}

// subscription is an open event stream.
type subscription struct {
	id      string // Mesos-Stream-Id
	batches bool   // the master accepts several calls in one request
	*pendingRequest
	asked time.Time
	// granted is set after SUBSCRIBED was received and forwarded to the framework.
	granted bool
	// announced is the master's own address in SUBSCRIBED. Detectors report it, even if the request has used another one.
	announced string
}

// acknowledgments is the number of concurrent acknowledgments. Most calls are acknowledgments, and if thousands of
// tasks start, sending them one after the other would take too long.
const acknowledgements = 8

// NewScheduler returns an adapter for one framework.
func NewScheduler(config Config) *Scheduler {
	config.Codec = cmp.Or(config.Codec, Protobuf)
	config.Scheme = cmp.Or(config.Scheme, "http")
	if config.Heard == nil {
		config.Heard = func(*schedulerv1.Event) {}
	}
	client := config.Client
	if client == nil {
		client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2 + acknowledgements}}
	}
	copied := *client
	// Redirects are followed by this package, because net/http doesn't support a Location without a scheme after a
	// POST.
	copied.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s := &Scheduler{config: config, http: &copied, masters: config.Masters, breaks: make(chan struct{}, 1), requests: map[*pendingRequest]bool{}}
	s.acknowledging.SetLimit(acknowledgements)
	return s
}

// Receive implements actors.Adapter. A ReportDelivery is answered after all previous calls have responses.
func (s *Scheduler) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.ReportDelivery:
		s.awaitQueued()
		messenger.Send(from, &local.EventsDelivered{})
	case *wire.JoinNetwork:
		messenger.Send(from, s.joinNetwork(msg))
	case *wire.SyncVolumes:
		go func() { messenger.Send(from, s.syncVolumes(msg)) }()
	case *wire.PublishReferences:
		s.publishReferences(messenger, from, msg)
	case *wire.WatchRevisions:
		s.watchRevisions(messenger, from, msg)
	case *wire.StopMembers:
		s.stopMembers(messenger, from, msg)
	case *wire.ReportTroubles:
		s.report(msg)
	case *schedulerv1.Call:
		s.receive(messenger, from, msg)
	}
}

func (s *Scheduler) receive(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call) {
	switch {
	case call.GetType() == schedulerv1.Call_SUBSCRIBE:
		s.subscribe(messenger, from, call)
	case s.takesBatches() && !calls.StandsAlone(call.GetType()):
		s.queue(messenger, from, call)
	case call.GetType() == schedulerv1.Call_ACKNOWLEDGE: // Acknowledgments are independent of other calls.
		s.acknowledging.Go(func() error {
			s.call(messenger, from, call)
			return nil
		})
	default:
		s.awaitQueued()
		if call.GetType() == schedulerv1.Call_TEARDOWN { // The master would reject acknowledgments after the TEARDOWN.
			_ = s.acknowledging.Wait()
		}
		s.call(messenger, from, call)
	}
}

// Close closes the stream without notifying the framework.
func (s *Scheduler) Close() {
	s.replace(nil)
	s.mu.Lock()
	s.closed = true
	for e := range s.requests {
		e.cancel()
	}
	s.mu.Unlock()
	s.http.CloseIdleConnections()
}

// call sends a call and waits for the response, so that calls arrive in order.
func (s *Scheduler) call(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call) {
	e := s.send(callTimeout)
	defer s.end(e)
	response, err := s.postCall(e, call, s.streamID())
	if err != nil {
		s.refuse(messenger, from, call, err)
		return
	}
	drain(response)
}

func (s *Scheduler) refuse(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call, err error) {
	status := statusOf(err)
	if status != http.StatusServiceUnavailable { // Otherwise, the call may not have reached a master.
		s.config.Heard(nil)
	}
	messenger.Send(from, &wire.SchedulerCallRefused{Type: call.Type, Status: &status, Message: new(err.Error())})
	if status == http.StatusRequestEntityTooLarge && call.GetType() == schedulerv1.Call_ACCEPT {
		s.giveUp(messenger, from, call, err)
	}
}

// giveUp handles an ACCEPT that is too large for the master to read. It declines the offers, which would otherwise stay
// blocked, and ends each task as if the master had rejected it as invalid.
func (s *Scheduler) giveUp(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call, refusal error) {
	s.call(messenger, from, &schedulerv1.Call{
		Type: schedulerv1.Call_DECLINE.Enum(), FrameworkId: call.GetFrameworkId(),
		Decline: &schedulerv1.Call_Decline{OfferIds: call.GetAccept().GetOfferIds(), Filters: call.GetAccept().GetFilters()},
	})
	var tasks []*mesos.TaskInfo
	for _, operation := range call.GetAccept().GetOperations() {
		tasks = append(tasks, operation.GetLaunch().GetTaskInfos()...)
		tasks = append(tasks, operation.GetLaunchGroup().GetTaskGroup().GetTasks()...)
	}
	message := fmt.Sprintf("the description of the task is too large: %v", refusal)
	if len(tasks) > 1 {
		message = fmt.Sprintf("the descriptions of %d tasks are too large for one launch: %v", len(tasks), refusal)
	}
	for _, task := range tasks {
		messenger.Send(from, &schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{
			Status: &mesos.TaskStatus{
				TaskId: task.GetTaskId(), AgentId: task.GetAgentId(), State: mesos.TaskState_TASK_ERROR.Enum(),
				Source: mesos.TaskStatus_SOURCE_MASTER.Enum(), Reason: mesos.TaskStatus_REASON_TASK_INVALID.Enum(), Message: &message,
			},
		}})
	}
}

// subscribe opens a stream, which replaces the current one, and reads it in a separate goroutine.
func (s *Scheduler) subscribe(messenger actors.Messenger, from actors.PID, call *schedulerv1.Call) {
	if s.isAsked(call) {
		return
	}
	e := s.send(0)
	stream := &subscription{pendingRequest: e, asked: time.Now()}
	s.replace(stream)
	go func() {
		defer s.end(e)
		response, err := s.postCall(e, call, "")
		if err != nil {
			if s.drop(stream) {
				s.refuse(messenger, from, call, err)
				s.subscribeWhenReady(e, messenger, from, err)
			}
			return
		}
		defer response.Body.Close()
		s.name(stream, response.Header.Get("Mesos-Stream-Id"), response.Header.Get(calls.AppliedHeader) == calls.Batches)
		if s.config.Subscribed != nil {
			cluster, _ := url.PathUnescape(response.Header.Get(calls.ClusterHeader)) // An invalid name is ignored.
			s.config.Subscribed(cluster)
		}
		err = s.config.Codec.readEvents(response.Body, func(event *schedulerv1.Event) {
			if s.accepts(stream, event) {
				s.config.Heard(event)
				messenger.Send(from, event)
			}
		})
		if s.drop(stream) {
			messenger.Send(from, &local.NodeDisconnected{
				Pid: messenger.Self().Text(), Reason: fmt.Sprintf("master closed the event stream: %v", err),
			})
		}
	}()
}

// isAsked reports whether a SUBSCRIBE can be ignored because the current stream already serves it: the response is
// pending, or the framework sent the call before it received the response, and therefore without an ID.
func (s *Scheduler) isAsked(call *schedulerv1.Call) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stream == nil:
		return false
	case s.stream.granted:
		return call.GetFrameworkId() == nil
	}
	return time.Since(s.stream.asked) < patience
}

// accepts reports whether to forward an event to the framework. Events of replaced streams may be for a framework ID
// that is no longer valid.
func (s *Scheduler) accepts(stream *subscription, event *schedulerv1.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream == stream && event.GetType() == schedulerv1.Event_SUBSCRIBED {
		stream.granted, stream.announced = true, MasterAddress(event.GetSubscribed().GetMasterInfo())
		if s.former != nil {
			s.former.cancel()
			s.former = nil
		}
	}
	return s.stream == stream
}

// MasterAddress returns the address of a master for HTTP clients, with the hostname in its certificate.
func MasterAddress(master *mesos.MasterInfo) string {
	host := cmp.Or(master.GetHostname(), master.GetAddress().GetIp())
	return net.JoinHostPort(host, strconv.Itoa(int(master.GetPort())))
}

// replace sets the current stream, and ends the previous one's wait for a master. It leaves a granted stream open, because the
// master removes a framework without a failover timeout as soon as its stream closes.
func (s *Scheduler) replace(stream *subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.last == nil:
	case s.last.granted:
		s.former = s.last
	default:
		s.last.cancel()
	}
	s.stream, s.last = stream, stream
}

// Breaks returns a channel that receives a value whenever the connection to the master was lost or refused. It supports
// only one reader.
func (s *Scheduler) Breaks() <-chan struct{} { return s.breaks }

// drop forgets a stream that ended, and reports whether it was the current one. The end of a replaced stream is not
// reported to the framework.
func (s *Scheduler) drop(stream *subscription) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream != stream {
		return false
	}
	s.stream = nil
	select {
	case s.breaks <- struct{}{}:
	default:
	}
	return true
}

func (s *Scheduler) name(stream *subscription, id string, batches bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stream.id, stream.batches = id, batches
}

func (s *Scheduler) takesBatches() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stream != nil && s.stream.batches
}

// subscription returns the ID of the current stream, and the address of its master. Both are empty without a subscription.
func (s *Scheduler) subscription() (stream, master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stream == nil {
		return "", ""
	}
	return s.stream.id, s.stream.at
}

func (s *Scheduler) streamID() string {
	stream, _ := s.subscription()
	return stream
}

// maxExplanation limits the size of the response.
const maxExplanation = 1 << 20

// Explain asks the leading master why a framework gets no offers or doesn't use them. Each reason is a sentence. Only
// Troupe masters support this.
func (s *Scheduler) Explain(ctx context.Context, framework string) (reasons []string, err error) {
	for _, address := range s.candidates() {
		reasons, wrong := s.explain(ctx, address, framework)
		if wrong == nil {
			return reasons, nil
		}
		err = errors.Join(err, wrong)
	}
	return nil, err
}

func (s *Scheduler) explain(ctx context.Context, address, framework string) (reasons []string, err error) {
	place := url.URL{Scheme: s.config.Scheme, Host: address, Path: "/explain", RawQuery: url.Values{"framework": {framework}}.Encode()}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, place.String(), nil)
	if err != nil {
		return nil, err
	}
	s.identify(request)
	response, err := s.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned %s", address, response.Status)
	}
	var answer struct {
		Explanations []struct {
			Reasons []struct{ Text, Advice string }
		}
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxExplanation)).Decode(&answer); err != nil {
		return nil, fmt.Errorf("invalid explanation from %s: %w", address, err)
	}
	for _, explanation := range answer.Explanations {
		for _, reason := range explanation.Reasons {
			sentence := reason.Text
			if reason.Advice != "" {
				sentence += ". " + reason.Advice
			}
			reasons = append(reasons, sentence)
		}
	}
	return reasons, nil
}
