package imagestore

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/images"
)

// Kinds of records.
const (
	blobKind  = "blob"  // an uploaded file that waits for its manifest
	imageKind = "image" // a manifest or an index
	tagKind   = "tag"
)

const (
	// blobLifetime is the time in which a push must send the manifest for a blob.
	blobLifetime = 24 * time.Hour
	// deletionLifetime is how long masters remember a deletion. A master that returns later brings the image back.
	deletionLifetime = 90 * 24 * time.Hour
)

// key identifies a record. Name is a tag or a digest.
type key struct {
	Kind       string `json:"kind"`
	Repository string `json:"repository"`
	Name       string `json:"name"`
}

// record is the unit of replication. Of two records with the same key, each master keeps the same one. Stored records are
// immutable.
type record struct {
	key
	Version int64 `json:"version"`
	// Time is that of the push or the deletion.
	Time    time.Time `json:"time"`
	Deleted bool      `json:"deleted,omitempty"`

	// Target is the digest of a tag's image.
	Target string `json:"target,omitempty"`
	// Files contains sizes by digest: that of a blob, or those of everything that a pull of an image can need.
	Files     map[string]int64 `json:"files,omitempty"`
	MediaType string           `json:"media_type,omitempty"`
	// Parts are the manifests below an index. Each has a record of its own.
	Parts  []string `json:"parts,omitempty"`
	Pusher string   `json:"pusher,omitempty"`
	// Unused is the time since which an image has neither tags nor users.
	Unused time.Time `json:"unused,omitzero"`
}

// pushStep is the minimum by which a push raises a version. Other changes raise it by 1, so a concurrent push wins.
const pushStep = 1000

// deletion returns the record that replaces r when it is deleted.
func (r *record) deletion(now time.Time) *record {
	return &record{key: r.key, Version: r.Version + 1, Time: now.UTC(), Deleted: true}
}

// replaces reports whether r is newer than another record with its key, which can be nil.
func (r *record) replaces(other *record) bool {
	if other == nil {
		return true
	}
	return r.Version > other.Version || r.Version == other.Version && bytes.Compare(r.encode(), other.encode()) > 0
}

// isObsolete reports whether masters can forget the record.
func (r *record) isObsolete(now time.Time) bool {
	age := now.Sub(r.Time)
	return r.Kind == blobKind && age > blobLifetime || r.Deleted && age > deletionLifetime
}

// isValid reports whether the record of another master can be stored. Its digests become paths.
func (r *record) isValid() bool {
	if r == nil {
		return false
	}
	for digest := range r.Files {
		if !images.IsDigest(digest) {
			return false
		}
	}
	return images.CheckRepository(r.Repository) == nil
}

func (k key) fileName() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(k.Kind+" "+k.Repository+" "+k.Name)))
}

// recordHeader is the first line of a record's file, with the number of the format and the checksum of the JSON after it.
const recordHeader = "troupe image record 1 %x"

func (r *record) encode() []byte {
	content, _ := json.Marshal(r) // All its values can be encoded.
	return fmt.Appendf(nil, recordHeader+"\n%s", sha256.Sum256(content), content)
}

func readRecord(path string) (*record, error) {
	whole, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	header, content, _ := bytes.Cut(whole, []byte("\n"))
	if string(header) != fmt.Sprintf(recordHeader, sha256.Sum256(content)) {
		return nil, errors.New("wrong checksum, or the format of a later version")
	}
	r := &record{}
	return r, json.Unmarshal(content, r)
}

// stagedRecord is the name of a record's file while it is written.
const stagedRecord = ".new"

// writeRecords stores records durably. Calls must not overlap.
func writeRecords(dir string, records ...*record) error {
	for _, r := range records {
		file := durable.File{Path: filepath.Join(dir, r.fileName()), Mode: 0o600, FolderMode: 0o700, Temporary: stagedRecord}
		if err := file.Write(r.encode()); err != nil {
			return err
		}
	}
	return nil
}
