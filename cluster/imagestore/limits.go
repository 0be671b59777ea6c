package imagestore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
)

const (
	// maxItems limits the memory for the records of a top-level group. It is enough for 5,000 images with 15 layers.
	maxItems = 100_000
	// maxUploads limits the unfinished uploads of a top-level group at one master.
	maxUploads = 1000
	// maxDownloads is the number of large files that a master sends at once to each kind of client. More would only take
	// processor time and bandwidth from its other work.
	maxDownloads = 16
	// smallFile is the size up to which a download doesn't wait for others.
	smallFile = 256 << 10
	// stallTimeout ends a transfer without progress.
	stallTimeout = time.Minute
)

func freeSpace(dir string) (int64, error) {
	var disk unix.Statfs_t
	err := unix.Statfs(dir, &disk)
	if errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		return freeSpace(filepath.Dir(dir))
	}
	return int64(disk.Bavail) * int64(disk.Bsize), err
}

// checkReserve returns an error unless the disk has room for more bytes.
func (s *Store) checkReserve(bytes int64) error {
	free, err := s.config.freeSpace(s.config.Dir)
	if err == nil && free-bytes < s.config.Reserve {
		return denied("the master at %s has no room for more images, because %s of its disk must stay free (--image_disk_reserve); "+
			"remove images with `troupe image prune`, or enlarge the disk of %s", s.config.Address, units.FormatSize(s.config.Reserve), s.config.Dir)
	}
	return err
}

// checkShares returns an error unless a user may add this much to a repository. Unfinished uploads count.
func (s *Store) checkShares(levels rights.Set, repository string, more usage) error {
	for _, share := range levels.Shares(rights.Deployer, images.Group(repository)) {
		stored, uploading := s.catalog.usageOf(share), s.uploads.usageOf(share)
		switch limit := int64(share.Limit(int(s.config.GroupLimit))); {
		case limit > 0 && more.bytes > limit-stored.bytes-uploading.bytes:
			return denied("the images of the group %s would exceed its limit of %s (--image_group_limit); remove some with `troupe image prune`", share.Group, units.FormatSize(limit))
		case stored.items+more.items > share.Limit(maxItems):
			return denied("the group %s would have more than %d images, tags and layers; remove some with `troupe image prune`", share.Group, share.Limit(maxItems))
		case uploading.items > share.Limit(maxUploads):
			return denied("the group %s has %d unfinished uploads, which is the limit; they expire after %.0f hours", share.Group, share.Limit(maxUploads), uploadLifetime.Hours())
		}
	}
	return nil
}

// awaitTurn waits for one of the places for downloads. A patience of 0 is unlimited.
func awaitTurn(ctx context.Context, places chan struct{}, patience time.Duration) (done func(), err error) {
	if patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	select {
	case places <- struct{}{}:
		return func() { <-places }, nil
	case <-ctx.Done():
		return nil, refuse(http.StatusTooManyRequests, "TOOMANYREQUESTS", "the master is busy with other downloads; try again")
	}
}

// patientWriter replaces the server's time limit for a response by one for each write.
type patientWriter struct{ http.ResponseWriter }

func (w patientWriter) extend() {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(stallTimeout)) // The write reports a closed connection.
}

func (w patientWriter) WriteHeader(status int) {
	w.extend()
	w.ResponseWriter.WriteHeader(status)
}

func (w patientWriter) Write(p []byte) (int, error) {
	w.extend()
	return w.ResponseWriter.Write(p)
}

// ReadFrom needs an eighth of the system calls of io.Copy.
func (w patientWriter) ReadFrom(content io.Reader) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{w}, content, make([]byte, copyBuffer))
}

// Unwrap supports http.ResponseController.
func (w patientWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// patientBody replaces the server's time limit for a request by one for each read. Reading fails when ctx ends. Call done
// before the response.
func patientBody(ctx context.Context, w http.ResponseWriter, r *http.Request) (body io.Reader, done func() bool) {
	if r.ContentLength == 0 { // The server already waits for the next request, and a deadline would cancel this one.
		return http.NoBody, func() bool { return true }
	}
	control := http.NewResponseController(w)
	return readerFunc(func(p []byte) (int, error) {
		_ = control.SetReadDeadline(time.Now().Add(stallTimeout)) // The read reports a closed connection.
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return r.Body.Read(p)
	}), context.AfterFunc(ctx, func() { _ = control.SetReadDeadline(time.Now()) })
}
