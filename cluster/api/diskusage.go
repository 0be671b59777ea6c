package api

import (
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
)

// The resource disk counts what tasks have requested, which is often nothing. These endpoints, which Mesos doesn't have,
// return the space that files really use.
const (
	diskUsagePath = "/disk-usage"
	// maxMeasuredAgents limits the requests that a master sends for one client.
	maxMeasuredAgents = 200
)

var diskUsageRule = access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()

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

// diskUsage omits agents that don't respond, and those of earlier versions.
func (m *Master) diskUsage(w http.ResponseWriter, r *http.Request) {
	agents := slices.Clone(m.view.Agents(access.Rights(r)))
	if ids := web.Query(r)["agent_id"]; len(ids) > 0 {
		agents = slices.DeleteFunc(agents, func(agent *view.Agent) bool { return !slices.Contains(ids, agent.ID()) })
	}
	if len(agents) > maxMeasuredAgents {
		web.BadRequest("a request can measure at most %d agents; select them with agent_id=ID", maxMeasuredAgents).Send(w)
		return
	}
	paths := map[string]string{}
	for _, agent := range agents {
		paths[agent.ID()] = diskUsagePath
	}
	all := diskUsages{Disks: []diskUsage{}}
	for _, response := range agentapi.Collect[diskUsages](m.toAgents, r, paths) {
		all.Disks = append(all.Disks, response.Disks...)
	}
	web.Value(w, http.StatusOK, all)
}
