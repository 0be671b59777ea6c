package apps

import (
	"strconv"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// releases contains what the tasks that Marathon launches, and the statuses that it receives, reveal about releases.
type releases struct {
	builds   int       // number of configurations so far
	versions []*pb.App // IDs and versions to roll back to
	tasks    map[string]release
	// released contains the builds whose release has succeeded. unreleased contains those of teamAPI, which the next
	// success of teamSchema releases.
	released   map[int]bool
	unreleased []int
}

// release describes the task of a release.
type release struct {
	app   string
	build int
}

func (r *releases) requested(build int) { r.unreleased = append(r.unreleased, build) }

// launched checks that no instance starts before its release has succeeded.
func (c *Client) launched(task *mesos.TaskInfo) {
	var of release
	for _, variable := range task.GetCommand().GetEnvironment().GetVariables() {
		switch variable.GetName() {
		case "MARATHON_APP_ID":
			of.app = variable.GetValue()
		case buildVariable:
			of.build, _ = strconv.Atoi(variable.GetValue())
		}
	}
	switch id := task.GetTaskId().GetValue(); {
	case !isTeams(of.app) || strings.Contains(id, ".pull-"): // A pull runs nothing of the app.
	case strings.HasPrefix(task.GetCommand().GetValue(), releasePrefix):
		c.releases.tasks[id] = of
	case !c.releases.released[of.build]:
		c.fail("release", "%s of build %d starts before its release has succeeded", id, of.build)
	}
}

// updated notices successful releases.
func (r *releases) updated(status *mesos.TaskStatus) {
	of, isRelease := r.tasks[status.GetTaskId().GetValue()]
	if !isRelease || status.GetState() != mesos.TaskState_TASK_FINISHED {
		return
	}
	r.released[of.build] = true
	if of.app == teamSchema {
		for _, build := range r.unreleased {
			r.released[build] = true
		}
		r.unreleased = nil
	}
}

// lookAtReleases checks that no app has two running release tasks.
func (c *Client) lookAtReleases() {
	running := map[string]string{}
	for task := range c.Tasks {
		of, isRelease := c.releases.tasks[task]
		if !isRelease || c.disowned[task] {
			continue
		}
		if other, twice := running[of.app]; twice {
			c.fail("releases", "%s has two release tasks, %s and %s", of.app, min(task, other), max(task, other))
		}
		running[of.app] = task
	}
}
