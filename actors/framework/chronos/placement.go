package chronos

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/attribute"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
)

// room is the remaining part of an offer and the tasks to launch there.
type room struct {
	offer *mesos.Offer
	left  resources.Resources
	tasks []*mesos.TaskInfo
}

// Offers launches waiting jobs, each on the first suitable offer. A job that doesn't fit doesn't block others.
func (c *Chronos) Offers(s *framework.Session, offers []*mesos.Offer) {
	c.changed = true // The reasons why jobs wait may have changed.
	rooms := make([]*room, len(offers))
	for i, offer := range offers {
		c.count("offers.incoming.counter")
		rooms[i] = &room{offer: offer, left: resources.New(offer.GetResources()...).Unallocate().Filter(resources.NonRevocable)}
	}
	for _, urgent := range []bool{true, false} {
		for name := range c.waiting.All() {
			if j := c.jobs[name]; j.record.Job.HighPriority == urgent && !c.learning {
				c.place(s, j, rooms)
			}
		}
	}
	for _, j := range c.reclaimers() {
		c.noteUnsuitable(j, rooms)
	}
	for _, room := range rooms {
		if len(room.tasks) == 0 {
			c.count("offers.declined.counter")
			s.DeclineFor(c.config.Refuse, room.offer)
			continue
		}
		c.journal.Accept(room.offer, []*mesos.Offer_Operation{{
			Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: room.tasks},
		}})
	}
	c.settle(s)
}

// place launches the runs that a job needs, as long as there are enough resources.
func (c *Chronos) place(s *framework.Session, j *job, rooms []*room) {
	if rooms = c.roomsInRole(j.record.Job, rooms); len(rooms) == 0 {
		return
	}
	if rooms = c.roomsWithVolumes(s, j, rooms); len(rooms) == 0 {
		return
	}
	job := j.record.Job
	need := amounts{resources.FromFloat(job.Cpus), resources.FromFloat(job.Mem), resources.FromFloat(job.Disk)}
	joins := networkGroups(job) != nil
	constraints := constraintsOf(job)
	for {
		wish, scheduled := j.pendingRun(s.Now().UnixMilli())
		if wish == nil {
			return
		}
		i := slices.IndexFunc(rooms, func(room *room) bool {
			found := c.obstacleIn(room, job, need, constraints, joins)
			if found.seen = s.Now().UnixMilli(); found.kind != "" {
				c.noteObstacle(j, found)
			}
			return found.kind == ""
		})
		if i < 0 {
			return
		}
		j.obstacle = obstacle{}
		taken, _ := rooms[i].left.Find(resources.New(scalar("cpus", job.Cpus), scalar("mem", job.Mem), scalar("disk", job.Disk)))
		rooms[i].left = rooms[i].left.Subtract(taken)
		run := c.launch(s, j, wish, scheduled, rooms[i].offer)
		rooms[i].tasks = append(rooms[i].tasks, c.joinNetwork(c.task(job, run, rooms[i].offer, taken), job))
	}
}

// amounts are the resources that a job needs. They are precomputed since thousands of jobs may wait.
type amounts struct{ cpus, mem, disk resources.Milli }

// launch records a new run and updates the schedule.
func (c *Chronos) launch(s *framework.Session, j *job, wish *pb.Wish, scheduled bool, offer *mesos.Offer) *pb.Run {
	now := s.Now()
	run := &pb.Run{
		Wish: wish, AgentId: offer.GetAgentId().GetValue(), Host: offer.GetHostname(),
		State: mesos.TaskState_TASK_STAGING.String(), Launched: now.UnixMilli(),
	}
	if name := routing.HostName(offer.GetAttributes(), run.Host); name != run.Host {
		run.HostName = name
	}
	for due := wish.Due + int64(wish.Vain); run.TaskId == "" || c.runs[run.TaskId] != nil || c.doomed.Has(run.TaskId) || j.hasRunID(run.TaskId); due++ {
		run.TaskId = taskID(j.name(), due, wish)
	}
	r := j.record
	if scheduled {
		c.dropRetries(s, j)
		run.Missed = j.advance(now)
		c.counts["runs.missed.counter"] += run.Missed
	} else {
		r.Wishes = slices.DeleteFunc(r.Wishes, func(other *pb.Wish) bool { return other == wish })
	}
	r.Successes = nil
	r.Runs, j.lastWait = append(r.Runs, run), nil
	c.runs[run.TaskId] = j
	c.count("runs.launched.counter")
	c.counts["runs.delay.counter.seconds"] += int64(now.Sub(time.UnixMilli(wish.Due)) / time.Second)
	c.markChanged(j)
	return run
}

// hasRunID reports whether a remembered run has this ID. IDs must be unique.
func (j *job) hasRunID(id string) bool {
	return slices.ContainsFunc(j.record.Past, func(run *pb.Run) bool { return run.TaskId == id })
}

func scalar(name string, value float64) *mesos.Resource {
	return &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &value}}
}

// constraint limits the agents on which a job may run, based on an attribute.
type constraint struct {
	attribute, operator, value string
	pattern                    *regexp.Regexp // for LIKE and UNLIKE
}

func constraintsOf(job *pb.Job) (constraints []constraint) {
	for _, list := range job.Constraints {
		if parsed, problem := parseConstraint(list); problem == "" {
			constraints = append(constraints, parsed)
		}
	}
	return constraints
}

// parseConstraint parses a constraint such as ["rack", "EQUALS", "a"]. The problem is empty if it is valid.
func parseConstraint(list *structpb.ListValue) (c constraint, problem string) {
	const expected = `expected lists of three texts, such as ["rack", "EQUALS", "a"]`
	if len(list.GetValues()) != 3 {
		return c, expected
	}
	texts := [3]string{}
	for i, value := range list.Values {
		text, ok := value.GetKind().(*structpb.Value_StringValue)
		if !ok {
			return c, expected
		}
		texts[i] = text.StringValue
	}
	c = constraint{attribute: texts[0], operator: strings.ToUpper(texts[1]), value: texts[2]}
	switch c.operator {
	case "EQUALS":
	case "LIKE", "UNLIKE":
		var err error
		if c.pattern, err = attribute.Pattern(c.value); err != nil {
			return c, "'" + c.value + "' is not a valid regular expression"
		}
	default:
		return c, "'" + texts[1] + "' is not a valid operator; expected EQUALS, LIKE or UNLIKE"
	}
	return c, ""
}

// allows reports whether a job may run on the agent of an offer. An agent without the attribute meets no constraint.
func (c constraint) allows(offer *mesos.Offer) bool {
	value, has := attribute.Text(offer.GetAttributes(), c.attribute)
	if !has && c.attribute == "hostname" {
		value, has = offer.GetHostname(), true
	}
	return has && attribute.Matches(offer.GetAttributes(), c.attribute, value, c.value, c.pattern) != (c.operator == "UNLIKE")
}
