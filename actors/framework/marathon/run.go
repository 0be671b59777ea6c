package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/placement"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/termination"
)

// A run is a single task with the settings of an app: its release step, or a one-off command. It isn't an instance, and
// its command starts at most once.
//
// The result of a run and the end of its task are separate facts. A run fails as soon as it times out or its agent is
// lost, but it is active until its task has certainly ended. The next release of the app waits for that.

// States of runs.
const (
	runWaiting   = "waiting"
	runStarting  = "starting"
	runRunning   = "running"
	runSucceeded = "succeeded"
	runFailed    = "failed"
)

const (
	// runLease is how long a one-off command continues without its client.
	runLease = time.Minute
	// Finished runs are listed for runRetention, but only the latest rememberedRuns.
	runRetention   = 24 * time.Hour
	rememberedRuns = 100
	// maxShownCommand is the size beyond which the command of a confined run is abbreviated in its record, which outlasts it.
	maxShownCommand = 16 << 10
)

type run struct {
	record  *pb.RunRecord
	request *demand // set while it waits for an offer
	lease   actors.Timer
	removal actors.Timer // set while a task that the master doesn't know may still be running
	// adopted: the framework has subscribed again since the launch. A new master may reject a repeated call whose task it
	// doesn't know yet.
	adopted bool
	// absent: the last status of its task came from the master, which can't reach it.
	absent bool

	usage confine.Usage `image:"-"` // zero until the limits need it
}

func (r *run) id() string { return r.record.Run.Id }

func (r *run) isRelease() bool { return r.record.Run.DeploymentId != "" }

func (r *run) hasResult() bool { return r.record.Run.EndedAt != "" }

// isOver reports whether the run has a result and no task.
func (r *run) isOver() bool { return r.hasResult() && !r.record.Run.Active }

func (r *run) due(kind pb.RunDue_Kind) *pb.RunDue { return &pb.RunDue{Id: r.id(), Kind: kind} }

// addRun creates a run. settings contains its deployment, timeout and whether it is detached. member is nil unless it is for a member.
func (m *Marathon) addRun(s *framework.Session, def *pb.App, member *int32, settings *pb.Run) *run {
	r := &run{record: &pb.RunRecord{Run: settings, Definition: def, Member: member}}
	settings.Id = definition.FlatID(def.GetId()) + appid.RunInfix + s.NewID()
	settings.AppId, settings.Version, settings.Cmd, settings.Args = def.GetId(), def.GetVersion(), def.GetCmd(), def.Args
	if settings.CreatedAt = timestamp(s); member == nil {
		settings.OmittedVolumes = m.volumeView().OmitHeldVolumes(def)
	}
	if def.GetConfined() && confine.Size(settings) > maxShownCommand {
		settings.Cmd, settings.Args = fmt.Sprintf("%.200s…", cmp.Or(settings.Cmd, strings.Join(settings.Args, " "))), nil
	}
	m.runs.Set(r.id(), r)
	m.reviewVersions(r.record.Run.AppId)
	m.count("runs.started.counter")
	m.setRunState(s, r, runWaiting, "")
	m.watchRun(s, r)
	m.queueRun(s, r)
	return r
}

// watchRun starts the timers of a new or restored run.
func (m *Marathon) watchRun(s *framework.Session, r *run) {
	switch of := r.record.Run; {
	case r.isOver():
		s.After(remaining(s, runRetention, parseMoment(of.EndedAt)), r.due(pb.RunDue_EXPIRY))
	case r.hasResult():
		s.After(killRetryDelay, r.due(pb.RunDue_KILL))
	default:
		if of.TimeoutSeconds > 0 {
			left := remaining(s, values.Seconds(of.TimeoutSeconds), parseMoment(of.CreatedAt))
			if of.Active { // It may have finished while no instance was leading.
				left = max(left, reconciliationTime)
			}
			s.After(left, r.due(pb.RunDue_TIMEOUT))
		}
		r.renew(s)
	}
}

// reconciliationTime is how long a new leader waits for the states of tasks before it acts on a stored deadline.
const reconciliationTime = 10 * time.Second

// renew restarts the lease of a run that has a client.
func (r *run) renew(s *framework.Session) {
	if !r.isRelease() && !r.record.Run.Detached && !r.hasResult() {
		s.Cancel(r.lease)
		r.lease = s.After(runLease, r.due(pb.RunDue_LEASE))
	}
}

// queueRun requests an offer for a waiting run, unless it has to wait for another release.
func (m *Marathon) queueRun(s *framework.Session, r *run) {
	if r.record.Run.State == runWaiting && r.request == nil && m.releaseInTheWay(r) == nil {
		r.request = m.request(s, &demand{purpose: forRun, key: r.id(), run: r, version: r.record.Definition}, 1)
	}
}

// releaseInTheWay returns another release of the same app that is active or about to be launched; nil if there is none.
func (m *Marathon) releaseInTheWay(r *run) *run {
	if !r.isRelease() {
		return nil
	}
	for other := range m.runs.Values() {
		if other != r && other.isRelease() && other.record.Run.AppId == r.record.Run.AppId && (other.record.Run.Active || other.request != nil) {
			return other
		}
	}
	return nil
}

func (m *Marathon) launchRun(s *framework.Session, r *run, offer *mesos.Offer, found placement.Share) *mesos.TaskInfo {
	of, d := r.record.Run, r.request
	m.withdraw(&r.request)
	r.record.Launches++
	of.TaskId, of.AgentId, of.Host, of.Active = of.Id+"."+strconv.Itoa(int(r.record.Launches)), offer.GetAgentId().GetValue(), offer.GetHostname(), true
	m.setRunState(s, r, runStarting, "")
	task := m.taskOf(d, &instance{taskID: of.TaskId}, offer, found.Taken, nil)
	task.Name, task.Discovery = new("run."+task.GetName()), nil // The app's name in DNS is only for its instances.
	m.beginMemberRun(s, r, task)
	return task
}

func (m *Marathon) setRunState(s *framework.Session, r *run, state, message string) {
	of := r.record.Run
	of.State, of.Message = state, message
	m.watches.changed(of.DeploymentId, batchTime)
	m.records.Keep(keyRun+of.Id, r.record)
	m.sendEvent(s, "run_changed_event", &pb.Event{
		Id: new(of.Id), AppId: new(of.AppId), Version: new(of.Version), Condition: &state, TaskId: values.TextOf(of.TaskId), Host: values.TextOf(of.Host), Message: values.TextOf(message),
	})
}

// followRun handles an update if it is for the task of a run.
func (m *Marathon) followRun(s *framework.Session, status *mesos.TaskStatus) (handled bool) {
	task := status.GetTaskId().GetValue()
	r := m.runs.Get(task[:max(0, strings.LastIndexByte(task, '.'))])
	if r == nil || !r.record.Run.Active || r.record.Run.TaskId != task {
		return false
	}
	m.noteImage(r.record.Run.AppId, r.record.Run.Version, status)
	of, message := r.record.Run, cmp.Or(status.GetMessage(), status.GetState().String())
	if state := status.GetState(); state == mesos.TaskState_TASK_RUNNING || state == mesos.TaskState_TASK_FINISHED {
		m.volumeTurn(s).NoteUsed(r.record.Definition, r.record.Run.AgentId)
	}
	r.absent = status.GetState() == mesos.TaskState_TASK_UNREACHABLE || mayContinue(status)
	switch state := status.GetState(); {
	case status.GetReason() == mesos.TaskStatus_REASON_INVALID_OFFERS && of.State == runStarting && !r.adopted: // No agent has received it.
		of.TaskId, of.AgentId, of.Host, of.Active = "", "", "", false
		m.setRunState(s, r, runWaiting, "")
		m.queueRun(s, r)
	case state == mesos.TaskState_TASK_UNREACHABLE:
		m.stopRun(s, r, "its host "+of.Host+" is unreachable")
		if !r.isRelease() {
			m.giveUpRun(s, r)
		}
	case mayContinue(status):
		m.stopRun(s, r, "its task on "+of.Host+" was lost: "+message)
		if r.removal == 0 {
			r.removal = s.After(removalTimeout, r.due(pb.RunDue_REMOVAL))
		}
	case state == mesos.TaskState_TASK_FAILED && r.hasRetries():
		m.retryRelease(s, r, message)
	case state.IsTerminal():
		if !r.hasResult() {
			of.Termination = termination.Of(status)
		}
		m.setResult(s, r, state == mesos.TaskState_TASK_FINISHED, message)
		m.closeRun(s, r)
	case r.hasResult(): // Its agent has returned.
		s.Cancel(r.removal)
		r.removal = 0
		if state != mesos.TaskState_TASK_KILLING {
			s.Kill(task)
		}
	case state == mesos.TaskState_TASK_RUNNING && of.State != runRunning:
		m.setRunState(s, r, runRunning, "")
	}
	return true
}

// mayContinue reports whether only the master considers a task as ended. Its agent may need some time to stop it.
func mayContinue(status *mesos.TaskStatus) bool {
	switch status.GetState() {
	case mesos.TaskState_TASK_UNKNOWN:
		return true
	case mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_DROPPED:
		return len(status.GetUuid()) == 0
	}
	return false
}

// setResult sets the result of a run, unless it has one.
func (m *Marathon) setResult(s *framework.Session, r *run, succeeded bool, message string) {
	if r.hasResult() {
		return
	}
	state := runFailed
	if succeeded {
		state = runSucceeded
	}
	m.withdraw(&r.request)
	r.record.Run.EndedAt = timestamp(s)
	m.count("runs." + state + ".counter")
	m.setRunState(s, r, state, message)
	if d := m.deployments.Get(r.record.Run.DeploymentId); d != nil {
		m.updateStep(d)
	}
}

// stopRun makes an unfinished run fail, and kills its task.
func (m *Marathon) stopRun(s *framework.Session, r *run, reason string) {
	if r.hasResult() {
		return
	}
	m.setResult(s, r, false, reason)
	if r.record.Run.Active {
		m.runDue(s, r.due(pb.RunDue_KILL))
		return
	}
	m.closeRun(s, r)
}

// giveUpRun stops waiting for the task of a failed run. If the task reappears, it is killed like all unknown tasks.
func (m *Marathon) giveUpRun(s *framework.Session, r *run) {
	if r.record.Run.Active {
		s.Forget(r.record.Run.TaskId)
		m.closeRun(s, r)
	}
}

// closeRun records that a run with a result has no task, which allows the next release.
func (m *Marathon) closeRun(s *framework.Session, r *run) {
	m.endMemberRun(r)
	r.record.Run.Active, r.record.Definition = false, nil
	m.watches.changed(r.record.Run.DeploymentId, batchTime)
	m.records.Keep(keyRun+r.id(), r.record)
	m.runs.Delete(r.id()) // Finished runs are in the order of their ends.
	m.runs.Set(r.id(), r)
	m.reviewVersions(r.record.Run.AppId)
	m.watchRun(s, r)
	var finished []*run
	for other := range m.runs.Values() {
		if m.canForget(other) {
			finished = append(finished, other)
		} else if other.record.Run.AppId == r.record.Run.AppId {
			m.queueRun(s, other)
		}
	}
	for _, old := range finished[:max(0, len(finished)-rememberedRuns)] {
		m.forgetRun(old)
	}
}

// canForget reports whether a run is over and no deployment needs its result.
func (m *Marathon) canForget(r *run) bool {
	return r.isOver() && !m.deployments.Has(r.record.Run.DeploymentId)
}

func (m *Marathon) forgetRun(r *run) {
	m.runs.Delete(r.id())
	m.reviewVersions(r.record.Run.AppId)
	m.records.Forget(keyRun + r.id())
}

func (m *Marathon) runDue(s *framework.Session, msg *pb.RunDue) {
	r := m.runs.Get(msg.Id)
	if r == nil {
		return
	}
	switch of := r.record.Run; msg.Kind {
	case pb.RunDue_TIMEOUT:
		reason := fmt.Sprintf("timed out after %v", values.Seconds(of.TimeoutSeconds))
		if of.State == runWaiting {
			reason += " without starting: " + m.waitReason(r)
		}
		m.stopRun(s, r, reason)
	case pb.RunDue_LEASE:
		m.stopRun(s, r, "its client has disconnected")
	case pb.RunDue_KILL:
		if of.Active {
			s.Kill(of.TaskId)
			s.After(killRetryDelay, msg)
		}
	case pb.RunDue_RETRY:
		m.queueRun(s, r)
	case pb.RunDue_REMOVAL:
		m.giveUpRun(s, r)
	case pb.RunDue_EXPIRY:
		if m.canForget(r) {
			m.forgetRun(r)
		} else {
			s.After(runRetention, msg)
		}
	}
}

// waitReason describes what a waiting run is waiting for.
func (m *Marathon) waitReason(r *run) string {
	if r.request != nil {
		return cmp.Or(m.memberInUse(r.request), r.request.waitReason())
	}
	earlier := m.releaseInTheWay(r)
	if earlier == nil { // It waits for a retry.
		return r.record.Run.Message
	}
	other := earlier.record.Run
	if other.State != runFailed {
		return "another release of the app is in progress"
	}
	if !earlier.absent {
		return "the previous release is being stopped on " + other.Host
	}
	return fmt.Sprintf("the previous release may still be running on %s; if that host is permanently lost, use `troupe drain --mark_gone %s`", other.Host, other.AgentId)
}

// stopRunsOf stops the runs of a deleted app.
func (m *Marathon) stopRunsOf(s *framework.Session, a *app) {
	for _, r := range slices.Collect(m.runs.Values()) {
		if r.record.Run.AppId == a.id() {
			m.stopRun(s, r, "the app was deleted")
		}
	}
}

// runsOn returns the runs whose tasks have mounted a named volume.
func (m *Marathon) runsOn(volume string) []*run {
	return slices.DeleteFunc(m.sortedRuns(), func(r *run) bool {
		return !r.record.Run.Active || !slices.Contains(definition.VolumeNames(r.record.Definition), volume)
	})
}

// resumeRuns continues the restored runs.
func (m *Marathon) resumeRuns(s *framework.Session) {
	for _, r := range m.sortedRuns() {
		m.runs.Delete(r.id())
		m.runs.Set(r.id(), r)
		m.watchRun(s, r)
		m.queueRun(s, r)
		if d := m.deployments.Get(r.record.Run.DeploymentId); d != nil {
			d.releases[r.record.Run.AppId] = r
			m.updateStep(d)
		}
	}
}

// sortedRuns returns all runs, oldest first.
func (m *Marathon) sortedRuns() []*run {
	return slices.SortedStableFunc(m.runs.Values(), func(a, b *run) int { return strings.Compare(a.record.Run.CreatedAt, b.record.Run.CreatedAt) })
}

// adoptRuns makes the framework ask a new master about the tasks of runs.
func (m *Marathon) adoptRuns(s *framework.Session) {
	for r := range m.runs.Values() {
		if of := r.record.Run; of.Active {
			r.adopted = true
			s.Adopt(of.TaskId, &mesos.AgentID{Value: new(of.AgentId)})
		}
	}
}

// loseRuns handles the removal of all tasks of the framework.
func (m *Marathon) loseRuns(s *framework.Session) {
	for _, r := range slices.Collect(m.runs.Values()) {
		if r.record.Run.Active {
			m.followRun(s, &mesos.TaskStatus{
				TaskId: &mesos.TaskID{Value: new(r.record.Run.TaskId)}, State: mesos.TaskState_TASK_UNKNOWN.Enum(), Message: new("the framework was removed"),
			})
		}
	}
}
