package snapshotjobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// These limits apply to a restic that keeps making progress. An interrupted backup keeps most of what it has uploaded.
const (
	shortTimeout = 10 * time.Minute
	longTimeout  = 24 * time.Hour
)

// execute does the work of a job. renew confirms that the job still has its lease, so no prune can have run since its start.
func (w *Worker) execute(ctx context.Context, order *snapshots.Order, began time.Time, renew func() error) *snapshots.JobFinished {
	job, result, timeout := order.Job, &snapshots.JobFinished{}, shortTimeout
	switch job.Kind {
	case snapshots.Job_SAVE_VOLUMES, snapshots.Job_PRUNE, snapshots.Job_CHECK:
		timeout = longTimeout
	}
	if len(order.Images) > 0 {
		timeout = longTimeout
	}
	if job.Kind != snapshots.Job_RESTORE && job.Kind != snapshots.Job_VERIFY { // Its client decides how long it waits.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("restic hasn't finished within %v", timeout))
		defer cancel()
	}
	repository := restic.Repository{Target: order.Target, Cache: w.Cache, Background: timeout == longTimeout}
	mark := func(one *snapshots.Snapshot) error {
		one.DurationSeconds = time.Since(began).Seconds()
		err := renew()
		if err == nil {
			err = repository.Mark(ctx, one)
		}
		if err == nil {
			result.Snapshots = append(result.Snapshots, one)
		}
		return err
	}
	var err error
	switch job.Kind {
	case snapshots.Job_LIST:
		result.Snapshots, result.Incomplete, err = repository.List(ctx)
	case snapshots.Job_SAVE_VOLUMES:
		err = w.saveVolumes(ctx, repository, job, began)
		if err == nil {
			err = verifyNew(ctx, repository, job)
		}
		for i := 0; err == nil && i < len(job.Snapshots); i++ {
			if err := mark(job.Snapshots[i]); err != nil {
				result.Failures = append(result.Failures, &snapshots.Failure{Volume: job.Snapshots[i].Volume, Error: strings.ToValidUTF8(err.Error(), "?")})
				result.UnusedData = result.UnusedData || restic.LeftUnusedData(err)
			}
		}
	case snapshots.Job_SAVE_STATE:
		var missing error
		if missing, err = w.saveState(ctx, repository, order); err == nil {
			err = verifyNew(ctx, repository, job)
		}
		if err == nil {
			err = cmp.Or(mark(job.Snapshots[0]), missing)
		}
	case snapshots.Job_RESTORE:
		one := job.Snapshots[0]
		write := func(directory string) error { return repository.Restore(ctx, one, directory) }
		if one.Path != "" {
			err = volume.FillFolder(job.Folder, one.Folder, one.Bytes, write)
		} else {
			err = w.Volumes.Fill(ctx, job.PersistenceId, one.Folder, one.Bytes, one.Hostnames, write)
		}
	case snapshots.Job_VERIFY:
		if err = w.Volumes.CheckReplacement(ctx, job.PersistenceId, job.Snapshots[0].Bytes); err == nil {
			err = repository.Verify(ctx, job.Snapshots[0])
		}
	case snapshots.Job_DELETE:
		err = repository.Delete(ctx, job.Snapshots)
	case snapshots.Job_PRUNE:
		err = repository.Prune(ctx, job.Snapshots, job.Owner)
	case snapshots.Job_CHECK:
		err = repository.Check(ctx, job.Part, job.Parts)
	case snapshots.Job_WRITE_PROBE:
		err = repository.WriteProbe(ctx, job.Snapshots[0].Key)
	case snapshots.Job_READ_PROBE:
		err = repository.ReadProbe(ctx, job.Snapshots[0].Key)
	case snapshots.Job_MEASURE:
		var sizes map[string]int64
		sizes, err = w.Volumes.Sizes(ctx)
		for id, bytes := range sizes {
			result.Sizes = append(result.Sizes, &snapshots.VolumeSize{PersistenceId: id, Bytes: bytes})
		}
	default:
		err = fmt.Errorf("unknown kind of job %d; upgrade the agent", job.Kind)
	}
	if err != nil {
		result.Error, result.Damaged, result.UnusedData = err.Error(), errors.Is(err, restic.ErrDamaged), restic.LeftUnusedData(err)
	}
	return result
}

// verifyNew reads the saved snapshots if the repository may be damaged, because restic doesn't store data again that it believes to have.
func verifyNew(ctx context.Context, repository restic.Repository, job *snapshots.Job) error {
	for i := 0; job.Verify && i < len(job.Snapshots); i++ {
		if err := repository.Verify(ctx, job.Snapshots[i]); err != nil {
			return fmt.Errorf("the new snapshot can't be read back, and `troupe trouble` says what to do: %w", err)
		}
	}
	return nil
}

// saveVolumes stores the volumes of a job as they were at one moment. They belong together, so it fails if one of them does.
func (w *Worker) saveVolumes(ctx context.Context, repository restic.Repository, job *snapshots.Job, began time.Time) error {
	err := w.capture(ctx, job, func(ctx context.Context, moment *volume.Moment) error {
		for i, one := range job.Snapshots {
			parent, at := w.parents.of(one.Volume, moment.Volumes[i].Versions), moment.Time
			one.Live, one.LiveReason, one.Omitted = moment.Live, strings.ToValidUTF8(moment.LiveReason, "?"), nil
			for _, path := range moment.Volumes[i].Omitted {
				one.Omitted = append(one.Omitted, strings.ToValidUTF8(path, "?"))
			}
			for _, previous := range job.Previous {
				if one.Live && previous.Volume == one.Volume {
					parent.ID = previous.Id
				}
			}
			if err := repository.SaveFolder(ctx, one, moment.Volumes[i].Files, parent); err != nil {
				return err
			}
			if err := context.Cause(ctx); err != nil { // The copy is being abandoned.
				return err
			}
			w.parents.set(one.Volume, savedCopy{one.Id, moment.Volumes[i].Versions})
			if one.Live {
				at = time.Now()
			}
			// All times are those of the master's clock.
			one.Time += int64(max(0, at.Sub(began)).Round(time.Second).Seconds())
			one.PauseSeconds, one.Hostnames = moment.Pause.Seconds(), moment.Volumes[i].Hostnames
		}
		return nil
	})
	switch {
	case errors.Is(err, volume.ErrPause):
		return fmt.Errorf("%w; raise backup.maxPauseSeconds, use XFS or btrfs, or save a dump in a volume with backup.live", err)
	case errors.Is(err, volume.ErrSpace):
		return fmt.Errorf("%w; free some space, use XFS or btrfs, or save a dump in a volume with backup.live", err)
	}
	return err
}

// capture provides the files of a job's volumes or host paths.
func (w *Worker) capture(ctx context.Context, job *snapshots.Job, use func(context.Context, *volume.Moment) error) error {
	options := volume.CaptureOptions{Live: job.Snapshots[0].Live, MaxPause: time.Duration(job.MaxPauseSeconds) * time.Second}
	var ids, paths []string
	for _, one := range job.Snapshots {
		ids, paths = append(ids, one.PersistenceId), append(paths, one.Path)
	}
	if paths[0] == "" {
		return w.Volumes.Capture(ctx, ids, options, use)
	}
	request := volume.HostPaths{Paths: paths, Containers: job.Containers}
	for _, previous := range job.Previous {
		if previous.LiveReason != "" { // A copy that can't fit would fill the disk every night.
			request.ExpectedSize += previous.Bytes
		}
	}
	return w.Volumes.CapturePaths(ctx, request, options, use)
}
