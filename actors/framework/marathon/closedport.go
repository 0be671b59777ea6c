package marathon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// closedPortEffects returns a consequence if a change closes ports to other machines without saying so. This happens when an app gets the
// present rules, and when a protection of its domains also closes other ports.
func (m *Marathon) closedPortEffects(c definition.Change) []*pb.VolumeEffect {
	if c.Before == nil || c.After.Version != nil { // A restart or a rollback has the rules of its stored version.
		return nil
	}
	before, formerAccess := definition.PortsOf(c.Before), definition.AccessOf(c.Before)
	access, guarded := definition.AccessOf(c.After), definition.GuardedPorts(c.After)
	var closed []string
	for i, port := range definition.PortsOf(c.After) {
		if access[i] == definition.Open {
			continue
		}
		at := slices.IndexFunc(before, func(former definition.Port) bool { return isSamePort(former, port) })
		if at < 0 || !m.closesOnSomeHost(formerAccess[at], access[i]) {
			continue
		}
		getsProtection := slices.Contains(guarded, i) && !c.Before.IsProtected()
		if becomesPrivate := port.Private && !before[at].Private; !becomesPrivate && !getsProtection {
			closed = append(closed, nameOfPort(port))
		}
	}
	if closed == nil {
		return nil
	}
	const listed = 5
	closed = slices.Compact(closed) // TCP and UDP can have the same number.
	ports := strings.Join(closed[:min(len(closed), listed)], ", ")
	if len(closed) > listed {
		ports += fmt.Sprintf(" and %d more", len(closed)-listed)
	}
	remedy := "set private: false in its mapping"
	if c.After.IsComposeService() {
		remedy = "name an address in `ports`, as in 0.0.0.0:8000:80"
	}
	if guarded != nil {
		remedy += "; the port of a protected domain is always closed"
	}
	return []*pb.VolumeEffect{appdata.Consequence(consequence.ClosePort, c.ID,
		"closes port %s to machines outside the cluster; to keep a port open, %s", ports, remedy)}
}

// isSamePort reports whether other machines could reach a port of a new version as a port of the former one.
func isSamePort(former, port definition.Port) bool {
	hasNumber := former.Fixed == port.Fixed && (port.Fixed != 0 || former.Container == port.Container)
	return hasNumber && former.Published && !former.IsLoopback()
}

func nameOfPort(port definition.Port) string {
	if port.Fixed == 0 {
		return fmt.Sprint(port.Container, " of its container")
	}
	return fmt.Sprint(port.Fixed)
}

// closesOnSomeHost reports whether a host of the cluster admits other machines only with the former access to a port. Instances can move,
// so all hosts count.
func (m *Marathon) closesOnSomeHost(former, access definition.Access) bool {
	switch {
	case access <= former:
		return false
	case access == definition.Firewalled:
		return !m.versions.GetFirewalledPortsOpen()
	case former == definition.FormerlyPrivate:
		return !m.versions.GetPrivatePortsClosed()
	}
	return true
}
