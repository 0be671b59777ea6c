package api

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/cluster/api/web"
)

const usageHistoryHelp = "Samples of the resource usage of tasks in the last hour: framework_id=ID, and task_id=ID for each task. samples=N limits them to the latest. " +
	"connections=true returns the number of connections from other containers instead."

// usageHistory collects the samples of tasks from their agents. Agents that don't respond are omitted.
func (m *Master) usageHistory(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	query, refusal := usage.ParseQuery(r)
	if refusal != nil {
		refusal.Send(w)
		return
	}
	byAgent, agents := map[string][]string{}, m.view.AgentsOf(access.Rights(r), query.Framework, query.Tasks...)
	for _, task := range query.Tasks {
		if agent := agents[task]; agent != "" {
			byAgent[agent] = append(byAgent[agent], task)
		}
	}
	paths := map[string]string{}
	for agent, tasks := range byAgent {
		paths[agent] = "/usage-history?" + url.Values{
			"framework_id": {query.Framework}, "task_id": tasks, "samples": {strconv.Itoa(query.Samples)}, "connections": {strconv.FormatBool(query.Connections)},
		}.Encode()
	}
	all := usage.Histories{Interval: usage.Interval.Seconds(), Tasks: []usage.TaskHistory{}}
	for _, response := range agentapi.Collect[usage.Histories](m.toAgents, r, paths) {
		all.Tasks = append(all.Tasks, response.Tasks...)
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(all)))
}
