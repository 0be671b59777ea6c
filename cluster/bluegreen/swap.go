package bluegreen

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// Labels of the apps in a blue-green deployment, as in marathon-lb's zdd.
const (
	// DeploymentGroup is the common name of the apps. Clients see one app with this name.
	DeploymentGroup = "HAPROXY_DEPLOYMENT_GROUP"
	// DeploymentTarget is the total number of instances of the apps.
	DeploymentTarget = "HAPROXY_DEPLOYMENT_TARGET_INSTANCES"
	// DeploymentStart is the time when the app was deployed.
	DeploymentStart = "HAPROXY_DEPLOYMENT_STARTED_AT"
	// DeploymentNew is the number of instances of the newer app if both remain.
	DeploymentNew = "HAPROXY_DEPLOYMENT_NEW_INSTANCES"
	// DeploymentColour is blue or green.
	DeploymentColour = "HAPROXY_DEPLOYMENT_COLOUR"
	// DeploymentPort is the service port of every second app, because Marathon doesn't assign a port twice.
	DeploymentPort = "HAPROXY_DEPLOYMENT_ALT_PORT"
	// DeploymentID is the ID of the app without its color.
	DeploymentID = "HAPROXY_APP_ID"
)

// Swap replaces one app by another in steps, without reducing the number of instances in service. Its whole state is in
// Marathon, so it can be continued or reverted at any point.
type Swap struct {
	Incoming, Outgoing App
	// Goal is the final number of instances of the incoming app. The outgoing app keeps the rest.
	Goal int
	// Back reverts a deployment: the deployments of the outgoing app that are still in progress are canceled.
	Back bool
	// Linear is the number of instances to add per step. 0: half of the current number.
	Linear int
}

// Action is the next step of a Swap. An empty Action means that it is complete.
type Action struct {
	// Wait describes what the Swap waits for: Marathon, a balancer or its clients.
	Wait string
	// Scale is the ID of an app to scale to Instances.
	Scale     string
	Instances int
	// Kill contains the IDs of tasks of the outgoing app to kill.
	Kill []string
	// Delete is the ID of an app to delete.
	Delete string
}

// Target returns the final total number of instances of both apps, or -1 if it is unknown.
func (s *Swap) Target() int { return targetOf([]App{s.Outgoing, s.Incoming}) }

// Next returns the next step, based on the statistics of the balancers. If isLate is set, tasks that get no new
// requests are killed even if they still have connections.
func (s *Swap) Next(balancers []Statistics, isLate bool) Action {
	in, out := &s.Incoming, &s.Outgoing
	target, up := s.Target(), len(in.up())
	draining := Draining([]App{*in, *out})
	switch {
	case len(in.Deployments) > 0:
		return Action{Wait: "Marathon is deploying " + in.ID}
	case len(out.Deployments) > 0 && !s.Back:
		return Action{Wait: "Marathon is deploying " + out.ID}
	case up < in.Instances:
		return Action{Wait: fmt.Sprintf("%d of %d instances of %s are up", up, in.Instances, in.ID)}
	case s.Goal == target && up >= target && len(out.up()) == 0:
		return Action{Delete: out.ID}
	case slices.ContainsFunc(in.Tasks, func(t Task) bool { return draining[t.ID] }):
		// Balancers treat the app that was scaled last as the incoming one.
		return Action{Scale: in.ID, Instances: in.Instances + 1}
	case len(draining) > 0:
		return s.end(draining, balancers, isLate)
	case in.Instances < s.Goal:
		return Action{Scale: in.ID, Instances: s.more()}
	}
	return Action{}
}

// more returns the next number of instances for the incoming app.
func (s *Swap) more() int {
	n := s.Incoming.Instances
	if s.Linear > 0 {
		return min(n+s.Linear, s.Goal)
	}
	if n += (n + 1) / 2; n >= s.Outgoing.Instances {
		return s.Goal
	}
	return min(max(n, 1), s.Goal)
}

// end kills all draining tasks together, after they have finished their last requests.
func (s *Swap) end(draining map[string]bool, balancers []Statistics, isLate bool) Action {
	var kill []string
	connections := 0
	for i := range s.Outgoing.Tasks {
		one := &s.Outgoing.Tasks[i]
		if !draining[one.ID] {
			continue
		}
		for _, balancer := range balancers {
			isOut, n := balancer.drained(&s.Outgoing, one)
			if !isOut {
				return Action{Wait: fmt.Sprintf("%s still sends requests to %s", balancer.Address, one.ID)}
			}
			connections += n
		}
		kill = append(kill, one.ID)
	}
	if at := slices.IndexFunc(balancers, func(s Statistics) bool { return s.IsReloading }); at >= 0 && !isLate {
		return Action{Wait: "a previous HAProxy process at " + balancers[at].Address + " is still serving requests"}
	}
	if connections > 0 && !isLate {
		return Action{Wait: fmt.Sprintf("%d instances of %s still have %d connections", len(kill), s.Outgoing.ID, connections)}
	}
	return Action{Kill: kill}
}

// Draining returns the IDs of tasks that get no new requests, because there are more instances than needed. Their number
// is the number of healthy instances of the app that was scaled last. The deployment kills them after they have
// finished their last requests.
func Draining(group []App) map[string]bool {
	incoming := slices.MaxFunc(group, func(a, b App) int { return cmp.Compare(a.VersionInfo.LastScalingAt, b.VersionInfo.LastScalingAt) })
	target := targetOf(group)
	if target < 0 {
		return nil
	}
	up, others := 0, []string{}
	for _, app := range group {
		for _, one := range app.up() {
			if app.ID == incoming.ID {
				up++
			} else {
				others = append(others, one.ID)
			}
		}
	}
	slices.Sort(others) // All balancers must drain the same tasks.
	draining := map[string]bool{}
	for _, id := range others[:min(len(others), up, max(0, up+len(others)-target))] {
		draining[id] = true
	}
	return draining
}

// targetOf returns the total number of instances of a group, or -1 if it is unknown.
func targetOf(group []App) int {
	target, latest := -1, ""
	for _, app := range group {
		n, err := strconv.Atoi(app.Labels[DeploymentTarget])
		if start := app.Labels[DeploymentStart]; err == nil && n >= 0 && start >= latest {
			target, latest = n, start
		}
	}
	return target
}
