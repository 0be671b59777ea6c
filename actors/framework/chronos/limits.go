package chronos

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/rights"
)

// This file refuses requests with which users other than the admins of / would exhaust the memory or the log of the masters.
// Package confine contains the limits of groups.

const (
	// maxRuns limits the waiting and active runs of a job to which such a user can add one.
	maxRuns = 100
	// maxArguments is the length of the arguments of a manual run.
	maxArguments = 8 << 10

	unprocessable = 422
)

func overLimit(job string, err error) *pb.Refused {
	if err == nil {
		return nil
	}
	return &pb.Refused{Status: unprocessable, Message: fmt.Sprintf("job '%s': %v", job, err)}
}

// checkLimits refuses a complete definition that exceeds a limit. existing is nil for a new job.
func (c *Chronos) checkLimits(job *pb.Job, existing *job) *pb.Refused {
	var before *pb.Job
	if existing != nil {
		before = existing.record.Job
	}
	limited := c.rights().Confines(job.Group())
	if !limited && !job.GetConfined() && (job.Confined != nil || !before.GetConfined()) || before != nil && onlyPauses(before, job) {
		return nil
	}
	size := confine.Size(definitionOf(job))
	if err := confine.CheckSize(size); err != nil {
		return overLimit(job.Name, err)
	}
	for _, share := range c.rights().Shares(rights.Deployer, job.Group()) {
		growth := confine.Usage{confine.Jobs: 1, confine.DefinitionBytes: int64(size)}
		if existing != nil && share.Contains(existing.measured().group) {
			growth = confine.Usage{confine.DefinitionBytes: int64(size - existing.measured().size)}
		}
		if err := c.usageOf(share).Check(share, growth); err != nil {
			return overLimit(job.Name, err)
		}
	}
	return nil
}

// onlyPauses reports whether a change at most disables or enables a job.
func onlyPauses(before, after *pb.Job) bool {
	before, after = definitionOf(before), definitionOf(after)
	if after.Disabled = before.Disabled; after.Confined == nil {
		after.Confined = before.Confined
	}
	return proto.Equal(before, after)
}

// checkManualRun refuses another run of a job if it exceeds a limit.
func (c *Chronos) checkManualRun(j *job, arguments string) *pb.Refused {
	for _, share := range c.rights().Shares(rights.Deployer, j.measured().group) {
		err := c.usageOf(share).Check(share, confine.Usage{confine.DefinitionBytes: int64(len(arguments))})
		switch {
		case len(arguments) > maxArguments:
			err = fmt.Errorf("the arguments have %d bytes, over the limit of %d", len(arguments), maxArguments)
		case len(j.record.Wishes)+len(j.record.Runs) >= maxRuns:
			err = fmt.Errorf("%d runs are waiting or active, which is the limit; wait until some have ended", maxRuns)
		}
		if err != nil {
			return overLimit(j.name(), err)
		}
	}
	return nil
}

func (c *Chronos) usageOf(share rights.Share) (usage confine.Usage) {
	for _, j := range c.jobs { // any order: the result is a sum
		if !share.Contains(j.measured().group) {
			continue
		}
		size := j.measured().size
		for _, wish := range j.record.Wishes {
			size += len(wish.Arguments)
		}
		for _, run := range slices.Concat(j.record.Runs, j.record.Past) {
			size += len(run.GetWish().GetArguments())
		}
		usage.Add(confine.Usage{confine.Jobs: 1, confine.DefinitionBytes: int64(size)}, 1)
	}
	return usage
}

// measurement caches what the limits need of a definition, because each request reads all jobs.
type measurement struct {
	of    *pb.Job
	group string
	size  int
}

func (j *job) measured() measurement {
	if definition := j.record.Job; j.measurement.of != definition {
		j.measurement = measurement{definition, definition.Group(), confine.Size(definitionOf(definition))}
	}
	return j.measurement
}
