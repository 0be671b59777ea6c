package preflight

import (
	"context"
	"errors"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/routing"
)

// Agents are the agents of a cluster that the user may see.
type Agents struct {
	access cli.Access
	list   []agent // nil if the masters can't be asked
}

type agent struct {
	ID, PID, Hostname string
	Active            bool
	Attributes        map[string]any
	Resources         struct{ GPUs float64 }
}

// ListAgents returns the agents of the service's cluster.
func ListAgents(ctx context.Context, service cli.Service) Agents {
	var listed struct{ Slaves []agent }
	leader := get(ctx, service, "/slaves", &listed)
	if leader == nil {
		return Agents{}
	}
	return Agents{leader.Access, listed.Slaves}
}

// AgentsAt returns the agents of a leading master.
func AgentsAt(ctx context.Context, leader cli.Endpoint) Agents {
	var listed struct{ Slaves []agent }
	if leader.Get(ctx, "/slaves", &listed) != nil {
		return Agents{}
	}
	return Agents{leader.Access, listed.Slaves}
}

// Hosts returns the number of hosts with an active agent; 0 if it is unknown.
func (a Agents) Hosts() int {
	hosts := map[string]bool{}
	for _, one := range a.list {
		if one.Active {
			hosts[one.Hostname] = true
		}
	}
	return len(hosts)
}

// NameOf returns the name with which a constraint should select the host of an agent. Unlike a hostname that is an IP address, the name of
// a joined host stays when its address changes.
func (a Agents) NameOf(hostname string) string {
	for _, one := range a.list {
		if name, _ := one.Attributes[routing.NameAttribute].(string); one.Hostname == hostname && one.Active && name != "" {
			return name
		}
	}
	return hostname
}

// GPUs returns the number of GPUs of each agent, by ID; nil if they are unknown.
func (a Agents) GPUs() map[string]int {
	if a.list == nil {
		return nil
	}
	counts := map[string]int{}
	for _, one := range a.list {
		counts[one.ID] = int(one.Resources.GPUs)
	}
	return counts
}

// RequireImages returns an error if it is certain that no agent can run container images. Masters don't know this, so
// it queries agents until one can.
func (a Agents) RequireImages(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if len(a.list) == 0 || slices.ContainsFunc(a.list, func(one agent) bool { return a.mayRunImages(ctx, one) }) {
		return nil
	}
	return errors.New("no agent can run container images: start the agents as root with --isolation=auto. For a local cluster, run `sudo troupe local --all`")
}

// mayRunImages reports whether an agent can run container images, or doesn't say.
func (a Agents) mayRunImages(ctx context.Context, one agent) bool {
	var answer struct {
		Flags struct{ Isolation, Containerizers string }
	}
	endpoint, err := a.access.Agent(one.PID)
	if err != nil || endpoint.Get(ctx, "/flags", &answer) != nil || answer.Flags.Isolation == "" {
		return true
	}
	return slices.ContainsFunc(cli.SplitList(answer.Flags.Isolation+","+answer.Flags.Containerizers), func(name string) bool {
		return name == "docker/runtime" || name == "docker" || name == "auto"
	})
}

// Lacks reports whether an agent is known to be unreachable or removed.
func (a Agents) Lacks(id string) bool {
	return a.list != nil && !slices.ContainsFunc(a.list, func(one agent) bool { return one.ID == id })
}
