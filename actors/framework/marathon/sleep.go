package marathon

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An app with autoscale.idleSeconds sleeps while it gets no requests: its computed number of instances is 0. The balancers measure the idle
// time, and hold the requests for which they have no instance. The app falls asleep in two steps, so that no request is lost:
//
//  1. All balancers report that it is idle. The app is then closing: its instances leave its route, but keep running.
//  2. All balancers confirm that route, and still report that the app is idle. No request can reach the instances any more, and they stop.
//
// A request between these steps ends the closing, and the same instance serves it. A later one waits for a new instance. Only the second
// step is stored, so a failover also ends the closing.

const (
	// countLifetime is how long a count of no connections allows an app to close.
	countLifetime = 3 * time.Second
	// recheckPause is the time between a failed check of a waking instance and the next one. After requestTimeout, for which balancers
	// hold a request, it is slowRecheckPause.
	recheckPause, slowRecheckPause, requestTimeout = 10 * time.Millisecond, time.Second, time.Minute
)

// sleeper is the state of an app with idleSeconds. It is not stored.
type sleeper struct {
	// The connections from other containers are counted only while the balancers report that the app is idle.
	pending uint64    // correlation of the unanswered count; 0 if there is none
	counted time.Time // when the last count was requested
	used    time.Time // when a count last found connections
	failure string    // why the last count has failed

	rechecked string // the task for which a RecheckDue is scheduled
}

func (a *app) followSleep() {
	if !a.definition().CanSleep() {
		a.sleeper = nil
	} else if a.sleeper == nil {
		a.sleeper = &sleeper{}
	}
}

// isAsleep is like App.IsAsleep, but false for an app that is stopped.
func (m *Marathon) isAsleep(def *pb.App) bool { return def.IsAsleep() && !m.ingress.IsStopped(def) }

// followRequests wakes and stops apps according to the latest report of a balancer.
func (m *Marathon) followRequests(s *framework.Session, report *pb.FetchRoutes) {
	for _, id := range report.Waiting {
		if a := m.apps.Get(id); m.isAsleep(a.definition()) {
			m.resize(s, a, 1, "a request has arrived")
		}
	}
	for id := range m.closing.All() {
		m.considerSleep(s, id)
	}
	for _, id := range report.Idle {
		m.considerSleep(s, id)
	}
}

// considerSleep takes the next step toward the sleep of an app, or ends its closing.
func (m *Marathon) considerSleep(s *framework.Session, id string) {
	a := m.apps.Get(id)
	switch {
	case !m.maySleep(a) || m.ingress.IdleObstacle(s.Now(), id) != "":
		m.setClosing(id, false)
	case !m.ingress.IsConfirmed(s.Now(), id):
	case m.closing.Has(id):
		m.setClosing(id, false)
		s.Log().Info().Str("app", id).Msg("stopping an idle app")
		m.resize(s, a, 0, "it has had no requests for "+idleTime(a).String())
	case m.isUnconnected(s, a):
		m.setClosing(id, true)
	}
}

func (m *Marathon) setClosing(id string, isClosing bool) {
	if m.closing.Has(id) == isClosing {
		return
	}
	if m.closing.Delete(id); isClosing {
		m.closing.Set(id, true)
	}
	m.ingress.Reroute(id, m.apps.Get(id).definition())
}

// maySleep is false for an app that doesn't work, because its sleep would hide the problem.
func (m *Marathon) maySleep(a *app) bool {
	if !a.definition().CanSleep() || a.wanted() == 0 || m.locks[a.id()] != nil {
		return false
	}
	return m.isUpdated(a) && !a.holdsSlots()
}

func idleTime(a *app) time.Duration {
	return time.Duration(a.definition().GetAutoscale().GetIdleSeconds()) * time.Second
}

// isUnconnected reports whether no other container uses an app through its service name. It requests a count if the last one is too old.
func (m *Marathon) isUnconnected(s *framework.Session, a *app) bool {
	if !definition.IsService(a.current()) {
		return true
	}
	sl := a.sleeper
	age := s.Now().Sub(sl.counted).Abs() // The clock may have been set back.
	isUnused := sl.pending == 0 && sl.failure == "" && !a.wasConnected(s)
	if isUnused && age < countLifetime {
		return true
	}
	if isUnused || age >= roundInterval {
		m.rounds++
		sl.pending, sl.counted = m.rounds, s.Now()
		request := &pb.MeasureLoad{
			AppId: new(a.id()), Correlation: new(sl.pending), FrameworkId: new(s.FrameworkID().GetValue()), Connections: new(true),
		}
		for _, i := range active(a.instances) {
			request.TaskIds = append(request.TaskIds, i.taskID)
		}
		s.Send(actors.PID{Name: Meter, Address: s.Self().Address}, request)
	}
	return false
}

// wasConnected reports whether the last count, or one within the idle time, has found connections.
func (a *app) wasConnected(s *framework.Session) bool {
	return !a.sleeper.used.IsZero() && (!a.sleeper.used.Before(a.sleeper.counted) || s.Now().Sub(a.sleeper.used) < idleTime(a))
}

func (m *Marathon) connectionsCounted(s *framework.Session, msg *pb.LoadMeasured) {
	a := m.apps.Get(msg.GetAppId())
	if a == nil || a.sleeper == nil || a.sleeper.pending != msg.GetCorrelation() {
		return
	}
	if a.sleeper.pending, a.sleeper.failure = 0, msg.GetFailure(); msg.GetConnections() > 0 {
		a.sleeper.used = s.Now()
	}
	m.considerSleep(s, a.id())
}

// wakeForUpdates gives sleeping apps their instance back before a change replaces it. The update is then like that of any other app: it
// has its canaries, and if it fails, the former version keeps the slot.
func (m *Marathon) wakeForUpdates(s *framework.Session, changes []definition.Change) {
	for n, c := range changes {
		if m.isAsleep(c.Before) && kindOf(c) == restartApplication {
			a := m.apps.Get(c.ID)
			m.resize(s, a, 1, "it is updated")
			changes[n].Before = a.definition()
		}
	}
}

// isWaking reports whether requests may be waiting for the next ready instance of an app.
func (a *app) isWaking() bool { return a.sleeper != nil && ready(a) == 0 }

// recheckSoon is called after each check by Marathon. The usual pauses between the checks of a starting instance grow, and would double the
// time for which its first request waits.
func (m *Marathon) recheckSoon(s *framework.Session, i *instance) {
	if !i.app.isWaking() || i.passesChecks() || i.app.sleeper.rechecked == i.taskID {
		return
	}
	pause := recheckPause
	if i.ranFor(s, requestTimeout) {
		pause = slowRecheckPause
	}
	i.app.sleeper.rechecked = i.taskID
	s.After(pause, &pb.RecheckDue{TaskId: i.taskID})
}

// recheckDue repeats only the checks whose failures don't count.
func (m *Marathon) recheckDue(s *framework.Session, taskID string) {
	i := m.instances[taskID]
	if i == nil || i.app.sleeper == nil {
		return
	}
	if i.app.sleeper.rechecked = ""; !i.runs() || i.record.GetKilling() {
		return
	}
	if i.awaitsRoutedPorts() {
		m.probeRoutedPort(s, i, 0)
		return
	}
	_, checks := m.checksOf(i)
	for n, check := range checks {
		if !definition.IsPerformedByExecutor(check) && m.starts(s, i, int32(n), check) {
			m.checkHealth(s, i, int32(n))
		}
	}
}

// sleepNotes explains when an app that is awake will sleep.
func (m *Marathon) sleepNotes(s *framework.Session, a *app) []*pb.ScalingNote {
	if a.sleeper == nil || a.definition().IsAsleep() {
		return nil
	}
	text := fmt.Sprintf("it sleeps after %v without requests", idleTime(a))
	switch obstacle := m.ingress.IdleObstacle(s.Now(), a.id()); {
	case !m.maySleep(a):
		text += ", once it is updated and ready"
	case obstacle != "":
		text += "; " + obstacle
	case a.sleeper.failure != "":
		text += "; its connections can't be counted: " + a.sleeper.failure
	case a.wasConnected(s):
		text += "; other containers connect to it"
	}
	return []*pb.ScalingNote{scalingNote("awake", text, "")}
}
