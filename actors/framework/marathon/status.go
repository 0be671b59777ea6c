package marathon

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func (m *Marathon) findApps(s *framework.Session, msg *pb.FindApps) {
	found := &pb.AppsFound{}
	if msg.Project != "" {
		found.ProjectImages, found.BuiltImages = m.projectImages(appid.Absolute(msg.Project)), m.builtImages(appid.Absolute(msg.Project))
		s.Reply(found)
		return
	}
	if msg.Id != "" {
		a := m.apps.Get(appid.Absolute(msg.Id))
		if a.definition() == nil || definition.IsPod(a.definition()) != msg.Pods {
			s.Reply(m.noSuchApp(appid.Absolute(msg.Id), msg.Pods))
			return
		}
		status := m.status(a, true)
		status.Rollout, status.Names = m.rollout(s, a), m.namesOf(a)
		if m.config.PinImages {
			status.Images = &pb.Images{Names: m.imagesOf(a.definition())}
		}
		status.Scaling, status.UnusedVolumes = m.scalingNotes(s, a), m.unusedVolumes(a)
		status.Domains = m.domainsOf(s, a, m.describeOwner)
		status.ServedPorts, status.UnservedPorts = m.servedPorts(a.definition()), m.unservedPorts(a.definition())
		m.addState(s, a, status, msg)
		found.Apps = append(found.Apps, status)
		s.Reply(found)
		return
	}
	if msg.AsOf != "" {
		s.Reply(&pb.AppsFound{Apps: m.statusesAt(msg)})
		return
	}
	routed := m.ingress.AppsOf(msg.Domain)
	for a := range m.visibleApps(appid.Absolute(msg.Group)) {
		if a.definition() != nil && definition.IsPod(a.definition()) == msg.Pods && (msg.Domain == "" || slices.Contains(routed, a.id())) {
			status := m.status(a, !msg.WithoutTasks)
			// The rollout shows whether the app has recovered, and what its deployment waits for.
			if status.Deployments != nil && (status.LastFailure != nil || msg.WithDiagnosis) || a.record.Abandoned != nil {
				status.Rollout = m.rollout(s, a)
			}
			m.addState(s, a, status, msg)
			if m.config.PinImages && msg.Group != "" {
				status.Images = &pb.Images{Names: m.imagesOf(a.definition())}
			}
			if msg.Domain != "" {
				status.Domains = m.domainsOf(s, a, m.describeOwner)
			}
			found.Apps = append(found.Apps, status)
		}
	}
	s.Reply(found)
}

// status returns an app as clients see it, optionally with its tasks. The result is a copy, since sent messages must
// not change.
func (m *Marathon) status(a *app, tasks bool) *pb.AppStatus {
	status := &pb.AppStatus{App: a.definition(), LastFailure: a.record.GetLastFailure(), Readiness: a.readiness(), Finished: a.record.GetFinished()}
	if tasks {
		for _, i := range a.instances {
			if definition.IsPod(a.definition()) {
				status.Instances = append(status.Instances, i.whole())
			} else {
				status.Tasks = append(status.Tasks, i.shown())
			}
		}
	}
	all := a.count()
	status.Running, status.Staged, status.Healthy, status.Unhealthy = all.running, all.staged, all.healthy, all.unhealthy
	if d := m.locks[a.id()]; d != nil {
		status.Deployments = []string{d.id()}
	}
	return status
}

// tally contains the number of instances in each state.
type tally struct{ running, staged, healthy, unhealthy, killing int32 }

// count returns the tally. It is cached until something changes.
func (a *app) count() tally {
	if a.recount {
		a.tally, a.recount = tallyOf(a.instances), false
	}
	return a.tally
}

func tallyOf(instances []*instance) tally {
	var t tally
	for _, i := range instances {
		switch i.state {
		case mesos.TaskState_TASK_RUNNING:
			t.running++
		case mesos.TaskState_TASK_STAGING, mesos.TaskState_TASK_STARTING:
			t.staged++
		}
		if i.record.GetKilling() {
			t.killing++
		}
		if i.made.healthChecks == 0 || i.state == mesos.TaskState_TASK_UNREACHABLE { // Its last results are outdated.
			continue
		}
		if i.healthy() {
			t.healthy++
		} else if i.unhealthy() {
			t.unhealthy++
		}
	}
	return t
}

func (m *Marathon) findVersions(s *framework.Session, msg *pb.FindVersions) {
	a := m.apps.Get(appid.Absolute(msg.Id))
	if a.definition() == nil || definition.IsPod(a.definition()) != msg.Pod {
		s.Reply(refusal.NoSuchApp(appid.Absolute(msg.Id), msg.Pod))
		return
	}
	h := m.historyOf(a)
	found := &pb.VersionsFound{Versions: h.Versions, Images: map[string]*pb.Images{}, Failed: h.Failed, DeletedAt: h.DeletedAt, Authors: maps.Clone(a.record.GetAuthors())}
	for version, names := range h.Images { // any order: the result is a map
		found.Images[version] = &pb.Images{Names: names}
	}
	s.Reply(found)
}

func (m *Marathon) historyOf(a *app) operation.History {
	h := operation.History{Failed: slices.Clone(a.record.GetFailed()), Crashed: a.record.Crashed, Images: map[string][]string{}}
	for _, def := range slices.Backward(a.record.GetVersions()) {
		if definition.Absent(def) {
			h.DeletedAt = cmp.Or(h.DeletedAt, def.GetVersion())
			continue
		}
		h.Versions = append(h.Versions, def)
		if names := m.imagesOf(def); names != nil {
			h.Images[def.GetVersion()] = names
		}
	}
	return h
}

// count increments a counter. The name is that of the metric in Marathon without its prefix.
func (m *Marathon) count(name string) { m.counts[name]++ }

func (m *Marathon) countUpdate(state mesos.TaskState) {
	name := strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(state.String(), "TASK_")), "_", "-")
	m.count("mesos.task-updates." + name + ".counter")
}

func (m *Marathon) countOperation(kind mesos.Offer_Operation_Type) {
	m.count("mesos.offer-operations." + strings.ReplaceAll(strings.ToLower(kind.String()), "_", "-") + ".counter")
}

// findMetrics returns the current numbers of apps and tasks, and all counters.
func (m *Marathon) findMetrics(s *framework.Session) {
	var apps, pods, running, staged, healthy, unhealthy, killing, waiting int64
	for _, a := range m.apps {
		all := a.count()
		running += int64(all.running)
		staged += int64(all.staged)
		healthy += int64(all.healthy)
		unhealthy += int64(all.unhealthy)
		killing += int64(all.killing)
		waiting += int64(a.queue.missing)
		switch {
		case a.definition() == nil:
		case definition.IsPod(a.definition()):
			pods++
		default:
			apps++
		}
	}
	gauges := map[string]int64{
		"apps.active.gauge": apps, "pods.active.gauge": pods, "groups.active.gauge": int64(len(m.groups)), "deployments.active.gauge": int64(m.deployments.Len()),
		"instances.running.gauge": running, "instances.staged.gauge": staged, "instances.healthy.gauge": healthy, "instances.unhealthy.gauge": unhealthy,
		"instances.inflight-kills.gauge": killing, "instances.waiting.gauge": waiting,
	}
	m.volumeView().AddGauges(gauges)
	m.addScalingGauges(gauges)
	m.addRolloutGauges(gauges)
	s.Reply(&pb.MetricsFound{Gauges: gauges, Counters: maps.Clone(m.counts)})
}
