package slurm

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// size is an amount of resources, with the memory in MB.
type size struct{ cpus, mem, gpus float64 }

func (s size) plus(o size) size  { return size{s.cpus + o.cpus, s.mem + o.mem, s.gpus + o.gpus} }
func (s size) minus(o size) size { return size{s.cpus - o.cpus, s.mem - o.mem, s.gpus - o.gpus} }
func (s size) min(o size) size {
	return size{min(s.cpus, o.cpus), min(s.mem, o.mem), min(s.gpus, o.gpus)}
}

// sizeOf adds up the resources that aren't reserved.
func sizeOf(list []*mesos.Resource) size {
	sums := map[string]float64{}
	for _, resource := range list {
		if len(resource.Reservations) == 0 && resource.Revocable == nil {
			sums[resource.GetName()] += resource.GetScalar().GetValue()
		}
	}
	return size{sums["cpus"], sums["mem"], sums["gpus"]}
}

// host is what Slurm calls a node: an agent.
type host struct {
	id, name string
	// outage is "down" or "drained" if the host gets no jobs.
	outage string
	// batch is the part of used that belongs to jobs. Only hostsWithSpare sets it.
	total, used, batch size
}

// spare returns the resources that services leave to jobs.
func (h host) spare() size   { return h.total.minus(h.used).plus(h.batch).min(h.total) }
func (h host) usedCPUs() int { return int(min(math.Ceil(h.used.cpus), h.total.cpus)) }

func (h host) state() string {
	switch {
	case h.outage != "":
		return h.outage
	case h.used.cpus == 0:
		return "idle"
	case h.usedCPUs() < int(h.total.cpus):
		return "mixed"
	}
	return "allocated"
}

// shortHostStates contains the abbreviations of all states.
var shortHostStates = map[string]string{"idle": "idle", "mixed": "mix", "allocated": "alloc", "drained": "drain", "down": "down"}

// otherHostStates are the states of Slurm that no host of Troupe has. Filters accept them, because scripts ask for them.
const otherHostStates = `cloud comp completing draining fail future futr maint npc perfctrs planned power_down powering_down powered_down powering_up
	reboot_issued reboot_requested resv reserved unk unknown`

// findHosts returns the registered agents by name.
func findHosts(ctx context.Context, c batchjobs.Client) (hosts []host, err error) {
	answer, err := c.Leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
	for _, agent := range answer.GetGetAgents().GetAgents() {
		info := agent.GetAgentInfo()
		h := host{id: info.GetId().GetValue(), name: info.GetHostname(), total: sizeOf(agent.TotalResources), used: sizeOf(agent.AllocatedResources)}
		if agent.GetDeactivated() {
			h.outage = "drained"
		} else if !agent.GetActive() {
			h.outage = "down"
		}
		hosts = append(hosts, h)
	}
	slices.SortFunc(hosts, byName)
	return hosts, err
}

func byName(a, b host) int { return cli.Natural(a.name, b.name) }

// allHosts also returns the hosts of unreachable agents, whose sizes are unknown.
func allHosts(ctx context.Context, c batchjobs.Client) ([]host, error) {
	var answer struct {
		Lost []struct{ ID, Hostname string } `json:"lost_slaves"`
	}
	// These are read first, so that an agent that registers between the requests is in both lists instead of none.
	if err := c.Leader.Get(ctx, "/slaves?impeded=true", &answer); err != nil {
		return nil, err
	}
	hosts, err := findHosts(ctx, c)
	for _, lost := range answer.Lost {
		if lost.Hostname != "" && !slices.ContainsFunc(hosts, func(h host) bool { return h.name == lost.Hostname }) {
			hosts = append(hosts, host{id: lost.ID, name: lost.Hostname, outage: "down"})
		}
	}
	slices.SortStableFunc(hosts, byName)
	return hosts, err
}

// hostsWithSpare asks for the jobs before and after the agents. Otherwise, a job that starts or ends in between would make the
// spare resources seem larger than they are.
func hostsWithSpare(ctx context.Context, c batchjobs.Client) ([]host, error) {
	before, err := usageOfJobs(ctx, c)
	if err != nil {
		return nil, err
	}
	hosts, hostsErr := findHosts(ctx, c)
	after, err := usageOfJobs(ctx, c)
	for i, h := range hosts {
		hosts[i].batch = before[h.id].min(after[h.id])
	}
	return hosts, cmp.Or(hostsErr, err)
}

// usageOfJobs returns the resources of the visible jobs by the ID of their agents.
func usageOfJobs(ctx context.Context, c batchjobs.Client) (map[string]size, error) {
	usage := map[string]size{}
	jobs, err := c.Jobs(ctx, true, true)
	for _, status := range jobs {
		for _, item := range status.Items {
			for _, task := range item.Tasks {
				if job := status.Job; item.Started != 0 && !task.Ended {
					usage[task.AgentId] = usage[task.AgentId].plus(size{job.GetCpus(), job.GetMem(), float64(job.GetGpus())})
				}
			}
		}
	}
	return usage, err
}

// suitable returns the room of each available host that has enough.
func suitable(hosts []host, room func(host) size, need size) (rooms []size) {
	for _, h := range hosts {
		if h.outage == "" && room(h).min(need) == need {
			rooms = append(rooms, room(h))
		}
	}
	return rooms
}

func gresText(gpus float64, prefix, none string) string {
	if gpus == 0 {
		return none
	}
	return fmt.Sprint(prefix, "gpu:", gpus)
}
