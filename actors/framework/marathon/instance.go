package marathon

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// instance is an instance of an app or a pod. It may have a running task.
type instance struct {
	taskID    string // for pods: the instance ID
	app       *app
	agent     *agent
	made      *origin
	state     mesos.TaskState
	staged    moment
	started   moment
	ports     []int32
	addresses []*pb.IpAddress
	record    *pb.InstanceRecord // fields that few instances have; nil if none are set
	reach     actors.Timer       // runs while the instance is unreachable
	// removal is set while the agent, which has been removed from the cluster, may still be killing the instance.
	removal actors.Timer
	// withdrawing means that its kill waits for the load balancers; see leaveRoutes.
	withdrawing bool
}

// id returns the instance ID, which is the same for all tasks of the instance.
func (i *instance) id() string {
	id, _, _ := strings.Cut(i.taskID, taskOfApp)
	return id
}

// taskOfApp separates the instance ID and the number of the task.
const taskOfApp = "._app."

// taskSuffix is the end of the ID of an instance's first task.
const taskSuffix = taskOfApp + "1"

// number returns the number of the instance's task, starting with 1.
func (i *instance) number() int {
	last := i.taskIDs()[0]
	n, _ := strconv.Atoi(last[strings.LastIndexByte(last, '.')+1:])
	return n
}

func (i *instance) runs() bool { return i.state == mesos.TaskState_TASK_RUNNING }

// isUnreachable reports whether a started instance is unreachable. Its health checks are paused: if they were restarted
// when it returns, they would run twice and count each failure twice.
func (i *instance) isUnreachable() bool {
	return i.state == mesos.TaskState_TASK_UNREACHABLE && i.started != 0
}

// ready reports whether the instance is ready to serve requests: it is running, and has passed its health and readiness
// checks, if any. A scheduler has also reported that it is ready.
func (i *instance) ready() bool {
	return i.serves() && i.record.GetMinRunningTime() == nil && !i.awaitsScheduler()
}

// stale reports whether the instance has an outdated configuration. Definitions that differ only in the number of
// instances have the same configuration.
func (i *instance) stale(current *pb.App) bool {
	return i.made.configuration != definition.ConfigurationOf(current)
}

func (m *Marathon) add(a *app, i *instance) {
	a.instances, a.recount = append(a.instances, i), true
	if i.record != nil { // It may have been restored with a mark.
		a.hasCanaries, a.leaving = a.hasCanaries || i.record.GetCanary(), cmp.Or(a.leaving, i.record.Leaving)
	}
	m.register(i)
}

// register adds an instance to the index, by its own ID and by its task IDs.
func (m *Marathon) register(i *instance) {
	m.addInstance(i.agent)
	for _, id := range append(i.taskIDs(), i.id(), i.taskID, i.reservation()) {
		m.instances[id] = i
	}
}

func (m *Marathon) unregister(i *instance) {
	m.removeInstance(i.agent)
	m.noteEndpoint(i)
	for _, id := range append(i.taskIDs(), i.id(), i.taskID, i.reservation()) {
		delete(m.instances, id)
	}
}

// taskIDs returns the tasks of the instance: one, or one for each container of a pod.
func (i *instance) taskIDs() []string {
	if len(i.record.GetContainers()) == 0 {
		return []string{i.taskID}
	}
	var ids []string
	for _, container := range i.record.GetContainers() {
		ids = append(ids, container.GetTaskId())
	}
	return ids
}

// keepInstance stores changes of an instance.
func (m *Marathon) keepInstance(i *instance) {
	i.app.recount = true
	m.noteEndpoint(i)
	m.journal.KeepSource(keyInstance+i.taskID, i)
}

// drop removes an instance that has ended.
func (m *Marathon) drop(s *framework.Session, a *app, ended *instance) {
	m.releaseLater(s, ended)
	m.forgetInstance(a, ended)
}

// forgetInstance removes an instance without deleting its volumes.
func (m *Marathon) forgetInstance(a *app, ended *instance) {
	a.instances = slices.DeleteFunc(a.instances, func(i *instance) bool { return i == ended })
	a.recount = true
	m.unregister(ended)
	m.journal.Forget(keyInstance + ended.taskID)
	m.markDirty(a.id())
}

// killRetryDelay is the interval between repeated kill requests, which may get lost.
const killRetryDelay = 30 * time.Second

// kill kills the task of an instance.
func (m *Marathon) kill(s *framework.Session, i *instance) {
	switch away := i.awaitsVolumes(); {
	case i.record.GetWiped() && (away || i.state == mesos.TaskState_TASK_UNREACHABLE):
		m.giveUpTask(s, i.app, i)
		return
	case away, i.record.GetKilling():
		return
	}
	i.change().Killing = new(true)
	i.noteStop()
	m.keepInstance(i)
	m.leaveRoutes(s, i)
	m.killDue(s, &pb.KillDue{TaskId: i.taskID})
	m.handleUnreachable(s, i.app, i)
}

// decommission ends an instance permanently, even if its task was killed only to be restarted.
func (m *Marathon) decommission(s *framework.Session, i *instance) {
	if i.record.GetRestarts() {
		i.record.Restarts = nil
		m.keepInstance(i)
	}
	m.kill(s, i)
}

func (i *instance) requestKill(s *framework.Session) {
	if i.withdrawing {
		return
	}
	for _, id := range i.taskIDs() {
		s.Kill(id)
	}
}

func (m *Marathon) killDue(s *framework.Session, msg *pb.KillDue) {
	// A terminated instance may still wait for its volumes.
	if i := m.instances[msg.TaskId]; i != nil && i.record.GetKilling() {
		i.requestKill(s)
		s.After(killRetryDelay, msg)
	}
}

// Update handles a status update of a task.
func (m *Marathon) Update(s *framework.Session, status *mesos.TaskStatus) {
	i := m.instances[status.GetTaskId().GetValue()]
	orphaned := i == nil || i.record.GetSuspended() // The last task of a suspended instance has ended or was given up.
	if !orphaned {
		status = i.withReachability(s, status)
		m.noteDeparture(i, status)
		i.noteLoss(s, status)
	}
	m.countUpdate(status.GetState())
	switch {
	case orphaned:
		if !m.followRun(s, status) && !m.followPull(s, status) {
			m.updateOrphanedTask(s, status)
		}
	case len(i.record.GetContainers()) > 0:
		m.followContainer(s, i, status)
	default:
		m.follow(s, i, status)
	}
	if !orphaned {
		m.checkImage(s, i, status)
	}
	m.settle(s)
}

func (m *Marathon) follow(s *framework.Session, i *instance, status *mesos.TaskStatus) {
	a := i.app
	watched := i.runs() || i.isUnreachable()
	if status.SpeaksOfHealth() {
		m.processExecutorCheck(s, i, status)
	}
	i.state = status.GetState()
	if status.CheckStatus != nil {
		i.changeTask().CheckResult = checkResult(status.CheckStatus)
	}
	m.sendUpdateEvents(s, i, status)
	m.followVolumes(s, i)
	if status.GetState().IsTerminal() {
		// If the offer was rescinded before the launch arrived, this is not a failure of the app.
		isRequested := i.record.GetKilling() || i.record.GetStopRequested() && status.GetState() == mesos.TaskState_TASK_KILLED
		if !isRequested && status.GetReason() != mesos.TaskStatus_REASON_INVALID_OFFERS && !m.completes(s, i, status) {
			m.failed(s, a, i, status)
			m.canaryEnded(i, status)
		}
		if m.suspend(a, i, status) {
			return
		}
		a.releaseID(i, status)
		a.noteHome(i)
		m.noteFreedPorts(a, i)
		m.drop(s, a, i)
		return
	}
	i.recordReachability(s, status.GetState())
	if i.removal != 0 && status.GetState() != mesos.TaskState_TASK_UNREACHABLE { // The agent has returned.
		s.Cancel(i.removal)
		i.removal = 0
	}
	if m.handleUnreachable(s, a, i) {
		return
	}
	if i.runs() && !watched {
		if i.started == 0 {
			i.started = momentOf(s.Now())
		}
		if addresses := addressesOf(status); len(addresses) > 0 {
			i.setAddresses(addresses)
		}
		m.watchHealth(s, i)
		m.readinessDue(s, i.taskID)
		m.minRunningDue(s, i.taskID)
		m.schedulerReportDue(s, i.taskID)
	}
	m.followScheduler(s, i, status)
	m.keepInstance(i)
	m.markDirty(a.id())
}

func addressesOf(status *mesos.TaskStatus) []*pb.IpAddress {
	var addresses []*pb.IpAddress
	for _, network := range status.GetContainerStatus().GetNetworkInfos() {
		for _, address := range network.GetIpAddresses() {
			addresses = append(addresses, &pb.IpAddress{
				IpAddress: address.IpAddress, Protocol: new(address.GetProtocol().String()),
			})
		}
	}
	return addresses
}

// killTasks kills tasks on request. They are replaced unless the request also scales the app down.
func (m *Marathon) killTasks(s *framework.Session, msg *pb.KillTasks) {
	if id := appid.Absolute(msg.AppId); msg.AppId != "" && (m.apps.Get(id).definition() == nil || definition.IsPod(m.apps.Get(id).definition()) != msg.Pod) {
		s.Reply(refusal.NoSuchApp(id, msg.Pod))
		return
	}
	chosen := m.chosen(msg)
	if msg.Scale {
		running := slices.DeleteFunc(chosen, func(i *instance) bool { return i.record.GetSuspended() })
		m.scaleDown(s, running, msg.Force)
		return
	}
	if refused := refusal.Unaccepted(msg.Acceptance, deletedData(chosen)); refused != nil && msg.Wipe {
		s.Reply(refused)
		return
	}
	answer := &pb.TasksKilled{}
	for _, i := range chosen {
		if len(i.record.GetContainers()) > 0 {
			answer.Instances = append(answer.Instances, i.whole())
		} else {
			answer.Tasks = append(answer.Tasks, i.shown())
		}
		switch {
		case msg.Wipe:
			i.change().Wiped = new(true)
			m.keepInstance(i)
		case i.continues():
			i.change().Restarts = new(true)
			m.keepInstance(i)
		}
		m.kill(s, i)
		m.markDirty(i.app.id())
	}
	m.journal.Answer(s, answer)
}

func (m *Marathon) chosen(msg *pb.KillTasks) []*instance {
	all, asked := msg.AppId != "" && len(msg.TaskIds) == 0, map[string]bool{}
	for _, id := range msg.TaskIds {
		asked[id] = true
	}
	var chosen []*instance
	for _, a := range m.apps {
		if a.definition() == nil || msg.AppId != "" && a.id() != appid.Absolute(msg.AppId) {
			continue
		}
		for _, i := range a.instances {
			if (all || asked[i.taskID]) && (msg.Host == "" || i.agent.Host == msg.Host) {
				chosen = append(chosen, i)
			}
		}
	}
	return chosen
}

// scaleDown kills these tasks and reduces the number of instances of their apps accordingly.
func (m *Marathon) scaleDown(s *framework.Session, chosen []*instance, force bool) {
	var changes []definition.Change
	for _, i := range chosen { // Instances of the same app are adjacent.
		if len(changes) == 0 || changes[len(changes)-1].ID != i.app.id() {
			before := i.app.definition()
			changes = append(changes, definition.Change{ID: before.GetId(), Before: before, After: proto.CloneOf(before)})
		}
		after := changes[len(changes)-1].After
		definition.SetInstances(after, max(0, after.GetInstances()-1))
		definition.AdjustAnonymousVolumes(after)
	}
	for n, c := range changes {
		changes[n] = m.stoppingRunningVersion(c)
	}
	if refused := cmp.Or(definition.CheckScaling(changes), m.checkLimits(changes, m.groups)); refused != nil {
		s.Reply(refused)
		return
	}
	if refused := m.locked(changes); refused != nil && !force {
		s.Reply(refused)
		return
	}
	if refused := m.authorizeDismissal(m.deploymentsOf(changes), changes); refused != nil {
		s.Reply(refused)
		return
	}
	for _, i := range chosen {
		m.decommission(s, i)
	}
	m.deployAndReply(s, changes, "/", nil)
}

// followVolumes records that the named volumes of a running instance may contain data.
func (m *Marathon) followVolumes(s *framework.Session, i *instance) {
	if m.volumes.Catalog().Len() > 0 && i.runs() && !i.record.GetWiped() {
		m.volumeTurn(s).NoteUsed(i.definition(), i.agent.id.GetValue())
	}
}
