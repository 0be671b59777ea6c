package imageapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/cluster/rest"
)

// A request has a time limit, so the size of the chunks follows the speed of the connection.
const (
	minChunk, firstChunk, maxChunk = 64 << 10, 4 << 20, 256 << 20
	chunkTime                      = 10 * time.Second
)

// errUploadChanged means that another master leads now, or that another command continues the same upload.
var errUploadChanged = errors.New("the upload has changed on the master")

// upload is the transfer of one blob. Its location is also in the user's cache, where the next command finds it.
type upload struct {
	Repository
	digest  v1.Hash
	content *io.SectionReader
	meter   *meter

	location string
	// offset is the number of bytes that the master has confirmed.
	offset, chunk int64
}

// putBlob sends the part of a blob that the repository lacks.
func (r Repository) putBlob(ctx context.Context, digest v1.Hash, content *io.SectionReader, shown *progress) error {
	if r.has(ctx, digest) {
		return nil
	}
	u := &upload{Repository: r, digest: digest, content: content, meter: shown.add(content), chunk: firstChunk}
	defer u.meter.position.Store(content.Size())
	if saved, _ := os.ReadFile(u.bookmark()); strings.HasPrefix(string(saved), r.path("blobs/uploads", "")) {
		u.location = string(saved)
	}
	var furthest int64
	err := retry(ctx, func() (advanced bool, err error) {
		err = u.resume(ctx)
		if status := rest.StatusOf(err); u.location != "" && (status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable) {
			err = errUploadChanged
		}
		if err != nil && r.has(ctx, digest) { // Only the last response was lost.
			err = nil
		}
		advanced, furthest = u.offset > furthest, max(furthest, u.offset)
		return advanced, err
	})
	if err == nil || rest.StatusOf(err) == http.StatusBadRequest {
		os.Remove(u.bookmark())
	} else if isTemporary(err) || ctx.Err() != nil {
		err = fmt.Errorf("%w; repeat the command to continue", err)
	}
	return err
}

// bookmark returns the file for the location; empty if the user has no cache.
func (u *upload) bookmark() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "troupe", "uploads", digestOf([]byte(u.Leader.Address+u.path("blobs", u.digest.String()))).Hex)
}

// resume sends the rest of the blob.
func (u *upload) resume(ctx context.Context) error {
	if err := u.locate(ctx); err != nil {
		return err
	}
	for u.offset < u.content.Size() {
		size, began := min(u.chunk, u.content.Size()-u.offset), time.Now()
		headers := map[string]string{"Content-Range": fmt.Sprintf("%d-%d", u.offset, u.offset+size-1)}
		if _, err := u.send(ctx, http.MethodPatch, u.location, io.NewSectionReader(u.meter, u.offset, size), headers); err != nil {
			u.chunk = max(u.chunk/4, minChunk)
			return err
		}
		u.offset += size
		u.chunk = min(max(size*chunkTime.Milliseconds()/(time.Since(began).Milliseconds()+1), minChunk), maxChunk)
	}
	_, err := u.send(ctx, http.MethodPut, u.location+"?digest="+u.digest.String(), nil, nil)
	return err
}

// locate asks the master how much it has received, or begins a new upload.
func (u *upload) locate(ctx context.Context) (err error) {
	if u.location != "" {
		header, err := u.send(ctx, http.MethodGet, u.location, nil, nil)
		if isTemporary(err) {
			return err
		}
		var last int64 // 0 can also mean that the upload is empty.
		if _, err := fmt.Sscanf(header.Get("Range"), "0-%d", &last); err == nil && last > 0 && last < u.content.Size() {
			u.offset = last + 1
			return nil
		}
		_, _ = u.send(ctx, http.MethodDelete, u.location, nil, nil) // It may not exist.
	}
	u.offset = 0
	if u.location, err = u.beginUpload(ctx); err != nil {
		return err
	}
	if file := u.bookmark(); file != "" && u.content.Size() > minChunk && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = os.WriteFile(file, []byte(u.location), 0o600) // Without it, the next command sends the whole blob.
	}
	return nil
}
