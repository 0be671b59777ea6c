package marathon

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// reason is the reason why an offer is not suitable for an app. The constants are in the order of the checks.
type reason int

const (
	suits reason = iota
	unfulfilledRole
	unfulfilledConstraint
	outdatedAgent // not in Marathon
	noRouter      // not in Marathon
	noReservation
	agentMaintenance
	claimedAgent // not in Marathon
	insufficientCpus
	insufficientMemory
	insufficientDisk
	insufficientGpus
	insufficientPorts
	declinedScarceResources
	reasons
)

// descriptions contains the name of each reason in Marathon's API, its description, and the missing resource.
var descriptions = [reasons]struct{ name, text, lacks string }{
	unfulfilledRole:         {"UnfulfilledRole", "no resources are offered for its roles", ""},
	unfulfilledConstraint:   {"UnfulfilledConstraint", "no offered agent meets its constraints", ""},
	outdatedAgent:           {"OutdatedAgent", "the offered agents must be upgraded for it", ""},
	noRouter:                {"NoRouter", "no offered agent has a router and a free address on the network troupe", ""},
	noReservation:           {"NoCorrespondingReservationFound", "the agent with its volumes is not offered", ""},
	agentMaintenance:        {"AgentMaintenance", "the offered agents are scheduled for maintenance", ""},
	claimedAgent:            {"ReservedForHigherPriority", "the offered agents are kept free for apps that have preempted others", ""},
	insufficientCpus:        {"InsufficientCpus", "no agent has enough free CPUs", "cpus"},
	insufficientMemory:      {"InsufficientMemory", "no agent has enough free memory", "mem"},
	insufficientDisk:        {"InsufficientDisk", "no agent has enough free disk space", "disk"},
	insufficientGpus:        {"InsufficientGpus", "no agent has enough free GPUs", "gpus"},
	insufficientPorts:       {"InsufficientPorts", "no agent offers the requested ports", "ports"},
	declinedScarceResources: {"DeclinedScarceResources", "only agents with GPUs are offered, which are reserved for apps that need GPUs", ""},
}

// take prepares an offer for placement. Instances that wait for reservations in the offer are launched first.
func (m *Marathon) take(s *framework.Session, offer *mesos.Offer) *openOffer {
	m.renameAgent(offer)
	all := resources.New(offer.GetResources()...).Unallocate().Filter(resources.NonRevocable)
	one := &openOffer{offer: offer, to: m.offeredTo(offer)}
	if one.to != nil {
		one.to.silentChecks = 0
	}
	one.zone, _ = placeOf(offer).get(fieldZone)
	one.operations, one.room = m.useReservations(s, offer, all, all.Filter(free))
	// Other resources only matter if they are free, and room contains those.
	one.all = all.Filter(func(r *resources.Resource) bool { return r.Name() == "disk" || r.Name() == "gpus" })
	return one
}

// place launches waiting instances on the offers to a role.
func (m *Marathon) place(s *framework.Session, to *role, list []*openOffer) {
	left := newOpenOffers(list)
	for id := range to.byRank {
		a := m.apps.Get(id)
		if len(left.list) == 0 {
			return
		}
		if !a.queue.ready() { // An earlier offer was enough.
			to.dequeue(id)
			continue
		}
		m.queued.Set(id, true)
		if m.takePorts(s, a) {
			continue
		}
		if a.coverage != nil {
			m.placeOnEveryAgent(s, a, left)
			continue
		}
		if a.set != nil {
			m.placeMembers(s, a, left)
			continue
		}
		around := m.spreadOf(a.queue)
		for a.queue.ready() {
			best, found := m.choose(s, around, left)
			if best == nil || m.awaitBetterOffer(s, around) || a.awaitHome(s, best) {
				break
			}
			a.queue.offers.count(s, best.offer, suits)
			m.launchOn(s, a, best, found)
			around.add(best.offer.GetAgentId().GetValue(), placeOf(best.offer))
			left.used(best, best.launched == m.config.LaunchesPerOffer)
		}
	}
}

// launchOn launches one instance on an offer.
func (m *Marathon) launchOn(s *framework.Session, a *app, on *openOffer, found share) {
	on.room, on.all = on.room.Subtract(found.taken), on.all.Subtract(found.taken)
	if len(found.disks) > 0 {
		disks := resources.New(found.disks...)
		on.room, on.all = on.room.Subtract(disks.Filter(free)), on.all.Subtract(disks)
	}
	a.queue.missing--
	on.launched++
	m.useClaim(on.offer.GetAgentId().GetValue(), a.queue)
	switch {
	case resident(a.current()):
		on.operations = append(on.operations, m.launchResident(s, a, on.offer, found)...)
	case isPod(a.current()):
		on.operations = append(on.operations, m.launchPod(s, a, on.offer, found))
	default:
		on.tasks = append(on.tasks, m.launch(s, a, on.offer, found.taken, found.ports))
	}
}

// finish accepts an offer if anything is launched on it, and declines it otherwise.
func (m *Marathon) finish(s *framework.Session, one *openOffer) {
	m.preemption.recordSpare(s, one)
	operations := one.operations
	if len(one.tasks) > 0 {
		operations = append(operations, launchOperation(one.tasks...))
	}
	if len(operations) == 0 {
		m.count("mesos.offers.declined.counter")
		refuse := m.config.Refuse
		switch {
		case one.to == nil || one.to.waiting.Len()+one.to.volumes+one.to.extras.Len() > 0:
		case one.to.watched:
			refuse = max(refuse, refuseForInventory)
		case one.to.releases > 0:
			refuse = max(refuse, refuseIdly)
		}
		s.DeclineFor(refuse, one.offer)
		return
	}
	m.count("mesos.offers.used.counter")
	for _, operation := range operations {
		m.countOperation(operation.GetType())
	}
	m.journal.Accept(one.offer, operations)
}

// share contains the resources of an offer that an instance uses.
type share struct {
	taken resources.Resources
	ports []int32
	disks []*mesos.Resource // for persistent volumes
}

// fit returns the resources for one more task, or the reason why the offer is not suitable. room contains the free
// resources of the offer, and all contains all of its disks and GPUs.
func (m *Marathon) fit(s *framework.Session, d *demand, offer *mesos.Offer, room, all resources.Resources) (share, reason) {
	definition := d.definition()
	room = m.usable(definition, room)
	wanted := m.needsOf(definition)
	switch {
	case !m.fitsVolumes(definition, offer), m.formerWriter(d) != "":
		return share{}, noReservation
	case room.IsEmpty():
		return share{}, unfulfilledRole
	case !m.canRunInRegion(definition, placeOf(offer)), !d.allows(placeOf(offer)):
		return share{}, unfulfilledConstraint
	case m.isOutdated(s, d, offer):
		return share{}, outdatedAgent
	case m.lacksNetwork(d, offer):
		return share{}, noRouter
	case d.awaiting() >= d.missing:
		return share{}, noReservation
	case inMaintenance(offer, s.Now(), m.config.Draining):
		return share{}, agentMaintenance
	case m.isClaimed(offer.GetAgentId().GetValue(), d):
		return share{}, claimedAgent
	case wanted.CPUs() > room.CPUs():
		return share{}, insufficientCpus
	case wanted.Mem() > room.Mem():
		return share{}, insufficientMemory
	case wanted.Disk() > room.Disk(), d.avoids(offer.GetAgentId().GetValue()):
		return share{}, insufficientDisk
	case wanted.GPUs() > room.GPUs():
		return share{}, insufficientGpus
	}
	named := namedPorts(definition, offer)
	if m.lacksPorts(s, d, offer, named) {
		return share{}, insufficientPorts
	}
	ports, enough := m.choosePorts(portsOf(definition), room.Ports(), named)
	if !enough {
		return share{}, insufficientPorts
	}
	found := share{ports: ports}
	found.taken, enough = room.Find(wanted.Add(resources.New(resourcePorts(ports, named))))
	if !enough { // The total includes resources that only suit special requests, such as separate disks.
		return share{}, insufficientDisk
	}
	if len(persistentVolumes(definition)) > 0 {
		if found.disks, enough = disksFor(definition, all.Subtract(found.taken)); !enough {
			return share{}, insufficientDisk
		}
	}
	if all.GPUs() > 0 && !m.canUseGPUAgents(definition) {
		return share{}, declinedScarceResources
	}
	return found, suits
}

// usable returns those of the free resources that an app may use.
func (m *Marathon) usable(definition *pb.App, room resources.Resources) resources.Resources {
	if accepted := m.accepted(definition); len(accepted) > 0 {
		room = room.Filter(func(r *resources.Resource) bool {
			if resources.Unreserved(r) {
				return slices.Contains(accepted, resources.AnyRole)
			}
			return slices.Contains(accepted, r.ReservationRole())
		})
	}
	if resident(definition) { // Reserved resources can't be reserved again for an instance.
		room = room.Filter(resources.Unreserved)
	}
	return room
}

// cachedNeeds contains the needs of the definition that was last compared with an offer.
type cachedNeeds struct {
	definition *pb.App
	resources  resources.Resources
}

// needsOf returns the resources that Config.needs lists. Converting them would take half of the time of fit.
func (m *Marathon) needsOf(definition *pb.App) resources.Resources {
	if m.needs.definition != definition {
		m.needs = cachedNeeds{definition, resources.New(m.config.needs(definition)...)}
	}
	return m.needs.resources
}

// needs returns the resources that an instance uses, except for ports and persistent volumes.
func (c Config) needs(a *pb.App) []*mesos.Resource {
	return append([]*mesos.Resource{
		scalar("cpus", a.GetCpus()), scalar("mem", a.GetMem()), scalar("disk", a.GetDisk()), scalar("gpus", float64(a.GetGpus())),
	}, c.executorNeeds(a)...)
}

// labelGPUs is the label that overrides Config.GPUs for an app.
const labelGPUs = "GPU_SCHEDULING_BEHAVIOR"

// canUseGPUAgents reports whether an app may use resources of an agent with GPUs. Apps that need GPUs can't run
// elsewhere, and those with everyAgent must run there, too.
func (m *Marathon) canUseGPUAgents(definition *pb.App) bool {
	return definition.GetGpus() > 0 || definition.GetEveryAgent() || cmp.Or(definition.GetLabels()[labelGPUs], m.config.GPUs) == "unrestricted"
}

// accepted returns the roles whose reserved resources an app can use, with "*" for unreserved ones; nil means all.
func (m *Marathon) accepted(definition *pb.App) []string {
	switch roles := definition.GetAcceptedResourceRoles(); {
	case len(roles) > 0:
		return roles
	case m.config.DefaultRoles == "unreserved":
		return []string{resources.AnyRole}
	case m.config.DefaultRoles == "reserved":
		return []string{definition.GetRole()}
	}
	return nil
}

func placeOf(offer *mesos.Offer) location {
	attributes, _ := splitAttributes(offer)
	return location{host: offer.GetHostname(), attributes: attributes, domain: offer.GetDomain()}
}

// canRunInRegion reports whether an app may run in the region of a location. Only apps with constraints for regions or
// zones may run outside the master's region.
func (m *Marathon) canRunInRegion(definition *pb.App, candidate location) bool {
	return m.selectsRegion(nil, candidate) || m.selectsRegion(constraintsOf(definition), candidate)
}

// selectsRegion is like canRunInRegion, with parsed constraints.
func (m *Marathon) selectsRegion(constraints []constraint, candidate location) bool {
	region, _ := candidate.get(fieldRegion)
	return region == "" || m.region == "" || region == m.region ||
		slices.ContainsFunc(constraints, func(c constraint) bool { return c.field == fieldRegion || c.field == fieldZone })
}

// allows reports whether the constraints allow one more task in a location.
func (d *demand) allows(candidate location) bool {
	definition := d.definition()
	if len(definition.GetConstraints()) == 0 || d.coverage() != nil { // The coverage contains only selected agents.
		return true
	}
	return allowedBy(constraintsOf(definition), candidate, d.locations(), int(definition.GetInstances()))
}

// locations returns where the instances run that count for constraints.
func (d *demand) locations() (others []location) {
	definition := d.definition()
	for _, i := range d.peers() {
		if !i.stale(definition) && i.record.GetLeaving() == nil && i.state != mesos.TaskState_TASK_UNREACHABLE {
			others = append(others, i.agent.location)
		}
	}
	return others
}

func allowedBy(constraints []constraint, candidate location, others []location, instances int) bool {
	return !slices.ContainsFunc(constraints, func(c constraint) bool { return !c.allows(candidate, others, instances) })
}

// inMaintenance reports whether the agent's maintenance is in progress or starts within the time soon.
func inMaintenance(offer *mesos.Offer, now time.Time, soon time.Duration) bool {
	window := offer.GetUnavailability()
	if window == nil {
		return false
	}
	start := time.Unix(0, window.GetStart().GetNanoseconds())
	over := window.Duration != nil && now.After(start.Add(time.Duration(window.GetDuration().GetNanoseconds())))
	return !over && !start.After(now.Add(soon))
}

func scalar(name string, value float64) *mesos.Resource {
	return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
}

func portsResource(ports []int32) *mesos.Resource {
	var ranges []resources.Range
	for _, number := range ports {
		if number != 0 {
			ranges = append(ranges, resources.Range{Begin: uint64(number), End: uint64(number)})
		}
	}
	return &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum(), Ranges: resources.NewRanges(ranges...).Proto()}
}
