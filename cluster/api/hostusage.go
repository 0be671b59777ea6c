package api

import (
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// Resources count what tasks have requested, which for disks is often nothing. These endpoints, which Mesos doesn't have,
// return the space, CPUs and memory that are really used on hosts.
const (
	diskUsagePath = "/disk-usage"
	hostUsagePath = "/host-usage"
	// maxMeasuredAgents limits the requests that a master sends for one client.
	maxMeasuredAgents = 200
)

var hostUsageRule = access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()

// diskUsage describes the file system with an agent's work directory.
type diskUsage struct {
	AgentID string `json:"agent_id"`
	Used    uint64 `json:"used_bytes"`
	Total   uint64 `json:"total_bytes"`
}

type diskUsages struct {
	Disks []diskUsage `json:"disks"`
}

func (a *Agent) diskUsage(w http.ResponseWriter, _ *http.Request) {
	if a.config.DiskSpace == nil {
		web.NotFound().Send(w)
		return
	}
	used, total, err := a.config.DiskSpace()
	if err != nil {
		web.Unavailable("measure the disk: " + err.Error()).Send(w)
		return
	}
	web.Value(w, http.StatusOK, diskUsages{[]diskUsage{{a.ID(), used, total}}})
}

func (m *Master) diskUsage(w http.ResponseWriter, r *http.Request) {
	if responses, ok := measureAgents[diskUsages](m, w, r, diskUsagePath); ok {
		all := diskUsages{Disks: []diskUsage{}}
		for _, response := range responses {
			all.Disks = append(all.Disks, response.Disks...)
		}
		web.Value(w, http.StatusOK, all)
	}
}

func (a *Agent) hostUsage(w http.ResponseWriter, _ *http.Request) {
	web.Value(w, http.StatusOK, a.usage.Loads(a.ID()))
}

func (m *Master) hostUsage(w http.ResponseWriter, r *http.Request) {
	if responses, ok := measureAgents[usage.Loads](m, w, r, hostUsagePath); ok {
		web.Value(w, http.StatusOK, usage.SumLoads(responses...))
	}
}

// measureAgents reads a path of the agents that a request selects. It omits those that don't respond, and those of Apache Mesos.
func measureAgents[Response any](m *Master, w http.ResponseWriter, r *http.Request, path string) (responses []Response, ok bool) {
	agents := slices.Clone(m.view.Agents(access.Rights(r)))
	if ids := r.URL.Query()["agent_id"]; len(ids) > 0 { // web.Query keeps only one value
		agents = slices.DeleteFunc(agents, func(agent *view.Agent) bool { return !slices.Contains(ids, agent.ID()) })
	}
	if len(agents) > maxMeasuredAgents {
		web.BadRequest("a request can measure at most %d agents; select them with agent_id=ID", maxMeasuredAgents).Send(w)
		return nil, false
	}
	paths := map[string]string{}
	for _, agent := range agents {
		paths[agent.ID()] = path
	}
	return agentapi.Collect[Response](m.toAgents, r, paths), true
}
