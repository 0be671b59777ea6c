package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// changeApps handles all client requests that change one or several apps. Each request starts one deployment.
func (m *Marathon) changeApps(s *framework.Session, msg *pb.ChangeApps) {
	changes, refused := m.changesOf(msg)
	switch {
	case refused != nil:
	case msg.DryRun:
		if refused = checkPlanCommand(changes); refused == nil {
			refused = m.check(&refusal.Problems{}, changes, m.groups, false)
		}
	default:
		if refused = m.admit(&refusal.Problems{}, changes, m.groups, msg.Force); refused == nil {
			refused = m.refuseUnaccepted(s, msg.Acceptance, changes)
		}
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
func (m *Marathon) changesOf(msg *pb.ChangeApps) ([]definition.Change, *pb.Refused) {
	if refused := m.checkImages(msg); refused != nil {
		return nil, refused
	}
	var changes []definition.Change
	seen := map[string]bool{}
	for i, asked := range msg.Changes {
		c, refused := m.change(asked)
		switch {
		case refused != nil:
			return nil, refused
		case seen[c.ID]:
			return nil, refusal.Invalid("The app %s is listed more than once in the request", c.ID)
		case asked.Declared && !msg.DryRun && c.Outdated():
			return nil, refusal.Outdated("%s has been modified since it was compared with the file; run `troupe plan` again", c.ID)
		}
		if len(msg.Changes) > 1 {
			c.At = fmt.Sprintf("(%d)", i)
		}
		if msg.DryRun {
			c.Removed, c.IsPlanned = msg.Remove, true
		}
		if refused := checkCommand(c); refused != nil {
			return nil, refused
		}
		seen[c.ID] = true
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
func (m *Marathon) admit(p *refusal.Problems, changes []definition.Change, groups map[string]*pb.GroupRecord, force bool) *pb.Refused {
	for _, c := range changes {
		if refused := m.requireFor(rights.Deployer, c.ID); refused != nil {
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
func (m *Marathon) sendChangeEvents(s *framework.Session, changes []definition.Change, clientIP, uri string) {
	for _, c := range changes {
		switch {
		case !definition.IsPod(c.After) && !definition.IsPod(c.Before):
			if c.After != nil {
				m.sendEvent(s, "api_post_event", &pb.Event{ClientIp: &clientIP, Uri: &uri, AppDefinition: c.After})
			}
		case c.Before == nil:
			m.sendEvent(s, "pod_created_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		case c.After == nil:
			m.sendEvent(s, "pod_deleted_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		default:
			m.sendEvent(s, "pod_updated_event", &pb.Event{ClientIp: &clientIP, Uri: &uri})
		}
	}
}

// deployAndReply deploys the changes of a group and answers when they are durable. It returns the ID of the deployment.
func (m *Marathon) deployAndReply(s *framework.Session, changes []definition.Change, group string, minRunning *durationpb.Duration) string {
	deployment := m.deploy(s, changes, group, minRunning)
	answer := &pb.AppsChanged{
		DeploymentId: deployment.GetId(), Version: deployment.GetVersion(), Created: len(changes) > 0 && changes[0].Before == nil,
	}
	for _, c := range changes {
		if c.After != nil {
			answer.Apps = append(answer.Apps, m.status(m.apps.Get(c.ID), true))
		}
	}
	m.journal.Answer(s, answer)
	return answer.DeploymentId
}

// change determines the new definition of an app.
func (m *Marathon) change(asked *pb.AppChange) (definition.Change, *pb.Refused) {
	c := definition.Change{ID: appid.Absolute(asked.GetApp().GetId()), Asked: asked, ByOperation: asked.Declared}
	if refused := m.checkName(c.ID); refused != nil {
		return c, refused
	}
	c.Before = m.apps.Get(c.ID).definition()
	pod := definition.IsPod(asked.App)
	if asked.BaseVersion != "" && (c.Before == nil || definition.IsPod(c.Before) == pod) {
		return m.edit(c)
	}
	switch kind := map[bool]string{true: "A pod", false: "An app"}[definition.IsPod(c.Before)]; {
	case c.Before != nil && (asked.Kind == pb.AppChange_CREATE || asked.Kind == pb.AppChange_PUT && definition.IsPod(c.Before) != pod):
		return c, refusal.Conflict("%s with id [%s] already exists.", kind, c.ID)
	case asked.Kind == pb.AppChange_CREATE || asked.Kind == pb.AppChange_PUT || asked.Kind == pb.AppChange_RESTORE:
	case c.Before == nil || definition.IsPod(c.Before) != pod:
		return c, refusal.NoSuchApp(c.ID, pod)
	}
	switch asked.Kind {
	case pb.AppChange_DELETE:
		return c, nil
	case pb.AppChange_RESTORE:
		c.After = proto.CloneOf(asked.App)
		return c, nil
	case pb.AppChange_RESTART:
		c.After, c.Restart = proto.CloneOf(c.Before), true
		return c, nil
	}
	if version := asked.GetApp().GetVersion(); version != "" && asked.Kind != pb.AppChange_CREATE {
		if slices.ContainsFunc(asked.Fields, func(field string) bool { return field != "id" && field != "version" }) {
			p := &refusal.Problems{}
			p.Add("/version", "The 'version' field may only be combined with the 'id' field: it restores that older version of the app")
			return c, p.Refusal()
		}
		if c.Before == nil {
			return c, refusal.NoSuchApp(c.ID, pod)
		}
		old := m.apps.Get(c.ID).at(version)
		if old == nil {
			return c, refusal.NotFound("App '%s' does not exist in version %s", c.ID, version)
		}
		c.After = proto.CloneOf(old)
		return c, nil
	}
	return m.define(c, m.newRole(c.ID, m.groups)), nil
}

// define completes the definition in a request. role is the default. A definition that doesn't run yet is no unchanged one.
func (m *Marathon) define(c definition.Change, role string) definition.Change {
	c.After = m.settingsForChanges().Complete(c, c.Asked, role)
	if c.Before == nil {
		return c
	}
	if !c.Defines() {
		return m.stoppingRunningVersion(c)
	}
	if c.Asked.Declared {
		definition.SetInstances(c.After, c.DeclaredInstances())
	}
	c.Resumes = m.hasInterruptedUpdate(m.apps.Get(c.ID))
	return c
}

// check returns an error if definitions are invalid or conflict with other apps.
func (m *Marathon) check(p *refusal.Problems, changes []definition.Change, groups map[string]*pb.GroupRecord, force bool) *pb.Refused {
	for _, c := range changes {
		definition.AdjustMembers(c)
		definition.AdjustAnonymousVolumes(c.After)
	}
	if refused := cmp.Or(m.checkLimits(changes, groups), m.checkWrite(changes)); refused != nil {
		return refused
	}
	ports, created := m.servicePorts(changes), map[string]bool{}
	had := len(m.apps)
	count := had
	for _, c := range changes {
		if created[c.ID] = c.Before == nil && c.After != nil; created[c.ID] {
			count++
		}
	}
	if most := m.config.MaxApps; most > 0 && count > most && count > had {
		return refusal.Forbidden("This would create %d apps, but --max_apps allows %d", count, most)
	}
	for _, c := range changes {
		if c.After == nil {
			continue
		}
		p.At = c.At
		definition.CheckRequestedInstances(p, c)
		m.keepComputedNumbers(c)
		definition.ValidateRequest(p, c.Asked)
		m.settings.Validate(p, c.After)
		m.checkRole(p, c, groups, force)
		definition.CheckVolumes(p, c)
		for _, after := range definition.ForTasks(c.After) {
			m.volumeView().CheckNamedVolumes(p, c, after)
		}
		m.checkMembers(p, c)
		if c.Before == nil {
			m.checkPlace(p, c, created)
		}
		if !m.assignPorts(c, ports) {
			return refusal.Invalid("All service ports from %d to %d are in use; --local_port_max can extend the range", m.config.FirstPort, m.config.LastPort)
		}
		m.confine(p, c)
		version.App.Check(m.versions, c.Before, c.After, func(place string, err error) { p.Add(place, "%v", err) })
		definition.CheckService(p, c)
		if refused := m.admitTasks(p, c); refused != nil {
			return refused
		}
	}
	m.checkClaims(p, changes)
	m.checkExclusive(p, changes)
	m.volumeView().CheckWriters(p, changes)
	m.volumeView().CheckSingleWriters(p, changes)
	m.checkMemberNames(p, changes)
	m.checkDomains(p, changes)
	m.checkPortConflicts(p, changes)
	p.At = ""
	checkSuccessors(p, changes)
	m.checkDependencies(p, changes, groups)
	return p.Refusal()
}

// checkPlace rejects an app whose ID is a group, and an app below another app.
func (m *Marathon) checkPlace(p *refusal.Problems, c definition.Change, created map[string]bool) {
	complain := func(other string) {
		p.Add("/id", "The app %s conflicts with the app %s: one of them would have to be a group", c.ID, other)
	}
	for group := appid.Parent(c.ID); group != "/"; group = appid.Parent(group) {
		if m.apps.Get(group).definition() != nil || created[group] {
			complain(group)
		}
	}
	for below := range m.apps.Below(c.ID) {
		if below.definition() == nil {
			continue
		}
		complain(below.id())
		break // This is one error, regardless of the number of apps.
	}
	definition.CheckLength(p, c.ID, c.After)
}
