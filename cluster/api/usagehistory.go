package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/usage"
	"github.com/troupe-project/troupe/cluster/api/web"
)

const usageHistoryHelp = "Samples of the resource usage of tasks in the last hour: framework_id=ID, and task_id=ID for each task. samples=N limits them to the latest."

const (
	// parallelAgents is the maximum number of agents that one request reads at the same time.
	parallelAgents = 16
	// historyLimit is the maximum size of an agent's response in bytes: 200 tasks with 361 samples of 4 numbers.
	historyLimit = 8 << 20
)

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
		paths[agent] = "/usage-history?" + url.Values{"framework_id": {query.Framework}, "task_id": tasks, "samples": {strconv.Itoa(query.Samples)}}.Encode()
	}
	all := usage.Histories{Interval: usage.Interval.Seconds(), Tasks: []usage.TaskHistory{}}
	for _, response := range collectFromAgents[usage.Histories](m, r, paths) {
		all.Tasks = append(all.Tasks, response.Tasks...)
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(all)))
}

// collectFromAgents reads JSON from a path for each agent ID, with the client's credentials. It returns the successful responses
// in any order.
func collectFromAgents[Response any](m *Master, r *http.Request, paths map[string]string) (responses []Response) {
	ctx, cancel := context.WithTimeout(r.Context(), agentTimeout)
	defer cancel()
	var mu sync.Mutex
	var readers errgroup.Group
	readers.SetLimit(parallelAgents)
	for agent, path := range paths {
		address := m.agentAddress(agent)
		if address == "" {
			continue
		}
		readers.Go(func() error {
			answer, err := m.askAgent(ctx, r, address, path)
			if err != nil {
				return nil
			}
			defer answer.Body.Close()
			var response Response
			if answer.StatusCode == http.StatusOK && json.NewDecoder(io.LimitReader(answer.Body, historyLimit)).Decode(&response) == nil {
				mu.Lock()
				defer mu.Unlock()
				responses = append(responses, response)
			}
			return nil
		})
	}
	readers.Wait()
	return responses
}
