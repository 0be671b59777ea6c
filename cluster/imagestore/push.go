package imagestore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/units"
)

const (
	// maxManifest is the size that the specification recommends as a limit.
	maxManifest = 4 << 20
	// maxFiles limits the files of an image with all its platforms.
	maxFiles = 2000
)

// admit returns an error unless there is room for more bytes of an upload.
func (c *call) admit(bytes int64) error {
	return cmp.Or(c.checkShares(c.Levels, c.repository, usage{bytes: bytes}), c.checkReserve(bytes))
}

// pushed completes a record, so that it replaces the known one.
func (c *call) pushed(r record) *record {
	r.Repository, r.Time, r.Pusher = c.repository, c.config.now().UTC(), c.Principal
	r.Version = r.Time.UnixMicro()
	if known := c.catalog.stored(r.key); known != nil {
		r.Version = max(r.Version, known.Version+pushStep)
	}
	return &r
}

func (c *call) beginUpload() (err error) {
	if err := c.readMajority(c.r.Context()); err != nil {
		return err
	}
	digest, from := c.r.URL.Query().Get("mount"), cmp.Or(c.r.URL.Query().Get("from"), c.repository)
	if size, found := c.catalog.sizeIn(from, digest); found && c.Levels.Level(images.Group(from)) >= rights.Deployer {
		defer c.catalog.hold(map[string]int64{digest: size})()
		if c.ensure(c.r.Context(), digest, size, beforePush, "") == nil {
			return c.addBlob(digest, size)
		}
	}
	if c.name, err = c.uploads.begin(c.repository); err != nil {
		return err
	}
	return c.continueUpload()
}

func (c *call) continueUpload() error {
	ctx, interrupt := context.WithCancel(c.r.Context())
	defer interrupt()
	u, err := c.uploads.take(c.repository, c.name, interrupt)
	if err != nil {
		return err
	}
	defer u.busy.Unlock()
	status := http.StatusNoContent
	switch c.r.Method {
	case http.MethodDelete:
		c.uploads.end(u)
	case http.MethodPost, http.MethodPatch, http.MethodPut:
		status, err = http.StatusAccepted, c.receive(ctx, u)
		if query := c.r.URL.Query(); err == nil && (c.r.Method == http.MethodPut || query.Has("digest")) {
			return c.finishUpload(u, query.Get("digest"))
		}
	}
	c.w.Header().Set("Location", c.location("blobs/uploads", u.id))
	c.w.Header().Set("Docker-Upload-UUID", u.id)
	c.w.Header().Set("Range", fmt.Sprint("0-", max(u.size.Load()-1, 0)))
	if err == nil {
		c.w.WriteHeader(status)
	}
	return err
}

// receive adds the body of the request to an upload.
func (c *call) receive(ctx context.Context, u *upload) error {
	first, _, _ := strings.Cut(strings.TrimPrefix(c.r.Header.Get("Content-Range"), "bytes "), "-")
	if first != "" && first != strconv.FormatInt(u.size.Load(), 10) {
		return refuse(http.StatusRequestedRangeNotSatisfiable, "BLOB_UPLOAD_INVALID", "the upload continues at byte %d", u.size.Load())
	}
	body, done := patientBody(ctx, c.w, c.r)
	defer done()
	err := c.admit(max(c.r.ContentLength, 0))
	if err == nil {
		err = u.receive(body, c.admit)
	}
	if err != nil && !errors.Is(err, errInterrupted) {
		c.uploads.end(u)
	}
	return err
}

func (c *call) finishUpload(u *upload, digest string) error {
	if actual := digestIn(u.sum); digest != actual {
		c.uploads.end(u)
		return wrongDigest(digest, actual)
	}
	if err := c.readMajority(c.r.Context()); err != nil {
		return err // The client can repeat the request without its content.
	}
	defer c.catalog.hold(map[string]int64{digest: u.size.Load()})()
	err := c.files.adopt(u.path, digest)
	if c.uploads.end(u); err != nil {
		return err
	}
	return c.addBlob(digest, u.size.Load())
}

func wrongDigest(claimed, actual string) error {
	return refuse(http.StatusBadRequest, "DIGEST_INVALID", "the content has the digest %s, not %.150q", actual, claimed)
}

// addBlob gives the repository's group a file that the caller holds.
func (c *call) addBlob(digest string, size int64) error {
	blob := c.pushed(record{key: key{Kind: blobKind, Name: digest}, Files: map[string]int64{digest: size}})
	if err := c.checkShares(c.Levels, c.repository, c.growth(blob)); err != nil {
		return err
	}
	if err := c.commit(c.r.Context(), blob); err != nil {
		return err
	}
	c.created("blobs", digest)
	return nil
}

// growth returns what a record adds to the usage of its group.
func (c *call) growth(r *record) usage {
	more := usage{items: 1 + len(r.Files)}
	for digest, size := range r.Files {
		if _, found := c.catalog.sizeIn(c.repository, digest); !found {
			more.bytes += size
		}
	}
	return more
}

func (c *call) created(resource, digest string) {
	c.w.Header().Set("Location", c.location(resource, digest))
	c.w.Header().Set(digestHeader, digest)
	c.w.WriteHeader(http.StatusCreated)
}

func invalidManifest(format string, args ...any) error {
	return refuse(http.StatusBadRequest, "MANIFEST_INVALID", "invalid manifest: "+format, args...)
}

func (c *call) putManifest() error {
	content, err := io.ReadAll(io.LimitReader(c.r.Body, maxManifest+1))
	switch digest := digestOf(content); {
	case err != nil:
		return err
	case len(content) > maxManifest:
		return refuse(http.StatusRequestEntityTooLarge, "SIZE_INVALID", "the manifest exceeds %s", units.FormatSize(maxManifest))
	case strings.Contains(c.name, ":") && c.name != digest:
		return wrongDigest(c.name, digest)
	case c.name != digest && !images.IsTag(c.name):
		return invalidManifest("%.150q is not a valid tag", c.name)
	}
	if err := c.readMajority(c.r.Context()); err != nil {
		return err
	}
	image, err := c.describe(content)
	if err != nil {
		return err
	}
	if err := c.checkTag(image); err != nil {
		return err
	}
	defer c.catalog.hold(image.Files)()
	added, err := c.addImage(image, content)
	if err != nil {
		return err
	}
	// The tag is committed after its image, so that it never names an image that a majority lacks. The same commit gives the image a
	// new version. That version overrides a concurrent removal, which has seen the image without the tag.
	var rest []*record
	if c.name != image.Name {
		rest = append(rest, c.pushed(record{key: key{Kind: tagKind, Name: c.name}, Target: image.Name}))
		for _, r := range added {
			rest = append(rest, c.pushed(*r))
		}
	}
	for digest := range image.Files {
		if blob := c.catalog.get(blobKind, c.repository, digest); blob != nil { // It would keep the file after a deletion of the image.
			rest = append(rest, blob.deletion(image.Time))
		}
	}
	if err := c.commit(c.r.Context(), rest...); err != nil {
		return err
	}
	c.created("manifests", image.Name)
	return nil
}

// checkTag returns an error if a push would set a tag that the user may not change.
func (c *call) checkTag(image *record) error {
	if current := c.catalog.image(c.repository, c.name); c.CheckTag == nil || c.name == image.Name || current != nil && current.Name == image.Name {
		return nil
	}
	if status, reason := c.CheckTag(shortName(c.repository, c.name)); status != 0 {
		return refuse(status, "DENIED", "%s", reason)
	}
	return nil
}

// addImage stores an image on a majority of the masters, and returns its records. The caller holds its files.
func (c *call) addImage(image *record, manifest []byte) ([]*record, error) {
	if err := c.checkShares(c.Levels, c.repository, c.growth(image)); err != nil {
		return nil, err
	}
	if err := c.save(image.Name, bytes.NewReader(manifest)); err != nil {
		return nil, err
	}
	if err := c.ensureAll(c.r.Context(), image.Files, ""); err != nil {
		return nil, err
	}
	records := []*record{image}
	for _, digest := range image.Parts { // They must also win against a concurrent deletion.
		part := c.catalog.get(imageKind, c.repository, digest)
		if part == nil {
			return nil, unknownPart(digest)
		}
		records = append(records, c.pushed(record{key: part.key, Files: part.Files, MediaType: part.MediaType, Parts: part.Parts}))
	}
	return records, c.commit(c.r.Context(), records...)
}

func unknownPart(digest string) error {
	return refuse(http.StatusBadRequest, "MANIFEST_BLOB_UNKNOWN", "the manifest refers to %s, which must be pushed first", digest)
}

// describe returns the record of a manifest or an index. The group must have all that it refers to.
func (c *call) describe(content []byte) (*record, error) {
	if bytes.Count(content, []byte(",")) > 20*maxFiles { // Each element takes a hundred times its size in memory.
		return nil, invalidManifest("it has too many fields")
	}
	manifest, err1 := v1.ParseManifest(bytes.NewReader(content))
	index, err2 := v1.ParseIndexManifest(bytes.NewReader(content))
	if err := cmp.Or(err1, err2); err != nil {
		return nil, invalidManifest("%.200v", err)
	}
	header, _, _ := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	mediaType, blobs := cmp.Or(manifest.MediaType, types.MediaType(header)), manifest.Layers
	if manifest.SchemaVersion != 2 || !mediaType.IsImage() && !mediaType.IsIndex() {
		return nil, invalidManifest("expected an image or an index of OCI or Docker with the schema version 2, not %.100q", mediaType)
	}
	if mediaType.IsImage() {
		blobs = append(blobs, manifest.Config)
	}
	own := digestOf(content)
	image := record{key: key{Kind: imageKind, Name: own}, MediaType: string(mediaType), Files: map[string]int64{own: int64(len(content))}}
	for _, descriptor := range slices.Concat(blobs, index.Manifests) {
		digest := descriptor.Digest.String()
		switch size, found := c.catalog.sizeIn(c.repository, digest); {
		case len(descriptor.URLs) > 0:
			return nil, invalidManifest("%s is a foreign layer; the masters must store all layers", digest)
		case !found:
			return nil, unknownPart(digest)
		case size != descriptor.Size:
			return nil, invalidManifest("%s has %d bytes, not %d", digest, size, descriptor.Size)
		}
		image.Files[digest] = descriptor.Size
	}
	parts := map[string]bool{}
	for _, descriptor := range index.Manifests {
		part := c.catalog.get(imageKind, c.repository, descriptor.Digest.String())
		if part == nil {
			return nil, unknownPart(descriptor.Digest.String())
		}
		maps.Copy(image.Files, part.Files)
		for _, digest := range append(slices.Clip(part.Parts), part.Name) {
			parts[digest] = true
		}
	}
	if image.Parts = slices.Sorted(maps.Keys(parts)); len(image.Files) > maxFiles {
		return nil, invalidManifest("it refers to more than %d files", maxFiles)
	}
	return c.pushed(image), nil
}
