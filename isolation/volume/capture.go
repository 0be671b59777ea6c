package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/internal/freeze"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
)

// A capture is a temporary copy of volumes with the state that a power failure would have left. Their files are cloned or copied
// while the tasks run, and those that have changed once more while the tasks are paused; see mirror.go.

// Kinds of errors of Capture. All are also a namedvolume.ErrConflict.
var (
	// ErrPause means that the files can't be copied within the limit of the pause.
	ErrPause = conflict("the pause is too short")
	// ErrSpace means that the copy would leave less free space than the reserve.
	ErrSpace = conflict("the free space is too small")
	// ErrNoFiles means that there is nothing to save yet.
	ErrNoFiles = conflict("the volume has no files, because no task has used it yet")
)

// CaptureOptions are the settings of Capture.
type CaptureOptions struct {
	// Live provides the volumes' own folders, without a copy or a pause.
	Live bool
	// MaxPause limits the pause; 0: namedvolume.DefaultPause.
	MaxPause time.Duration
}

// Moment is the state of volumes at one time.
type Moment struct {
	Time time.Time
	// Pause is 0 if no task was paused.
	Pause   time.Duration
	Volumes []Captured
	// Live means that the files are provided in place. LiveReason is set if CaptureOptions.Live didn't ask for that.
	Live       bool
	LiveReason string
}

// Captured is a volume in a Moment.
type Captured struct {
	// ID is the persistence ID, or the path of the host.
	ID    string
	Label namedvolume.Label
	// Files is the directory with its files.
	Files string
	// Hostnames is the content of its file "hostnames"; nil if it has none.
	Hostnames []byte
	// Size is the sum of the sizes of its files; 0 with CaptureOptions.Live.
	Size int64
	// Versions is empty with CaptureOptions.Live.
	Versions Versions
	// Omitted contains the paths below a host path that are on other file systems.
	Omitted []string
}

// Capture calls use with the files that named volumes had at one moment, in the order of their persistence IDs in ids. It pauses the
// containers that use them, and removes the copy afterwards. The context of use ends if the free space falls below the reserve.
func (m *Mounts) Capture(ctx context.Context, ids []string, options CaptureOptions, use func(context.Context, *Moment) error) error {
	moment, err := m.findFiles(ctx, ids)
	if err != nil {
		return err
	}
	if moment.Live = options.Live; moment.Live {
		if err := use(ctx, moment); err != nil {
			return err
		}
		_, err := m.findFiles(ctx, ids) // A volume may have been deleted meanwhile.
		return err
	}
	return m.withCopy(ctx, func(ctx context.Context, directory string) error {
		return m.copyMoment(ctx, moment, directory, options.pauseLimit())
	}, func(ctx context.Context) error { return use(ctx, moment) })
}

func (o CaptureOptions) pauseLimit() time.Duration {
	return min(cmp.Or(o.MaxPause, namedvolume.DefaultPause), namedvolume.LongestPause)
}

// withCopy calls fill with a new directory, and then use. It watches the free space meanwhile, and removes the directory afterwards.
func (m *Mounts) withCopy(ctx context.Context, fill func(context.Context, string) error, use func(context.Context) error) error {
	if err := cmp.Or(os.MkdirAll(filepath.Dir(m.CopiesDir), 0o755), os.MkdirAll(m.CopiesDir, 0o700)); err != nil {
		return err
	}
	directory, err := os.MkdirTemp(m.CopiesDir, "")
	if err != nil {
		return err
	}
	defer removeCopies(directory) // The next start of the agent tries again.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go watchSpace(ctx, directory, cancel)
	err = fill(ctx, directory)
	if errors.Is(err, unix.ENOSPC) {
		return problem{ErrSpace, "the disk has no space for a copy of the volume"}
	}
	if err == nil {
		err = use(ctx)
	}
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, ErrSpace) {
		return cause
	}
	return err
}

// findFiles returns the volumes with their own folders.
func (m *Mounts) findFiles(ctx context.Context, ids []string) (*Moment, error) {
	moment := &Moment{}
	for _, id := range ids {
		directory, r, err := m.Find(ctx, id)
		if err != nil {
			return nil, err
		}
		label, isNamed := namedvolume.LabelOf(r)
		if !isNamed {
			return nil, inUseError{conflict("the volume is in use by a task, and has no name")}
		}
		record, errRecord := readRecord(directory, id)
		filled, errData := isFilled(directory)
		_, hostnames, errHostnames := readHostnames(directory)
		switch err := cmp.Or(errRecord, errData, errHostnames); {
		case err != nil:
			return nil, err
		case !filled && record != nil && !record.Used && !label.Restored:
			return nil, ErrNoFiles
		case !filled || wasEmptied(directory, false):
			return nil, errMissingFiles
		}
		moment.Volumes = append(moment.Volumes, Captured{ID: id, Label: label, Files: filepath.Join(directory, Data), Hostnames: hostnames})
	}
	moment.Time = time.Now()
	return moment, nil
}

// copyMoment replaces the folders of the volumes by copies in a directory.
func (m *Mounts) copyMoment(ctx context.Context, moment *Moment, directory string, limit time.Duration) (err error) {
	room := func(size int64) error { return checkSpace(directory, size) }
	if err := room(0); err != nil {
		return err
	}
	var ids []string
	mirrors := make([]*mirror, len(moment.Volumes))
	for i, volume := range moment.Volumes {
		if mirrors[i], err = newMirror(filepath.Join(directory, fmt.Sprint(i)), room); err != nil {
			return err
		}
		ids = append(ids, volume.ID)
	}
	pass := func(ctx context.Context, pausedAt time.Time) error {
		for i, volume := range moment.Volumes {
			if err := mirrors[i].update(ctx, volume.Files, pausedAt); err != nil {
				return err
			}
		}
		return nil
	}
	err = settle(ctx, moment, limit, pass, func(work func(context.Context) error) (time.Duration, error) {
		return m.whilePaused(ctx, ids, limit, work)
	})
	if errors.Is(err, errChanged) {
		return conflict(err.Error() + "; a process that doesn't mount the volume by its name writes to it")
	} else if err != nil {
		return err
	}
	if _, err := m.findFiles(ctx, ids); err != nil { // A volume may have been deleted meanwhile.
		return err
	}
	return moment.build(ctx, mirrors)
}

// settle repeats a pass until the copies are nearly complete, and then makes the last one during a pause.
func settle(ctx context.Context, moment *Moment, limit time.Duration, pass func(ctx context.Context, pausedAt time.Time) error,
	whilePaused func(work func(context.Context) error) (time.Duration, error)) (err error) {
	const attempts = 3 // A task that is just starting, or a command in it, can escape a pause.
	for range attempts {
		if err := catchUp(func() error { return pass(ctx, time.Time{}) }); err != nil {
			return err
		}
		moment.Pause, err = whilePaused(func(ctx context.Context) error {
			moment.Time = time.Now()
			return pass(ctx, moment.Time)
		})
		if !errors.Is(err, errChanged) && !errors.Is(err, freeze.ErrResumed) {
			break
		}
	}
	if errors.Is(err, freeze.ErrLimit) && !errors.Is(err, errChanged) {
		return problem{ErrPause, fmt.Sprintf("the changed files couldn't be copied within a pause of %v", limit)}
	}
	return err
}

// build replaces the folders of the volumes by their finished copies.
func (moment *Moment) build(ctx context.Context, mirrors []*mirror) (err error) {
	for i := range moment.Volumes {
		moment.Volumes[i].Versions = mirrors[i].versions(moment.Volumes[i].ID)
		if moment.Volumes[i].Files, moment.Volumes[i].Size, err = mirrors[i].build(ctx); err != nil {
			return err
		}
	}
	return nil
}

// catchUp repeats a pass while that shortens the next one considerably.
func catchUp(pass func() error) error {
	for previous := time.Duration(0); ; {
		began := time.Now()
		err := pass()
		took := time.Since(began)
		if err != nil || took < settleTime || previous > 0 && took > previous/2 {
			return err
		}
		previous = took
	}
}

// whilePaused calls work while no container can write to the volumes. Without running containers, there is no limit.
func (m *Mounts) whilePaused(ctx context.Context, ids []string, limit time.Duration, work func(context.Context) error) (time.Duration, error) {
	unlock, err := m.lockAll(ctx, ids)
	if err != nil {
		return 0, err
	}
	defer unlock()
	users := map[string]claim{}
	for _, id := range ids {
		found, err := m.users(id)
		if err != nil {
			return 0, err
		}
		maps.Copy(users, found)
	}
	return m.pauseContainers(ctx, slices.Sorted(maps.Keys(users)), limit, work)
}

// pauseContainers calls work while those of some containers that are running are paused.
func (m *Mounts) pauseContainers(ctx context.Context, ids []string, limit time.Duration,
	work func(context.Context) error) (time.Duration, error) {
	var containers []freeze.Container
	for _, user := range ids {
		containers = append(containers, m.Processes(&mesos.ContainerID{Value: &user})...)
	}
	if len(containers) == 0 {
		return 0, work(ctx)
	}
	return m.Freezer.Do(ctx, m.pauseRecord(), containers, limit, work)
}

// lockAll waits until it can lock all volumes at once.
func (m *Mounts) lockAll(ctx context.Context, ids []string) (unlock func(), err error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	for {
		locked := 0
		for locked < len(ids) && m.tryLock(ids[locked]) {
			locked++
		}
		unlock = func() {
			for _, id := range ids[:locked] {
				m.unlock(id)
			}
		}
		if locked == len(ids) {
			return unlock, nil
		}
		unlock()
		if err := pause(ctx); err != nil {
			return nil, err
		}
	}
}

func (m *Mounts) pauseRecord() string { return m.UsersDir + ".paused" }

// Paused reports whether a container is paused for a capture, or was paused after a time.
func (m *Mounts) Paused(container *mesos.ContainerID, since time.Time) bool {
	for container.GetParent() != nil {
		container = container.GetParent()
	}
	return m.Freezer.Paused(container.GetValue(), since)
}

// Recover resumes the tasks that a killed agent has left paused, and removes its copies. Call it before the first capture.
func (m *Mounts) Recover() error {
	return errors.Join(freeze.Recover(m.pauseRecord()), removeCopies(m.CopiesDir))
}

// BackupInUse is like Backup for a named volume that tasks use. paused receives the length of their pause, before the first write.
func (m *Mounts) BackupInUse(ctx context.Context, id string, maxPause time.Duration, to io.Writer, paused func(time.Duration)) error {
	err := m.Capture(ctx, []string{id}, CaptureOptions{MaxPause: maxPause}, func(ctx context.Context, moment *Moment) error {
		files := moment.Volumes[0].Files
		root, err := taskfiles.OpenRoot(filepath.Dir(files), filepath.Base(files), inroot.Refuse)
		if err != nil {
			return err
		}
		defer root.Close()
		paused(moment.Pause)
		// A client that stops reading must not keep the space of an abandoned copy. The pipe is closed first, so that an archive
		// with missing files can't be completed.
		reader, writer := io.Pipe()
		defer context.AfterFunc(ctx, func() {
			writer.CloseWithError(context.Cause(ctx))
			removeCopies(files)
		})()
		defer reader.Close()
		go func() {
			writer.CloseWithError(pack(writer, root, moment.Volumes[0].Label.Name, moment.Volumes[0].Hostnames))
		}()
		_, err = io.Copy(to, reader)
		return err
	})
	switch {
	case errors.Is(err, ErrPause):
		return fmt.Errorf("%w; allow a longer pause with --max_pause, stop the app, save a dump instead, or keep volumes on XFS or btrfs", err)
	case errors.Is(err, ErrSpace):
		return fmt.Errorf("%w; free some space, stop the app, save a dump instead, or keep volumes on XFS or btrfs", err)
	}
	return err
}
