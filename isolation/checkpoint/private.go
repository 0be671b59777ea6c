package checkpoint

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/gate"
)

// standaloneFolder contains the sandboxes of containers without an executor.
const standaloneFolder = "containers"

// CloseTaskFiles closes all sandboxes and volumes to the users of the host, and from then on the new ones. It doesn't change
// the files of tasks, but the directories above them. The containerizer admits the users who need to pass these.
func (s *Store) CloseTaskFiles() error {
	s.private.Store(true)
	standalone := filepath.Join(s.workDir, standaloneFolder)
	errs := []error{os.MkdirAll(standalone, 0o755)}
	gates := append(host.Glob(s.workDir, run{"*", "*", "*", ""}.executorPath()+"/"+runsFolder), standalone)
	gates = append(gates, host.Glob(s.workDir, "volumes/roles/*")...) // The agent can have lost the record of a volume.
	volumes, err := s.currentVolumes()
	for directory, r := range volumes {
		gates = append(gates, gate.OfVolume(directory, r)...)
	}
	for _, directory := range gates {
		if err := gate.Close(directory); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, err)...)
}

// closeGates closes the directories above a new sandbox or volume, if CloseTaskFiles has been called.
func (s *Store) closeGates(directories ...string) (err error) {
	for _, directory := range directories {
		if err == nil && s.private.Load() {
			err = gate.Close(directory)
		}
	}
	return err
}
