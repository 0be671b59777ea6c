package master

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// A granted stop counts against the limit of its set at once. The master kills the task when the grant is durable, and removes the grant
// when the task has ended. Grants are stored because a task that is being killed can still look healthy. After a failover, the next
// master reads the grant, and repeats the kill.

// stopGrant is a granted stop.
type stopGrant struct {
	entry   *sets.Grant // published; never modified
	durable bool
	// killTick is the value of setBook.clock at which the notice ends.
	killTick int
}

// maxStops is the number of stops in a request that the master considers. grantsAtOnce limits an operation to a size that all
// registries support.
const maxStops, grantsAtOnce = 1000, 100

// grantOf returns the granted stop of a task; nil if there is none. A grant for an earlier task with the same ID doesn't count.
func (m *Master) grantOf(t *task) *stopGrant {
	if g := m.sets.grants.Get(keyOf(t.proto)); g != nil && g.entry.AgentId == t.agent.id && t.isOf(g.entry.LaunchedNanos) {
		return g
	}
	return nil
}

// stopMembers grants the requested stops that the sets allow, in the order of the request. It responds after the grants are durable.
func (m *Master) stopMembers(ctx actors.Context, from caller, msg *wire.StopMembers) {
	f, response := m.frameworks.Get(msg.GetFrameworkId()), &wire.StopsDecided{Sequence: msg.GetSequence()}
	if a := authenticate(f, from); a != accepted {
		response.Error = a.message
		ctx.Reply(response)
		return
	}
	m.reviewDrains(ctx) // Drains have precedence, so that a series of updates doesn't make them time out.
	var waiting []*sets.Decision
	var granted []*sets.Grant
	decided, isDurable := map[string]bool{}, true
	for _, stop := range msg.GetStops()[:min(len(msg.GetStops()), maxStops)] {
		if decided[stop.GetTaskId()] {
			continue
		}
		decided[stop.GetTaskId()] = true
		t, decision := f.tasks.Get(stop.GetTaskId()), &sets.Decision{TaskId: stop.GetTaskId()}
		if response.Decisions = append(response.Decisions, decision); t == nil || !t.holdsResources() {
			continue
		}
		if t.member != nil {
			decision.Obstacle = m.obstacleTo(t)
		}
		if decision.Granted = decision.Obstacle == nil; !decision.Granted {
			waiting = append(waiting, decision)
			continue
		}
		if m.grantOf(t) == nil {
			granted = append(granted, m.grantStop(ctx, t, stop))
		}
		isDurable = isDurable && m.grantOf(t).durable
	}
	if !slices.EqualFunc(waiting, f.waitingStops, func(a, b *sets.Decision) bool { return proto.Equal(a, b) }) {
		f.waitingStops = waiting
		m.changedFramework(f)
	}
	if m.storeGrants(ctx, granted); isDurable {
		m.tell(ctx.Sender(), response)
	} else { // The registrar keeps the order of the changes.
		m.changeGrants(ctx, &local.ChangeStopGrants{}, &reply{ctx.Sender(), response})
	}
}

// grantStop records a grant in memory. The caller must pass the returned entry to storeGrants.
func (m *Master) grantStop(ctx actors.Context, t *task, request *sets.Stop) *sets.Grant {
	stop := &sets.Stop{TaskId: t.id(), NoticeNanos: min(max(request.NoticeNanos, 0), int64(sets.MaxNotice))}
	if request.GracePeriod != nil {
		stop.GracePeriod = &mesos.DurationInfo{Nanoseconds: new(max(request.GracePeriod.GetNanoseconds(), 0))}
	}
	key := sha256.Sum256(fmt.Append(nil, t.framework.id, "/", t.id()))
	entry := &sets.Grant{Key: hex.EncodeToString(key[:16]), FrameworkId: t.framework.id, AgentId: t.agent.id, LaunchedNanos: t.launched, Stop: stop}
	m.sets.grants.Set(keyOf(t.proto), &stopGrant{entry: entry})
	ctx.Log().Info().Str("framework", t.framework.id).Str("task", t.id()).Msg("granted a stop")
	return entry
}

func (m *Master) storeGrants(ctx actors.Context, entries []*sets.Grant) {
	for chunk := range slices.Chunk(entries, grantsAtOnce) {
		m.changeGrants(ctx, &local.ChangeStopGrants{Put: chunk}, &storedGrants{chunk})
	}
}

func (m *Master) changeGrants(ctx actors.Context, change *local.ChangeStopGrants, then continuation) {
	m.store(ctx, &local.ApplyRegistryOperation_ChangeStopGrants{ChangeStopGrants: change}, then)
}

// storedGrants begins the notices of grants after they are durable.
type storedGrants struct{ entries []*sets.Grant }

func (s *storedGrants) stored(ctx actors.Context, m *Master, _ bool) {
	for _, entry := range s.entries {
		if g := m.sets.grants.Get(taskOfGrant(entry)); g != nil && proto.Equal(g.entry, entry) {
			m.beginNotice(g)
		}
	}
	m.followGrants(ctx)
}

func taskOfGrant(entry *sets.Grant) taskKey {
	return taskKey{entry.FrameworkId, entry.Stop.GetTaskId()}
}

func (m *Master) beginNotice(g *stopGrant) {
	if g.durable, g.killTick = true, m.sets.clock; g.entry.Stop.GetNoticeNanos() > 0 {
		g.killTick += int(time.Duration(g.entry.Stop.NoticeNanos-1)/time.Second) + 2 // Rounded up, and the first tick can follow at once.
	}
}

// recoverGrants restores the stored grants, after the agents and frameworks were recovered. Each notice period begins again.
func (m *Master) recoverGrants(ctx actors.Context, entries []*sets.Grant) {
	for _, entry := range entries {
		g := &stopGrant{entry: entry}
		m.sets.grants.Set(taskOfGrant(entry), g)
		m.beginNotice(g)
	}
	m.followGrants(ctx)
}

// followGrants kills the tasks whose notice has ended, and removes the grants of tasks that can't run any more.
func (m *Master) followGrants(ctx actors.Context) {
	var obsolete []string
	for key, g := range m.sets.grants.All() {
		f, a := m.frameworks.Get(key.framework), m.agents.Get(g.entry.AgentId)
		exists := f != nil && m.policyOf(g.entry.AgentId) != nil
		if exists && (a == nil || !a.connected) {
			continue // See resumeMembers.
		}
		var t *task
		if exists {
			t = f.tasks.Get(key.task)
		}
		switch {
		case t != nil && t.holdsResources() && m.grantOf(t) == g:
			if _, killed := a.killed[t]; !killed && g.durable && m.sets.clock >= g.killTick {
				m.killGranted(ctx, t, g.entry.Stop)
			}
			m.sets.keepTicking(1)
		case exists && a.orphanedTasks[key]:
			m.sets.keepTicking(1)
		default:
			m.sets.grants.Delete(key)
			obsolete = append(obsolete, g.entry.Key)
		}
	}
	for keys := range slices.Chunk(obsolete, changedAtOnce) {
		m.changeGrants(ctx, &local.ChangeStopGrants{Delete: keys}, &response{})
	}
}

func (m *Master) killGranted(ctx actors.Context, t *task, stop *sets.Stop) {
	kill := &schedulerv1.Call_Kill{TaskId: t.proto.TaskId}
	if stop.GracePeriod != nil {
		kill.KillPolicy = &mesos.KillPolicy{GracePeriod: stop.GracePeriod}
	}
	m.kill(ctx, t.framework, kill)
}
