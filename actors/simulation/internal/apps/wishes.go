package apps

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// wish is the expected definition of an app, and wishes contains all expected apps by ID.
type (
	wish struct {
		commands  string
		instances int32
	}
	wishes map[string]wish
	// past is an earlier version of an app.
	past struct {
		version string
		wish
	}
)

// sight contains the apps and pods as a client sees them.
type sight struct {
	at          time.Time
	apps        []*pb.AppStatus
	deployments []*pb.Deployment
	queue       []*pb.QueueItem
}

// wishOf returns the relevant parts of a definition.
func wishOf(a *pb.App) wish {
	commands := []string{a.GetCmd()}
	for _, container := range a.GetPod().GetContainers() {
		commands = append(commands, container.GetExec().GetCommand().GetShell())
	}
	if roleOf(a.GetId()).computed {
		return wish{strings.Join(commands, "|"), 0}
	}
	return wish{strings.Join(commands, "|"), a.GetInstances()}
}

// with returns the wishes after a change.
func (w wishes) with(changed wishes, gone ...string) wishes {
	after := maps.Clone(w)
	maps.Copy(after, changed)
	for _, id := range gone {
		delete(after, id)
	}
	return after
}

// of returns the wishes for some apps.
func (w wishes) of(ids []string) wishes {
	some := wishes{}
	for _, id := range ids {
		if one, ok := w[id]; ok {
			some[id] = one
		}
	}
	return some
}

// below returns the IDs of the apps in a group.
func (w wishes) below(group string) []string {
	ids := slices.Sorted(maps.Keys(w))
	return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, group+"/") })
}

func (w wishes) String() string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(w)) {
		list = append(list, fmt.Sprintf("%s %d×%q", id, w[id].instances, w[id].commands))
	}
	return strings.Join(list, ", ")
}

// request is a request to Marathon.
type request struct {
	message actors.Message
	// after contains the possible results if the request is accepted.
	after []wishes
	// changed contains the affected apps.
	changed []string
	// late: the subject of the request may no longer exist.
	late bool
}

// granted records an accepted request.
func (c *Client) granted(answer *pb.AppsChanged) {
	asked, before := c.asked, c.possible[0]
	c.asked, c.possible = nil, asked.after
	if answer.DeploymentId != "" {
		c.noteDeployment(answer.DeploymentId, before, asked.changed)
	}
	for _, status := range answer.Apps {
		id := status.GetApp().GetId()
		c.past[id] = append(c.past[id], past{status.App.GetVersion(), wishOf(status.App)})
	}
}

// noteDeployment records what canceling a new deployment restores. It may continue the other apps of the deployments that it replaces.
func (c *Client) noteDeployment(id string, before wishes, changed []string) {
	restored := before.of(changed)
	for _, replaced := range c.sight.deployments {
		if !slices.ContainsFunc(replaced.Affected(), func(app string) bool { return slices.Contains(changed, app) }) {
			continue
		}
		earlier, isKnown := c.deployments[replaced.GetId()]
		if !isKnown {
			return
		}
		restored = restored.with(earlier.of(replaced.Affected()).with(nil, changed...))
	}
	c.deployments[id] = restored
}

// HTTP status codes.
const (
	forbidden   = 403
	notFound    = 404
	conflict    = 409
	unavailable = 503
)

// refused checks that valid requests are only rejected during a deployment, or shortly after Marathon has started.
func (c *Client) refused(answer *pb.Refused) {
	asked := c.asked
	if c.asked = nil; answer.Status != conflict && answer.Status != unavailable && !(asked.late && answer.Status == notFound) {
		c.fail("apps", "%v was rejected: %v", asked.message, answer)
	}
}

// look compares the existing apps with the expected ones. If Marathon's process ended before the answer, the request
// may or may not have been accepted.
func (c *Client) look(seen sight) {
	c.sight = seen
	if c.asked != nil {
		c.possible = append(c.possible, c.asked.after...)
		c.asked = nil
	}
	found := wishes{}
	for _, status := range seen.apps {
		if id := status.GetApp().GetId(); !isTeams(id) {
			found[id] = wishOf(status.App)
		}
	}
	for _, possible := range c.possible {
		if maps.Equal(found, possible) {
			c.possible = []wishes{possible}
			for id := range c.past { // any order: each is independent
				if _, there := possible[id]; !there {
					delete(c.past, id)
				}
			}
			return
		}
	}
	c.fail("apps", "found %v, expected one of %v", found, c.possible)
}
