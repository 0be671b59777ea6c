package checkpoint

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// WORK_DIR/volumes can be a disk of its own, and outlive the checkpoint. It therefore has a copy of the resource of each of its
// volumes, in resources-1/ROLE/ID. The number is that of the format, which is one record with a mesos.Resource.

const volumeResourcesFolder = "resources-1"

// resourceCopy returns the file for the volume in a directory.
func (s *Store) resourceCopy(directory string) string {
	return filepath.Join(s.workDir, "volumes", volumeResourcesFolder, filepath.Base(filepath.Dir(directory)), filepath.Base(directory))
}

// copyResources updates the files of volumes. The next start or operation repeats what fails, as on a full disk.
func (s *Store) copyResources(volumes map[string]*resources.Resource) {
	for directory, r := range volumes {
		if r.Disk().GetSource() != nil || !exists(directory) {
			continue
		}
		path := s.resourceCopy(directory)
		content, err := appendRecord(nil, resources.Of(*r).Protos()[0])
		if stored, _ := os.ReadFile(path); err == nil && !bytes.Equal(stored, content) {
			err = durable.File{Path: path, Mode: 0o600, FolderMode: 0o700}.Write(content)
		}
		if err != nil {
			s.log.Warn().Err(err).Str("volume", directory).Msg("failed to store the resource of a volume next to its files")
		}
	}
}

// unknownVolumes returns the volumes whose directories exist, although they are not among the known ones.
func (s *Store) unknownVolumes(known map[string]*resources.Resource) (found []*mesos.Resource) {
	for _, path := range host.Glob(filepath.Join(s.workDir, "volumes", volumeResourcesFolder), "*/*") {
		stored := &mesos.Resource{}
		if err := readRecord(path, stored); err != nil {
			s.log.Warn().Err(err).Msg("ignoring the stored resource of a volume")
			continue
		}
		volumes, _ := volume.OfResources(s.workDir, resources.New(stored)) // An invalid one has no directory.
		for directory := range volumes {
			if known[directory] == nil && path == s.resourceCopy(directory) && exists(directory) {
				found = append(found, stored)
			}
		}
	}
	return found
}
