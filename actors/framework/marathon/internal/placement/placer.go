package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// Config contains the options of the scheduler that placement depends on. marathon.Config describes them.
type Config struct {
	Settings           definition.Settings
	DefaultRoles, GPUs string
	Draining           time.Duration
	// Pack fills one agent after another, instead of spreading instances.
	Pack bool
}

// Placer compares definitions with agents. It is a part of Marathon's state.
type Placer struct {
	config  Config
	region  string // of the master; empty if it has none
	dice    *actors.Dice
	offered ordered.Map[string, offeredAgent] // recently offered agents by ID, oldest first
	needs   cachedNeeds                       `image:"-"`
}

// New returns a Placer that knows no agents. Call Seed before it chooses ports.
func New(config Config) *Placer { return &Placer{config: config} }

// Seed starts the sequence of random numbers from which ports are chosen.
func (p *Placer) Seed(seed string) { p.dice = actors.NewDice(seed) }

// SetRegion sets the region of the leading master.
func (p *Placer) SetRegion(region string) { p.region = region }

// offeredAgentRetention is how long an agent is assumed to exist after its last offer.
const offeredAgentRetention = 10 * time.Minute

// offeredAgent is a recently offered agent.
type offeredAgent struct {
	Location
	at time.Time
}

// RecordAgents remembers the agents of offers, unless instances are packed.
func (p *Placer) RecordAgents(now time.Time, offers []*mesos.Offer) {
	if p.config.Pack {
		return
	}
	for _, offer := range offers {
		id := offer.GetAgentId().GetValue()
		p.offered.Delete(id)
		p.offered.Set(id, offeredAgent{LocationOf(offer), now})
	}
	for id, oldest, ok := p.offered.Oldest(); ok && now.Sub(oldest.at) > offeredAgentRetention; id, oldest, ok = p.offered.Oldest() {
		p.offered.Delete(id)
	}
}

// KnownAgents returns the number of recently offered agents.
func (p *Placer) KnownAgents() int { return p.offered.Len() }

// Locate returns the location of a recently offered agent.
func (p *Placer) Locate(agentID string) (at Location, known bool) {
	return p.offered.Get(agentID).Location, p.offered.Has(agentID)
}

// Usable returns those of the free resources that an app may use.
func (p *Placer) Usable(def *pb.App, room resources.Resources) resources.Resources {
	if accepted := p.Accepted(def); len(accepted) > 0 {
		room = room.Filter(func(r *resources.Resource) bool {
			if resources.Unreserved(r) {
				return slices.Contains(accepted, resources.AnyRole)
			}
			return slices.Contains(accepted, r.ReservationRole())
		})
	}
	if definition.Resident(def) { // Reserved resources can't be reserved again for an instance.
		room = room.Filter(resources.Unreserved)
	}
	return room
}

// cachedNeeds contains the needs of the definition that was last compared with an offer.
type cachedNeeds struct {
	definition *pb.App
	resources  resources.Resources
}

// NeedsOf returns the resources that Settings.Needs lists. Converting them would take half of the time of Fit.
func (p *Placer) NeedsOf(definition *pb.App) resources.Resources {
	if p.needs.definition != definition {
		p.needs = cachedNeeds{definition, resources.New(p.config.Settings.Needs(definition)...)}
	}
	return p.needs.resources
}

// CanUseGPUAgents reports whether an app may use resources of an agent with GPUs. Apps that need GPUs can't run
// elsewhere, and those with everyAgent must run there, too.
func (p *Placer) CanUseGPUAgents(def *pb.App) bool {
	return def.GetGpus() > 0 || def.GetEveryAgent() || cmp.Or(def.GetLabels()[definition.LabelGPUs], p.config.GPUs) == "unrestricted"
}

// Accepted returns the roles whose reserved resources an app can use, with "*" for unreserved ones; nil means all.
func (p *Placer) Accepted(definition *pb.App) []string {
	switch roles := definition.GetAcceptedResourceRoles(); {
	case len(roles) > 0:
		return roles
	case p.config.DefaultRoles == "unreserved":
		return []string{resources.AnyRole}
	case p.config.DefaultRoles == "reserved":
		return []string{definition.GetRole()}
	}
	return nil
}

// CanRunInRegion reports whether an app may run in the region of a location. Only apps with constraints for regions or
// zones may run outside the master's region.
func (p *Placer) CanRunInRegion(def *pb.App, candidate Location) bool {
	return p.SelectsRegion(nil, candidate) || p.SelectsRegion(definition.ConstraintsOf(def), candidate)
}

// SelectsRegion is like CanRunInRegion, with parsed constraints.
func (p *Placer) SelectsRegion(constraints []definition.Constraint, candidate Location) bool {
	region, _ := candidate.Get(fieldRegion)
	return region == "" || p.region == "" || region == p.region ||
		slices.ContainsFunc(constraints, func(c definition.Constraint) bool { return c.Field == fieldRegion || c.Field == fieldZone })
}

// InMaintenance reports whether the agent's maintenance is in progress or starts within Config.Draining.
func (p *Placer) InMaintenance(offer *mesos.Offer, now time.Time) bool {
	window := offer.GetUnavailability()
	if window == nil {
		return false
	}
	start := time.Unix(0, window.GetStart().GetNanoseconds())
	over := window.Duration != nil && now.After(start.Add(time.Duration(window.GetDuration().GetNanoseconds())))
	return !over && !start.After(now.Add(p.config.Draining))
}
