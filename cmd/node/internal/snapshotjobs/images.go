package snapshotjobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// saveState stores the state of the masters with their images. If images fail, the rest is still saved, and missing has the reason.
func (w *Worker) saveState(ctx context.Context, repository restic.Repository, order *snapshots.Order) (missing, err error) {
	w.savingState.Lock() // A job of the former leader may still be ending.
	defer w.savingState.Unlock()
	one, folder := order.Job.Snapshots[0], w.ImageCopy
	if len(order.Images) > 0 {
		copied := imageLayout{folder: filepath.Join(folder, restic.ImagesFolder), masters: rest.Client{HTTP: &http.Client{Transport: w.Images}, URL: "https://" + images.Host}}
		one.Images, one.MissingImages, missing = copied.update(ctx, order.Images)
	}
	if missing != nil {
		one.Digest = "" // The next attempt must not skip this state.
		missing = fmt.Errorf("the snapshot lacks %d of the images: %w", one.MissingImages, missing)
	}
	if one.Images == 0 {
		err = repository.SaveState(ctx, one, order.State)
	} else {
		err = repository.SaveStateWithImages(ctx, one, order.State, folder)
	}
	if one.Images == 0 || missing != nil || err != nil { // After a failure, another agent gets the job.
		os.RemoveAll(folder)
	}
	return missing, err
}

// imageLayout is a copy of the masters' images in an OCI layout. It stays between snapshots, so that neither the agent nor restic
// reads a layer twice.
type imageLayout struct {
	folder   string
	masters  rest.Client
	used     map[string]bool  // names of the files of blobs
	complete map[v1.Hash]bool // manifests that were added with all their parts
}

func (l *imageLayout) blob(hex string) string { return filepath.Join(l.folder, "blobs", "sha256", hex) }

// update makes the layout contain these images, and counts them without their tags. The error is that of the first missing one.
func (l *imageLayout) update(ctx context.Context, names []string) (saved, missing int32, failure error) {
	l.used, l.complete, failure = map[string]bool{}, map[v1.Hash]bool{}, os.MkdirAll(l.blob(""), 0o700)
	index, counted := v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex}, map[string]bool{}
	for _, text := range names {
		var manifest v1.Descriptor
		name, err := images.Parse(text)
		if err == nil {
			manifest, err = l.addManifest(ctx, name.Repository, name.Digest)
		}
		counter, key := &saved, name.Repository+name.Digest
		if name.Tag != "" {
			name.Digest = ""
		}
		if err != nil {
			counter, failure = &missing, cmp.Or(failure, fmt.Errorf("%s: %w", name, err))
		} else {
			manifest.Annotations = map[string]string{"org.opencontainers.image.ref.name": name.String()}
			index.Manifests = append(index.Manifests, manifest)
		}
		if !counted[key] {
			*counter, counted[key] = *counter+1, true
		}
	}
	if err := l.finish(index); err != nil {
		return 0, saved + missing, err
	}
	return saved, missing, failure
}

// finish removes the unused blobs, and writes the index.
func (l *imageLayout) finish(index v1.IndexManifest) error {
	files, err := os.ReadDir(l.blob(""))
	for _, file := range files {
		if !l.used[file.Name()] {
			err = cmp.Or(err, os.Remove(l.blob(file.Name())))
		}
	}
	encoded, invalid := json.Marshal(index)
	return cmp.Or(err, invalid, os.WriteFile(filepath.Join(l.folder, "index.json"), encoded, 0o600),
		os.WriteFile(filepath.Join(l.folder, "oci-layout"), []byte(`{"imageLayoutVersion":"1.0.0"}`), 0o600))
}

// addManifest adds a manifest or an index with everything that it names.
func (l *imageLayout) addManifest(ctx context.Context, repository, digest string) (added v1.Descriptor, err error) {
	if added.Digest, err = v1.NewHash(digest); err != nil {
		return added, err
	}
	if err := l.download(ctx, repository, "manifests", added); err != nil {
		return added, err
	}
	var parts struct {
		MediaType         types.MediaType
		Config            *v1.Descriptor
		Manifests, Layers []v1.Descriptor
	}
	content, err := os.ReadFile(l.blob(added.Digest.Hex))
	if err := cmp.Or(err, json.Unmarshal(content, &parts)); err != nil {
		return added, err
	}
	added.Size, added.MediaType = int64(len(content)), cmp.Or(parts.MediaType, types.OCIImageIndex)
	if parts.Config != nil {
		added.MediaType, parts.Layers = cmp.Or(parts.MediaType, types.OCIManifestSchema1), append(parts.Layers, *parts.Config)
	}
	for _, child := range parts.Manifests {
		if l.complete[child.Digest] {
			continue
		}
		if _, err := l.addManifest(ctx, repository, child.Digest.String()); err != nil {
			return added, err
		}
	}
	for _, blob := range parts.Layers {
		if err := l.download(ctx, repository, "blobs", blob); err != nil {
			return added, err
		}
	}
	l.complete[added.Digest] = true
	return added, nil
}

// download adds a file. It gets its name only when it is verified and on disk.
func (l *imageLayout) download(ctx context.Context, repository, kind string, blob v1.Descriptor) error {
	l.used[blob.Digest.Hex] = true
	if _, err := os.Stat(l.blob(blob.Digest.Hex)); err == nil {
		return nil
	}
	if err := l.checkSpace(blob.Size); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, shortTimeout+time.Duration(blob.Size>>20)*time.Second)
	defer cancel()
	response, err := l.masters.Open(ctx, http.MethodGet, path.Join(images.DistributionPath, repository, kind, blob.Digest.String()), nil)
	if rest.StatusOf(err) == http.StatusNotFound {
		return errors.New("the masters lack one of its files; push it again, or delete it")
	} else if err != nil {
		return err
	}
	defer response.Body.Close()
	return durable.File{Path: l.blob(blob.Digest.Hex), Mode: 0o666, Temporary: "partial"}.Stream(func(file *os.File) error {
		found, _, err := v1.SHA256(io.TeeReader(response.Body, file))
		if err == nil && found != blob.Digest {
			err = fmt.Errorf("a master has sent a damaged copy of %s", blob.Digest)
		}
		return err
	})
}

// checkSpace leaves tasks a tenth of the disk, but at most 2 GB, like the copies of volumes.
func (l *imageLayout) checkSpace(size int64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(l.folder, &disk); err != nil {
		return err
	}
	unit := int64(disk.Bsize)
	if reserve := min(int64(disk.Blocks)*unit/10, 2<<30); int64(disk.Bavail)*unit-size < reserve {
		return fmt.Errorf("a copy would leave less than %d MB free on the agent's disk; free some space, or run `troupe image prune`", reserve>>20)
	}
	return nil
}
