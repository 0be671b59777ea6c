package dns

import (
	"net/netip"
	"time"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/secrets"
)

// cluster contains the state from the master's events, and the resulting records. The records of an object are not
// stored with it. They are generated again from its previous state when it changes.
type cluster struct {
	naming     Naming
	records    table
	agents     map[string]netip.AddrPort
	frameworks map[string]*framework
	former     former
}

type framework struct {
	name     string // empty if only tasks of the framework are known
	location Location
	tasks    map[string]*mesos.Task // tasks that are not terminal
}

// Location is the address of a framework. The port is 0 if the framework doesn't listen.
type Location struct {
	Addresses []netip.Addr
	Port      int
}

func newCluster(naming Naming) *cluster {
	return &cluster{naming: naming, records: newTable(), agents: map[string]netip.AddrPort{}, frameworks: map[string]*framework{}}
}

func (c *cluster) load(state *masterv1.Response_GetState) {
	for _, agent := range state.GetGetAgents().GetAgents() {
		c.addAgent(agent)
	}
	for _, f := range state.GetGetFrameworks().GetFrameworks() {
		c.nameFramework(f.GetFrameworkInfo())
	}
	for _, task := range state.GetGetTasks().GetTasks() {
		c.addTask(task)
	}
}

func (c *cluster) receive(event *masterv1.Event) {
	switch event.GetType() {
	case masterv1.Event_TASK_ADDED:
		c.addTask(event.GetTaskAdded().GetTask())
	case masterv1.Event_TASK_UPDATED:
		c.updateTask(event.GetTaskUpdated())
	case masterv1.Event_AGENT_ADDED:
		c.addAgent(event.GetAgentAdded().GetAgent())
	case masterv1.Event_AGENT_REMOVED:
		c.moveAgent(event.GetAgentRemoved().GetAgentId().GetValue(), netip.AddrPort{})
	case masterv1.Event_FRAMEWORK_ADDED:
		c.nameFramework(event.GetFrameworkAdded().GetFramework().GetFrameworkInfo())
	case masterv1.Event_FRAMEWORK_UPDATED:
		c.nameFramework(event.GetFrameworkUpdated().GetFramework().GetFrameworkInfo())
	case masterv1.Event_FRAMEWORK_REMOVED:
		c.removeFramework(event.GetFrameworkRemoved().GetFrameworkInfo().GetId().GetValue())
	}
}

func (c *cluster) removeFramework(id string) {
	c.records.remove(c.ofFramework(c.framework(id)))
	delete(c.frameworks, id)
}

func (c *cluster) framework(id string) *framework {
	f := c.frameworks[id]
	if f == nil {
		f = &framework{tasks: map[string]*mesos.Task{}}
		c.frameworks[id] = f
	}
	return f
}

// ofTask returns the records of a task on a known agent.
func (c *cluster) ofTask(f *framework, task *mesos.Task) []Record {
	agent, known := c.agents[task.GetAgentId().GetValue()]
	if !known || f.name == "" || task.GetState() != mesos.TaskState_TASK_RUNNING {
		return nil
	}
	return c.naming.Task(task, f.name, agent.Addr())
}

// ofFramework returns the records of a framework and its tasks.
func (c *cluster) ofFramework(f *framework) []Record {
	if f.name == "" {
		return nil
	}
	records := c.naming.Framework(f.name, f.location.Addresses, f.location.Port)
	for _, task := range f.tasks {
		records = append(records, c.ofTask(f, task)...)
	}
	return records
}

func (c *cluster) addTask(task *mesos.Task) {
	f, id := c.framework(task.GetFrameworkId().GetValue()), task.GetTaskId().GetValue()
	delete(c.former.tasks, f.tasks[id])
	c.records.remove(c.ofTask(f, f.tasks[id]))
	f.tasks[id] = task
	c.records.add(c.ofTask(f, task))
}

func (c *cluster) updateTask(update *masterv1.Event_TaskUpdated) {
	f, status := c.framework(update.GetFrameworkId().GetValue()), update.GetStatus()
	task := f.tasks[status.GetTaskId().GetValue()]
	if task == nil {
		return
	}
	c.records.remove(c.ofTask(f, task))
	task.State = update.GetState().Enum()
	if status.GetState() == mesos.TaskState_TASK_RUNNING {
		task.Statuses = []*mesos.TaskStatus{status} // The others aren't needed for names.
	}
	if task.GetState().IsTerminal() {
		delete(f.tasks, task.GetTaskId().GetValue())
		return
	}
	c.records.add(c.ofTask(f, task))
}

func (c *cluster) addAgent(agent *masterv1.Response_GetAgents_Agent) {
	if at, err := netip.ParseAddrPort(actors.AddressOf(agent.GetPid())); err == nil {
		delete(c.former.agents, agent.GetAgentInfo().GetId().GetValue())
		c.moveAgent(agent.GetAgentInfo().GetId().GetValue(), at)
	}
}

// moveAgent changes the address of an agent and its tasks. An invalid address removes the agent.
func (c *cluster) moveAgent(id string, to netip.AddrPort) {
	from, known := c.agents[id]
	if from == to {
		return
	}
	each := func(do func([]Record)) {
		for _, f := range c.frameworks {
			for _, task := range f.tasks {
				if task.GetAgentId().GetValue() == id {
					do(c.ofTask(f, task))
				}
			}
		}
	}
	if known {
		each(c.records.remove)
		c.records.remove(c.naming.Agent(from))
		delete(c.agents, id)
	}
	if to.IsValid() {
		c.agents[id] = to
		c.records.add(c.naming.Agent(to))
		each(c.records.add)
	}
}

func (c *cluster) nameFramework(info *mesos.FrameworkInfo) {
	f := c.framework(info.GetId().GetValue())
	delete(c.former.frameworks, info.GetId().GetValue())
	if f.name == info.GetName() || secrets.IsConfined(info.Labels) { // A deployer could choose the names of other groups.
		return
	}
	c.records.remove(c.ofFramework(f))
	f.name = info.GetName()
	if address, err := netip.ParseAddr(info.GetHostname()); err == nil && len(f.location.Addresses) == 0 {
		f.location.Addresses = []netip.Addr{address.Unmap()}
	}
	c.records.add(c.ofFramework(f))
}

func (c *cluster) locateFramework(id string, location Location) {
	f := c.framework(id)
	if f.name != "" {
		c.records.remove(c.naming.Framework(f.name, f.location.Addresses, f.location.Port))
		c.records.add(c.naming.Framework(f.name, location.Addresses, location.Port))
	}
	f.location = location
}

// formerTimeout is the time for which names of tasks remain valid after a failover if their agents don't re-register.
// It equals the default time after which masters mark an agent as unreachable.
const formerTimeout = 75 * time.Second

// former contains state that only the previous leader reported. After a failover, the new leader learns about tasks
// when their agents re-register. Until then, their names remain valid.
type former struct {
	agents, frameworks map[string]bool
	tasks              map[*mesos.Task]bool
}

// keepUnconfirmed copies agents that have not re-registered with the new leader, and their running tasks, from the previous
// leader's state. It reports whether there are any.
func (c *cluster) keepUnconfirmed(previous *cluster, state *masterv1.Response_GetState) bool {
	c.former = former{agents: map[string]bool{}, frameworks: map[string]bool{}, tasks: map[*mesos.Task]bool{}}
	for _, info := range state.GetGetAgents().GetRecoveredAgents() {
		id := info.GetId().GetValue()
		if at, known := previous.agents[id]; known {
			c.moveAgent(id, at)
			c.former.agents[id] = true
		}
	}
	for id, f := range previous.frameworks {
		for _, task := range f.tasks {
			if c.former.agents[task.GetAgentId().GetValue()] {
				c.inheritTask(id, f, task)
			}
		}
	}
	return len(c.former.agents) > 0
}

func (c *cluster) inheritTask(id string, from *framework, task *mesos.Task) {
	f := c.framework(id)
	if f.name == "" && from.name != "" {
		f.name, f.location = from.name, from.location
		c.records.add(c.ofFramework(f))
		c.former.frameworks[id] = true
	}
	c.addTask(task)
	c.former.tasks[task] = true
}

// forgetFormer removes everything that the new leader has not confirmed.
func (c *cluster) forgetFormer() {
	for _, f := range c.frameworks {
		for id, task := range f.tasks {
			if c.former.tasks[task] {
				c.records.remove(c.ofTask(f, task))
				delete(f.tasks, id)
			}
		}
	}
	for id := range c.former.agents {
		c.moveAgent(id, netip.AddrPort{})
	}
	for id := range c.former.frameworks {
		if f := c.frameworks[id]; f != nil && len(f.tasks) == 0 {
			c.removeFramework(id)
		}
	}
	c.former = former{}
}
