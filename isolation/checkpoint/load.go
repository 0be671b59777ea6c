package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
)

// maxLoads limits how many runs are read in parallel.
const maxLoads = 16

// loading is the state of loading a checkpoint. Unreadable files are reported, and everything else is loaded.
type loading struct {
	store   *Store
	reading errgroup.Group

	mu     sync.Mutex
	errors []string
}

// load reads the checkpoint, and truncates incomplete records at the end of logs.
func (s *Store) load(ended *local.LoadCheckpoint_Ended) *local.CheckpointLoaded {
	l := &loading{store: s}
	l.reading.SetLimit(maxLoads)
	loaded := &local.CheckpointLoaded{}
	loaded.Rebooted = l.compareBootID()
	loaded.Resources, loaded.Operations = l.resources()
	if known, err := volume.OfResources(s.workDir, resources.New(loaded.Resources...)); err == nil {
		s.copyResources(known)
		loaded.UnknownVolumes = s.unknownVolumes(known)
	}
	loaded.AgentIds = l.list(s.sandbox(slavesFolder))
	loaded.SinceNanos = modified(s.meta(slavesFolder, latestLink))
	agentID, err := os.Readlink(s.meta(slavesFolder, latestLink))
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			l.report(err)
		}
		loaded.Retired, loaded.Errors = IsRetired(s.workDir), l.errors
		return loaded
	}
	// An agent of an earlier version, or one without --stay_gone, may have registered after a retired one.
	if err := Reinstate(s.workDir); err != nil {
		s.log.Warn().Err(err).Msg("failed to remove the link of a retired agent")
	}
	at := run{agent: filepath.Base(agentID)}
	agent := &mesos.AgentInfo{}
	if l.read(s.meta(at.agentPath(), agentInfoFile), agent) {
		loaded.Agent = agent
		drain := &mesos.DrainConfig{}
		if path := s.meta(at.agentPath(), drainConfigFile); exists(path) && l.read(path, drain) {
			loaded.DrainConfig = drain
		}
		l.closeAbandoned(at)
		loaded.Frameworks = l.frameworks(at, ended)
	}
	loaded.Errors = l.errors
	return loaded
}

func (l *loading) report(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errors = append(l.errors, err.Error())
	l.store.log.Error().Err(err).Msg("checkpoint is damaged")
}

// compareBootID reports whether the machine was rebooted since the last load, and stores the current boot ID.
func (l *loading) compareBootID() (rebooted bool) {
	path := l.store.meta(bootIDFile)
	content, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		l.report(err)
	}
	former := strings.TrimSpace(string(content))
	if former == l.store.bootID {
		return false
	}
	err = l.store.reserve.Spend(func() error {
		return l.store.writeNow(func(b *batch, op *operation) { b.replace(op, path, []byte(l.store.bootID)) })
	})
	if err != nil {
		l.report(fmt.Errorf("store boot ID: %w", err))
	}
	return former != ""
}

// read reads a file with a single record, and reports damaged files. A missing file is not damage: directories are
// created first, so the agent exited or the disk was full before the file was written, and the request was not
// acknowledged.
func (l *loading) read(path string, message proto.Message) bool {
	err := readRecord(path, message)
	switch {
	case errors.Is(err, os.ErrNotExist):
		l.store.log.Warn().Str("path", path).Msg("ignoring incomplete checkpoint entry")
	case err != nil:
		l.report(err)
	}
	return err == nil
}

// readOwner reads the description of a framework or executor. If it was never written, the runs in its directory are
// removed. The agent reports their tasks as dropped, so they must not appear when the description is written later.
func (l *loading) readOwner(path string, message proto.Message) bool {
	if l.read(path, message) {
		return true
	}
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		if err := os.RemoveAll(filepath.Dir(path)); err != nil {
			l.store.log.Warn().Err(err).Msg("failed to remove an incomplete checkpoint entry")
		}
	}
	return false
}

// list returns the sorted names of subdirectories, without links and removed directories.
func (l *loading) list(path ...string) []string {
	entries, err := os.ReadDir(filepath.Join(path...))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		l.report(err)
	}
	var names []string
	for _, entry := range entries {
		if entry.IsDir() && entry.Name() != trashFolder {
			names = append(names, entry.Name())
		}
	}
	return names
}

// frameworks loads the frameworks that selectRuns selects. Runs are read in parallel.
func (l *loading) frameworks(at run, ended *local.LoadCheckpoint_Ended) []*local.FrameworkCheckpoint {
	var found []*local.FrameworkCheckpoint
	all := l.survey(at)
	selectRuns(all, ended)
	for _, surveyed := range all {
		framework := &local.FrameworkCheckpoint{}
		if surveyed.selected {
			framework.Info = &mesos.FrameworkInfo{}
			if !l.readOwner(l.store.meta(surveyed.at.frameworkPath(), frameworkInfoFile), framework.Info) {
				continue
			}
		} else {
			framework.Info = &mesos.FrameworkInfo{
				Id: &mesos.FrameworkID{Value: &surveyed.at.framework}, User: new(""), Name: new(""), Checkpoint: new(true)}
		}
		found = append(found, framework)
		framework.Executors = l.executors(surveyed.runs)
	}
	l.reading.Wait()
	return found
}

// executors returns the runs of a framework. Runs that choose did not select contain only IDs and the time of
// completion.
func (l *loading) executors(runs []unreadRun) []*local.ExecutorCheckpoint {
	var found []*local.ExecutorCheckpoint
	infos := map[string]*mesos.ExecutorInfo{} // by executor ID; nil if unreadable
	for _, r := range runs {
		executor := &local.ExecutorCheckpoint{
			ContainerId: &mesos.ContainerID{Value: proto.String(r.at.container)}, Directory: l.store.sandbox(r.at.path()),
			Completed: r.completed != 0, CompletedNanos: r.completed,
		}
		if !r.selected {
			executor.Info = &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: proto.String(r.at.executor)}}
			found = append(found, executor)
			continue
		}
		info, known := infos[r.at.executor]
		if !known {
			if info = (&mesos.ExecutorInfo{}); !l.readOwner(l.store.meta(r.at.executorPath(), executorInfoFile), info) {
				info = nil
			}
			infos[r.at.executor] = info
		}
		if info == nil {
			continue
		}
		executor.Info = info
		found = append(found, executor)
		l.reading.Go(func() error {
			l.run(r.at, executor)
			return nil
		})
	}
	return found
}

// runs returns the container IDs of an executor's runs, latest first. Most executors have a single run.
func (l *loading) runs(at run) []string {
	folder := l.store.meta(at.executorPath(), runsFolder)
	latest, err := os.Readlink(filepath.Join(folder, latestLink))
	if err == nil && foldersIn(folder) == 1 && exists(filepath.Join(folder, latest)) {
		return []string{latest}
	}
	runs := l.list(folder)
	if i := slices.Index(runs, latest); err == nil && i > 0 {
		runs = slices.Insert(slices.Delete(runs, i, i+1), 0, latest)
	}
	return runs
}

func (l *loading) run(at run, executor *local.ExecutorCheckpoint) {
	executor.CommandExecutor = exists(l.store.meta(at.path(), commandMarkerFile))
	if !executor.CommandExecutor && isGeneratedByMesos(l.store.meta(at.executorPath()), executor.Info) {
		executor.CommandExecutor, executor.Program = true, true
	}
	for _, name := range l.list(l.store.meta(at.path(), tasksFolder)) {
		task := &local.TaskCheckpoint{Task: &mesos.Task{}}
		found := l.read(l.store.meta(at.taskPath(name), taskInfoFile), task.Task)
		task.Updates = l.updates(l.store.updatesPath(at, name))
		if !found {
			task.Task = local.UnstoredTask(task.Updates)
		}
		if task.Task != nil {
			task.Launch = l.launch(l.store.meta(at.taskPath(name), taskLaunchFile))
			executor.Tasks = append(executor.Tasks, task)
		}
	}
}

// launch reads the launch information of a task. It returns nil if the file is missing or damaged.
func (l *loading) launch(path string) *local.TaskLaunch {
	launch := &local.TaskLaunch{}
	if !exists(path) || !l.read(path, launch) {
		return nil
	}
	return launch
}

// foldersIn returns the number of subdirectories without reading the directory, or -1 if the file system doesn't count
// them.
func foldersIn(path string) int {
	var stat syscall.Stat_t
	if err := syscall.Lstat(path, &stat); err != nil || stat.Nlink < 2 {
		return -1
	}
	return int(stat.Nlink) - 2 // Each subdirectory contains a link to its parent.
}

func exists(path string) bool { return modified(path) != 0 }

// modified returns the modification time of a file or link in nanoseconds since the epoch, or 0 if it doesn't exist.
func modified(path string) int64 {
	info, err := os.Lstat(path)
	if err != nil {
		return 0
	}
	return info.ModTime().UnixNano()
}

// updates reads a log and truncates it after the last valid record, so that new records can be appended. An incomplete
// record at the end is the result of a crash and not an error.
func (l *loading) updates(path string) []*wire.StatusUpdateRecord {
	content, err := os.ReadFile(path)
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			l.report(err)
		}
		return nil
	}
	updates, good, err := readUpdates(content)
	if err == nil {
		return updates
	}
	err = fmt.Errorf("read %s: record %d: %w; removed the last %d of %d bytes",
		path, len(updates)+1, err, len(content)-good, len(content))
	if errors.Is(err, errIncomplete) {
		l.store.log.Warn().Err(err).Msg("removing incomplete record from a log of updates")
	} else {
		l.report(err)
	}
	if err := truncate(path, int64(good)); err != nil {
		l.report(err)
	}
	return updates
}

// readUpdates decodes a log up to the first damaged record. The result good is the length of the valid part.
func readUpdates(content []byte) (updates []*wire.StatusUpdateRecord, good int, err error) {
	for {
		record := &wire.StatusUpdateRecord{}
		length, err := nextRecord(content[good:], record)
		if err == io.EOF {
			return updates, good, nil
		}
		if err != nil && len(bytes.Trim(content[good:], "\x00")) == 0 {
			// File systems can extend a file before they write its data.
			err = fmt.Errorf("%w: only zeros", errIncomplete)
		}
		if err != nil {
			return updates, good, err
		}
		updates = append(updates, record)
		good += length
	}
}

func truncate(path string, length int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(length), file.Sync(), file.Close())
}
