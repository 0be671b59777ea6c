package marathon

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/version"
)

// This file admits the steps of operations, publishes them for other servers, and receives their results.

// maxStepBytes limits the steps in a request, which the masters store.
const maxStepBytes = 256 << 10

// groupSteps contains the steps that accompany the operations for a group. No run may start while the apps that it needs are stopping.
// The jobs resume even if an app fails, because the other apps run again.
var groupSteps = map[pb.StartOperation_Kind]struct {
	kind references.Step_Kind
	when pb.OperationStep_When
}{
	pb.StartOperation_STOP:    {references.Step_PAUSE_JOBS, pb.OperationStep_START},
	pb.StartOperation_DELETE:  {references.Step_DELETE_JOBS, pb.OperationStep_START},
	pb.StartOperation_START:   {references.Step_RESUME_JOBS, pb.OperationStep_SUCCESS},
	pb.StartOperation_RESTART: {references.Step_RESUME_JOBS, pb.OperationStep_SUCCESS},
}

// checkSteps returns why operations can't have steps.
func (m *Marathon) checkSteps() error {
	if !m.config.PublishReferences {
		return errors.New("operations can't have steps, because Marathon publishes no references")
	}
	return version.OperationSteps.Check(m.versions)
}

// stepsOf returns the steps of a request, without their IDs.
func (m *Marathon) stepsOf(msg *pb.StartOperation) (steps []*pb.OperationStep, refused *pb.Refused) {
	unsupported, size := m.checkSteps(), 0
	if unsupported != nil && len(msg.Steps) > 0 {
		return nil, refusal.Conflict("%v", unsupported)
	}
	for n, requested := range msg.Steps {
		asked := cmp.Or(requested.Step, &references.Step{})
		step := &references.Step{Kind: asked.Kind, Group: appid.Absolute(asked.Group), Subject: asked.Subject, Key: asked.Key}
		if err := completeStep(step); err != nil {
			return nil, refusal.Invalid("steps(%d): %v", n, err)
		}
		if refused := m.require(rights.Deployer, step.Group); refused != nil {
			return nil, refused
		}
		if size += 100 + proto.Size(step); size > maxStepBytes {
			return nil, refusal.Invalid("The steps exceed the limit of %d KB; change fewer jobs at once", maxStepBytes>>10)
		}
		admitted := &pb.OperationStep{Step: step, When: requested.When, Apps: requested.Apps, Dependencies: requested.Dependencies}
		steps = append(steps, admitted)
	}
	if jobs, hasJobs := groupSteps[msg.Kind]; hasJobs && msg.Group != "" && unsupported == nil {
		steps = append(steps, &pb.OperationStep{Step: &references.Step{Kind: jobs.kind, Group: appid.Absolute(msg.Group)}, When: jobs.when})
	}
	return steps, nil
}

// completeStep validates a step, and sets the group of a tag.
func completeStep(step *references.Step) error {
	switch name, err := images.Parse(step.Subject); {
	case references.Step_Kind_name[int32(step.Kind)] == "":
		return fmt.Errorf("unknown kind %d", step.Kind)
	case step.Kind == references.Step_CHANGE_JOB:
		return references.CheckStepKey(step.Group, step.Key)
	case step.Key != "":
		return errors.New("only the change of a job has a key")
	case step.Kind != references.Step_MOVE_TAG:
	case err != nil || name.Tag == "" || name.Digest == "":
		return errors.New("expected a pushed image of the form NAME:TAG@DIGEST in subject")
	default:
		step.Group, step.Subject = images.Group(name.Repository), name.String()
	}
	return nil
}

// nameSteps gives the steps of a new operation their IDs, and the permissions of its sender. Their results arrive in Revised.
func (m *Marathon) nameSteps(s *framework.Session, op *pb.Operation) {
	if len(op.Steps) == 0 {
		return
	}
	s.WatchRevisions()
	started := m.version(s)
	for n, one := range op.Steps {
		one.Step.Id, one.Step.ByAdmin = fmt.Sprintf("%s/%s/%05d", started, op.Id, n), m.rights().Level("/") == rights.Admin
	}
}

// referToSteps publishes the open steps of an operation. References reach the master before their change is stored, so a step becomes
// due there only if the operation is durable.
func (m *Marathon) referToSteps(op *pb.Operation, isDurable bool) {
	for _, one := range op.Steps {
		key, open := keyOperation+one.Step.Id, &references.Definition{Kind: images.Revision, Id: one.Step.Id}
		if operation.IsOpenStep(one) && one.Step.Kind != references.Step_SET_DEPENDENCIES {
			wasDue := slices.ContainsFunc(m.journal.References(key), func(d *references.Definition) bool { return d.Steps[0].Due })
			open.Steps = []*references.Step{proto.CloneOf(one.Step)}
			open.Steps[0].Due = wasDue || isDurable && operation.IsDue(one)
		}
		m.journal.Refer(key, one.Step.Group, open)
	}
}

// Revised implements framework.Revising. It ends the steps that have a result.
func (m *Marathon) Revised(s *framework.Session, projects []*references.Project, _ bool) {
	results := map[string]*references.StepResult{}
	for _, project := range projects {
		for _, step := range project.Steps {
			results[step.Id] = step.Result
		}
	}
	for op := range m.operations.open.Values() {
		hasResults := false
		for _, one := range op.Steps {
			if result := results[one.Step.Id]; result != nil && operation.IsDue(one) {
				operation.Finish(one, result)
				hasResults = true
			}
		}
		if hasResults {
			m.advanceOperation(s, op, true)
		}
	}
	m.settle(s)
}

// setDependencies changes a group, but none of its apps.
func (m *Marathon) setDependencies(s *framework.Session, group *pb.GroupChange) *pb.Refused {
	next := &regrouping{listed: map[string]bool{}}
	m.unfold(s, next, group, "/", "")
	refused := cmp.Or(m.authorizeRegrouping(next), m.admit(&next.problems, nil, m.regrouped(next), false))
	if refused == nil {
		m.keepGroup(next.groups[0])
	}
	return refused
}

// listDeleted returns a copy of a request of the kind DELETE, with the apps and pods of its group.
func (m *Marathon) listDeleted(msg *pb.StartOperation) (*pb.StartOperation, *pb.Refused) {
	msg = proto.CloneOf(msg)
	switch msg.Group = appid.Absolute(msg.Group); {
	case msg.Group == "/" || len(msg.Apps) > 0:
		return nil, refusal.Invalid("Expected the ID of a group other than /")
	case !m.hasGroup(msg.Group) && m.projectsIn(msg.Group) == nil:
		return nil, refusal.NotFound("Group '%s' does not exist", msg.Group)
	}
	deleted := &regrouping{gone: m.groupsIn(msg.Group, nil)}
	m.deleteGroupApps(deleted, msg.Group)
	for _, c := range deleted.changes {
		msg.Remove = append(msg.Remove, c.ID)
	}
	return msg, m.authorizeRegrouping(deleted)
}

// forgetGroup deletes the revisions and the settings of a group and its subgroups.
func (m *Marathon) forgetGroup(id string) {
	m.forgetProjects(id)
	for _, group := range m.groupsIn(id, nil) {
		delete(m.groups, group)
		m.journal.Forget(keyGroup + group)
	}
}
