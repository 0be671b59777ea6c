package scenarios

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/wire"
)

// The checks of Rollouts:
//
//	failover  a new leader changes no slot's version when it loads the state
//	frozen    a failing build gets no slot after its rollout has failed, and none at all if new instances start first
//	files     no build starts on a volume that a later one has had, except in a rollback
//	stable    after the faults, each slot that a failing build hasn't got runs the stable version
//	progress  a failed rollout can be replaced without force; after the faults, a good build runs everywhere, and a failing one has failed
//
// rolloutresults.go has the checks of scaling, and of the results of operations.

// rolloutChecks is the state of the checks.
type rolloutChecks struct {
	// stored is the app as Marathon has last written or loaded it.
	stored *pb.AppRecord
	state  *stored.State
	// received is the message of Marathon's current turn.
	received actors.Message
	// tasks contains the indexes of the builds by task ID. volumes contains the latest one for each volume.
	tasks, volumes map[string]int
	// agentIDs contains the ID of each host at its last launch.
	agentIDs map[string]string
	// hosts is the number of agents in the master's last report.
	hosts int
	// ready contains the stored keys of the ready instances. killed contains the IDs of the tasks that the operator has chosen to kill.
	ready, killed map[string]bool
	// succeeded is the index of the last build whose operation has succeeded.
	succeeded int
}

const rolledAppKey = "marathon/app" + rolledApp

// Record implements actors.Recorder.
func (w *rolloutWorkload) Record(life actors.Life) actors.Tape {
	if life.Kind != marathon.Kind {
		return nil
	}
	return rolloutTape{rolloutWorkload: w}
}

// rolloutTape monitors Marathon.
type rolloutTape struct {
	actors.Silence
	*rolloutWorkload
}

// Received implements actors.Tape.
func (t rolloutTape) Received(_ actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	t.received = msg
	if report, ok := msg.(*wire.VolumesSynced); ok && report.Error == "" {
		t.hosts = len(report.Hosts)
	}
	if fetched, ok := msg.(*local.EntriesFetched); ok {
		t.state = stored.NewState(fetched.Entries)
		t.stored, t.ready = t.storedApp(), map[string]bool{}
		t.updateReady(t.state.Keys(instanceKeys))
	}
}

// Sent implements actors.Tape.
func (t rolloutTape) Sent(_ actors.PID, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.StoreEntries:
		keys, before := t.state.Apply(msg), t.stored.GetRollout()
		if slices.Contains(keys, rolledAppKey) {
			t.stored = t.storedApp()
		}
		t.checkScaling(t.updateReady(keys))
		if !proto.Equal(before, t.stored.GetRollout()) {
			t.checkStep(before, t.stored.GetRollout())
			t.stepTaken()
		}
	case *schedulerv1.Call:
		for _, accepted := range msg.GetAccept().GetOperations() {
			for _, info := range accepted.GetLaunch().GetTaskInfos() {
				t.launched(info)
			}
		}
	case *pb.Refused:
		request, isChange := t.received.(*pb.StartOperation)
		if isChange && msg.Status != http.StatusServiceUnavailable && (msg.Status != http.StatusUnprocessableEntity || !t.lacksHostsFor(request)) {
			t.cluster.Fail("progress", "%v was refused: %v", t.received, msg)
		}
	}
}

// lacksHostsFor reports whether a request creates more members than the master has agents.
func (w *rolloutWorkload) lacksHostsFor(request *pb.StartOperation) bool {
	return w.stored == nil && w.hosts < int(request.Changes[0].App.GetMembers())
}

// storedApp returns the app in Marathon's state; nil if it doesn't exist.
func (w *rolloutWorkload) storedApp() *pb.AppRecord {
	record := &pb.AppRecord{}
	if err := w.state.Read(rolledAppKey, record); err != nil {
		w.cluster.Fail("failover", "the stored app can't be read: %v", err)
	}
	if record.Id == nil {
		return nil
	}
	return record
}

// definitionAt returns a stored version of the app; nil if there is none.
func (w *rolloutWorkload) definitionAt(v *pb.AppVersion) *pb.App {
	return ordered.First(w.stored.GetVersions(), func(app *pb.App) bool { return app.GetVersion() == v.GetVersion() })
}

// heldSlots returns the name and the configuration of each held slot.
func heldSlots(r *pb.RolloutRecord) (list []string) {
	for _, slots := range r.GetHeld() {
		list = append(list, slices.Repeat([]string{slots.Name + "@" + slots.Configuration}, int(slots.Count))...)
	}
	slices.Sort(list)
	return list
}

// checkStep checks a change of the stored rollout.
func (w *rolloutWorkload) checkStep(before, after *pb.RolloutRecord) {
	had, has := heldSlots(before), heldSlots(after)
	if _, isLoading := w.received.(*local.EntriesFetched); isLoading && !slices.Equal(had, has) {
		w.cluster.Fail("failover", "the held slots %v have become %v", had, has)
	}
	target := w.definitionAt(after.GetTarget())
	if !w.builds[buildOf(target)].fails() {
		return
	}
	size, hadFailed := int(target.GetInstances()), before.GetPhase() == pb.RolloutRecord_FAILED && before.Target.Configuration == after.Target.Configuration
	isKept := true
	switch {
	case w.shape <= withCanary:
		isKept = len(has) == size
	case !hadFailed:
	case w.shape == onEveryAgent, w.shape == withMembers:
		isKept = !slices.ContainsFunc(had, func(slot string) bool { return !slices.Contains(has, slot) }) && len(after.Advanced) == len(before.Advanced)
	default:
		isKept = len(has) == min(size, len(had)+max(0, size-int(w.definitionAt(before.Target).GetInstances())))
	}
	if !isKept {
		w.cluster.Fail("frozen", "a failing build has got a slot: {%v} has become {%v}", before, after)
	}
}

// launched records the build of a task, and compares it with the earlier ones on its volume.
func (w *rolloutWorkload) launched(info *mesos.TaskInfo) {
	id, volume, values := info.GetTaskId().GetValue(), "data", variablesOf(info)
	if values["MARATHON_APP_ID"] != rolledApp {
		return
	}
	w.tasks[id], _ = strconv.Atoi(values[buildVariable])
	if w.tasks[id] < w.succeeded {
		w.cluster.Fail("success", "%s starts the build %d after the build %d has succeeded", id, w.tasks[id], w.succeeded)
	}
	w.agentIDs[values["HOST"]] = info.GetAgentId().GetValue()
	if member, isMember := values["TROUPE_MEMBER"]; isMember {
		volume += "-" + member
	}
	for _, resource := range info.Resources {
		volume += resource.GetDisk().GetPersistence().GetId()
	}
	isRestored := w.tasks[id] == buildOf(w.definitionAt(w.stored.GetRollout().GetTarget()))
	if w.shape >= onOwnVolumes && w.tasks[id] < w.volumes[volume] && !isRestored {
		w.cluster.Fail("files", "%s starts the build %d on %s, which the build %d has had", id, w.tasks[id], volume, w.volumes[volume])
	}
	w.volumes[volume] = w.tasks[id]
}

// settledTime is how long the final checks must pass without an interruption.
const settledTime = 20 * time.Second

// Check waits until the final checks have passed for settledTime. A failing build never comes to rest.
func (w *rolloutWorkload) Check(wait func(time.Duration) error) error {
	for settled := time.Duration(0); settled < settledTime; {
		if err := wait(time.Second); err != nil {
			return err
		}
		switch checker, problem := w.problem(); {
		case problem == "":
			settled += time.Second
		case w.cluster.CalmLeft() < 0:
			return w.cluster.Violation(checker, "%s after the faults: shape %d, {%v}", problem, w.shape, w.stored.GetRollout())
		default:
			settled = 0
		}
	}
	return nil
}

// problem compares the processes on the hosts with the stored rollout. The result is empty if the final checks pass.
func (w *rolloutWorkload) problem() (checker, problem string) {
	r := w.stored.GetRollout()
	target, running := w.definitionAt(r.GetTarget()), map[int]int{}
	for id := range w.cluster.Tasks {
		if build, isOwn := w.tasks[id]; isOwn {
			running[build]++
		}
	}
	if target == nil {
		return "progress", "the app doesn't exist"
	}
	size, held := int(target.GetInstances()), len(heldSlots(r))
	if w.shape == onEveryAgent { // An agent that has returned with another ID is a new slot.
		size, held = len(w.cluster.Agents), 0
		for _, h := range w.cluster.Agents {
			if !slices.Contains(r.Advanced, w.agentIDs[h.Hostname]) {
				held++
			}
		}
	}
	switch build, stable := buildOf(target), running[buildOf(w.definitionAt(r.Stable))]; {
	case !w.builds[build].fails() && (r.Reason != pb.RolloutRecord_SCALED_DOWN || held < size):
		if r.Phase != pb.RolloutRecord_COMPLETE || running[build] != size || len(running) != 1 {
			return "progress", fmt.Sprintf("the good build %d should run %d times, but the builds %v run", build, size, running)
		}
	case r.Phase != pb.RolloutRecord_FAILED:
		return "progress", "the rollout of a failing build hasn't failed"
	case stable != held:
		return "stable", fmt.Sprintf("%d instead of %d instances run the stable version", stable, held)
	}
	return "", ""
}
