package local

import (
	"slices"
	"strings"
)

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
	words := []string{"troupe", "host", strings.ToLower(m.GetAction().String())}
	for _, host := range m.GetHosts() {
		words = append(words, host.Name)
	}
	return words
}
