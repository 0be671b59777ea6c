package roleapi

import (
	"errors"
	"fmt"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

// ReservedFor parses the resources and adds the reservation.
func ReservedFor(role, principal, text string) (resources.Resources, error) {
	if role == "" {
		return resources.Resources{}, errors.New("flag --role is required")
	}
	if err := resources.ValidateRole(role); err != nil {
		return resources.Resources{}, fmt.Errorf("flag --role: %w", err)
	}
	plain, err := resources.Parse(text, resources.AnyRole)
	if err != nil {
		return resources.Resources{}, fmt.Errorf("resources %q: %w", text, err)
	}
	info := &mesos.Resource_ReservationInfo{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role}
	if principal != "" {
		info.Principal = &principal
	}
	return plain.PushReservation(info)
}

// ReservedOn returns the reserved resources of an agent.
func ReservedOn(a *agent) resources.Resources {
	return resources.New(a.GetTotalResources()...).Filter(resources.Reserved)
}

type agent = masterv1.Response_GetAgents_Agent
