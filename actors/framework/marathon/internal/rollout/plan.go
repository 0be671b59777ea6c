package rollout

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Plan says what to do now. If the caller advances a slot, it needs a new plan.
type Plan[I Instance] struct {
	// Stop contains the instances that no slot needs.
	Stop []I
	// Replace contains the old instances whose turn it is. The caller may delay a stop, and sends Advanced when it begins.
	Replace []I
	// Advance contains the events for the empty slots whose turn it is.
	Advance []Advanced
	Launch  []Launch
}

// Launch is a number of missing instances.
type Launch struct {
	Slot, Version string
	Count         int
}

// Next returns the steps that bring an app closer to one instance in each slot, and the slots closer to the target.
func Next[I Instance](r *pb.RolloutRecord, app App[I]) Plan[I] {
	p := planner[I]{
		state: r, app: app, advances: app.Deploying && !IsFrozen(r), replaces: app.Deploying || r != nil && !r.Eager,
		lacksImage: app.Pulling || r.GetReason() == pb.RolloutRecord_NO_IMAGE,
	}
	if app.Named {
		p.planNamed()
	} else {
		p.planCounted()
	}
	return p.Plan
}

type planner[I Instance] struct {
	Plan[I]
	state *pb.RolloutRecord
	app   App[I]
	// advances means that held slots may advance. replaces means that old instances without a held slot stop.
	advances, replaces bool
	// lacksImage means that only slots with running instances may be proposed, whose stops the caller delays until the pull has succeeded.
	lacksImage bool
}

func (p *planner[I]) launch(slot, version string, count int) {
	if count > 0 {
		p.Launch = append(p.Launch, Launch{slot, version, count})
	}
}

// planNamed never gives a slot two instances, so the old one always stops first.
func (p *planner[I]) planNamed() {
	isDue := func(slot *pb.Slots, isRunning bool) bool {
		return p.advances && (isRunning || !p.lacksImage) && (slot.Broken > 0 || slices.Contains(p.app.Chosen, slot.Name))
	}
	occupied, hasTarget := map[string]bool{}, map[string]bool{}
	for _, i := range p.app.Instances {
		f := i.Facts()
		occupied[f.Slot] = true
		switch slot := find(p.state.Held, f.Slot, ""); {
		case f.Stopping:
		case f.Configuration == p.state.Target.Configuration:
			if hasTarget[f.Slot] {
				p.Stop = append(p.Stop, i)
			}
			hasTarget[f.Slot] = true
		case slot != nil && isDue(slot, f.Running),
			slot == nil && (p.replaces && !f.Ready || p.advances && slices.Contains(p.app.Chosen, f.Slot)):
			p.Replace = append(p.Replace, i)
		}
	}
	for _, name := range p.app.Names {
		if occupied[name] {
			continue
		}
		if slot := find(p.state.Held, name, ""); slot != nil && isDue(slot, false) {
			p.Advance = append(p.Advance, Advanced{Slot: name})
		}
		p.launch(name, VersionOf(p.state, name), 1)
	}
}

// pool contains counted slots with one version.
type pool[I Instance] struct {
	version   string
	wanted    int
	limits    Limits
	starts    int // like Limits.Starts, if that applies
	instances []I
	// ready and active count instances against the limits. They begin with those of other pools.
	ready, active int
}

// planCounted keeps the held slots of each version filled as if they were an app of their own. The target gets the remaining capacity.
func (p *planner[I]) planCounted() {
	version, held := p.state.GetTarget().GetVersion(), p.state.GetHeld()
	target := pool[I]{version: version, wanted: p.app.Wanted, limits: p.app.Strategy.Limits(version, p.app.Wanted), instances: p.app.Instances}
	if p.app.Wanted == 0 {
		held = nil
	}
	startsFirst := target.limits.Minimum >= p.app.Wanted
	pools := make([]pool[I], len(held))
	for n, slots := range held {
		former := &pools[n]
		if former.version, former.wanted = slots.Version, int(slots.Count); p.advances && startsFirst {
			former.wanted -= int(slots.Broken) // The target may need their room. They get it back if the rollout fails.
		}
		former.limits = p.app.Strategy.Limits(slots.Version, former.wanted)
		// A move also keeps the minimum of the target, as far as the former version has room for the replacements.
		former.limits.Minimum = max(former.limits.Minimum, min(target.limits.Minimum, former.wanted, former.limits.Maximum-1))
		former.instances, target.instances = partition(target.instances, slots.Configuration)
		p.fill(former, slots.Configuration)
		target.ready, target.active = target.ready+min(former.ready, former.wanted), target.active+max(former.active, former.wanted)
		target.limits.Strict = true
	}
	switch {
	case !p.app.Deploying:
		target.wanted -= Count(held)
	case !p.advances:
		target.wanted = min(target.wanted, target.limits.Maximum-Count(held))
	}
	if isUpdate(p.state) {
		target.starts = target.limits.Starts
	}
	p.fill(&target, p.state.GetTarget().GetConfiguration())
	if p.advances && !startsFirst && len(held) > 0 {
		p.stopFirst(pools, target)
	}
}

func partition[I Instance](instances []I, configuration string) (matching, others []I) {
	for _, i := range instances {
		if i.Facts().Configuration == configuration {
			matching = append(matching, i)
		} else {
			others = append(others, i)
		}
	}
	return matching, others
}

// fill plans the wanted number of instances for a pool, and leaves in it those that stay. It replaces leaving instances, and those with
// other configurations, within the limits.
func (p *planner[I]) fill(of *pool[I], configuration string) {
	var replaced, kept []I
	isBounded := of.limits.Strict
	for _, i := range of.instances {
		f := i.Facts()
		isReplaced := p.replaces && f.Configuration != configuration || f.Leaving
		// This also applies while the last replaced instance is terminating, since it still uses resources.
		if isBounded = isBounded || isReplaced; f.isActive() {
			of.active++
		}
		switch {
		// An outdated instance must not count again if its agent returns after the deployment.
		case f.Stopping, f.Inactive && !isReplaced, f.Suspended:
			continue
		case isReplaced:
			replaced = append(replaced, i)
		default:
			kept = append(kept, i)
		}
		if f.Ready {
			of.ready++
		}
	}
	stop := func(i I) {
		if p.Stop = append(p.Stop, i); i.Facts().Ready {
			of.ready--
		}
	}
	surplus, kept := p.app.Strategy.Split(kept, of.wanted)
	for _, i := range surplus {
		stop(i)
	}
	p.app.Strategy.Sort(replaced)
	for _, i := range replaced {
		if !i.Facts().Ready || of.ready > of.limits.Minimum {
			stop(i)
		}
	}
	missing := of.wanted - len(kept)
	if of.instances = kept; isBounded {
		missing = min(missing, of.limits.Maximum-of.active)
	}
	if of.starts > 0 {
		starting := slices.DeleteFunc(slices.Clone(kept), func(i I) bool { return !isUnready(i) })
		missing = min(missing, of.starts-len(starting))
	}
	p.launch("", of.version, missing)
}

// stopFirst advances the broken slots, and as many others as the app can spare if the target never becomes ready in them.
func (p *planner[I]) stopFirst(pools []pool[I], target pool[I]) {
	_, working := countReady(p.state, p.app.Instances)
	spare := Count(p.state.Held) + working - target.limits.Minimum
	for n, slots := range p.state.Held {
		former, broken := pools[n], slots.Broken
		for empty := former.wanted - len(former.instances); empty > 0 && (spare > 0 || broken > 0) && !p.lacksImage; empty-- {
			p.Advance = append(p.Advance, Advanced{Configuration: slots.Configuration})
			spare, broken = spare-1, broken-1
		}
		p.app.Strategy.Sort(former.instances)
		for _, i := range former.instances {
			switch f := i.Facts(); {
			case f.Ready && spare > 0 && target.ready > target.limits.Minimum:
				target.ready--
			case f.Ready, spare <= 0 && broken <= 0, !f.Running && p.lacksImage:
				continue
			}
			p.Replace = append(p.Replace, i)
			spare, broken = spare-1, broken-1
		}
	}
}
