package apps

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
)

// By default, an update starts a new instance before it stops an old one. It waits permanently if the new instance fits only
// in the place of an old one.

// StopFirstAdvice is for a new instance that needs what the old one has.
const StopFirstAdvice = "To stop the old instance first, set upgradeStrategy: {minimumHealthCapacity: 0}"

// keepsOldInstances reports whether an update stops no instance before a new one is ready.
func keepsOldInstances(app marathonapi.Spec) bool {
	return !app.EveryAgent && app.Instances > 0 && app.UpgradeStrategy.MaximumOverCapacity > 0 &&
		int(math.Ceil(float64(app.Instances)*app.UpgradeStrategy.MinimumHealthCapacity)) >= app.Instances
}

func demandOf(app marathonapi.Spec) preflight.Demand {
	return preflight.Demand{Role: app.Role, CPUs: app.CPUs, Mem: app.Mem, Disk: app.Disk}
}

func fixedPorts(app marathonapi.Spec) (ports []int) {
	for _, mapping := range app.Container.PortMappings {
		ports = append(ports, mapping.HostPort)
	}
	for _, definition := range app.PortDefinitions {
		if app.RequirePorts {
			ports = append(ports, definition.Port)
		}
	}
	return slices.DeleteFunc(ports, func(port int) bool { return port == 0 })
}

// blockingInstance returns an old instance whose place the next one needs, and a description of that; empty if there is none.
// fitsElsewhere reports whether some agent seems to have room without it.
func blockingInstance(a marathonapi.App, old, next marathonapi.Spec, isOld func(version string) bool, agents preflight.Agents) (task, reason string, fitsElsewhere bool) {
	isUnique := slices.ContainsFunc(next.Constraints, func(c []string) bool {
		return len(c) == 2 && strings.TrimPrefix(c[0], "@") == "hostname" && c[1] == "UNIQUE"
	})
	ports := fixedPorts(next)
	for id, free := range agents.Free() {
		fits := demandOf(next).Within(free)
		for _, instance := range a.Tasks {
			if instance.SlaveID != id || instance.State != "TASK_RUNNING" {
				continue
			}
			needed := "the room"
			if at := slices.IndexFunc(ports, func(port int) bool { return slices.Contains(instance.Ports, port) }); at >= 0 {
				needed, fits = fmt.Sprint("the port ", ports[at]), false
			} else if isUnique {
				needed, fits = "the host", false
			}
			freed := preflight.Demand{CPUs: free.CPUs + old.CPUs, Mem: free.Mem + old.Mem, Disk: free.Disk + old.Disk}
			if !fits && task == "" && isOld(instance.Version) && demandOf(next).Within(freed) {
				task, reason = instance.ID, fmt.Sprintf("the new instance needs %s of the old instance %s on %s", needed, instance.ID, target.Host(instance.Host))
			}
		}
		fitsElsewhere = fitsElsewhere || fits
	}
	return task, reason, fitsElsewhere
}

// Obstacles describes what will keep the new instances of a planned change from starting.
func (d Declared) Obstacles(ctx context.Context, id string, s PlannedService, agents func() preflight.Agents) (notes []string) {
	if len(s.BalancerPorts) > 0 {
		notes = append(notes, "can't use "+strings.Join(s.BalancerPorts, ", ")+", which a load balancer has; use a domain instead of a fixed port")
	}
	if reason, cpus := d.BlockedUpdate(ctx, id, s, agents); reason != "" && cpus >= 0.01 {
		notes = append(notes, fmt.Sprintf("will wait, because %s. %s; or reserve at most %.3g CPUs", reason, StopFirstAdvice, cpus))
	} else if reason != "" {
		notes = append(notes, "will wait, because "+reason+". "+StopFirstAdvice)
	}
	return notes
}

// BlockedUpdate returns why a planned update will wait for the resources of an old instance; empty if it won't. cpus is the largest
// reservation with which the new instance would fit. It is negative if the instance lacks something other than CPUs.
func (f Rollouts) BlockedUpdate(ctx context.Context, id string, s PlannedService,
	listAgents func() preflight.Agents) (reason string, cpus float64) {
	next := marathonapi.SpecOf(s.After)
	if !s.Restart || s.Replaced == 0 || !keepsOldInstances(next) || next.Instances < s.Replaced {
		return "", -1
	}
	app, _ := f.App(ctx, id) // Without its instances, no reason is found.
	old, agents, isOld := marathonapi.SpecOf(s.Before), listAgents(), func(string) bool { return true }
	_, reason, fits := blockingInstance(app, old, next, isOld, agents)
	if reason == "" || fits {
		return "", -1
	}
	next.CPUs = 0
	if _, _, fits = blockingInstance(app, old, next, isOld, agents); !fits {
		return reason, -1
	}
	for _, free := range agents.Free() {
		if demandOf(next).Within(free) {
			cpus = max(cpus, free.CPUs)
		}
	}
	return reason, cpus
}

// explainBlockedUpdate names the old instance for whose place an update waits, and removes the advice to add resources.
func explainBlockedUpdate(ctx context.Context, client marathonapi.Client, leader cli.Endpoint, app marathonapi.App, e *explain.Explanation) {
	next, changed := app.Spec, app.VersionInfo.LastConfigChangeAt
	isOld := func(version string) bool { return version < changed } // Versions are times.
	if len(app.Deployments) == 0 || app.Rollout.IsAtGate() || !keepsOldInstances(next) {
		return
	}
	var old marathonapi.Spec
	for _, task := range app.Tasks {
		if !isOld(task.Version) {
			continue
		}
		if definition, err := client.AppVersion(ctx, app.ID, task.Version); err == nil {
			old = marathonapi.SpecOf(definition)
			break
		}
	}
	task, reason, _ := blockingInstance(app, old, next, isOld, preflight.AgentsAt(ctx, leader))
	if task == "" {
		return
	}
	for _, other := range e.Reasons {
		other.Advice = ""
	}
	e.Because("old_instance", reason+", and its upgradeStrategy stops none before a new one is ready", StopFirstAdvice+", and apply it with --force").Task = task
}
