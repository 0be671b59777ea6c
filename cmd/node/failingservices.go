package node

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/units"
	"github.com/troupe-project/troupe/messages/trouble"
)

// servicesInterval is the time between two queries of systemd, which restarts a failing service every five seconds.
const servicesInterval = 20 * time.Second

// unitsDir has an entry for each running unit of systemd, so it changes with each restart.
const unitsDir = "/run/systemd/units"

// serviceWatch finds the other services of an agent's host that systemd keeps restarting. The masters don't miss a service
// that has never started.
type serviceWatch struct {
	checked  time.Time
	modified time.Time      // of unitsDir, at the last successful query
	restarts map[string]int // by unit, at the last check
	found    []*trouble.Trouble
}

func (w *serviceWatch) find(ctx context.Context) []*trouble.Trouble {
	if time.Since(w.checked) >= servicesInterval {
		w.checked = time.Now()
		w.check(unitsDir, exec.CommandContext(ctx, "systemctl", "show", "--property=Id,NRestarts",
			units.Of("master"), units.Of("marathon"), units.Of("chronos"), units.Of("dns"), "troupe-lb", "troupe-batch").Output)
	}
	return w.found
}

// check skips the query while the folder of the units is unchanged, because it would double the CPU time of an idle host.
func (w *serviceWatch) check(folder string, query func() ([]byte, error)) {
	info, _ := os.Stat(folder) // Without the folder, no query is skipped.
	if info != nil && info.ModTime().Equal(w.modified) {
		w.found = nil
		return
	}
	output, err := query()
	w.update(string(output)) // Without an answer from systemd, there is nothing to report.
	if info != nil && err == nil {
		w.modified = info.ModTime()
	}
}

// update compares the output of `systemctl show` with the previous one.
func (w *serviceWatch) update(output string) {
	before := w.restarts
	w.restarts, w.found = map[string]int{}, nil
	for block := range strings.SplitSeq(output, "\n\n") {
		properties := map[string]string{}
		for _, line := range strings.Fields(block) {
			name, value, _ := strings.Cut(line, "=")
			properties[name] = value
		}
		unit := strings.TrimSuffix(properties["Id"], ".service")
		w.restarts[unit], _ = strconv.Atoi(properties["NRestarts"])
		if last, isKnown := before[unit]; isKnown && w.restarts[unit]-last >= 2 {
			w.found = append(w.found, &trouble.Trouble{
				Kind: "service_failing", Unit: unit, Severity: trouble.Severity_WARNING,
				Text: "the service " + unit + " of its host keeps failing", Next: "journalctl --unit=" + unit + " --output=cat --lines=20", OnHost: true,
			})
		}
	}
}
