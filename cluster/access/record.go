package access

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// RecordFile is the file in a master's work directory that contains its Record.
const RecordFile = "grants.json"

const recordFormat = 1

// Record is what a master knows about the grants apart from the registry.
type Record struct {
	Format int `json:"format"`
	// Enforced means that the cluster has had a grant.
	Enforced bool `json:"enforced"`
	// Limited contains the credentials that have had a grant.
	Limited     []string    `json:"limited,omitempty"`
	Revocations Revocations `json:"revocations,omitempty"`
}

// Record returns the content of RecordFile.
func (g *Grants) Record(enforced bool) Record {
	return Record{recordFormat, enforced, g.Limited(), g.Revocations()}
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
