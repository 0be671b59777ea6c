package chronos

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file takes the steps of Marathon's operations that change jobs. Their results aren't stored: a step is repeated only if Chronos
// restarts before the master has its result, and it then has the same effect.

var groupActions = map[references.Step_Kind]pb.ChangeGroup_Action{
	references.Step_PAUSE_JOBS: pb.ChangeGroup_PAUSE, references.Step_RESUME_JOBS: pb.ChangeGroup_RESUME,
	references.Step_DELETE_JOBS: pb.ChangeGroup_DELETE,
}

// takeSteps handles a report of the master.
func (c *Chronos) takeSteps(s *framework.Session, projects []*references.Project, complete bool) {
	var due []*references.Step
	reported, listed := map[string]bool{}, map[string]bool{}
	for _, project := range projects {
		reported[project.Group] = true
		for _, step := range project.Steps {
			if listed[step.Id] = true; step.Due && step.Result == nil {
				due = append(due, step)
			}
		}
	}
	for id, step := range c.taken.All() {
		if !listed[id] && (complete || reported[step.Group]) {
			c.taken.Delete(id)
			c.unreported.Delete(id)
		}
	}
	slices.SortFunc(due, func(a, b *references.Step) int { return cmp.Compare(a.Id, b.Id) })
	for _, step := range due {
		result := c.taken.Get(step.Id).GetResult()
		if result == nil {
			result = c.takeStep(s, step)
		}
		if result != nil {
			c.changed = true
			c.taken.Set(step.Id, step.WithResult(result))
			c.unreported.Set(step.Id, true)
		}
	}
}

// reportSteps ends a turn. The removal of a job is complete when its runs have ended or are unreachable, because an app may take over
// its volumes.
func (c *Chronos) reportSteps(s *framework.Session) {
	for id := range c.unreported.All() {
		step, isRunning := c.taken.Get(id), false
		for run := range c.doomed.Values() {
			fields := strings.Split(run.TaskId, ":") // See taskID.
			isRunning = isRunning || run.Unreachable == 0 && len(fields) > 3 && fields[3] == step.Subject
		}
		if !isRunning || c.jobs[step.Subject] != nil {
			c.unreported.Delete(id)
			s.ReportStep(step)
		}
	}
}

// preparedFor returns the record with the job of a step; nil if there is none.
func (c *Chronos) preparedFor(step *references.Step) *pb.RevisionRecord {
	for group := range c.revisions.All() {
		if r := c.revision(group, step.Key); r.GetForSteps() && step.Kind == references.Step_CHANGE_JOB {
			return r
		}
	}
	return nil
}

// takeStep returns nil for the step of another server.
func (c *Chronos) takeStep(s *framework.Session, step *references.Step) *references.StepResult {
	if r := c.preparedFor(step); r != nil {
		job := ordered.First(r.Jobs, func(job *pb.Job) bool { return job.Name == step.Subject })
		switch {
		case slices.Contains(r.Overridden, step.Subject):
			return &references.StepResult{Overridden: true}
		case job == nil && !slices.Contains(r.Remove, step.Subject):
			return &references.StepResult{Refusal: "the job was not prepared under this key"}
		}
		return &references.StepResult{Refusal: c.changePrepared(s, r, step.Subject, job).GetMessage()}
	}
	action, isForGroup := groupActions[step.Kind]
	if !isForGroup {
		return nil
	}
	if !step.ByAdmin {
		c.caller = &local.Caller{Rights: rights.Levels(map[string]rights.Level{step.Group: rights.Deployer})}
	}
	answer := c.changeGroup(s, &pb.ChangeGroup{Group: step.Group, Action: action})
	c.caller = nil
	refused, _ := answer.(*pb.Refused)
	changed, _ := answer.(*pb.GroupChanged)
	return &references.StepResult{Refusal: refused.GetMessage(), Jobs: changed.GetJobs(), Running: changed.GetRunning()}
}
