package master

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Validation of operations on resources, in the order and with the texts of Mesos (namespace validation::operation).
// Their resources are already normalized.

func (c *change) validate() error {
	switch op := c.op; op.GetType() {
	case mesos.Offer_Operation_RESERVE:
		return c.validateReserve(op.GetReserve())
	case mesos.Offer_Operation_UNRESERVE:
		return validateUnreserve(op.GetUnreserve())
	case mesos.Offer_Operation_CREATE:
		return c.validateCreate(op.GetCreate())
	case mesos.Offer_Operation_DESTROY:
		return c.validateDestroy(op.GetDestroy())
	case mesos.Offer_Operation_GROW_VOLUME:
		return c.validateGrow(op.GetGrowVolume())
	case mesos.Offer_Operation_SHRINK_VOLUME:
		return c.validateShrink(op.GetShrinkVolume())
	case mesos.Offer_Operation_CREATE_DISK, mesos.Offer_Operation_DESTROY_DISK:
		return c.validateDisk(op)
	}
	return refusef("Unknown operation type %v", c.op.GetType())
}

// validateChanged validates the resources of RESERVE, UNRESERVE, CREATE and DESTROY.
func validateChanged(list []*mesos.Resource) error {
	err := resources.ValidateRequest(list)
	if err == nil {
		_, err = resources.New(list...).ValidateOneProvider()
	}
	if err != nil {
		return refusef("Invalid resources: %w", err)
	}
	return nil
}

func (c *change) validateReserve(op *mesos.Offer_Operation_Reserve) error {
	if err := validateChanged(op.GetResources()); err != nil {
		return err
	}
	if err := validateSource(op); err != nil {
		return err
	}
	reserved := resources.New(op.GetResources()...)
	for r := range reserved.All() {
		if !resources.DynamicallyReserved(r) {
			return refusef("Resource %v is not dynamically reserved", r)
		}
		if err := c.validateReservationAbility("Resource", "reserved", r); err != nil {
			return err
		}
		if principal := c.principal; principal != "" {
			stack := r.Reservations()
			top := stack[len(stack)-1]
			if top.Principal == nil {
				return refusef("A reserve operation was attempted by principal '%s', but there is a reserved resource in the "+
					"request with no principal set", principal)
			}
			if top.GetPrincipal() != principal {
				return refusef("A reserve operation was attempted by authenticated principal '%s', which does not match a "+
					"reserved resource in the request with principal '%s'", principal, top.GetPrincipal())
			}
		}
		if c.framework == nil {
			if r.AllocationRole() != "" {
				return refusef("A reserve operation was attempted with an allocated resource, but the operator API only allows " +
					"reservations to be made to unallocated resources")
			}
			continue
		}
		if r.AllocationRole() != r.ReservationRole() {
			return refusef("A reserve operation was attempted for a resource with role '%s', but the resource was allocated to role '%s'",
				r.ReservationRole(), r.AllocationRole())
		}
		if !c.framework.hasRole(r.AllocationRole()) {
			return refusef("A reserve operation was attempted for a resource allocated to role '%s', but the framework only has roles '%s'",
				r.AllocationRole(), setText(c.framework.roles))
		}
	}
	if err := c.validateOneRole(reserved); err != nil {
		return refusef("Invalid reservation resources: %w", err)
	}
	return nil
}

// validateSource validates the conversion of a reservation to another one. In Mesos, only operators can request it.
func validateSource(op *mesos.Offer_Operation_Reserve) error {
	if len(op.GetSource()) == 0 {
		return nil
	}
	if err := validateChanged(op.GetSource()); err != nil {
		return refusef("Invalid source: %w", err)
	}
	for _, side := range []struct {
		name string
		list []*mesos.Resource
	}{{"source", op.GetSource()}, {"resources", op.GetResources()}} {
		if len(side.list) == 0 {
			return refusef("Invalid %s: Resource cannot be empty", side.name)
		}
		for _, r := range side.list {
			if !slices.EqualFunc(r.GetReservations(), side.list[0].GetReservations(), equalReservations) {
				return refusef("Invalid %s: Mixed reservations are not supported: %v", side.name, resources.New(side.list...))
			}
		}
	}
	source, target := resources.New(op.GetSource()...).ToUnreserved(), resources.New(op.GetResources()...).ToUnreserved()
	if !source.Equal(target) {
		return refusef("Source and target resources should refer to identical resource quantities: %v vs. %v", source, target)
	}
	return nil
}

func equalReservations(one, other *mesos.Resource_ReservationInfo) bool {
	return proto.Equal(one, other)
}

// validateReservationAbility checks that the agent supports the reservation. done is the verb for the error.
func (c *change) validateReservationAbility(what, done string, r *resources.Resource) error {
	if role := r.ReservationRole(); !c.agent.can(mesos.AgentInfo_Capability_HIERARCHICAL_ROLE) && strings.Contains(role, "/") {
		return refusef("%s %v with reservation for hierarchical role '%s' cannot be %s on an agent without HIERARCHICAL_ROLE capability",
			what, r, role, done)
	}
	if !c.agent.can(mesos.AgentInfo_Capability_RESERVATION_REFINEMENT) && resources.Refined(r) {
		return refusef("%s %v with reservation refinement cannot be %s on an agent without RESERVATION_REFINEMENT capability", what, r, done)
	}
	return nil
}

func validateUnreserve(op *mesos.Offer_Operation_Unreserve) error {
	if err := validateChanged(op.GetResources()); err != nil {
		return err
	}
	for r := range resources.New(op.GetResources()...).All() {
		if !resources.DynamicallyReserved(r) {
			return refusef("Resource %v is not dynamically reserved", r)
		}
		if resources.PersistentVolumes(r) {
			return refusef("A dynamically reserved persistent volume %v cannot be unreserved directly. Please destroy the "+
				"persistent volume first then unreserve the resource", r)
		}
	}
	return nil
}

func (c *change) validateCreate(op *mesos.Offer_Operation_Create) error {
	if err := validateChanged(op.GetVolumes()); err != nil {
		return err
	}
	if err := resources.ValidateVolumes(op.GetVolumes()); err != nil {
		return refusef("Not a persistent volume: %w", err)
	}
	volumes := resources.New(op.GetVolumes()...)
	if err := c.agent.checkpointed.Add(volumes.Unallocate()).ValidateUniqueVolumes(); err != nil {
		return err
	}
	for r := range volumes.All() {
		if resources.Shared(r) && c.framework != nil && !c.framework.info.Can(mesos.FrameworkInfo_Capability_SHARED_RESOURCES) {
			return refusef("Create volume operation for '%v' has been attempted by framework '%s' with no SHARED_RESOURCES capability",
				r, c.framework.id)
		}
		if err := c.validateReservationAbility("Volume", "created", r); err != nil {
			return err
		}
		if err := validateVolumePrincipal(c.principal, r.Disk().GetPersistence()); err != nil {
			return err
		}
	}
	if err := c.validateOneRole(volumes); err != nil {
		return refusef("Invalid volume resources: %w", err)
	}
	return nil
}

// validateOneRole checks that a framework's resources are allocated to one role. Operators change unallocated
// resources.
func (c *change) validateOneRole(list resources.Resources) error {
	if c.framework == nil {
		return nil
	}
	_, err := list.ValidateOneRole()
	return err
}

func validateVolumePrincipal(principal string, p *mesos.Resource_DiskInfo_Persistence) error {
	switch {
	case principal == "":
		return nil
	case p.Principal == nil:
		return refusef("Create volume operation attempted by principal '%s', but there is a volume in the operation with no "+
			"principal set in 'disk.persistence'", principal)
	case p.GetPrincipal() != principal:
		return refusef("Create volume operation attempted by authenticated principal '%s', which does not match a volume in the "+
			"operation with principal '%s' set in 'disk.persistence'", principal, p.GetPrincipal())
	}
	return nil
}

func (c *change) validateDestroy(op *mesos.Offer_Operation_Destroy) error {
	if err := validateChanged(op.GetVolumes()); err != nil {
		return err
	}
	if err := resources.ValidateVolumes(op.GetVolumes()); err != nil {
		return refusef("Not a persistent volume: %w", err)
	}
	for r := range resources.New(op.GetVolumes()...).Unallocate().All() {
		volume := resources.Of(*r)
		if !resources.FromProvider(r) && !c.agent.checkpointed.Contains(volume) {
			return refusef("Persistent volumes not found")
		}
		if c.agent.uses(volume) || namedvolume.Reserved(r) && len(c.agent.volumeUsers()[r.PersistenceID()]) > 0 {
			return refusef("Persistent volumes in use")
		}
	}
	return nil
}

// uses reports whether a task or executor on the agent uses the volume. This is only possible for shared volumes,
// because others are not offered while in use.
func (a *agent) uses(volume resources.Resources) bool {
	for _, t := range a.tasks.list {
		if t.holdsResources() && t.used().Unallocate().Contains(volume) {
			return true
		}
	}
	for _, e := range a.executors.All() {
		if e.resources.Unallocate().Contains(volume) {
			return true
		}
	}
	return false
}

func (c *change) validateGrow(op *mesos.Offer_Operation_GrowVolume) error {
	if err := resources.Validate(op.GetVolume()); err != nil {
		return refusef("Invalid resource in the 'GrowVolume.volume' field: %w", err)
	}
	if err := resources.Validate(op.GetAddition()); err != nil {
		return refusef("Invalid resource in the 'GrowVolume.addition' field: %w", err)
	}
	switch volume := op.GetVolume(); {
	case op.GetAddition().GetScalar().GetValue() <= 0:
		return refusef("The size of 'GrowVolume.addition' field must be greater than zero")
	case volume.ProviderId != nil:
		return refusef("Growing a volume from a resource provider is not supported")
	case resources.ValidateVolumes([]*mesos.Resource{volume}) != nil:
		return refusef("Invalid persistent volume in the 'GrowVolume.volume' field: %w", resources.ValidateVolumes([]*mesos.Resource{volume}))
	case volume.Shared != nil:
		return refusef("Growing a shared persistent volume is not supported")
	}
	if !c.agent.can(mesos.AgentInfo_Capability_RESIZE_VOLUME) {
		return refusef("Volume %v cannot be grown on an agent without RESIZE_VOLUME capability", resources.New(op.GetVolume()))
	}
	return nil
}

func (c *change) validateShrink(op *mesos.Offer_Operation_ShrinkVolume) error {
	if err := resources.Validate(op.GetVolume()); err != nil {
		return refusef("Invalid resource in the 'ShrinkVolume.volume' field: %w", err)
	}
	switch volume := op.GetVolume(); {
	case !(op.GetSubtract().GetValue() > 0):
		return refusef("Value of 'ShrinkVolume.subtract' must be greater than zero")
	case volume.GetScalar().GetValue() <= op.GetSubtract().GetValue():
		return refusef("Value of 'ShrinkVolume.subtract' must be smaller than the size of 'ShrinkVolume.volume'")
	case volume.ProviderId != nil:
		return refusef("Shrinking a volume from a resource provider is not supported")
	case volume.GetDisk().GetSource().GetType() == mesos.Resource_DiskInfo_Source_MOUNT:
		return refusef("Shrinking a volume on a MOUNT disk is not supported")
	case resources.ValidateVolumes([]*mesos.Resource{volume}) != nil:
		return refusef("Invalid persistent volume in the 'ShrinkVolume.volume' field: %w", resources.ValidateVolumes([]*mesos.Resource{volume}))
	case volume.Shared != nil:
		return refusef("Shrinking a shared persistent volume is not supported")
	}
	if !c.agent.can(mesos.AgentInfo_Capability_RESIZE_VOLUME) {
		return refusef("Volume %v cannot be shrunk on an agent without RESIZE_VOLUME capability", resources.New(op.GetVolume()))
	}
	return nil
}

// validateDisk returns the error for CREATE_DISK and DESTROY_DISK. They require a resource provider, and this master
// offers no resources of providers, so a valid operation refers to resources that were not offered.
func (c *change) validateDisk(op *mesos.Offer_Operation) error {
	if !c.agent.can(mesos.AgentInfo_Capability_RESOURCE_PROVIDER) {
		return refusef("Not supported because the agent does not have RESOURCE_PROVIDER capability")
	}
	source := op.GetCreateDisk().GetSource()
	if op.GetType() == mesos.Offer_Operation_DESTROY_DISK {
		source = op.GetDestroyDisk().GetSource()
	}
	if err := resources.ValidateRequest([]*mesos.Resource{source}); err != nil {
		return refusef("Invalid resource: %w", err)
	}
	if source.ProviderId == nil {
		return refusef("'source' is not managed by a resource provider")
	}
	return refusef("Invalid %v Operation: %v does not contain %v", op.GetType(), c.of, resources.New(source))
}
