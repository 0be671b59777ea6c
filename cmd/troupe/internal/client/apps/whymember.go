package apps

import (
	"context"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// explainMember explains a member such as /shop/etcd-1. missing is the error of the request for an app with that ID.
func explainMember(ctx context.Context, client marathonapi.Client, id string, missing error) (e *explain.Explanation, found bool) {
	id = appid.Absolute(id)
	at := strings.LastIndexByte(id, '-')
	number, err := strconv.ParseUint(id[at+1:], 10, 16)
	if !cli.IsNotFound(missing) || err != nil {
		return nil, false
	}
	var app ShownApp
	if app.App, err = client.App(ctx, id[:at]); err != nil || int(number) >= app.Members || appid.Member(app.ID, int32(number)) != id {
		return nil, false
	}
	if app.Volumes, err = NamedVolumes(ctx, client, app.App); err != nil {
		return nil, false
	}
	name := path.Base(id)
	app.Tasks = slices.DeleteFunc(app.Tasks, func(task marathonapi.Task) bool { return task.MemberName != name })
	app.Volumes = slices.DeleteFunc(app.Volumes, func(v marathonapi.Volume) bool { return v.MemberName != name })

	e = &explain.Explanation{About: "member", ID: id, Name: id, Summary: "It has no task.", Reasons: []*explain.Reason{}}
	isHealthy := false
	for _, task := range app.Tasks {
		isHealthy = task.State == "TASK_RUNNING" && len(task.HealthCheckResults) > 0 && task.HealthCheckResults[0].Alive && app.FailedCheck() == ""
		e.Summary = "Its task " + task.ID + " on " + target.Host(task.Host) + " is " + strings.ToLower(strings.TrimPrefix(task.State, "TASK_")) +
			map[bool]string{true: " and healthy.", false: "."}[isHealthy]
		if task.IsPrimary() {
			e.Summary += " It is the primary."
		}
	}
	app.explainUnreachable(e)
	explainVolumes(e, app.Volumes)
	app.explainCheck(e)
	switch {
	case isHealthy:
		app.explainEarlierCheck(e)
	case app.Instances == 0:
		e.Because("suspended", "its app is stopped", "troupe app start "+app.ID)
	case len(e.Reasons) == 0:
		queue, _ := client.Queue(ctx) // Without it, the reason is less specific.
		app.explainMemberStart(e, queue)
	}
	return e, true
}

// explainMemberStart adds why a member hasn't started. The app has only the tasks and volumes of that member. Marathon reports the obstacle
// of the first waiting member with its name, and the last failure of any member.
func (a ShownApp) explainMemberStart(e *explain.Explanation, queue []marathonapi.QueueItem) {
	for _, item := range queue {
		if item.App.ID == a.ID && item.VolumeProblem != "" {
			explainVolume(e, item.VolumeProblem)
		}
	}
	failed, _ := time.Parse(time.RFC3339, a.LastTaskFailure.Timestamp)
	if time.Since(failed) < recently && slices.ContainsFunc(a.Volumes,
		func(v marathonapi.Volume) bool { return v.IsCurrent() && v.Host == a.LastTaskFailure.Host }) {
		a.explainFailure(e)
		return
	}
	e.Because("starting", "it is starting, or waits to be launched", "Show its output: troupe logs "+e.ID+". Explain its app: troupe why "+a.ID)
}
