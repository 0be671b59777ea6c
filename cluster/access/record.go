package access

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
)

// RecordFile is the file in a master's work directory that contains its Record.
const RecordFile = "grants.json"

const recordFormat = 1

// Record is what a master knows about the grants apart from the registry.
type Record struct {
	Format int `json:"format"`
	// Enforced means that the cluster has had a grant. Version 0.4.0 reads it after a downgrade.
	Enforced bool `json:"enforced"`
	// Limited contains the credentials that had a grant under version 0.4.0. Grants.Permissive doesn't apply to them.
	Limited     []string    `json:"limited,omitempty"`
	Revocations Revocations `json:"revocations,omitempty"`
}

// grantsMemory contains the Record of a master.
type grantsMemory struct {
	limited     []string
	revocations atomic.Pointer[Revocations]

	mu      sync.Mutex // held during a change
	save    func(Record) error
	isDirty bool
}

// Remember continues a stored record. save must store its later states. Call Remember before the first request.
func (g *Grants) Remember(stored Record, save func(Record) error) {
	g.memory.limited, g.memory.save = stored.Limited, save
	g.memory.revocations.Store(new(Revocations{}.Merge(stored.Revocations)))
}

// flush saves the record if it has changed. If that fails, the next call repeats it. The caller must hold m.mu.
func (m *grantsMemory) flush() {
	if m.isDirty && m.save != nil {
		m.isDirty = m.save(Record{recordFormat, true, m.limited, m.knownRevocations()}) != nil
	}
}

// ReadRecord reads the record in a work directory. Together with an error, it returns the parts that it could read.
func ReadRecord(workDir string) (record Record, err error) {
	content, err := os.ReadFile(filepath.Join(workDir, RecordFile))
	if err == nil {
		err = json.Unmarshal(content, &record)
	}
	if err == nil && record.Format != recordFormat {
		err = fmt.Errorf("%s has the unknown format %d", RecordFile, record.Format)
	}
	return record, err
}
