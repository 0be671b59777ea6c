package marathon

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// change contains the definitions of an app before and after a change; nil if it doesn't exist.
type change struct {
	id            string
	before, after *pb.App
	restart       bool
	asked         *pb.AppChange // nil if the definition doesn't come from a client
	at            string        // path of the app in the request
	// images are those of the app in the request, as NAME@DIGEST. otherImage means that the app gets another image, from
	// them or by a rollback, even if its definition stays the same. See image.go.
	images                  []string
	otherImage, keepsImages bool
	// isPlanned marks a dry run. removed contains the apps that the client of the dry run will remove.
	isPlanned bool
	removed   []string
	// resumes means that instances of an earlier configuration are replaced, even if the definition stays the same.
	resumes bool
}

// unchanged reports whether the requested definition equals the existing one. It then gets no new version and no
// deployment.
func (c change) unchanged() bool {
	return c.before != nil && c.after != nil && !c.restart && !c.resumes && !c.otherImage && c.before.GetInstances() == c.after.GetInstances() && sameDefinition(c.before, c.after)
}

// predecessors returns the apps that the client of a dry run may remove first. Commands up to 0.2.0 name them as accepted writers.
func (c change) predecessors() []string {
	if !c.isPlanned {
		return nil
	}
	return slices.Concat(c.asked.AcceptedWriters, c.removed)
}

// changeApps handles all client requests that change one or several apps. Each request starts one deployment.
func (m *Marathon) changeApps(s *framework.Session, msg *pb.ChangeApps) {
	changes, refused := m.changesOf(msg)
	switch {
	case refused != nil:
	case msg.DryRun:
		refused = m.check(formerClientProblems(changes), changes, m.groups, false)
	default:
		refused = m.admit(&problems{}, changes, m.groups, msg.Force)
	}
	switch {
	case refused != nil && msg.DryRun:
		s.Reply(refused)
	case refused != nil:
		m.refuseChange(s, groupOf(msg.Changes), refused)
	case msg.DryRun:
		m.replyWithPlan(s, changes, msg)
	default:
		m.sendChangeEvents(s, changes, msg.ClientIp, msg.Uri)
		m.deployAndReply(s, changes, groupOf(msg.Changes), msg.MinRunningTime)
	}
}

// changesOf determines the new definitions of all apps in a request.
func (m *Marathon) changesOf(msg *pb.ChangeApps) ([]change, *pb.Refused) {
	if refused := m.checkImages(msg); refused != nil {
		return nil, refused
	}
	var changes []change
	seen := map[string]bool{}
	for i, asked := range msg.Changes {
		c, refused := m.change(asked)
		switch {
		case refused != nil:
			return nil, refused
		case seen[c.id]:
			return nil, refuse(invalid, "The app %s is listed more than once in the request", c.id)
		case asked.Declared && !msg.DryRun && c.outdated():
			return nil, refuse(outdated, "%s was changed by somebody else since it was compared with the file; run `troupe plan` again", c.id)
		}
		if len(msg.Changes) > 1 {
			c.at = fmt.Sprintf("(%d)", i)
		}
		if msg.DryRun {
			c.removed, c.isPlanned = msg.Remove, true
		}
		seen[c.id] = true
		changes = append(changes, m.withImages(c, msg))
	}
	return changes, nil
}

// groupOf returns the group that a change of apps belongs to: the group of a single app, or the root for several.
func groupOf(changes []*pb.AppChange) string {
	if len(changes) != 1 {
		return "/"
	}
	return appid.Parent(appid.Absolute(changes[0].GetApp().GetId()))
}

// refuseChange rejects a change of a group or of apps in it.
func (m *Marathon) refuseChange(s *framework.Session, group string, refused *pb.Refused) {
	s.Reply(refused)
	reason := refused.Message
	for _, problem := range refused.Details {
		reason += ". " + problem.Path + ": " + strings.Join(problem.Errors, ", ")
	}
	m.sendEvent(s, "group_change_failed", &pb.Event{GroupId: &group, Version: new(timestamp(s)), Reason: &reason})
}

// admit returns an error if the changes are invalid or currently not possible.
func (m *Marathon) admit(p *problems, changes []change, groups map[string]*pb.GroupRecord, force bool) *pb.Refused {
	for _, c := range changes {
		if refused := m.requireFor(rights.Deployer, c.id); refused != nil {
			return refused
		}
	}
	if refused := m.check(p, changes, groups, force); refused != nil {
		return refused
	}
	if refused := m.authorizePrerequisites(changes, groups); refused != nil {
		return refused
	}
	if refused := m.requireMaster(changes); refused != nil {
		return refused
	}
	if refused := m.locked(changes); refused != nil && !force {
		return refused
	}
	return m.authorizeDismissal(m.deploymentsOf(changes), changes)
}

// sendChangeEvents sends events about requested changes.
func (m *Marathon) sendChangeEvents(s *framework.Session, changes []change, clientIP, uri string) {
	for _, c := range changes {
		switch {
		case !isPod(c.after) && !isPod(c.before):
			if c.after != nil {
				m.sendEvent(s, "api_post_event", &pb.Event{ClientIp: &clientIP, Uri: &uri, AppDefinition: c.after})
			}
		case c.before == nil:
			m.sendEvent(s, "pod_created_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		case c.after == nil:
			m.sendEvent(s, "pod_deleted_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		default:
			m.sendEvent(s, "pod_updated_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		}
	}
}

// deployAndReply deploys the changes of a group and answers when they are durable.
func (m *Marathon) deployAndReply(s *framework.Session, changes []change, group string, minRunning *durationpb.Duration) {
	deployment := m.deploy(s, changes, group, minRunning)
	answer := &pb.AppsChanged{
		DeploymentId: deployment.GetId(), Version: deployment.GetVersion(), Created: len(changes) > 0 && changes[0].before == nil,
	}
	for _, c := range changes {
		if c.after != nil {
			answer.Apps = append(answer.Apps, m.status(m.apps.Get(c.id), true))
		}
	}
	m.journal.Answer(s, answer)
}

// change determines the new definition of an app.
func (m *Marathon) change(asked *pb.AppChange) (change, *pb.Refused) {
	c := change{id: appid.Absolute(asked.GetApp().GetId()), asked: asked}
	if refused := m.checkName(c.id); refused != nil {
		return c, refused
	}
	c.before = m.apps.Get(c.id).definition()
	pod := isPod(asked.App)
	switch kind := map[bool]string{true: "A pod", false: "An app"}[isPod(c.before)]; {
	case c.before != nil && (asked.Kind == pb.AppChange_CREATE || asked.Kind == pb.AppChange_PUT && isPod(c.before) != pod):
		return c, refuse(conflict, "%s with id [%s] already exists.", kind, c.id)
	case asked.Kind == pb.AppChange_CREATE || asked.Kind == pb.AppChange_PUT || asked.Kind == pb.AppChange_RESTORE:
	case c.before == nil || isPod(c.before) != pod:
		return c, noSuch(c.id, pod)
	}
	switch asked.Kind {
	case pb.AppChange_DELETE:
		return c, nil
	case pb.AppChange_RESTORE:
		c.after = proto.CloneOf(asked.App)
		return c, nil
	case pb.AppChange_RESTART:
		c.after, c.restart = proto.CloneOf(c.before), true
		return c, nil
	}
	if version := asked.GetApp().GetVersion(); version != "" && asked.Kind != pb.AppChange_CREATE {
		if slices.ContainsFunc(asked.Fields, func(field string) bool { return field != "id" && field != "version" }) {
			p := &problems{}
			p.add("/version", "The 'version' field may only be combined with the 'id' field: it restores that older version of the app")
			return c, p.refusal()
		}
		if c.before == nil {
			return c, noSuch(c.id, pod)
		}
		old := m.apps.Get(c.id).at(version)
		if old == nil {
			return c, refuse(notFound, "App '%s' does not exist in version %s", c.id, version)
		}
		c.after = proto.CloneOf(old)
		return c, nil
	}
	c.after = m.define(c, asked, m.newRole(c.id, m.groups))
	if asked.Declared && c.before != nil {
		setInstances(c.after, c.declaredInstances())
		keepResourceRules(c.before, c.after)
		c.resumes = m.hasInterruptedUpdate(m.apps.Get(c.id))
	}
	if !asked.Declared && !asked.Whole && !slices.ContainsFunc(asked.Fields, func(field string) bool { return field != "id" && field != "instances" }) {
		c = m.stoppingRunningVersion(c)
	}
	return c, nil
}

// define completes a client's definition. The given role is the default.
func (m *Marathon) define(c change, asked *pb.AppChange, role string) *pb.App {
	if c.before != nil && c.before.GetRules() != presentRules {
		if same := m.config.define(c, asked, role, c.before.GetRules()); equalDefinitions(c.before, same) {
			return same
		}
	}
	return m.config.define(c, asked, role, presentRules)
}

// define completes a definition by a version of the rules; see App.rules.
func (c Config) define(of change, asked *pb.AppChange, role string, rules int32) *pb.App {
	if isPod(asked.App) {
		pod := proto.CloneOf(asked.App.Pod)
		if slices.ContainsFunc(pod.Volumes, func(v *pb.PodVolume) bool { return v.Persistent != nil && v.Persistent.Name == nil }) {
			role = volumeRole(role)
		}
		orDefault(&pod.Role, role)
		return c.podAsApp(of.id, pod, of.before, rules)
	}
	var after *pb.App
	if rules == 0 {
		after = c.defineLegacy(of.before, asked)
	} else {
		after = c.normalize(of.before, asked, rules)
	}
	// A pointer to the requested ID would keep the entire request in memory.
	after.Id, after.Version, after.VersionInfo = new(of.id), nil, nil
	// Marathon's web UI sends an empty role if the field is not filled in.
	if after.GetRole() == "" {
		if resident(after) {
			role = volumeRole(role)
		}
		after.Role = &role
	}
	for i, dependency := range after.Dependencies {
		after.Dependencies[i] = appid.Under(appid.Parent(of.id), dependency)
	}
	return after
}

// equalDefinitions reports whether the requested definition equals the existing one. Service ports that are not
// specified keep their values.
func equalDefinitions(before, after *pb.App) bool {
	return sameConfiguration(before, withServicePorts(after, before))
}

// withServicePorts returns a copy of a definition in which unspecified service ports have their earlier values.
func withServicePorts(after, before *pb.App) *pb.App {
	after = proto.CloneOf(after)
	had := servicePortsOf(before)
	for i, port := range servicePortsOf(after) {
		if *port == 0 && i < len(had) {
			*port = *had[i]
		}
	}
	return after
}

// check returns an error if definitions are invalid or conflict with other apps.
func (m *Marathon) check(p *problems, changes []change, groups map[string]*pb.GroupRecord, force bool) *pb.Refused {
	for _, c := range changes {
		adjustMembers(c)
		adjustAnonymousVolumes(c.after)
	}
	if refused := m.checkLimits(changes, groups); refused != nil {
		return refused
	}
	ports, created := m.servicePorts(changes), map[string]bool{}
	had := len(m.apps)
	count := had
	for _, c := range changes {
		if created[c.id] = c.before == nil && c.after != nil; created[c.id] {
			count++
		}
	}
	if most := m.config.MaxApps; most > 0 && count > most && count > had {
		return refuse(forbidden, "This would create %d apps, but --max_apps allows %d", count, most)
	}
	for _, c := range changes {
		if c.after == nil {
			continue
		}
		p.at = c.at
		checkRequestedInstances(p, c)
		keepComputedNumbers(c)
		validateRequest(p, c.asked)
		m.config.validate(p, c.after)
		m.checkRole(p, c, groups, force)
		checkVolumes(p, c)
		for _, after := range taskDefinitions(c.after) {
			m.checkNamedVolumes(p, c, after)
		}
		m.checkMembers(p, c)
		if c.before == nil {
			m.checkPlace(p, c, created)
		}
		if !m.assignPorts(c, ports) {
			return refuse(invalid, "All service ports from %d to %d are in use; --local_port_max can extend the range", m.config.FirstPort, m.config.LastPort)
		}
		m.confine(p, c)
		version.App.Check(m.versions, c.before, c.after, func(place string, err error) { p.add(place, "%v", err) })
		m.checkService(p, c)
		if refused := m.admitTasks(p, c); refused != nil {
			return refused
		}
	}
	m.checkClaims(p, changes)
	m.checkExclusive(p, changes)
	m.checkWriters(p, changes)
	m.checkSingleWriters(p, changes)
	m.checkMemberNames(p, changes)
	m.checkDomains(p, changes)
	p.at = ""
	checkSuccessors(p, changes)
	m.checkDependencies(p, changes, groups)
	return p.refusal()
}

// checkPlace rejects an app whose ID is a group, and an app below another app.
func (m *Marathon) checkPlace(p *problems, c change, created map[string]bool) {
	complain := func(other string) {
		p.add("/id", "The app %s conflicts with the app %s: one of them would have to be a group", c.id, other)
	}
	for group := appid.Parent(c.id); group != "/"; group = appid.Parent(group) {
		if m.apps.Get(group).definition() != nil || created[group] {
			complain(group)
		}
	}
	for below := range m.apps.Below(c.id) {
		if below.definition() == nil {
			continue
		}
		complain(below.id())
		break // This is one error, regardless of the number of apps.
	}
	checkLength(p, c.id, c.after)
}
