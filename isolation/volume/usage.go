package volume

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/units"
	"github.com/troupe-project/troupe/messages/wire"
)

const (
	// Measuring reads all directories. The pause afterwards is therefore measureShare times as long as the measurement, but between
	// minPause and maxPause.
	measureShare       = 100
	minPause, maxPause = 10 * time.Second, time.Hour
	// A volume is reported from oversizedPercent of its size until it fits again, so that the problem doesn't flap.
	oversizedPercent = 110
	usageFormat      = 1
)

// Usage measures the persistent volumes of an agent, and reports those that exceed their size.
type Usage struct {
	// Others returns the directories of the other users of the disks, by their names in Largest. It can be set before Run.
	Others func() map[string][]string

	wake    chan struct{} // ends the pause of Run
	volumes func() (map[string]*resources.Resource, error)
	file    string

	mu       sync.Mutex
	measured map[string]measurement // by directory
	users    map[uint64]diskUsers   // by device; replaced, never modified
	isWanted bool                   // Largest was called since the last measurement

	// known is the last list of volumes that could be read, and stored is the content of the file. Only Troubles uses them, so they
	// need no lock.
	known  map[string]*resources.Resource
	stored map[string]measurement
}

type measurement struct {
	Bytes uint64 `json:"bytes"`
	// OversizedSince is in seconds since 1970; 0 if the volume isn't reported.
	OversizedSince int64 `json:"oversized_since"`
	// name identifies the volume for users, and id is its persistence ID. Both are unset in a stored measurement.
	name, id string
}

// usageFile contains the oversized volumes. After a restart, the agent keeps reporting them until it has measured them again, which
// can take minutes.
type usageFile struct {
	Format  int                    `json:"format"`
	Volumes map[string]measurement `json:"volumes"`
}

// NewUsage returns a Usage that knows the problems in its file, until Run has measured their volumes.
func NewUsage(volumes func() (map[string]*resources.Resource, error), file string) *Usage {
	u := &Usage{volumes: volumes, file: file, wake: make(chan struct{}, 1), measured: map[string]measurement{}}
	var former usageFile
	if content, err := os.ReadFile(file); err == nil && json.Unmarshal(content, &former) == nil && former.Format == usageFormat {
		u.stored = former.Volumes
		maps.Copy(u.measured, u.stored)
	}
	return u
}

// Run measures the volumes until the context ends.
func (u *Usage) Run(ctx context.Context) {
	for {
		began := time.Now()
		u.measure(ctx)
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
		case <-time.After(min(max(measureShare*time.Since(began), minPause), maxPause)):
		}
	}
}

// measure keeps the last result for a volume that it can't read, for example because its disk is not mounted.
func (u *Usage) measure(ctx context.Context) {
	all, _ := u.volumes() // Troubles removes the results for destroyed volumes.
	for directory, r := range all {
		files := directory
		if namedvolume.Reserved(r) {
			files = filepath.Join(directory, Data)
		}
		if _, err := os.Stat(files); err != nil {
			continue
		}
		if bytes, err := diskusage.Of(ctx, []string{files}); err == nil {
			name, _ := describe(directory, r)
			u.mu.Lock()
			u.measured[directory] = measurement{bytes, u.measured[directory].OversizedSince, name, r.PersistenceID()}
			u.mu.Unlock()
		}
	}
	u.measureUsers(ctx)
}

// Bytes returns the last measurement of the volume with a persistence ID; 0 if there is none.
func (u *Usage) Bytes(id string) uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, m := range u.measured {
		if m.id == id {
			return m.Bytes
		}
	}
	return 0
}

// describe returns the name of a volume for users, and its size limit in bytes, or 0 if it has none. A generation that tasks don't use
// has no limit, because it can neither grow nor be resized.
func describe(directory string, r *resources.Resource) (name string, size uint64) {
	label, isNamed := namedvolume.LabelOf(r)
	if !isNamed {
		return r.PersistenceID(), uint64(r.Scalar().Float() * (1 << 20))
	}
	record, _ := readRecord(directory, r.PersistenceID()) // Marathon reports a missing or damaged one.
	if state := record.GetState(); state == wire.DiskRecord_REPLACED || state == wire.DiskRecord_RESTORING {
		return fmt.Sprintf("%s@%d", label.Name, label.Generation), 0
	}
	return label.Name, uint64(namedvolume.SizeOf(r)) << 20
}

// Troubles compares the last measurements with the present sizes.
func (u *Usage) Troubles(context.Context) (found []*trouble.Trouble) {
	if present, err := u.volumes(); err == nil {
		u.known = present
	}
	for _, directory := range slices.Sorted(maps.Keys(u.known)) {
		name, size := describe(directory, u.known[directory])
		m := u.compare(directory, size)
		if m.OversizedSince == 0 {
			continue
		}
		one := &trouble.Trouble{
			Kind: "volume_oversized", Since: float64(m.OversizedSince), Affected: []string{"volume " + name}, AffectedCount: 1,
			Text: fmt.Sprintf("volume %s uses %s, but its size is %s, so it can fill the disk", name, roughSize(m.Bytes), roughSize(size)),
			Next: text.ShellLine("du", "--max-depth=2", "-h", directory), OnHost: true,
		}
		if namedvolume.Reserved(u.known[directory]) {
			one.Text += "; if it needs that space, raise its size in the definition of its app"
			one.Volume, one.Step, one.Next, one.OnHost = name, reason.Do(reason.ListVolumes), "", false
		}
		found = append(found, one)
	}
	u.store()
	return found
}

// compare decides whether a volume with a size is reported, and returns its measurement.
func (u *Usage) compare(directory string, size uint64) measurement {
	u.mu.Lock()
	defer u.mu.Unlock()
	m, isMeasured := u.measured[directory]
	switch {
	case !isMeasured:
		return m
	case size == 0 || m.Bytes <= size:
		m.OversizedSince = 0
	case m.OversizedSince == 0 && m.Bytes > size/100*oversizedPercent:
		m.OversizedSince = time.Now().Unix()
	}
	u.measured[directory] = m
	return m
}

// store forgets the volumes that were destroyed, and updates the file. If the disk is full, the next call tries again.
func (u *Usage) store() {
	u.mu.Lock()
	maps.DeleteFunc(u.measured, func(directory string, _ measurement) bool { return u.known[directory] == nil })
	reported := maps.Clone(u.measured)
	u.mu.Unlock()
	maps.DeleteFunc(reported, func(_ string, m measurement) bool { return m.OversizedSince == 0 })
	if maps.Equal(reported, u.stored) {
		return
	}
	if content, err := json.Marshal(usageFile{usageFormat, reported}); err == nil && text.ReplaceFile(u.file, content, 0o600) == nil {
		u.stored = reported
	}
}

// roughSize rounds to few digits, so that the text of a problem rarely changes.
func roughSize(bytes uint64) string {
	megabytes, unit, steps := float64(bytes)/(1<<20), 1.0, 1.0
	if megabytes >= 1<<10 {
		unit = 1 << 10
	}
	if megabytes < 10*unit {
		steps = 10
	}
	return units.FormatMegabytes(math.Round(megabytes/unit*steps) / steps * unit)
}
