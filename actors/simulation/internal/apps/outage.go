package apps

import (
	"slices"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// outageTime is shorter than the app's grace period, so it ends while the first replacements are starting.
	outageTime = 4 * time.Minute
	// The outage begins within this time after the last fault, so that its problems end before quietTime.
	earliestOutage, latestOutage = time.Minute, 5 * time.Minute
	// outageRecovery is the time that the app then needs to be complete again.
	outageRecovery = time.Minute
)

// hasOutage reports whether a service outside the cluster is down, or was within the last margin. The tasks of routedID
// then keep running, but fail their health checks. This happens once, at rest, when no planned work can explain it.
func (c *Client) hasOutage(app string, margin time.Duration) bool {
	began := c.problems.outageBegan
	return app == routedID && !began.IsZero() && c.Clock().Sub(began) < outageTime+margin
}

// beginOutage starts the outage as soon as the app is complete.
func (c *Client) beginOutage() {
	rested := c.Clock().Sub(c.problems.restedAt)
	if !c.resting || !c.problems.outageBegan.IsZero() || rested < earliestOutage || rested > latestOutage || !c.sight.at.After(c.problems.restedAt) {
		return
	}
	if slices.ContainsFunc(c.sight.apps, func(status *pb.AppStatus) bool {
		return status.GetApp().GetId() == routedID && len(status.Deployments) == 0 && status.Healthy > 0 && status.Healthy == status.GetApp().GetInstances() &&
			!slices.ContainsFunc(status.Tasks, func(task *pb.Task) bool { return !c.runs(task.GetId()) })
	}) {
		c.problems.outageBegan = c.Clock()
	}
}

// checkOutage checks that the app is critical from reportTime until the end of the outage. Nobody is notified of a notice.
func (c *Client) checkOutage(master *masterTape) {
	lasted := c.Clock().Sub(c.problems.outageBegan)
	if !c.hasOutage(routedID, 0) || lasted <= reportTime {
		return
	}
	troubles := master.marathon.GetTroubles()
	if !slices.ContainsFunc(troubles, func(one *trouble.Trouble) bool {
		return one.GetSeverity() == trouble.Severity_CRITICAL && slices.Contains(affectedApps(one), routedID)
	}) {
		c.fail("reported", "%s has failed its health checks for %v, but the master shows no critical problem of it: %v", routedID, lasted, troubles)
	}
}
