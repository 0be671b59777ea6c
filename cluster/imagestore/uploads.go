package imagestore

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// uploadLifetime is the time after its last byte in which an upload can continue.
const uploadLifetime = 6 * time.Hour

// uploads contains the unfinished uploads of one master. Each is a file with the name ID+GROUP+NAME.
type uploads struct {
	dir  string
	mu   sync.Mutex
	byID map[string]*upload
}

type upload struct {
	id, repository, path string
	size                 atomic.Int64
	// interrupt ends the latest request. It is guarded by uploads.mu.
	interrupt context.CancelFunc

	busy sync.Mutex // held by the request that uses the file
	sum  hash.Hash  // nil until the first request of this process
}

func openUploads(dir string) *uploads {
	all := &uploads{dir: dir, byID: map[string]*upload{}}
	entries, _ := os.ReadDir(dir) // Clients begin again if their upload is unknown.
	for _, entry := range entries {
		id, repository, isUpload := strings.Cut(strings.ReplaceAll(entry.Name(), "+", "/"), "/")
		u := &upload{id: id, repository: repository, path: filepath.Join(dir, entry.Name())}
		if info, err := entry.Info(); err == nil && isUpload {
			u.size.Store(info.Size())
			all.byID[id] = u
		} else {
			os.Remove(u.path) // a file of Store.save
		}
	}
	return all
}

func (all *uploads) begin(repository string) (id string, err error) {
	u := &upload{id: rand.Text(), repository: repository}
	u.path = filepath.Join(all.dir, strings.ReplaceAll(u.id+"/"+repository, "/", "+"))
	if err := durable.MkdirAll(all.dir, 0o700); err != nil {
		return "", err
	}
	if err := os.WriteFile(u.path, nil, 0o600); err != nil {
		return "", err
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.byID[u.id] = u
	return u.id, nil
}

var errUnknownUpload = refuse(http.StatusNotFound, "BLOB_UPLOAD_UNKNOWN", "the upload has ended, or has begun at another master; push the image again")

// take returns an upload with busy held. It interrupts the previous request, whose client may have disappeared without
// closing its connection. The next request calls interrupt.
func (all *uploads) take(repository, id string, interrupt context.CancelFunc) (*upload, error) {
	all.mu.Lock()
	u := all.byID[id]
	if u == nil || u.repository != repository {
		all.mu.Unlock()
		return nil, errUnknownUpload
	}
	if u.interrupt != nil {
		u.interrupt()
	}
	u.interrupt = interrupt
	all.mu.Unlock()

	u.busy.Lock()
	_, err := os.Stat(u.path)
	if err == nil && u.sum == nil {
		u.sum, err = hashFile(u.path)
	}
	if err != nil {
		all.end(u)
		u.busy.Unlock()
		return nil, errUnknownUpload
	}
	return u, nil
}

// end forgets an upload. The caller holds its lock.
func (all *uploads) end(u *upload) {
	os.Remove(u.path) // A finished one was moved.
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byID, u.id)
}

func (all *uploads) expire(now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, u := range all.byID {
		if info, err := os.Stat(u.path); (err != nil || now.Sub(info.ModTime()) > uploadLifetime) && u.busy.TryLock() {
			os.Remove(u.path) // Otherwise the next process tries again.
			delete(all.byID, id)
			u.busy.Unlock()
		}
	}
}

func (all *uploads) usageOf(share rights.Share) (sum usage) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, u := range all.byID {
		if share.Contains(images.Group(u.repository)) {
			sum.bytes, sum.items = sum.bytes+u.size.Load(), sum.items+1
		}
	}
	return sum
}

// receive adds content to an upload. After other errors than errInterrupted, it can't continue.
func (u *upload) receive(content io.Reader, admit func(bytes int64) error) error {
	file, err := os.OpenFile(u.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return appendTo(file, u.sum, content, func(bytes int64) error {
		defer u.size.Add(bytes)
		return admit(bytes)
	})
}

// save stores a whole file. The caller holds it in the catalog.
func (s *Store) save(digest string, content io.Reader) error {
	if err := durable.MkdirAll(s.uploads.dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(s.uploads.dir, "staged-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	sum := sha256.New()
	if err := appendTo(file, sum, content, s.checkReserve); err != nil {
		return err
	}
	if digestIn(sum) != digest {
		return fmt.Errorf("received other content than %s", digest)
	}
	return s.files.adopt(file.Name(), digest)
}
