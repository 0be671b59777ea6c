package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/inroot"
	"github.com/troupe-project/troupe/isolation/internal/paths"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// A container can mount a persistent volume a second time, with a relative host path. Earlier releases mounted the
// directory in the sandbox instead, so the volume's data is stranded there. Such sandboxes are not removed, and the next
// launch moves the data into the volume. The files alone show how far a move has come:
//
//  1. Older sandboxes with data of the same volume get the suffix supersededSuffix, which makes them garbage.
//  2. The latest data becomes arrivedFolder in the volume, with a single rename. From another disk, it is first copied
//     to copyFolder, and the original is superseded afterwards.
//  3. The entries of arrivedFolder move up into the volume.
const (
	copyFolder       = ".troupe-copy"
	arrivedFolder    = ".troupe-arrived"
	supersededSuffix = ".superseded"
)

// stranded is a directory in a sandbox that can contain the data of a persistent volume.
type stranded struct {
	at run
	// path is relative to the sandbox.
	path string
	// volume is the volume's directory. The volumes on a disk of type MOUNT differ only in id.
	volume, id string
	launched   int64
}

// findStranded returns the candidates in the runs of all agent IDs, oldest first.
func (s *Store) findStranded() (found []stranded) {
	if volumes, known := s.knownVolumes(); known && len(volumes) == 0 {
		return nil
	}
	pattern := run{"*", "*", "*", "*"}.taskPath("*") + "/" + taskInfoFile
	for _, file := range host.Glob(s.meta(), pattern) {
		names := strings.Split(strings.TrimPrefix(file, s.meta()+"/"), "/")
		at := run{agent: names[1], framework: names[3], executor: names[5], container: names[7]}
		task, executor := &mesos.Task{}, &mesos.ExecutorInfo{}
		if at.agent == latestLink || at.container == latestLink || readRecord(file, task) != nil { // load reports damage.
			continue
		}
		if task.ExecutorId != nil {
			readRecord(s.meta(at.executorPath(), executorInfoFile), executor)
		}
		mounted := slices.Concat(task.GetContainer().GetVolumes(), executor.GetContainer().GetVolumes())
		for directory, r := range s.volumesIn(slices.Concat(task.GetResources(), executor.GetResources())) {
			path := filepath.Clean(r.Disk().GetVolume().GetContainerPath())
			if slices.ContainsFunc(mounted, func(v *mesos.Volume) bool { return hasSourceBelow(v, path) }) {
				found = append(found, stranded{at, path, directory, r.PersistenceID(), modified(file)})
			}
		}
	}
	slices.SortFunc(found, func(a, b stranded) int { return cmp.Compare(a.launched, b.launched) })
	return found
}

// hasSourceBelow reports whether the source of a volume is in a directory of the container's own sandbox.
func hasSourceBelow(v *mesos.Volume, directory string) bool {
	source := cmp.Or(v.GetHostPath(), v.GetSource().GetHostPath().GetPath())
	if own := v.GetSource().GetSandboxPath(); own != nil && own.GetType() != mesos.Volume_Source_SandboxPath_PARENT {
		source = own.GetPath()
	}
	_, inside := paths.Below(directory, source)
	return inside && source != ""
}

// volumesIn returns persistent volumes by directory. The containerizers report volumes without a directory.
func (s *Store) volumesIn(held []*mesos.Resource) map[string]*resources.Resource {
	volumes, _ := volume.OfResources(s.workDir, resources.New(resources.UpgradeAll(held)...))
	return volumes
}

// knownVolumes returns the agent's volumes. They are unknown if the state can't be read.
func (s *Store) knownVolumes() (volumes map[string]*resources.Resource, known bool) {
	state, err := s.resourceState(resourceStateFile)
	return s.volumesIn(state.GetResources()), err == nil || errors.Is(err, fs.ErrNotExist)
}

// dataOf returns the directory with the stranded data, or "" if there is none.
func (s *Store) dataOf(candidate stranded) string {
	sandbox, err := filepath.EvalSymlinks(s.sandbox(candidate.at.path()))
	if err != nil {
		return ""
	}
	directory := filepath.Join(sandbox, candidate.path)
	// Links and mounts lead to the volume itself, or to files that the task didn't write.
	found, err := taskfiles.OpenDirectory(sandbox, candidate.path, inroot.How{Links: inroot.Refuse})
	if err != nil {
		return ""
	}
	defer found.Close()
	if isSameFile(taskfiles.Path(found), candidate.volume) || !hasFiles(directory) {
		return ""
	}
	return directory
}

// refuseStranded returns an error if a path contains stranded data of an existing volume, or the checkpoint that
// identifies it.
func (s *Store) refuseStranded(path string) error {
	for _, candidate := range s.stranded {
		_, hasSandbox := paths.Below(path, s.sandbox(candidate.at.path()))
		_, hasCheckpoint := paths.Below(path, s.meta(candidate.at.path()))
		if !hasSandbox && !hasCheckpoint {
			continue
		}
		volumes, known := s.knownVolumes()
		if r := volumes[candidate.volume]; known && (r == nil || r.PersistenceID() != candidate.id) {
			continue
		}
		if data := s.dataOf(candidate); data != "" {
			return fmt.Errorf("'%s' contains data that belongs in the persistent volume '%s'; it is kept until it has been moved", data, candidate.volume)
		}
	}
	return nil
}

// RestoreVolumes moves the data that earlier releases wrote to sandboxes into the persistent volumes of a container that
// is being launched. It describes what it does to report. After an error, no data is lost, the container must not
// start, and the next call continues.
func (s *Store) RestoreVolumes(order *local.LaunchContainer, report func(line string)) error {
	if !slices.ContainsFunc(order.GetResources(), func(r *mesos.Resource) bool { return r.GetDisk().GetPersistence() != nil }) {
		return nil
	}
	for directory, r := range s.volumesIn(order.GetResources()) {
		err := s.restoreVolume(directory, r, func(line string) {
			s.log.Warn().Str("volume", directory).Msg(line)
			report(line)
		})
		if err != nil {
			return fmt.Errorf("move data from an earlier sandbox into the persistent volume '%s': %w", r.PersistenceID(), err)
		}
	}
	return nil
}

func (s *Store) restoreVolume(directory string, r *resources.Resource, report func(string)) error {
	arrived, partial := filepath.Join(directory, arrivedFolder), filepath.Join(directory, copyFolder)
	candidates := slices.DeleteFunc(slices.Clone(s.stranded), func(c stranded) bool { return c.volume != directory || c.id != r.PersistenceID() })
	if len(candidates) == 0 && !exists(arrived) && !exists(partial) {
		return nil
	}
	s.restoring.Lock() // A launch that was destroyed during a long copy is still at work.
	defer s.restoring.Unlock()
	var sources []string
	for _, candidate := range candidates {
		if data := s.dataOf(candidate); data != "" && !slices.Contains(sources, data) {
			sources = append(sources, data)
		}
	}
	if resources.Shared(r) { // Running containers can use the volume and these sandboxes.
		for _, source := range sources {
			report(notMoved(source, directory, "is shared"))
		}
		return nil
	}
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if len(sources) > 0 && !isDirectory(arrived) {
		latest := sources[len(sources)-1]
		for _, older := range sources[:len(sources)-1] {
			if err := supersede(older); err != nil {
				return err
			}
			report(fmt.Sprintf("Older data of the persistent volume remains in '%s%s' until this sandbox is garbage collected", older, supersededSuffix))
		}
		if hasFiles(directory) {
			report(notMoved(latest, directory, "is not empty"))
			return nil
		}
		report(fmt.Sprintf("Moving the data in '%s' into the persistent volume '%s'", latest, directory))
		if err := transfer(latest, partial, arrived); err != nil {
			return fmt.Errorf("%w; the data remains in '%s'", err, latest)
		}
		sources = []string{latest}
	}
	if !isDirectory(arrived) {
		return nil
	}
	for _, copied := range sources {
		if err := supersede(copied); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return moveUp(arrived)
}

func notMoved(source, directory, why string) string {
	return fmt.Sprintf("An earlier task wrote data to '%s' instead of the persistent volume '%s', which %s; copy what you need, then delete the first directory",
		source, directory, why)
}

func supersede(directory string) error { return durable.Rename(directory, directory+supersededSuffix) }

// transfer makes a directory appear completely at target. A copy to another disk is built at partial.
func transfer(source, partial, target string) error {
	if err := durable.Rename(source, target); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	if err := copyTree(source, partial); err != nil {
		return errors.Join(err, os.RemoveAll(partial)) // A full disk gets its space back.
	}
	return durable.Rename(partial, target)
}

// copyTree copies a directory to disk with owners, links, attributes and holes.
func copyTree(source, target string) error {
	runtime.LockOSThread() // The signal is sent when the starting thread exits.
	defer runtime.UnlockOSThread()
	program := exec.Command("cp", "-a", source, target)
	program.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if output, err := program.CombinedOutput(); err != nil {
		first, _, _ := strings.Cut(string(output), "\n")
		return fmt.Errorf("%s (%w)", first, err)
	}
	folder, err := os.Open(target)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(folder.Fd())), folder.Close())
}

// moveUp gives the parent of a directory its entries, owner and permissions, and removes the directory.
func moveUp(directory string) error {
	parent := filepath.Dir(directory)
	var stat unix.Stat_t
	entries, err := os.ReadDir(directory)
	if err := cmp.Or(err, unix.Lstat(directory, &stat)); err != nil {
		return err
	}
	for _, entry := range entries {
		target := filepath.Join(parent, entry.Name())
		if hasFiles(target) {
			return fmt.Errorf("'%s' exists, and so does '%s'; delete one of them", target, filepath.Join(directory, entry.Name()))
		}
		if err := os.RemoveAll(target); err != nil { // empty directories
			return err
		}
		if err := os.Rename(filepath.Join(directory, entry.Name()), target); err != nil {
			return err
		}
	}
	if err := errors.Join(os.Chown(parent, int(stat.Uid), int(stat.Gid)), unix.Chmod(parent, stat.Mode&^unix.S_IFMT), syncDirectory(parent)); err != nil {
		return err
	}
	return errors.Join(os.Remove(directory), syncDirectory(parent))
}

// hasFiles reports whether a path is or contains anything but directories, such as mount points and lost+found. It
// assumes this of directories that it can't read.
func hasFiles(path string) (found bool) {
	if isDirectory(path + "/") {
		path += "/" // The directory of a volume can be a link.
	}
	filepath.WalkDir(path, func(_ string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && entry.IsDir() {
			return nil
		}
		found = true
		return fs.SkipAll
	})
	return found
}

func isDirectory(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

func isSameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
