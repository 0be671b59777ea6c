package node

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host"
)

const (
	// secretTimesFile is the file in an agent's work directory that contains a secretTimesRecord.
	secretTimesFile   = "secret-times.json"
	secretTimesFormat = 1
	// maxSecretTimes is the number of secrets that the masters can store. The earliest changes are dropped first.
	maxSecretTimes = 10_000
)

type secretTimesRecord struct {
	Format int `json:"format"`
	// Changed contains nanoseconds since 1970, on the masters' clock, by the names of secrets.
	Changed map[string]int64 `json:"changed"`
}

// secretTimes records the latest change of each secret that an agent has received; see cluster/api/internal/secretapi/times.go.
// A failure of its file stops no task.
type secretTimes struct {
	path string
	log  zerolog.Logger

	mu      sync.Mutex
	changed map[string]int64
}

func openSecretTimes(workDir string, log zerolog.Logger) *secretTimes {
	s := &secretTimes{path: filepath.Join(workDir, secretTimesFile), log: log, changed: map[string]int64{}}
	var record secretTimesRecord
	if err := host.ReadJSON(s.path, &record); err == nil && record.Format == secretTimesFormat {
		maps.Copy(s.changed, record.Changed)
	} else if !errors.Is(err, fs.ErrNotExist) {
		log.Warn().Err(err).Int("format", record.Format).Str("path", s.path).Msg("failed to read the times of received secrets")
	}
	return s
}

func (s *secretTimes) all() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.changed)
}

func (s *secretTimes) add(name string, changed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if changed <= s.changed[name] {
		return
	}
	if s.changed[name] = changed; len(s.changed) > maxSecretTimes {
		delete(s.changed, slices.MinFunc(slices.Collect(maps.Keys(s.changed)), func(a, b string) int { return cmp.Compare(s.changed[a], s.changed[b]) }))
	}
	if err := host.WriteJSON(s.path, secretTimesRecord{secretTimesFormat, s.changed}); err != nil {
		s.log.Warn().Err(err).Msg("failed to record the time of a received secret")
	}
}
