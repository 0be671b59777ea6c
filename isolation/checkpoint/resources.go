package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/isolation/internal/gate"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// Operations change the agent's resources together with the directories of persistent volumes. Both changes must
// happen, or neither, even if the agent crashes. The new resources are therefore written first, as the target. Then the
// directories are created or removed. Finally, the target becomes the state. If there is a target at startup, its
// changes are completed.

// storeResources returns after all changes are durable. It blocks other requests, which is acceptable because
// operations are rare.
func (s *Store) storeResources(msg *local.StoreResources) error {
	err := s.writeNow(func(b *batch, op *operation) {
		b.makeFolder(op, s.meta(resourcesFolder))
		b.replaceMessage(op, s.meta(resourcesFolder, resourceTargetFile), &local.ResourceState{Operations: msg.GetOperations(), Resources: msg.GetResources()})
	})
	if err != nil {
		return err
	}
	return s.applyTarget()
}

// applyTarget creates the directories of new volumes, removes those of destroyed volumes, and turns the target into the
// state. It does nothing if there is no target.
func (s *Store) applyTarget() error {
	target, err := s.resourceState(resourceTargetFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	wanted, err := volume.OfResources(s.workDir, resources.New(target.GetResources()...))
	if err != nil {
		return err
	}
	former, err := s.currentVolumes()
	if err != nil {
		return err
	}
	for directory, r := range wanted {
		if _, err := os.Stat(directory); err != nil && former[directory] != nil {
			continue // Its disk may not be mounted. In a new directory, tasks would start without their data.
		}
		err := durable.MkdirAll(directory, 0o755) // As in Mesos, an existing directory is used unchanged, such as a mount point.
		if err == nil {
			err = s.closeGates(gate.OfVolume(directory, r)...)
		}
		if err != nil {
			return fmt.Errorf("create persistent volume '%s': %w", directory, err)
		}
	}
	for directory, r := range former {
		if wanted[directory] != nil {
			continue
		}
		if err := s.removeVolume(directory, r); err != nil {
			return fmt.Errorf("remove persistent volume '%s': %w", directory, err)
		}
		if r.Disk().GetSource() == nil {
			os.Remove(s.resourceCopy(directory)) // Without the directory, it has no effect.
		}
	}
	s.copyResources(wanted)
	if err := s.storeLegacyResources(target.GetResources()); err != nil {
		return err
	}
	return durable.Rename(s.meta(resourcesFolder, resourceTargetFile), s.meta(resourcesFolder, resourceStateFile))
}

// syncDiskRecords runs outside the queue, so that the disk of a volume can't delay other requests. The agent sends one at a time.
func (s *Store) syncDiskRecords(messenger actors.Messenger, to actors.PID, msg *local.SyncDiskRecords) {
	volumes, err := s.currentVolumes()
	if err != nil { // Without records, the agent starts no task on the volumes.
		s.log.Error().Err(err).Msg("failed to list the persistent volumes")
	}
	inUse := map[string]bool{}
	for _, change := range msg.Changes {
		if change.Record.GetCounter() > change.Expected.GetCounter() {
			inUse[change.Record.Id] = true
		}
	}
	for directory, r := range volumes {
		if id := r.PersistenceID(); inUse[id] && s.CheckFolder != nil {
			if err := s.CheckFolder(id, directory); err != nil {
				s.log.Error().Err(err).Str("volume", id).Msg("failed to invalidate an outdated copy of a volume")
			}
		}
	}
	messenger.Send(to, &local.DiskRecordsSynced{Volumes: volume.SyncRecords(volumes, msg.Changes), Hostnames: volume.KeptHostnames(volumes)})
}

// findLastWrite runs outside the queue, because it reads all directories of a volume.
func (s *Store) findLastWrite(id string) *local.LastWriteFound {
	found := &local.LastWriteFound{Id: id}
	volumes, err := s.currentVolumes()
	for directory, r := range volumes {
		if r.PersistenceID() == id && namedvolume.Reserved(r) {
			found.LastWrite, err = diskusage.LastWrite(filepath.Join(directory, volume.Data))
		}
	}
	found.Error = strings.ToValidUTF8(text(err), "")
	return found
}

// Volumes returns the persistent volumes whose directories exist, by directory.
func (s *Store) Volumes() (map[string]*resources.Resource, error) { return s.currentVolumes() }

// currentVolumes returns the volumes in the current state. If the state is damaged, it returns none, so that no volume
// is removed. An unused directory is better than lost data.
func (s *Store) currentVolumes() (map[string]*resources.Resource, error) {
	state, err := s.resourceState(resourceStateFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, ErrDamaged):
		s.log.Warn().Err(err).Msg("state of resources is damaged; keeping the directories of all persistent volumes")
		return nil, nil
	case err != nil:
		return nil, err
	}
	return volume.OfResources(s.workDir, resources.New(state.GetResources()...))
}

// removeVolume deletes the data of a volume. In the work directory, the volume is moved to the trash and deleted in the
// background. If the volume is a mount point, its content is deleted and the directory is kept.
func (s *Store) removeVolume(directory string, r *resources.Resource) error {
	switch source := r.Disk().GetSource(); {
	case source == nil:
		trash, err := s.moveToTrash(directory)
		if err == nil {
			go s.empty(trash) // If this fails, the next start retries.
			err = syncDirectory(filepath.Dir(directory))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The directory, or a parent directory, was removed by someone else.
		}
		return err
	case source.GetType() != mesos.Resource_DiskInfo_Source_MOUNT:
		return deleteTree(directory)
	}
	entries, err := os.ReadDir(directory)
	for _, entry := range entries {
		err = errors.Join(err, deleteTree(filepath.Join(directory, entry.Name())))
	}
	return err
}

func (s *Store) resourceState(file string) (*local.ResourceState, error) {
	state := &local.ResourceState{}
	return state, readRecord(s.meta(resourcesFolder, file), state)
}

// resources loads the agent's resources and operations, and first completes an interrupted operation.
func (l *loading) resources() ([]*mesos.Resource, []*mesos.Operation) {
	if err := errors.Join(l.store.importLegacyResources(), l.store.reserve.Spend(l.store.applyTarget)); err != nil {
		l.report(fmt.Errorf("complete the last operation on resources: %w", err))
	}
	state, err := l.store.resourceState(resourceStateFile)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			l.report(err)
		}
		return nil, nil
	}
	return state.GetResources(), state.GetOperations()
}

func syncDirectory(path string) error {
	folder, err := host.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
