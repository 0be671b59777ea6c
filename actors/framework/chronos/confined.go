package chronos

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file contains the rules for confined jobs. Package confine lists the fields that they may use.

// confine decides whether the complete definition in a new record is confined, and checks it and its tasks. existing is nil for a new job.
func (c *Chronos) confine(r *pb.JobRecord, existing *job) *pb.Refused {
	job := r.Job
	var before, stored *pb.Job
	if existing != nil {
		before, stored = existing.record.Job, authorizedPart(existing.record)
	}
	requested, limited := job.Confined, c.rights().Confines(job.Group())
	confined := job.GetConfined() || requested == nil && before.GetConfined()
	isChanged := before == nil || !onlyPauses(before, job)
	r.AdminsOnly = job.IsComposeService() && !(limited && isChanged) && (existing == nil || existing.record.AdminsOnly)
	if r.AdminsOnly && requested == nil && isChanged { // The rule is that of Marathon for the other services.
		isDefault := before == nil && confine.IsDefault(c.versions, networkGroups(job) != nil)
		confined = (confined || isDefault) && needsNoPrivilege(job) && confine.Registry(job.Container.GetImage()) == nil
	}
	job.Confined = nil
	if !confined && limited && (before == nil || !proto.Equal(definitionOf(before), definitionOf(job))) {
		if confined = true; requested != nil {
			return refuse("job '%s': only an admin of / can apply a definition that is not confined", job.Name)
		}
	}
	var problems []string
	report := func(path string, err error) {
		if err != nil {
			problems = append(problems, path+": "+err.Error())
		}
	}
	if confined {
		job.Confined = new(true)
		confine.Fields(job, report)
	}
	confine.Labels(job, before, report)
	for _, violation := range violations(job, stored, c.rights()) {
		if violation.Forbidden {
			return &pb.Refused{Status: forbidden, Message: fmt.Sprintf("job '%s': %v", job.Name, violation)}
		}
		report(violation.Path, violation.Err)
	}
	if len(problems) > 0 {
		return refuse("job '%s': %s", job.Name, strings.Join(problems, ". "))
	}
	return nil
}

// needsNoPrivilege reports whether the job of a Compose service has nothing that confinement forbids.
func needsNoPrivilege(job *pb.Job) bool {
	job = definitionOf(job)
	job.Confined = new(true)
	isAllowed := job.IsComposeService() && confine.CheckSize(confine.Size(job)) == nil
	confine.Fields(job, func(string, error) { isAllowed = false })
	return isAllowed && len(violations(job, nil, nil)) == 0
}

// checkArguments refuses a deployer's arguments for an unconfined job, because they become part of its shell command.
func (c *Chronos) checkArguments(j *job, arguments string) *pb.Refused {
	if strings.TrimSpace(arguments) == "" || j.record.Job.GetConfined() || c.rights().Level("/") == rights.Admin {
		return nil
	}
	return &pb.Refused{Status: 403, Message: fmt.Sprintf("Not authorized: only an admin of / can pass arguments to job '%s', which is not confined", j.record.Job.Name)}
}
