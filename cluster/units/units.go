// Package units names the systemd units of the daemons, for the next steps of problems.
package units

import (
	"os"
	"strings"
	"sync"
)

// mesosUnits are the systemd units that replace those of the Mesos packages, by their daemon.
var mesosUnits = map[string]string{
	"master": "mesos-master", "agent": "mesos-slave", "dns": "mesos-dns", "marathon": "marathon", "chronos": "chronos",
}

// ownCgroups is empty on hosts without cgroups.
var ownCgroups = sync.OnceValue(func() string {
	content, _ := os.ReadFile("/proc/self/cgroup")
	return string(content)
})

// Of returns the unit of a daemon, such as "agent". It assumes that all hosts use the same set of units as this
// process: those of Mesos, or else troupe-*. Unknown names are returned unchanged.
func Of(daemon string) string { return unitFor(daemon, ownCgroups()) }

func unitFor(daemon, cgroups string) string {
	mesosUnit, known := mesosUnits[daemon]
	if !known {
		return daemon
	}
	for _, unit := range mesosUnits {
		if strings.Contains(cgroups, "/"+unit+".service") {
			return mesosUnit
		}
	}
	return "troupe-" + daemon
}
