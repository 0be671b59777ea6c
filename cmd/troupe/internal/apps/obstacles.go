package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/explain"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/preflight"
)

// By default, an update starts a new instance before it stops an old one. It waits permanently if the new instance fits only
// in the place of an old one.

const stopFirstAdvice = "To stop the old instance first, set upgradeStrategy: {minimumHealthCapacity: 0}"

// placement contains the fields of an app that determine whether a new instance fits next to an old one.
type placement struct {
	preflight.Demand
	Instances       int
	EveryAgent      bool
	Constraints     [][]string
	RequirePorts    bool
	PortDefinitions []struct{ Port int }
	Container       struct{ PortMappings []struct{ HostPort int } }
	UpgradeStrategy struct{ MinimumHealthCapacity, MaximumOverCapacity float64 }
}

func placementOf(definition any) (p placement) {
	encoded, _ := json.Marshal(definition) // It was decoded from JSON.
	json.Unmarshal(encoded, &p)            // Fields that don't fit are no obstacle.
	return p
}

// keepsOldInstances reports whether an update stops no instance before a new one is ready.
func (p placement) keepsOldInstances() bool {
	return !p.EveryAgent && p.Instances > 0 && p.UpgradeStrategy.MaximumOverCapacity > 0 &&
		int(math.Ceil(float64(p.Instances)*p.UpgradeStrategy.MinimumHealthCapacity)) >= p.Instances
}

func (p placement) fixedPorts() (ports []int) {
	for _, mapping := range p.Container.PortMappings {
		ports = append(ports, mapping.HostPort)
	}
	for _, definition := range p.PortDefinitions {
		if p.RequirePorts {
			ports = append(ports, definition.Port)
		}
	}
	return slices.DeleteFunc(ports, func(port int) bool { return port == 0 })
}

// blockingInstance returns an old instance whose place the next one needs, and a description of that; empty if there is none.
// fitsElsewhere reports whether some agent seems to have room without it.
func (a shownApp) blockingInstance(old, next placement, isOld func(version string) bool, agents preflight.Agents) (task, reason string, fitsElsewhere bool) {
	isUnique := slices.ContainsFunc(next.Constraints, func(c []string) bool {
		return len(c) == 2 && strings.TrimPrefix(c[0], "@") == "hostname" && c[1] == "UNIQUE"
	})
	ports := next.fixedPorts()
	for id, free := range agents.Free() {
		fits := next.Within(free)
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
			if !fits && task == "" && isOld(instance.Version) && next.Within(freed) {
				task, reason = instance.ID, fmt.Sprintf("the new instance needs %s of the old instance %s on %s", needed, instance.ID, instance.Host)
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
	next := placementOf(s.After)
	if !s.Restart || s.Replaced == 0 || !next.keepsOldInstances() || next.Instances < s.Replaced {
		return notes
	}
	app, _ := d.app(ctx, id) // Without its instances, there is no advice.
	if _, reason, fits := app.blockingInstance(placementOf(s.Before), next, func(string) bool { return true }, agents()); reason != "" && !fits {
		notes = append(notes, "will wait, because "+reason+". "+stopFirstAdvice)
	}
	return notes
}

// explainBlockedUpdate names the old instance for whose place an update waits, and removes the advice to add resources.
func (p marathonAddress) explainBlockedUpdate(ctx context.Context, leader cli.Endpoint, app shownApp, e *explain.Explanation) {
	next, changed := placementOf(app), app.VersionInfo.LastConfigChangeAt
	isOld := func(version string) bool { return version < changed } // Versions are times.
	if len(app.Deployments) == 0 || app.Rollout.isAtGate() || !next.keepsOldInstances() {
		return
	}
	var old placement
	for _, task := range app.Tasks {
		if isOld(task.Version) && p.Get(ctx, builtin.AppPath(app.ID, "/versions/"+url.PathEscape(task.Version)), &old) == nil {
			break
		}
	}
	task, reason, _ := app.blockingInstance(old, next, isOld, preflight.AgentsAt(ctx, leader))
	if task == "" {
		return
	}
	for _, other := range e.Reasons {
		other.Advice = ""
	}
	e.Because("old_instance", reason+", and its upgradeStrategy stops none before a new one is ready", stopFirstAdvice+", and apply it with --force").Task = task
}
