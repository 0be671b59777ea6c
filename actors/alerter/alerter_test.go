package alerter

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

const (
	warning  = trouble.Severity_WARNING
	critical = trouble.Severity_CRITICAL
)

var (
	config = &alerts.AlerterConfig{RegistrarPid: "registrar@10.0.0.1:5050", SenderPid: "sender@10.0.0.1:5050"}
	client = actors.PID{Name: "client", Address: "10.0.0.1:5050"}
)

// world plays the registrar, the adapter and the receivers.
type world struct {
	t        *testing.T
	runtime  *actortest.Runtime
	registry map[string][]byte
	troubles []*trouble.Trouble
	events   []*trouble.Trouble
	// observers are the agents and frameworks with their sessions.
	observers []*alerts.Observer
	// down contains the receivers that fail, and got the messages that the others have accepted, such as "+a -b".
	down map[string]bool
	got  map[string][]string
	// rejected is what the mail server reports about some addresses.
	rejected string
	// crashes decides whether the master fails before it gets a response.
	crashes  func() bool
	response actors.Message
}

func newWorld(t *testing.T, receivers ...*alerts.Receiver) *world {
	w := &world{t: t, registry: map[string][]byte{}, down: map[string]bool{}, got: map[string][]string{}, crashes: func() bool { return false }}
	w.failOver()
	for _, r := range receivers {
		w.change(0, &alerts.AddReceiver{Receiver: r, Groups: []string{"/"}})
	}
	w.wait(2 * time.Minute)
	return w
}

func webhook(name, group string) *alerts.Receiver {
	return &alerts.Receiver{Name: name, Type: alerts.Webhook, Group: group, Severity: warning}
}

func problemOf(key, group string, severity trouble.Severity) *trouble.Trouble {
	return &trouble.Trouble{Kind: key, Key: key, Cause: key, Group: group, Severity: severity}
}

func (w *world) failOver() {
	former := w.runtime
	w.runtime = actortest.New(actors.PID{Name: Kind, Address: "10.0.0.1:5050"}, New(config))
	if former != nil {
		w.runtime.SetClock(former.Now().Sub(w.runtime.Now()))
	}
	w.handle(w.runtime.Start())
}

func (w *world) handle(effects actortest.Effects) {
	for _, effect := range effects.Only(actortest.Sent) {
		var reply actors.Message
		switch msg := effect.Msg.(type) {
		case *local.ListAlertEntries:
			reply = &local.EntriesFetched{Entries: local.SortedEntries(w.registry)}
		case *local.ApplyRegistryOperation:
			if w.crashes() {
				w.failOver()
				return
			}
			for _, key := range msg.GetSetAlertEntries().Delete {
				delete(w.registry, key)
			}
			for _, entry := range msg.GetSetAlertEntries().Put {
				w.registry[entry.Key] = entry.Value
			}
			reply = &local.RegistryOperationApplied{}
		case *alerts.FindProblems:
			found := &alerts.ProblemsFound{Troubles: slices.Clone(w.troubles), Events: w.events}
			for _, observer := range w.observers {
				if slices.Contains(msg.Observers, observer.Name) {
					found.Observers = append(found.Observers, observer)
				}
			}
			for _, failing := range msg.Failing {
				found.Troubles = append(found.Troubles, problemOf(failing.Key, failing.Group, failing.Severity))
			}
			reply = found
		case *alerts.SendMessage:
			reply = w.receive(msg)
		default:
			w.response = msg
			continue
		}
		runtime := w.runtime
		if w.handle(runtime.Receive(effect.PID, reply)); w.runtime != runtime {
			return
		}
	}
}

func (w *world) receive(message *alerts.SendMessage) *alerts.MessageSent {
	name := message.Receiver.Name
	if w.down[name] {
		return &alerts.MessageSent{Id: message.Id, Receiver: name, Error: "down"}
	}
	var parts []string
	for _, p := range message.Problems {
		parts = append(parts, map[bool]string{true: "+", false: "-"}[p.Ended == 0]+p.Trouble.Key)
	}
	for _, t := range message.Consequences {
		parts = append(parts, "("+t.Key+")")
	}
	w.got[name] = append(w.got[name], strings.Join(parts, " "))
	return &alerts.MessageSent{Id: message.Id, Receiver: name, Rejected: w.rejected}
}

func (w *world) wait(duration time.Duration) {
	for range duration / checkInterval {
		w.handle(w.runtime.Advance(checkInterval))
	}
}

// during lets the cluster have these problems for a time.
func (w *world) during(duration time.Duration, troubles ...*trouble.Trouble) {
	w.troubles = troubles
	w.wait(duration)
}

func (w *world) change(status uint32, request actors.Message) {
	w.t.Helper()
	w.handle(w.runtime.Receive(client, request))
	if got := w.response.(*alerts.AlertsChanged); got.Status != status {
		w.t.Fatalf("%v: got %v, want status %d", request, got, status)
	}
}

func (w *world) history() []*alerts.Problem {
	w.handle(w.runtime.Receive(client, &alerts.ListAlerts{History: true}))
	return w.response.(*alerts.AlertsListed).Problems
}

// expect compares the messages to a receiver since the last call.
func (w *world) expect(receiver string, want ...string) {
	w.t.Helper()
	if got := w.got[receiver]; !slices.Equal(got, want) {
		w.t.Errorf("%s has got %q, want %q", receiver, got, want)
	}
	delete(w.got, receiver)
}

func TestLifeOfProblem(t *testing.T) {
	pager := webhook("pager", "/")
	pager.Severity = critical
	w := newWorld(t, webhook("team", "/"), pager)
	w.runtime.ThroughImages(func() actors.Actor { return New(config) })
	w.during(55*time.Second, problemOf("short", "", critical))
	w.during(2*time.Minute, problemOf("drain", "", trouble.Severity_NOTICE))
	w.during(time.Minute, problemOf("a", "", warning))
	w.expect("team")
	w.wait(15 * time.Second)
	w.expect("team", "+a")
	w.runtime.SetClock(2 * remindAfter)
	w.wait(time.Minute)
	w.expect("team")
	w.expect("pager")

	w.during(30*time.Second, problemOf("a", "", critical))
	w.runtime.SetClock(remindAfter - 2*time.Minute)
	w.wait(time.Minute)
	w.expect("team", "+a")
	w.wait(2 * time.Minute)
	w.during(time.Minute)
	w.expect("team", "+a", "-a")
	w.expect("pager", "+a", "+a", "-a")
	if history := w.history(); len(history) != 1 || history[0].Ended-history[0].Started < int64(3*remindAfter.Seconds()) {
		t.Errorf("the history is %v, want the problem a with its three days", history)
	}
	w.runtime.SetClock(keepProblems)
	if w.wait(checkInterval); len(w.history()) != 0 || len(w.registry) != 2 {
		t.Errorf("after a week, the registry has %v", slices.Collect(maps.Keys(w.registry)))
	}
}

// The history has the highest severity that has lasted, not the last one.
func TestSeverityInHistory(t *testing.T) {
	for want, last := range map[trouble.Severity]trouble.Severity{warning: critical, critical: warning} {
		w := newWorld(t, webhook("team", "/"))
		w.during(2*time.Minute, problemOf("a", "", want))
		w.during(2*checkInterval, problemOf("a", "", last))
		w.during(time.Minute)
		if history := w.history(); len(history) != 1 || history[0].Ended == 0 || history[0].Trouble.Severity != want {
			t.Errorf("the history is %v, want an ended problem with the severity %v", history, want)
		}
	}
}

func TestCausesAndGroups(t *testing.T) {
	pager := webhook("pager", "/")
	pager.Severity = critical
	w := newWorld(t, webhook("ops", "/"), webhook("shop", "/shop"), pager)
	host, web, other := problemOf("host", "", warning), problemOf("web", "/shop/eu", critical), problemOf("other", "/shop2", warning)
	web.Cause, other.Cause = "host", "host"
	w.during(30*time.Second, host, web)
	w.during(5*time.Minute, host, web, other)
	w.during(20*time.Second, problemOf("web", "/shop/eu", warning), problemOf("other", "/shop2", warning))
	w.during(5 * time.Minute)
	w.expect("ops", "+host (web) (other)", "-host")
	w.expect("pager", "+host (web)", "-host")
	w.expect("shop", "+web", "-web")
}

// The first message said that the apps continue.
func TestLaterCriticalConsequenceIsAnnounced(t *testing.T) {
	w := newWorld(t, webhook("ops", "/"))
	marathon, web, slow := problemOf("marathon", "", critical), problemOf("web", "/shop", critical), problemOf("slow", "/shop", warning)
	web.Cause, slow.Cause = "marathon", "marathon"
	w.during(5*time.Minute, marathon)
	w.during(5*time.Minute, marathon, web, slow)
	w.during(5 * time.Minute)
	w.expect("ops", "+marathon", "+web", "-marathon -web")
}

func TestAgentsWithOneCauseAreOneProblem(t *testing.T) {
	w := newWorld(t, webhook("chat", "/"))
	cause, other := problemOf("a", "", critical), problemOf("b", "", critical)
	other.Kind, other.Cause, other.Affected = cause.Kind, cause.Key, []string{"agent b"}
	w.during(5*time.Minute, cause, other)
	w.expect("chat", "+a (b)")
}

func TestManyProblemsGiveFewMessages(t *testing.T) {
	w := newWorld(t, webhook("team", "/"))
	for range 60 {
		w.during(2*time.Minute, problemOf("a", "", critical))
		w.during(3 * time.Minute)
	}
	w.wait(time.Hour)
	w.expect("team", "+a", "-a", "+a", "-a", "+a", "-a")

	for n := range 1000 { // within five minutes
		w.troubles = append(w.troubles, problemOf(fmt.Sprint(n), "/", critical))
		if n%17 == 0 {
			w.wait(checkInterval)
		}
	}
	w.wait(3 * time.Minute)
	if got := w.got["team"]; len(got) > 11 || len(strings.Fields(strings.Join(got, " "))) != 1000 {
		t.Errorf("got %d messages with %d problems, want a few with 1000", len(got), len(strings.Fields(strings.Join(got, " "))))
	}
}

func TestFailingReceiver(t *testing.T) {
	confined := webhook("shop", "/shop")
	confined.Confined = true
	w := newWorld(t, webhook("mail", "/"), webhook("chat", "/"), confined, &alerts.Receiver{Name: "alive", Type: alerts.Heartbeat, Group: "/"})
	heartbeats := func(want int, troubles ...*trouble.Trouble) {
		t.Helper()
		w.during(3*time.Minute, troubles...)
		delete(w.got, "alive")
		if w.wait(5 * time.Minute); len(w.got["alive"]) != want {
			t.Errorf("got %d heartbeats in five minutes, want %d", len(w.got["alive"]), want)
		}
	}
	w.down["mail"] = true
	heartbeats(5, problemOf("a", "", warning))
	heartbeats(0, problemOf("b", "", critical))
	heartbeats(0)
	w.down["mail"] = false
	heartbeats(5)
	w.expect("mail", "-a -b")
	w.expect("chat", "+a", "+receiver mail: ", "-a", "+b", "-b", "-receiver mail: ")
	w.down["shop"] = true
	heartbeats(5, problemOf("c", "/shop", critical))
}

// The remaining addresses get each message once, and a warning that lasts until a test succeeds.
func TestRejectedAddress(t *testing.T) {
	w := newWorld(t, webhook("mail", "/"))
	w.rejected = "left@example.com: 550"
	w.during(5*time.Minute, problemOf("a", "", critical))
	w.failOver()
	w.wait(10 * time.Minute)
	w.expect("mail", "+a", "+addresses of receiver mail: ")
	w.rejected = ""
	w.handle(w.runtime.Receive(client, &alerts.MessageSent{Receiver: "mail", Test: true}))
	w.wait(5 * time.Minute)
	w.expect("mail", "-addresses of receiver mail: ")
}

// Each event makes an observer miss a problem for as long as its kind allows. Only the real end resolves it.
func TestNoKindIsResolvedByItsObserver(t *testing.T) {
	connected := func(session string) []*alerts.Observer {
		return []*alerts.Observer{{Name: "observer", Session: session}}
	}
	events := map[string]func(*world){
		"master failover": (*world).failOver,
		"quick restart":   func(w *world) { w.observers = connected("2") },
		"absence": func(w *world) {
			w.observers = connected("")
			w.wait(3 * time.Minute)
			w.failOver()
			w.wait(3 * time.Minute)
			w.observers = connected("1")
		},
	}
	var all []*trouble.Trouble
	for _, kind := range kinds.All() {
		if kind.Most >= warning {
			one := problemOf(kind.Name, "", kind.Most)
			one.Observer, all = "observer", append(all, one)
		}
	}
	for name, event := range events {
		w := newWorld(t, webhook("team", "/"))
		w.observers = connected("1")
		w.during(2*time.Minute, all...)
		if got := strings.Fields(strings.Join(w.got["team"], " ")); len(got) != len(all) {
			t.Fatalf("%s: %d of %d kinds were announced", name, len(got), len(all))
		}
		w.got, w.troubles = map[string][]string{}, nil
		event(w)
		for waited := time.Duration(0); len(w.troubles) < len(all); waited += checkInterval {
			w.during(checkInterval, slices.DeleteFunc(slices.Clone(all), func(one *trouble.Trouble) bool { return kinds.Of(one).Detection > waited+checkInterval })...)
		}
		w.expect("team")
		w.during(time.Minute)
		if got := strings.Count(strings.Join(w.got["team"], " "), "-"); got != len(all) {
			t.Errorf("%s: %d of %d kinds were resolved at their end", name, got, len(all))
		}
	}
}

// Version 0.2.0 has stored no observer. The problem isn't announced again, and lasts until its agent is removed.
func TestProblemOfOutdatedMaster(t *testing.T) {
	w := newWorld(t, webhook("team", "/"))
	disk := problemOf("disk", "", critical)
	disk.Summary = "agent h1: the disk is read-only"
	w.during(2*time.Minute, disk)
	w.observers, w.troubles = []*alerts.Observer{{Name: "agent h1"}}, nil
	w.failOver()
	w.wait(10 * time.Minute)
	w.expect("team", "+disk")
	w.observers = nil
	w.wait(3 * time.Minute)
	w.expect("team", "-disk")
}

// An app that is starting again isn't known to work. The notice about a drained agent describes what was intended.
func TestNoticeKeepsProblemOpen(t *testing.T) {
	w := newWorld(t, webhook("team", "/"))
	w.during(2*time.Minute, problemOf("app_unready", "/", critical), problemOf("agent_draining", "", warning))
	w.during(10*time.Minute, problemOf("app_unready", "/", trouble.Severity_NOTICE), problemOf("agent_draining", "", trouble.Severity_NOTICE))
	w.expect("team", "+app_unready +agent_draining", "-agent_draining")
	w.during(time.Minute)
	w.expect("team", "-app_unready")
}

// Marathon takes an instance on a disconnected agent for ready, although it may have crashed again.
func TestAppOnDisconnectedAgentStaysOpen(t *testing.T) {
	w := newWorld(t, webhook("team", "/"))
	failing := problemOf("app_failing", "/", critical)
	failing.Affected = []string{"app /web"}
	w.during(2*time.Minute, failing)
	w.observers = []*alerts.Observer{{Name: "app /web"}}
	w.during(10 * time.Minute)
	w.observers = nil
	w.wait(time.Minute)
	w.expect("team", "+app_failing")
	w.wait(2 * time.Minute)
	w.expect("team", "-app_failing")
}

func TestOnlyNewReceiversHaveTheirOwnGroupKey(t *testing.T) {
	w := newWorld(t, webhook("new", "/"))
	w.registry[receiverKey("old")], _ = proto.Marshal(&alerts.Record{Receiver: webhook("old", "/")})
	w.failOver()
	for _, name := range []string{"new", "old"} {
		w.change(0, &alerts.AddReceiver{Receiver: webhook(name, "/"), Replace: true, Groups: []string{"/"}})
	}
	w.history()
	if got := w.response.(*alerts.AlertsListed).Receivers; !got[0].OwnGroupKey || got[1].OwnGroupKey {
		t.Errorf("got %v", got)
	}
}

func TestSilences(t *testing.T) {
	w := newWorld(t, webhook("ops", "/"), webhook("shop", "/shop"))
	host, web, db := problemOf("host", "", critical), problemOf("web", "/shop", critical), problemOf("db", "/shop", critical)
	host.Hosts, host.Affected, web.Affected, db.Affected = []string{"h2"}, []string{"app /shop/web"}, []string{"app /shop/web"}, []string{"app /shop/web2"}
	w.change(0, &alerts.SetSilence{Target: "/shop/web", Seconds: 600, Groups: []string{"/"}})
	w.change(0, &alerts.SetSilence{Seconds: 3600, Groups: []string{"/shop"}})
	w.failOver()
	w.during(5*time.Minute, host, web, db)
	w.expect("ops", "+host +db")
	w.wait(6 * time.Minute)
	w.expect("ops", "+web")
	w.expect("shop")
	w.change(statusNotFound, &alerts.SetSilence{Groups: []string{"/"}})
	w.change(0, &alerts.SetSilence{Groups: []string{"/shop"}})
	w.wait(time.Minute)
	w.expect("shop", "+web +db")

	w.change(0, &alerts.SetSilence{Target: "h2", Seconds: 3600, Groups: []string{"/"}})
	w.during(time.Minute, web, db)
	w.during(5*time.Minute, host, web, db)
	w.expect("ops", "-host")
}

func TestEvents(t *testing.T) {
	jobs := webhook("jobs", "/shop")
	jobs.Events = []string{alerts.Jobs}
	w := newWorld(t, webhook("team", "/"), jobs)
	event := func(key, kind, group string, age time.Duration) *trouble.Trouble {
		return &trouble.Trouble{Key: key, Kind: kind, Group: group, Since: float64(w.runtime.Now().Add(-age).Unix())}
	}
	w.events = []*trouble.Trouble{
		event("run", alerts.Jobs, "/shop", 0), event("earlier", alerts.Jobs, "/shop", 5*time.Minute), event("blog", alerts.Jobs, "/blog", 0), event("update", alerts.Deployments, "/shop", 0),
	}
	w.wait(time.Minute)
	w.failOver()
	w.wait(5 * time.Minute)
	w.expect("jobs", "-run")
	w.expect("team")
}

// Without any receiver, problems and deployments survive a failover, and stay for a week.
func TestHistoryWithoutReceivers(t *testing.T) {
	w := newWorld(t)
	now := float64(w.runtime.Now().Unix())
	w.events = []*trouble.Trouble{{Key: "update", Kind: alerts.Deployments, Since: now}, {Key: "run", Kind: alerts.Jobs, Since: now}}
	w.during(2*time.Minute, problemOf("host", "", warning))
	w.failOver()
	w.during(10 * time.Minute)
	w.events = nil
	w.wait(2 * keepEvents)
	list := func() []*alerts.Problem {
		w.handle(w.runtime.Receive(client, &alerts.ListAlerts{History: true, Deployments: true}))
		return w.response.(*alerts.AlertsListed).Problems
	}
	if all := list(); len(all) != 2 || all[0].Trouble.Key != "update" || all[1].Trouble.Key != "host" || len(w.history()) != 1 {
		t.Errorf("got %v, want the deployment and the problem", all)
	}
	w.runtime.SetClock(keepProblems)
	if w.wait(time.Minute); len(list()) != 0 || len(w.registry) != 0 {
		t.Errorf("after a week: %v, and %d stored entries", list(), len(w.registry))
	}
}

func TestChangesOfReceivers(t *testing.T) {
	w := newWorld(t)
	if w.during(2*time.Minute, problemOf("host", "", critical), problemOf("web", "/shop", critical)); len(w.registry) != 2 || len(w.history()) != 2 {
		t.Errorf("without receivers, the registry has %d entries, and the history %d; want 2 of each", len(w.registry), len(w.history()))
	}
	root, shop := []string{"/"}, []string{"/shop"}
	w.down["team"] = true
	w.change(0, &alerts.AddReceiver{Receiver: webhook("team", "/"), Groups: root})
	w.change(statusConflict, &alerts.AddReceiver{Receiver: webhook("team", "/"), Groups: root})
	w.change(statusConflict, &alerts.AddReceiver{Receiver: webhook("team", "/shop"), Groups: shop, Replace: true})
	w.change(statusNotFound, &alerts.DeleteReceiver{Name: "team", Groups: shop})
	w.wait(20 * time.Second)
	w.change(0, &alerts.AddReceiver{Receiver: webhook("team", "/shop"), Groups: root, Replace: true})
	w.change(statusConflict, &alerts.AddReceiver{Receiver: webhook("more", "/shop/eu"), Groups: shop, Limits: []*alerts.ReceiverLimit{{Group: "/shop", Count: 1}}})
	w.down["team"] = false
	w.wait(time.Minute)
	w.expect("team", "+web")
	w.change(0, &alerts.DeleteReceiver{Name: "team", Groups: shop})
	w.failOver()
	w.during(5 * time.Minute)
	w.expect("team")
}

// A leader is suspended while a problem is due, and its successor announces and resolves that problem. If the former leader then sent
// its message, the alert would never end.
func TestSuspendedLeaderSendsNothing(t *testing.T) {
	w := newWorld(t, webhook("team", "/"))
	w.during(announceAfter+checkInterval, problemOf("a", "", critical))
	w.expect("team")
	former := w.runtime
	w.failOver()
	w.during(5 * time.Minute)
	w.expect("team", "+a", "-a")

	former.SetClock(5 * time.Minute)
	w.runtime, w.crashes = former, func() bool { return w.runtime == former }
	w.wait(time.Minute)
	w.expect("team")
}

// Masters fail at any write, and the receiver is often down. It must learn of each problem that outlasts this, and
// of the end of each problem that it knows. A failover repeats at most one message.
func TestNothingIsLost(t *testing.T) {
	for seed := range uint64(100) {
		dice, w, failovers := rand.New(rand.NewPCG(seed, 0)), newWorld(t, webhook("team", "/")), 0
		for n := range 10 {
			left := 2
			w.crashes = func() bool {
				if left == 0 || dice.IntN(3) > 0 {
					return false
				}
				left, failovers = left-1, failovers+1
				return true
			}
			w.down["team"] = dice.IntN(2) == 0
			w.during(5*time.Minute, problemOf(fmt.Sprint(n), "", critical))
		}
		w.down["team"] = false
		w.during(15 * time.Minute)
		all := strings.Fields(strings.Join(w.got["team"], " "))
		for n := range 10 {
			if at := slices.Index(all, fmt.Sprint("-", n)); at < 0 || slices.Contains(all[at:], fmt.Sprint("+", n)) {
				t.Errorf("seed %d: problem %d doesn't end in %q", seed, n, w.got["team"])
			}
		}
		if len(w.got["team"]) > 20+failovers {
			t.Errorf("seed %d: %d messages after %d failovers", seed, len(w.got["team"]), failovers)
		}
	}
}
