package batch

import (
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file contains the queue's part of the rules for jobs on the hosts' file system. Masters and agents enforce the others.

// chooseUser gives such a job the user of the caller's grant. Admins of / choose any.
func chooseUser(who rights.Set, spec *pb.Job, principal string) *pb.Refused {
	if spec.Image != "" || who.Level("/") == rights.Admin {
		return nil
	}
	if spec.User = who.HostUser(spec.Group); spec.User == "" {
		return refuse(statusForbidden, "Not authorized: a job on the hosts' file system needs a Unix user, which only an admin of / can give you, with "+
			"`troupe access grant %s %s %s --user=NAME`; or use `troupe batch submit --image=IMAGE`", principal, who.Level(spec.Group), spec.Group)
	}
	return nil
}

// mayRestart keeps deployers from running a command as the user of someone else.
func (j *job) mayRestart(who rights.Set) bool {
	spec := j.spec()
	return spec.Image != "" || who.Level("/") == rights.Admin ||
		who.HasSubmitted(rights.Owner{User: spec.User, Group: spec.Group, Submitter: j.submission.Principal})
}

// lossTimeout returns how long an attempt waits for an unreachable agent. Two attempts must not write to the same files.
func (j *job) lossTimeout() time.Duration {
	if j.spec().Image == "" {
		return framework.HostTaskTimeout
	}
	return lossTimeout
}
