package apps

import (
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// draw returns the next random request.
func (c *Client) draw() *request {
	now, r := c.possible[0], cast[c.Dice.Intn(len(cast))]
	_, there := now[r.id]
	force := c.Dice.Intn(2) == 0
	switch n := c.Dice.Intn(20); {
	case !there || n < 5:
		return c.put(now, force, r)
	case n < 8 && !r.computed:
		return c.scale(now, force, r)
	case n == 8:
		asked := &pb.App{Id: &r.id}
		if r.pod {
			asked.Pod = &pb.Pod{}
		}
		return change(now, force, nil, []string{r.id}, &pb.AppChange{App: asked, Kind: pb.AppChange_DELETE})
	case n == 9 && !r.pod:
		return change(now, force, nil, nil, &pb.AppChange{App: &pb.App{Id: &r.id}, Kind: pb.AppChange_RESTART})
	case n == 10 && !r.pod && len(c.past[r.id]) > 0:
		return c.rollBack(now, force, r)
	case n <= 12:
		return c.kill(now, force, r)
	case n == 13 && len(c.sight.deployments) > 0:
		return c.cancel(now, force)
	case n == 14:
		return c.scaleGroup(now, force)
	case n == 15 && c.Dice.Intn(2) == 0:
		return &request{
			message: &pb.ChangeGroup{Group: &pb.GroupChange{Id: "/nightly"}, Kind: pb.AppChange_DELETE, Force: force},
			after:   []wishes{now.with(nil, now.below("/nightly")...)}, changed: now.below("/nightly"), late: true,
		}
	case n == 16:
		return &request{message: &pb.ResetDelay{AppId: r.id}, after: []wishes{now}, late: true}
	default:
		return c.put(now, force, r, cast[c.Dice.Intn(len(cast))], cast[c.Dice.Intn(len(cast))])
	}
}

// change returns a request that changes apps.
func change(now wishes, force bool, changed wishes, gone []string, asked ...*pb.AppChange) *request {
	r := &request{message: &pb.ChangeApps{Changes: asked, Force: force}, after: []wishes{now.with(changed, gone...)}}
	for _, one := range asked {
		r.changed = append(r.changed, one.App.GetId())
	}
	return r
}

// put creates apps or changes their configurations, all in one deployment.
func (c *Client) put(now wishes, force bool, roles ...role) *request {
	changed, asked := wishes{}, []*pb.AppChange(nil)
	for _, r := range roles {
		// The deployment of a greedy app may never end, and would block the others.
		if _, twice := changed[r.id]; twice || len(changed) > 0 && (r.greedy || roles[0].greedy) {
			continue
		}
		one := c.define(r)
		if r.greedy {
			c.prioritize(one.App)
		}
		if changed[r.id] = wishOf(one.App); r.pod {
			changed[r.id] = wish{wishOf(one.App).commands, one.App.Pod.Scaling.GetInstances()}
		}
		asked = append(asked, one)
	}
	return change(now, force, changed, nil, asked...)
}

// scale only changes the number of instances.
func (c *Client) scale(now wishes, force bool, r role) *request {
	after := wish{now[r.id].commands, int32(c.Dice.Intn(r.most + 1))}
	asked := &pb.AppChange{App: &pb.App{Id: &r.id, Instances: &after.instances}, Fields: []string{"instances"}}
	if r.pod { // Requests for pods always contain the complete definition.
		for _, status := range c.sight.apps {
			if status.App.GetId() == r.id {
				asked = &pb.AppChange{App: &pb.App{Id: &r.id, Pod: proto.CloneOf(status.App.Pod)}, Whole: true}
				asked.App.Pod.Scaling.Instances = &after.instances
			}
		}
	}
	return change(now, force, wishes{r.id: after}, nil, asked)
}

// rollBack requests an earlier configuration.
func (c *Client) rollBack(now wishes, force bool, r role) *request {
	recent := c.past[r.id]
	recent = recent[max(0, len(recent)-10):]
	one := recent[c.Dice.Intn(len(recent))]
	return change(now, force, wishes{r.id: one.wish}, nil, &pb.AppChange{App: &pb.App{Id: &r.id, Version: &one.version}, Fields: []string{"version"}})
}

// kill kills one or all instances.
func (c *Client) kill(now wishes, force bool, r role) *request {
	msg := &pb.KillTasks{AppId: r.id, Pod: r.pod, Force: force, Wipe: c.Dice.Intn(3) == 0}
	after := []wishes{now}
	for _, status := range c.sight.apps {
		if tasks := status.GetTasks(); status.App.GetId() == r.id && len(tasks) > 0 && c.Dice.Intn(2) == 0 {
			msg.AppId, msg.TaskIds = "", []string{tasks[c.Dice.Intn(len(tasks))].GetId()}
			if msg.Scale = !msg.Wipe && !r.computed && c.Dice.Intn(2) == 0; msg.Scale { // It may have ended by now.
				after = append(after, now.with(wishes{r.id: {now[r.id].commands, max(0, now[r.id].instances-1)}}))
			}
		}
	}
	return &request{message: msg, after: after, changed: []string{r.id}}
}

// cancel cancels a deployment, with or without restoring the previous versions.
func (c *Client) cancel(now wishes, force bool) *request {
	d := c.sight.deployments[c.Dice.Intn(len(c.sight.deployments))]
	r := &request{message: &pb.CancelDeployment{Id: d.GetId(), Force: true}, after: []wishes{now}, late: true}
	before, known := c.deployments[d.GetId()]
	if force || !known {
		return r
	}
	r.changed = append(slices.Clone(d.AffectedApps), d.AffectedPods...)
	r.message = &pb.CancelDeployment{Id: d.GetId()}
	r.after = []wishes{now.with(nil, r.changed...).with(before.of(r.changed))} // The request may have left other apps as they were.
	return r
}

func (c *Client) scaleGroup(now wishes, force bool) *request {
	group := []string{"/shop", "/nightly"}[c.Dice.Intn(2)]
	by := []float64{0.5, 1.5}[c.Dice.Intn(2)]
	changed := wishes{}
	for _, id := range now.below(group) {
		n := int32(math.Ceil(float64(now[id].instances) * by))
		if n > 10 {
			return &request{message: &pb.ResetDelay{AppId: id}, after: []wishes{now}, late: true}
		}
		changed[id] = wish{now[id].commands, n}
	}
	return &request{
		message: &pb.ChangeGroup{Group: &pb.GroupChange{Id: group, ScaleBy: by}, Force: force},
		after:   []wishes{now.with(changed)}, changed: slices.Sorted(maps.Keys(changed)), late: true,
	}
}
