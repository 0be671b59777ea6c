package chronos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// A confined job runs in the role of its top-level group if that role has a quota. All other jobs run in Config.Role.

// quotaOf returns the quota that applies to a job; nil if it runs in Config.Role.
func (c *Chronos) quotaOf(job *pb.Job) *local.RoleQuota {
	if !job.GetConfined() {
		return nil
	}
	top, _, _ := strings.Cut(job.Group()[1:], "/")
	return c.quota(top)
}

func (c *Chronos) quota(role string) *local.RoleQuota {
	return ordered.First(c.versions.GetQuotas(), func(quota *local.RoleQuota) bool { return quota.Role == role })
}

func (c *Chronos) roleOf(job *pb.Job) string { return cmp.Or(c.quotaOf(job).GetRole(), c.config.Role) }

// roomsInRole returns the offers for the role of a job.
func (c *Chronos) roomsInRole(job *pb.Job, rooms []*room) []*room {
	role := c.roleOf(job)
	isOther := func(room *room) bool { return c.offeredRole(room.offer) != role }
	if !slices.ContainsFunc(rooms, isOther) {
		return rooms
	}
	return slices.DeleteFunc(slices.Clone(rooms), isOther)
}

func (c *Chronos) offeredRole(offer *mesos.Offer) string {
	return cmp.Or(offer.GetAllocationInfo().GetRole(), c.config.Role)
}

// reviewRoles subscribes to the roles of waiting jobs. A role stays while it has a quota, because the master stores each change.
func (c *Chronos) reviewRoles(s *framework.Session) {
	if !c.rolesLost && (!c.more && !c.suppressed || len(c.versions.GetQuotas())+len(c.groupRoles) == 0) {
		return
	}
	roles := slices.Clone(c.groupRoles)
	for name := range c.waiting.All() {
		if role := c.roleOf(c.jobs[name].record.Job); role != c.config.Role && !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	roles = slices.DeleteFunc(roles, func(role string) bool { return c.quota(role) == nil || c.quota(role).Refusal != "" })
	if c.rolesLost || !slices.Equal(roles, c.groupRoles) {
		c.groupRoles, c.rolesLost, c.suppressed = roles, false, false
		s.TakePart(append([]string{c.config.Role}, roles...), nil)
	}
}

// quotaTrouble reports a job that can never run in the role of its group, also before it is due.
func (c *Chronos) quotaTrouble(job *pb.Job) *trouble.Trouble {
	quota := c.quotaOf(job)
	if quota == nil || job.Disabled {
		return nil
	}
	report := func(format string, args ...any) *trouble.Trouble {
		return &trouble.Trouble{
			Kind: "job_quota", Severity: trouble.Severity_WARNING, Reason: fmt.Sprintf(format, args...), Step: reason.Do(reason.ListQuotas),
			Text: "job " + job.Name + " can't run: " + fmt.Sprintf(format, args...),
		}
	}
	if quota.Refusal != "" {
		return report("its group has a quota, but Chronos may not use the role %s (%s); allow it in the ACLs", quota.Role, quota.Refusal)
	}
	for _, need := range []*mesos.Resource{scalar("cpus", job.Cpus), scalar("mem", job.Mem), scalar("disk", job.Disk)} {
		if limit := quota.Limits[need.GetName()]; limit != nil && need.Scalar.GetValue() > limit.GetValue() {
			return report("it requests %s:%v, and the quota of role %s has a limit of %v; request less, or raise the limit",
				need.GetName(), need.Scalar.GetValue(), quota.Role, limit.GetValue())
		}
	}
	return nil
}
