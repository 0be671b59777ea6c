package allocator

import (
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/secrets"
)

// framework is a framework that the master added, or that an agent reported because it uses resources there.
type framework struct {
	id    string
	proto *mesos.FrameworkID
	// known is set after the master has added the framework. Before that, it only holds the resources that agents
	// reported.
	known, active bool
	// demoted frameworks are served after all others.
	demoted      bool
	capabilities capabilities
	clients      []*client

	// offered contains its offers of the current run.
	offered []pendingOffer
}

// capabilities contains the framework capabilities that determine which resources it may be offered.
type capabilities struct {
	revocable, gpu, shared, multiRole, refinement, regionAware bool
	// confined frameworks get no dynamic reservations, which contain the volumes of other groups.
	confined bool
	// inGroup frameworks share the quota of their top-level role. Others in a subrole only consume it, as in Mesos.
	inGroup bool
}

func capabilitiesOf(info *mesos.FrameworkInfo) capabilities {
	return capabilities{
		revocable:   info.Can(mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES),
		gpu:         info.Can(mesos.FrameworkInfo_Capability_GPU_RESOURCES),
		shared:      info.Can(mesos.FrameworkInfo_Capability_SHARED_RESOURCES),
		multiRole:   info.Can(mesos.FrameworkInfo_Capability_MULTI_ROLE),
		refinement:  info.Can(mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT),
		inGroup:     secrets.FrameworkGroup(info) != "",
		confined:    secrets.IsConfined(info.GetLabels()),
		regionAware: info.Can(mesos.FrameworkInfo_Capability_REGION_AWARE),
	}
}

func (f *framework) client(role string) *client {
	for _, c := range f.clients {
		if c.role.name == role {
			return c
		}
	}
	return nil
}

// framework returns or creates the framework with this ID.
func (al *Allocator) framework(id *mesos.FrameworkID) *framework {
	f := al.frameworks[id.GetValue()]
	if f == nil {
		f = &framework{id: id.GetValue(), proto: id}
		al.frameworks[f.id] = f
	}
	return f
}

// knownFramework returns a framework that the master added, or rejects the message.
func (al *Allocator) knownFramework(ctx actors.Context, what string, id *mesos.FrameworkID) *framework {
	f := al.frameworks[id.GetValue()]
	if f == nil || !f.known {
		al.refuse(ctx, what, "framework "+id.GetValue()+" is unknown")
		return nil
	}
	return f
}

func (al *Allocator) addFramework(ctx actors.Context, msg *local.AddFramework) {
	id := msg.GetFramework().GetId()
	if f := al.frameworks[id.GetValue()]; id.GetValue() == "" || (f != nil && f.known) {
		al.refuse(ctx, "AddFramework", "framework "+id.GetValue()+" already exists or has no ID")
		return
	}
	f := al.framework(id)
	f.known, f.active = true, msg.GetActive()
	al.describeFramework(ctx, f, msg.GetFramework(), msg.GetSuppressedRoles(), msg.GetOfferConstraints())
	for _, used := range msg.GetUsed() {
		if a := al.agentsByID[used.GetAgentId().GetValue()]; a != nil {
			al.holdMissing(ctx, a, f, used.GetResources())
		}
	}
	if f.active {
		al.requestRun(ctx)
	}
}

// describeFramework stores the framework's description.
func (al *Allocator) describeFramework(ctx actors.Context, f *framework, info *mesos.FrameworkInfo,
	suppressed []string, constraints *schedulerv1.OfferConstraints) {
	f.capabilities = capabilitiesOf(info)
	roles := info.SubscribedRoles()
	for _, name := range roles {
		if err := resources.ValidateRole(name); err != nil {
			al.refuse(ctx, "a role of framework "+f.id, err.Error())
			continue
		}
		al.client(f, name).subscribed = true
	}
	for _, c := range slices.Clone(f.clients) {
		if !slices.Contains(roles, c.role.name) {
			c.subscribed = false
			al.dropFiltersOf(c)
		}
		wasSuppressed := c.suppressed
		c.suppressed = slices.Contains(suppressed, c.role.name)
		if wasSuppressed && !c.suppressed {
			al.dropFiltersOf(c)
		}
		c.minimum = al.minimumOf(info, c.role.name)
		c.constraint = al.compileConstraint(ctx, f, constraints.GetRoleConstraints()[c.role.name])
		al.forgetRefusalsOf(c)
		al.updateLine(c)
		al.forgetClient(c)
	}
}

// minimumOf returns the minimum sets for offers in the role: those of the framework, or else of the master.
func (al *Allocator) minimumOf(info *mesos.FrameworkInfo, role string) []resources.Quantities {
	own := info.GetOfferFilters()[role]
	if own.GetMinAllocatableResources() == nil {
		return al.minimum
	}
	var minimum []resources.Quantities
	for _, set := range own.GetMinAllocatableResources().GetQuantities() {
		quantities, err := resources.QuantitiesFromScalars(set.GetQuantities())
		if err == nil {
			minimum = append(minimum, quantities)
		}
	}
	return minimum
}

func (al *Allocator) updateFrameworkRoles(ctx actors.Context, msg *local.UpdateFrameworkRoles) {
	f := al.knownFramework(ctx, "UpdateFrameworkRoles", msg.GetFramework().GetId())
	if f == nil {
		return
	}
	al.describeFramework(ctx, f, msg.GetFramework(), msg.GetSuppressedRoles(), msg.GetOfferConstraints())
	al.requestRun(ctx)
}

func (al *Allocator) activateFramework(ctx actors.Context, msg *local.ActivateFramework) {
	f := al.knownFramework(ctx, "ActivateFramework", msg.GetFrameworkId())
	if f == nil {
		return
	}
	f.active = true
	for _, c := range f.clients {
		al.updateLine(c)
	}
	al.requestRun(ctx)
}

// deactivateFramework keeps the framework's resources in its share, because it may return.
func (al *Allocator) deactivateFramework(ctx actors.Context, msg *local.DeactivateFramework) {
	f := al.knownFramework(ctx, "DeactivateFramework", msg.GetFrameworkId())
	if f == nil {
		return
	}
	f.active = false
	for _, c := range f.clients {
		al.updateLine(c)
		al.dropFiltersOf(c)
	}
	al.dropInverseFiltersOf(f)
}

func (al *Allocator) demoteFramework(ctx actors.Context, msg *local.DemoteFramework) {
	if f := al.knownFramework(ctx, "DemoteFramework", msg.GetFrameworkId()); f != nil {
		f.demoted = msg.GetDemoted()
	}
}

// removeFramework returns all resources that the framework holds.
func (al *Allocator) removeFramework(ctx actors.Context, msg *local.RemoveFramework) {
	f := al.knownFramework(ctx, "RemoveFramework", msg.GetFrameworkId())
	if f == nil {
		return
	}
	for _, a := range al.agents {
		for i := len(a.holdings) - 1; i >= 0; i-- {
			if h := a.holdings[i]; h.client.framework == f {
				al.release(a, h.client, h.bundle)
			}
		}
	}
	for _, c := range slices.Clone(f.clients) {
		c.subscribed = false
		al.forgetClient(c)
	}
	al.forgetInverseOffersTo(f)
	delete(al.frameworks, f.id)
}

func (al *Allocator) suppressOffers(ctx actors.Context, msg *local.SuppressOffers) {
	f := al.knownFramework(ctx, "SuppressOffers", msg.GetFrameworkId())
	if f == nil {
		return
	}
	for _, c := range al.clientsNamed(ctx, "SuppressOffers", f, msg.GetRoles()) {
		c.suppressed = true
		al.updateLine(c)
	}
}

// reviveOffers also removes the filters of the roles, and all filters for inverse offers.
func (al *Allocator) reviveOffers(ctx actors.Context, msg *local.ReviveOffers) {
	f := al.knownFramework(ctx, "ReviveOffers", msg.GetFrameworkId())
	if f == nil {
		return
	}
	al.dropInverseFiltersOf(f)
	for _, c := range al.clientsNamed(ctx, "ReviveOffers", f, msg.GetRoles()) {
		c.suppressed = false
		al.dropFiltersOf(c)
		al.updateLine(c)
	}
	al.requestRun(ctx)
}

// clientsNamed returns the framework's clients for these roles, or for all subscribed roles if the list is empty.
func (al *Allocator) clientsNamed(ctx actors.Context, what string, f *framework, roles []string) []*client {
	var named []*client
	for _, c := range f.clients {
		if c.subscribed && (len(roles) == 0 || slices.Contains(roles, c.role.name)) {
			named = append(named, c)
		}
	}
	for _, name := range roles {
		if c := f.client(name); c == nil || !c.subscribed {
			al.refuse(ctx, what, "framework "+f.id+" is not subscribed to role "+name)
		}
	}
	return named
}
