package marathon

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file decides the state of an app, and collects its reasons. Commands and pages only render them. The reasons about launches are in
// waitreason.go, those about tasks in taskreason.go, and those about deployments in updatereason.go.

// uncertainTime is how long an app can count as failing after a failure, because its new instance may fail, too.
const uncertainTime = 20 * time.Second

// addState adds the state and the diagnosis to a status, as far as the request asks for them.
func (m *Marathon) addState(s *framework.Session, a *app, status *pb.AppStatus, msg *pb.FindApps) {
	if !msg.WithState && !msg.WithDiagnosis {
		return
	}
	isUnstable := a.hasFailedWithin(s, uncertainTime) && (ready(a) < a.wanted() || a.queue.streak >= operation.Tolerated)
	if status.State = appstate.Of(status, isUnstable); status.State == appstate.Sleeping && !m.isAsleep(status.App) {
		status.State = appstate.Suspended
	}
	if !msg.WithDiagnosis {
		return
	}
	d := &diagnosis{Marathon: m, s: s, a: a, id: a.id(), status: status}
	status.Diagnosis = d.ofApp()
	if msg.Id != "" {
		d.addDetails(status.Diagnosis)
	}
}

func (a *app) hasFailedWithin(s *framework.Session, age time.Duration) bool {
	last := a.record.GetLastFailure()
	return last != nil && s.Now().Sub(parseMoment(last.GetTimestamp()).time()) < age
}

// diagnosis collects the reasons of an app, or of one of its members. It exists only during a request.
type diagnosis struct {
	*Marathon
	s       *framework.Session
	a       *app
	id      string // of the app or the member
	status  *pb.AppStatus
	reasons []*reason.Reason
}

// note adds a reason, unless the diagnosis has one with its text.
func (d *diagnosis) note(code, text string) *reason.Reason {
	one := reason.New(code, d.id, text)
	if !slices.ContainsFunc(d.reasons, func(other *reason.Reason) bool { return other.Text == text }) {
		d.reasons = append(d.reasons, one)
	}
	return one
}

// block is like note for a blocking reason.
func (d *diagnosis) block(code, text string) *reason.Reason {
	one := d.note(code, text)
	one.Blocking = true
	return one
}

func (d *diagnosis) isBlocked() bool {
	return slices.ContainsFunc(d.reasons, (*reason.Reason).GetBlocking)
}

// ofApp returns the reasons that concern the instances and the deployment. The first blocking one is what short lines show.
func (d *diagnosis) ofApp() *pb.Diagnosis {
	a, waiting := d.a, d.waitingDemand(d.a)
	summary := fmt.Sprintf("%d of %d instances are running", d.status.Running, d.status.App.GetInstances())
	d.explainLostVolumes(a.instances)
	d.explainDeployment()
	if waiting != nil {
		summary += fmt.Sprintf(", and %d wait%s to be launched", waiting.missing, values.IfText(waiting.missing == 1, "s"))
		d.explainWait(waiting)
	}
	if owner := d.networkOwner(a.current()); owner != nil && !owner.hasNetwork() && ready(a) < a.wanted() {
		d.block(appstate.Dependency, "it waits for "+owner.id()+", whose network it uses").
			Advise("Start that app.").Then("Explain it", reason.Explain, owner.id())
	}
	d.explainChecks(a.instances)
	d.explainEnd()
	if isCause := d.isFailureCause(); isCause || a.hasFailedWithin(d.s, recently) && !d.hasEndedWell() {
		d.explainFailure(isCause)
	}
	d.explainSecrets()
	d.explainUnreachable(a.instances)
	d.explainProgress()
	return &pb.Diagnosis{Id: d.id, Summary: summary + ".", Reasons: d.reasons}
}

// isFailureCause reports whether the app doesn't work because of its last failure, and not because it has lost a host since.
func (d *diagnosis) isFailureCause() bool {
	state, lost := d.status.State, d.a.loss
	isLostSince := lost.host != "" && lost.at > parseMoment(d.status.LastFailure.GetTimestamp())
	return (state == appstate.Down || state == appstate.Failing) && appstate.HasFailed(d.status) && !isLostSince
}

// hasEndedWell reports whether the last failure is only the exit of an instance that may finish.
func (d *diagnosis) hasEndedWell() bool {
	return d.status.Finished > 0 && d.status.LastFailure.GetState() == mesos.TaskState_TASK_FINISHED.String()
}

// explainEnd adds why instances aren't meant to run.
func (d *diagnosis) explainEnd() {
	def, status := d.status.App, d.status
	switch wanted := def.GetInstances(); {
	case d.isAsleep(def):
		d.note(appstate.Sleeping, "it is sleeping; the next request for one of its domains starts it")
	case wanted == 0 && def.IsComputed() && !def.CanSleep():
	case wanted == 0 && d.ingress.StopMessage(d.id) != "":
		d.note("suspended", fmt.Sprintf("it is stopped, and visitors get the message %q", d.ingress.StopMessage(d.id))).
			Then("Start it", reason.Start, d.id)
	case wanted == 0 && len(status.UnusedVolumes) > 0:
		d.note("suspended", "it is scaled to 0 instances").Advise("Decide which volume it should use before you start it.")
	case wanted == 0 && def.RunsItself():
		d.note("suspended", "it is a release step, which runs before changes of the apps that depend on it").
			Then("Show its output", reason.AppLogs, d.id)
	case wanted == 0:
		d.note("suspended", "it is scaled to 0 instances").Then("Start it", reason.Scale, d.id, "1")
	case status.Rollout.GetAbandoned() > 0:
		d.block(appstate.NotRestarted, "its restart policy doesn't replace failed instances").Then("Run it again", reason.Start, d.id)
	case status.Finished >= wanted && len(ingress.DomainsOf(def)) == 0:
		d.note("finished", "it has exited with status 0").Then("Run it again", reason.Start, d.id)
	case status.Finished > 0 && status.Running+status.Finished >= wanted: // It is probably meant to keep running.
		remedy := "remove the label " + pb.RestartLabel
		if def.IsComposeService() {
			remedy = "add `restart: always` to the service, and apply the file"
		}
		d.note("finished", fmt.Sprintf("%d of %d instances exited with status 0, after which the app isn't restarted", status.Finished, wanted)).
			Advise("To keep the instances running, " + remedy + ".")
	}
}

// explainProgress adds what is happening without a known obstacle.
func (d *diagnosis) explainProgress() {
	all := d.a.count()
	switch {
	case all.staged > 0:
		first := ordered.First(d.a.instances, (*instance).isStaged)
		text := fmt.Sprintf("%d instances are starting", all.staged)
		if all.staged == 1 {
			text = "an instance is starting on " + first.hostLabel()
		}
		d.note(appstate.Starting, text).OfTask(first.taskID).Then("Explain its task", reason.Explain, first.taskIDs()[0])
	case d.isBlocked():
	case all.killing > 0 && ready(d.a) < d.a.wanted():
		d.note("stopping", "it waits until an old instance has stopped")
	case len(d.status.Deployments) > 0:
		d.note("deploying", "a deployment is in progress").Advise("It ends when all instances are healthy.")
	default:
		d.explainEarlierCheck(d.a.instances)
	}
}

func (i *instance) isStaged() bool {
	return i.state == mesos.TaskState_TASK_STAGING || i.state == mesos.TaskState_TASK_STARTING
}

// addDetails adds what would take too long for each app of a list.
func (d *diagnosis) addDetails(to *pb.Diagnosis) {
	for _, problem := range d.status.UnusedVolumes {
		d.explainVolume(problem, false)
	}
	d.explainLeftovers()
	d.explainAutomaticRollback()
	for _, note := range d.status.Scaling {
		d.note(note.GetKind(), note.GetText()).Advise(note.GetAdvice())
	}
	if ports := d.status.UnservedPorts; len(ports) > 0 {
		list := strings.ReplaceAll(strings.Trim(fmt.Sprint(ports), "[]"), " ", " and ")
		d.note(appstate.PortUnserved, "its published port "+list+" is closed, because it is a port of HAProxy, and none serves this app").
			Advise("To serve it, give the service the label HAPROXY_GROUP=external, and set `proxy: haproxy` in /etc/troupe/lb.yaml. " +
				"For other ways, see docs/reference/compose.md.")
	}
	volumes := d.namedVolumes()
	for _, volume := range volumes {
		d.explainVolume(volume.Problem, false)
	}
	if waiting := d.waitingDemand(d.a); waiting != nil {
		to.AllowedHosts = d.allowedHosts(waiting.representative().definition())
	}
	for n := range d.status.App.GetMembers() {
		member := &diagnosis{Marathon: d.Marathon, s: d.s, a: d.a, id: appid.Member(d.id, n), status: d.status}
		to.Members = append(to.Members, member.ofMember(n, volumes))
	}
	to.Reasons = d.reasons
}

// namedVolumes returns those of the app's volumes that the sender may view.
func (d *diagnosis) namedVolumes() []*pb.VolumeStatus {
	if len(definition.VolumeNames(d.status.App)) == 0 {
		return nil
	}
	found, _ := d.volumeView().Find(d.s.Now(), &pb.FindVolumes{}).(*pb.VolumesFound)
	return slices.DeleteFunc(found.GetVolumes(), func(v *pb.VolumeStatus) bool { return !slices.Contains(v.Apps, d.id) })
}

// explainVolume adds a problem of a volume, unless it is empty.
func (d *diagnosis) explainVolume(problem string, isBlocking bool) {
	if problem != "" {
		d.note(appstate.Volume, problem).Then("Show the volumes", reason.ListVolumes).Blocking = isBlocking
	}
}

// ofMember explains the member with a number. volumes are those of all members.
func (d *diagnosis) ofMember(number int32, volumes []*pb.VolumeStatus) *pb.Diagnosis {
	own := slices.DeleteFunc(slices.Clone(d.a.instances), func(i *instance) bool {
		n, isMember := i.member()
		return !isMember || n != number
	})
	summary, isHealthy, hasFailed := "It has no task.", false, false
	for _, i := range own {
		isHealthy = i.runs() && i.healthy()
		state := strings.ToLower(strings.TrimPrefix(i.state.String(), "TASK_")) + values.IfText(isHealthy, " and healthy")
		summary = "Its task " + i.taskID + " on " + i.hostLabel() + " is " + state + "."
		summary += values.IfText(i.shown().GetPrimary(), " It is the primary.")
	}
	d.explainLostVolumes(own)
	if set := d.a.set; set != nil && int(number) < len(set.queues) && set.queues[number].missing > 0 {
		d.explainWait(set.queues[number])
	}
	for _, volume := range volumes {
		if volume.GetMemberName() == path.Base(d.id) {
			d.explainVolume(volume.Problem, false)
			hasFailed = hasFailed || volume.Id == volume.Name && volume.Host == d.status.LastFailure.GetHost()
		}
	}
	d.explainChecks(own)
	switch {
	case isHealthy:
		d.explainEarlierCheck(own)
	case d.status.App.GetInstances() == 0:
		d.note("suspended", "its app is stopped").Then("Start it", reason.Start, d.a.id())
	case hasFailed && d.a.hasFailedWithin(d.s, recently): // The app remembers only the last failure of any member.
		d.explainFailure(true)
	case d.isBlocked():
	case len(own) > 0 && !own[0].record.GetKilling():
		d.note(appstate.Starting, "it is starting").Then("Show its output", reason.TaskLogs, d.id)
	default:
		d.note("deploying", "it waits for its turn").Then("Explain its app", reason.Explain, d.a.id())
	}
	return &pb.Diagnosis{Id: d.id, Summary: summary, Reasons: d.reasons}
}

// hostLabel returns the host of an instance for a sentence.
func (i *instance) hostLabel() string {
	return hostLabel(routing.HostName(i.agent.Attributes, i.agent.Host), i.agent.Host)
}

// hostLabel returns a text such as "host2 (10.0.0.2)", or only the hostname if the host has no other name.
func hostLabel(name, hostname string) string {
	return name + values.IfText(name != hostname, " ("+hostname+")")
}
