package quorum

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// ErrNotEmpty means that a log already exists.
var ErrNotEmpty = errors.New("log of the masters is not empty")

// CheckAlone returns an error if a master would run alone below workDir although its registry belongs to a quorum.
// Without that registry, it wouldn't know its agents and frameworks. A newer registry without a quorum is accepted, for
// example after `troupe restore`.
func CheckAlone(workDir string) error {
	written, begun := lastWrite(workDir)
	if !begun || statestore.ChangedAfter(workDir, written) {
		return nil
	}
	return fmt.Errorf("the state in %[1]s belongs to a quorum, but this master was started without --masters. To run it alone, "+
		"save the state with `troupe backup FILE --work_dir=%[2]s`, and restore it with `troupe restore FILE --force --work_dir=%[2]s`", filepath.Join(workDir, folderName), workDir)
}

// LeavesBehind reports whether a master that joins a quorum has an earlier registry without a quorum below workDir,
// which the other masters don't know.
func LeavesBehind(workDir string) bool {
	_, begun := lastWrite(workDir)
	return !begun && statestore.Exists(workDir)
}

// lastWrite returns the time of the last write to the log, and whether the log has data.
func lastWrite(workDir string) (at time.Time, used bool) {
	folder := filepath.Join(workDir, folderName)
	log, err := os.Stat(filepath.Join(folder, logName))
	if err != nil || !hasData(folder) {
		return time.Time{}, false
	}
	return log.ModTime(), true
}

// Restore writes a log below workDir that begins with a backup. The master must not run. The masters begin a cluster
// from the backup once more than half of them have the same one. With force, the log replaces an existing one, which is
// kept next to it. Otherwise, a log with data causes ErrNotEmpty.
func Restore(workDir string, backup statestore.Backup, force bool) error {
	log, err := OpenLog(workDir, zerolog.Nop())
	if err != nil {
		return err
	}
	defer log.Close()
	if !force && hasData(log.path) {
		return fmt.Errorf("%w: %s", ErrNotEmpty, log.path)
	}
	state, err := stateOf(backup)
	if err != nil {
		return err
	}
	first, err := local.RestoredLog(state)
	if err != nil {
		return err
	}
	first.KeepFormer = true
	return log.begin(first)
}

// stateOf returns the state of a log that begins with a backup. Its cluster name is a hash of the backup.
func stateOf(backup statestore.Backup) (*local.QuorumState, error) {
	state := &local.QuorumState{Entries: backup.Entries, Frameworks: backup.Frameworks}
	content, err := proto.MarshalOptions{Deterministic: true}.Marshal(state)
	if err != nil {
		return nil, fmt.Errorf("encode the masters' state: %w", err)
	}
	sum := sha256.Sum256(content)
	state.Cluster = local.RestoredPrefix + hex.EncodeToString(sum[:8])
	return state, nil
}

// Question returns the request to a running master to begin a cluster from a backup. With force, this is possible even
// if the master belongs to a cluster. The id distinguishes this restore from earlier ones of the same backup, whose
// cluster may still have a leader. It is empty if there were none.
func Question(backup statestore.Backup, force bool, id string) (*local.RestoreQuorum, error) {
	state, err := stateOf(backup)
	if err != nil {
		return nil, err
	}
	if id != "" {
		state.Cluster += "-" + id
	}
	return &local.RestoreQuorum{State: state, Force: force}, nil
}

// Survivor is the content of the log of a stopped master.
type Survivor struct {
	Backup statestore.Backup
	// Last is the index of the last entry, and Written the time of the last write to the log.
	Last    uint64
	Written time.Time
	// Cluster is the ID of the cluster, and Members contains the addresses of its masters.
	Cluster string
	Members []string
}

// Contents returns the state after all entries of a log, the index of the last entry and the cluster ID. It is
// implemented by actors/quorum.
type Contents func(log *local.QuorumLogRead) (state *local.QuorumState, last uint64, cluster string, err error)

// ReadOffline reads the log below workDir, whose master must not run. It includes entries that only this master has.
func ReadOffline(workDir string, contents Contents) (Survivor, error) {
	log, written, err := openStopped(workDir)
	if err != nil {
		return Survivor{}, err
	}
	defer log.Close()
	return readSurvivor(log, written, contents)
}

// ReadRunning is like ReadOffline for a master that may be writing to its log. The backup is empty if the log is.
func ReadRunning(workDir string, contents Contents) (statestore.Backup, error) {
	survivor, err := readSurvivor(&Log{path: filepath.Join(workDir, folderName)}, time.Time{}, contents)
	if errors.Is(err, errEmpty) {
		err = nil
	}
	return survivor.Backup, err
}

var errEmpty = errors.New("empty")

func openStopped(workDir string) (*Log, time.Time, error) {
	written, begun := lastWrite(workDir)
	if !begun {
		return nil, written, fmt.Errorf("no log of a master is in %s", filepath.Join(workDir, folderName))
	}
	log, err := OpenLog(workDir, zerolog.Nop())
	return log, written, err
}

func readSurvivor(log *Log, written time.Time, contents Contents) (Survivor, error) {
	read, _, err := load(log.path)
	if err != nil {
		return Survivor{}, err
	}
	state, last, cluster, err := contents(read)
	if err != nil {
		return Survivor{}, fmt.Errorf("the log in %s can't be read: %w", log.path, err)
	}
	if last == 0 {
		return Survivor{}, fmt.Errorf("the log in %s is %w", log.path, errEmpty)
	}
	s := Survivor{
		Backup: statestore.Backup{Entries: state.Entries}, Last: last, Written: written, Members: state.Members,
		Cluster: cmp.Or(cluster, state.Cluster)}
	for _, one := range state.Frameworks {
		if len(one.Entries) > 0 {
			s.Backup.Frameworks = append(s.Backup.Frameworks,
				&local.FrameworkData{Framework: one.Framework, Principal: one.Principal, Entries: one.Entries})
		}
	}
	return s, nil
}

// Recover converts the log below workDir to that of a new cluster, with all data in the log and this master as the only
// member. The master must not run. The former log is kept next to the new one.
func Recover(workDir string, contents Contents) (Survivor, error) {
	log, written, err := openStopped(workDir)
	if err != nil {
		return Survivor{}, err
	}
	defer log.Close()
	survivor, err := readSurvivor(log, written, contents)
	if err != nil {
		return Survivor{}, err
	}
	state, err := stateOf(survivor.Backup)
	if err != nil {
		return Survivor{}, err
	}
	first, err := local.RestoredLog(state)
	if err != nil {
		return Survivor{}, err
	}
	first.Identity = &wire.QuorumIdentity{
		Cluster: new(uuid.NewString()), Member: new(uuid.NewString()), Birth: &wire.QuorumBirth{Founded: new(time.Now().Unix())}}
	first.KeepFormer = true
	return survivor, log.begin(first)
}
