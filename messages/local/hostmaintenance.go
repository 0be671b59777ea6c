package local

import (
	"fmt"
	"slices"
	"strings"
)

// HostMaintenancePath is the masters' endpoint. GET returns SetHostMaintenance, and POST takes ChangeHostMaintenance.
const HostMaintenancePath = "/host-maintenance"

// Host returns the host with a name, or nil.
func (m *HostMaintenance) Host(name string) *MaintainedHost {
	return m.findHost(func(host *MaintainedHost) bool { return host.Name == name })
}

// Current returns the host whose turn it is, or nil.
func (m *HostMaintenance) Current() *MaintainedHost {
	return m.findHost(func(host *MaintainedHost) bool {
		return host.Phase != MaintainedHost_PENDING && host.Phase != MaintainedHost_DONE
	})
}

func (m *HostMaintenance) findHost(matches func(*MaintainedHost) bool) *MaintainedHost {
	if at := slices.IndexFunc(m.GetHosts(), matches); at >= 0 {
		return m.Hosts[at]
	}
	return nil
}

// Command returns the words of the command that continues the maintenance.
func (m *HostMaintenance) Command() []string {
	words := []string{"troupe", "host", m.GetAction().Verb()}
	for _, host := range m.GetHosts() {
		words = append(words, host.Name)
	}
	return words
}

// Verb returns the subcommand of `troupe host`.
func (a HostMaintenance_Action) Verb() string { return strings.ToLower(a.String()) }

// Describe returns a sentence about an unfinished maintenance, such as "`troupe host reboot` by ann has completed 1 of 3 hosts".
func (m *HostMaintenance) Describe() string {
	text := "`troupe host " + m.GetAction().Verb() + "`"
	if m.GetTarget() != "" {
		text += " to " + m.Target
	}
	if m.GetPrincipal() != "" {
		text += " by " + m.Principal
	}
	text += fmt.Sprintf(" has completed %d of %d hosts", m.Completed(), len(m.GetHosts()))
	if host := m.Current(); host != nil {
		text += ", and has begun with " + host.Name
	}
	return text
}

// Completed returns the number of hosts that are DONE.
func (m *HostMaintenance) Completed() (count int) {
	for _, host := range m.GetHosts() {
		if host.Phase == MaintainedHost_DONE {
			count++
		}
	}
	return count
}
