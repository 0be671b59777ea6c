package operator

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// Rows handles /state-rows, which returns a summary of the whole cluster for tables. It has a fifth of the size of
// /state. Each line is a JSON array that begins with its type. Frameworks come first, followed by agents, lost agents,
// and tasks. A SUBSCRIBE with the NextEvent of its header continues from there.
func (m *Master) Rows(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet, http.MethodHead) || !m.Ready(w, r) {
		return
	}
	events := m.View.Subscribe() // keeps the following events until the response is complete
	defer events.Close()
	s := m.View.EncodedState(access.Rights(r), view.InRows, inRows{})
	events.Follow(s)
	body := &web.Body{}
	for completed, list := range [][]*view.Framework{s.Frameworks, s.Completed} {
		for _, framework := range list {
			line := codec.AppendJSON([]byte(`["framework",`), describeFramework(framework))
			body.Append(append(strconv.AppendBool(append(line, ','), completed == 1), "]\n"...))
		}
	}
	for _, piece := range s.Agents {
		body.Append(piece)
	}
	for _, agent := range m.View.LostAgents() {
		line := codec.AppendText([]byte(`["lost",`), agent.AgentId.GetValue())
		body.Append(append(codec.AppendText(append(line, ','), cmp.Or(agent.Hostname, agent.AgentId.GetValue())), "]\n"...))
	}
	for _, shelf := range []local.TaskChanged_Shelf{local.TaskChanged_ACTIVE, local.TaskChanged_UNREACHABLE, local.TaskChanged_COMPLETED} {
		for _, piece := range s.Tasks[shelf] {
			body.Append(piece)
		}
	}
	w.Header().Set(NextEvent, events.Position())
	web.Send(w, r, "application/jsonl", body)
}

// inRows ends each record with a newline.
type inRows struct{}

// AppendTask appends ["task", framework, id, name, agent, executor, state, healthy, time, message, cpus, gpus, mem,
// disk].
func (inRows) AppendTask(dst []byte, _ local.TaskChanged_Shelf, task *mesos.Task) []byte {
	dst = append(dst, `["task"`...)
	for _, text := range []string{
		task.GetFrameworkId().GetValue(), task.GetTaskId().GetValue(), task.GetName(), task.GetAgentId().GetValue(), task.GetExecutorId().GetValue(), task.GetState().String(),
	} {
		dst = codec.AppendText(append(dst, ','), text)
	}
	last := lastStatus(task)
	if dst = append(dst, ','); last.Healthy == nil {
		dst = append(dst, "null"...)
	} else {
		dst = strconv.AppendBool(dst, last.GetHealthy())
	}
	dst = codec.AppendDouble(append(dst, ','), last.GetTimestamp())
	dst = codec.AppendText(append(dst, ','), last.GetMessage())
	return append(appendAmounts(dst, task.Resources), "]\n"...)
}

// lastStatus returns the last status of a task. For a terminated task, this is the status with its result, not one that
// reports the removal of its framework.
func lastStatus(task *mesos.Task) *mesos.TaskStatus {
	last := &mesos.TaskStatus{}
	for _, last = range task.Statuses {
		if last.GetState().IsTerminal() {
			break
		}
	}
	return last
}

// AppendAgent appends ["agent", id, host, port, pid, active, deactivated, drain info, registered, and of what is there,
// used and offered each cpus, gpus, mem, disk]. The name of a joined host is a further column.
func (inRows) AppendAgent(dst []byte, agent *view.Agent) []byte {
	fact, who := agent.Fact, agent.Who
	dst = codec.AppendText(append(dst, `["agent",`...), fact.GetAgent().GetId().GetValue())
	dst = codec.AppendText(append(dst, ','), fact.GetAgent().GetHostname())
	dst = strconv.AppendInt(append(dst, ','), int64(fact.GetAgent().GetPort()), 10)
	dst = codec.AppendText(append(dst, ','), state.PID(fact.Pid))
	dst = strconv.AppendBool(append(dst, ','), fact.Active)
	dst = strconv.AppendBool(append(dst, ','), fact.Deactivated)
	if dst = append(dst, ','); fact.DrainInfo == nil {
		dst = append(dst, "null"...)
	} else {
		dst = codec.AppendJSON(dst, fact.DrainInfo)
	}
	dst = codec.AppendDouble(append(dst, ','), fact.RegisteredTime)
	dst = appendAmounts(dst, state.Endpoint(who.Visible(agent.Total)))
	dst = appendAmounts(dst, state.Endpoint(who.Visible(agent.Used)))
	dst = appendAmounts(dst, state.Endpoint(who.Visible(agent.Offered)))
	if name := routing.HostName(fact.GetAgent().GetAttributes(), ""); name != "" {
		dst = codec.AppendText(append(dst, ','), name)
	}
	return append(dst, "]\n"...)
}

// appendAmounts appends the sums of the resources that have a column.
func appendAmounts(dst []byte, list []*mesos.Resource) []byte {
	for _, name := range [...]string{"cpus", "gpus", "mem", "disk"} {
		sum := 0.0
		for _, resource := range list {
			if resource.GetName() == name {
				sum += resource.GetScalar().GetValue()
			}
		}
		dst = codec.AppendDouble(append(dst, ','), sum)
	}
	return dst
}
