package dns

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

// State is the content of a master's /state, for masters without an event stream (Mesos before 1.1).
type State struct {
	// Leader is host:port.
	Leader string
	// Event contains the state as the first event of a subscription.
	Event *masterv1.Event
	// Hosts contains the addresses of frameworks by their IDs.
	Hosts map[string]Host
}

// Host is the address that a framework reports: its PID, as name@host:port, and its hostname.
type Host struct{ PID, Hostname string }

type stateJSON struct {
	Leader     string
	Slaves     []struct{ ID, Hostname, PID string }
	Frameworks []struct {
		ID, Name, PID, Hostname string
		Tasks                   []taskJSON
	}
}

type taskJSON struct {
	ID, Name, State string
	SlaveID         string `json:"slave_id"`
	Resources       struct{ Ports string }
	Statuses        []statusJSON
	Discovery       struct {
		Name  string
		Ports struct {
			Ports []struct {
				Number         uint32
				Name, Protocol string
			}
		}
	}
}

type statusJSON struct {
	State           string
	Timestamp       float64
	Labels          []struct{ Key, Value string }
	ContainerStatus struct {
		NetworkInfos []struct {
			IPAddress   string `json:"ip_address"` // as in Mesos 0.25
			IPAddresses []struct {
				IPAddress string `json:"ip_address"`
			} `json:"ip_addresses"`
		} `json:"network_infos"`
	} `json:"container_status"`
}

// ParseState parses the JSON of /state.
func ParseState(content []byte) (*State, error) {
	var given stateJSON
	if err := json.Unmarshal(content, &given); err != nil {
		return nil, errors.New("not the state of a master")
	}
	agents, frameworks, tasks := &masterv1.Response_GetAgents{}, &masterv1.Response_GetFrameworks{}, &masterv1.Response_GetTasks{}
	state := &State{Leader: actors.AddressOf(given.Leader), Hosts: map[string]Host{}, Event: &masterv1.Event{
		Type: masterv1.Event_SUBSCRIBED.Enum(),
		Subscribed: &masterv1.Event_Subscribed{GetState: &masterv1.Response_GetState{
			GetAgents: agents, GetFrameworks: frameworks, GetTasks: tasks,
		}},
	}}
	for _, one := range given.Slaves {
		agents.Agents = append(agents.Agents, &masterv1.Response_GetAgents_Agent{
			AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &one.ID}, Hostname: &one.Hostname}, Pid: &one.PID,
		})
	}
	for i, f := range given.Frameworks {
		id := &mesos.FrameworkID{Value: proto.String(cmp.Or(f.ID, strconv.Itoa(i)))}
		state.Hosts[id.GetValue()] = Host{f.PID, f.Hostname}
		frameworks.Frameworks = append(frameworks.Frameworks, &masterv1.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: id, Name: &f.Name, Hostname: &f.Hostname},
		})
		for _, t := range f.Tasks {
			task, err := t.task(id)
			if err != nil {
				return nil, fmt.Errorf("task %q: %w", t.ID, err)
			}
			tasks.Tasks = append(tasks.Tasks, task)
		}
	}
	return state, nil
}

func (t *taskJSON) task(framework *mesos.FrameworkID) (*mesos.Task, error) {
	task := &mesos.Task{
		Name: &t.Name, TaskId: &mesos.TaskID{Value: &t.ID}, FrameworkId: framework, AgentId: &mesos.AgentID{Value: &t.SlaveID},
		State: stateOf(t.State), Discovery: &mesos.DiscoveryInfo{Name: &t.Discovery.Name, Ports: &mesos.Ports{}},
	}
	if t.Resources.Ports != "" {
		var err error
		if task.Resources, err = resources.ParseText("ports:"+t.Resources.Ports, "*"); err != nil {
			return nil, err
		}
	}
	for _, port := range t.Discovery.Ports.Ports {
		task.Discovery.Ports.Ports = append(task.Discovery.Ports.Ports, &mesos.Port{Number: &port.Number, Name: &port.Name, Protocol: &port.Protocol})
	}
	for _, s := range t.Statuses {
		status := &mesos.TaskStatus{State: stateOf(s.State), Timestamp: &s.Timestamp, Labels: &mesos.Labels{}, ContainerStatus: &mesos.ContainerStatus{}}
		for _, label := range s.Labels {
			status.Labels.Labels = append(status.Labels.Labels, &mesos.Label{Key: &label.Key, Value: &label.Value})
		}
		for _, network := range s.ContainerStatus.NetworkInfos {
			info := &mesos.NetworkInfo{}
			for _, one := range network.IPAddresses {
				info.IpAddresses = append(info.IpAddresses, &mesos.NetworkInfo_IPAddress{IpAddress: &one.IPAddress})
			}
			if len(info.IpAddresses) == 0 && network.IPAddress != "" {
				info.IpAddresses = []*mesos.NetworkInfo_IPAddress{{IpAddress: &network.IPAddress}}
			}
			status.ContainerStatus.NetworkInfos = append(status.ContainerStatus.NetworkInfos, info)
		}
		task.Statuses = append(task.Statuses, status)
	}
	return task, nil
}

func stateOf(name string) *mesos.TaskState {
	return mesos.TaskState(mesos.TaskState_value[name]).Enum()
}
