// Package scrape lets a Prometheus server outside the cluster read all metrics at the ports of masters and agents. The masters list
// the targets for its HTTP discovery, and agents pass on the metrics of their load balancer and of apps.
//
// The labels that identify an app come from the list, and Prometheus renames those in a response that conflict with them. Agents
// therefore don't parse what they pass on, and every format works.
package scrape

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// The endpoint of masters, and those of agents.
const (
	TargetsPath  = "/scrape-targets"
	TasksPath    = "/metrics/tasks"
	BalancerPath = "/metrics/balancer"
	AppPath      = "/metrics/app"
)

// Group is an element of the list, in the format of Prometheus.
type Group struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// Targets returns the masters with these addresses, the registered agents, and the instances with metrics that a user may view.
func Targets(cluster *view.OfMaster, who rights.Set, masters []string) []Group {
	groups := []Group{{masters, map[string]string{"job": "troupe", "__meta_troupe_master": "true"}}}
	add := func(agent, job, path string, labels map[string]string) {
		if address := actors.AddressOf(cluster.AgentPID(agent)); address != "" {
			labels["job"], labels["__metrics_path__"], labels["host"] = job, path, cluster.AgentInfo(agent).GetHostname()
			groups = append(groups, Group{[]string{address}, labels})
		}
	}
	for _, agent := range cluster.Agents(who) {
		add(agent.ID(), "troupe", "/metrics", map[string]string{})
		add(agent.ID(), "tasks", TasksPath, map[string]string{})
		add(agent.ID(), "balancers", BalancerPath, map[string]string{})
	}
	for _, task := range cluster.TasksWithMetrics(who) {
		target, _ := marathon.MetricsTargetOf(task.Labels)
		id := task.GetTaskId().GetValue()
		add(task.GetAgentId().GetValue(), "apps", AppPath, map[string]string{
			"app": target.App, "instance": id, "__param_task_id": id, "__param_framework_id": task.GetFrameworkId().GetValue(),
		})
	}
	return groups
}
