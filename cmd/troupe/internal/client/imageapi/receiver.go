package imageapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strconv"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// receiverRepository is the only repository of a receiver.
const receiverRepository = "troupe-build"

// receiver is a registry that an engine pushes one image to. It claims to have every blob that isn't wanted, so the engine doesn't even
// read those layers. Any user of this computer can reach it, so it serves no content, and its caller verifies what it has received.
type receiver struct {
	mu      sync.Mutex
	scratch *Scratch
	// wanted contains the blobs to receive, by their names in an archive.
	wanted   map[string]bool
	wantsAll bool
	uploads  []*os.File
	// files has the form of an OCI layout.
	files archive
	// tagged is the digest of the manifest or index with the tag.
	tagged v1.Hash
}

func blobName(digest v1.Hash) string { return blobNames(v1.Descriptor{Digest: digest})[0] }

func (r *receiver) handler() http.Handler {
	const repository = "/v2/" + receiverRepository
	routes := http.NewServeMux()
	for pattern, serve := range map[string]func(http.ResponseWriter, *http.Request) (int, error){
		"GET /v2/{$}":                                   func(http.ResponseWriter, *http.Request) (int, error) { return http.StatusOK, nil },
		"HEAD " + repository + "/blobs/{digest}":        r.checkBlob,
		"POST " + repository + "/blobs/uploads/{$}":     r.beginUpload,
		"PATCH " + repository + "/blobs/uploads/{n}":    r.continueUpload,
		"PUT " + repository + "/blobs/uploads/{n}":      r.continueUpload,
		"PUT " + repository + "/manifests/{reference}":  r.putManifest,
		"HEAD " + repository + "/manifests/{reference}": func(http.ResponseWriter, *http.Request) (int, error) { return http.StatusNotFound, nil },
	} {
		routes.HandleFunc(pattern, func(w http.ResponseWriter, request *http.Request) {
			if status, err := serve(w, request); err != nil {
				http.Error(w, err.Error(), http.StatusForbidden) // Engines don't retry after this status.
			} else {
				w.WriteHeader(status)
			}
		})
	}
	return routes
}

func (r *receiver) checkBlob(w http.ResponseWriter, request *http.Request) (int, error) {
	digest, err := v1.NewHash(request.PathValue("digest"))
	r.mu.Lock()
	defer r.mu.Unlock()
	if name := blobName(digest); err != nil || r.files[name] == nil && (r.wantsAll || r.wanted[name]) {
		return http.StatusNotFound, nil
	}
	w.Header().Set("Docker-Content-Digest", digest.String())
	w.Header().Set("Content-Length", "1") // It only goes into the engine's manifest, which the cluster doesn't get.
	return http.StatusOK, nil
}

func (r *receiver) beginUpload(w http.ResponseWriter, request *http.Request) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	file, err := r.scratch.create()
	if err != nil {
		return 0, err
	}
	w.Header().Set("Location", request.URL.Path+strconv.Itoa(len(r.uploads)))
	r.uploads = append(r.uploads, file)
	return http.StatusAccepted, nil
}

// continueUpload appends to a blob. The method PUT also completes it.
func (r *receiver) continueUpload(w http.ResponseWriter, request *http.Request) (int, error) {
	r.mu.Lock()
	uploads := r.uploads
	r.mu.Unlock()
	n, err := strconv.Atoi(request.PathValue("n"))
	if err != nil || n < 0 || n >= len(uploads) {
		return http.StatusNotFound, nil
	}
	if _, err := io.Copy(uploads[n], request.Body); err != nil {
		return 0, err
	}
	size, err := uploads[n].Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	w.Header().Set("Location", request.URL.Path)
	if request.Method == http.MethodPatch {
		w.Header().Set("Range", fmt.Sprint("0-", max(0, size-1)))
		return http.StatusAccepted, nil
	}
	_, err = r.store(w, io.NewSectionReader(uploads[n], 0, size))
	return http.StatusCreated, err
}

// store adds a file under its actual digest.
func (r *receiver) store(w http.ResponseWriter, content *io.SectionReader) (v1.Hash, error) {
	digest, _, err := v1.SHA256(content)
	if err != nil {
		return digest, err
	}
	w.Header().Set("Docker-Content-Digest", digest.String())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files[blobName(digest)] = content
	return digest, nil
}

func (r *receiver) putManifest(w http.ResponseWriter, request *http.Request) (int, error) {
	content, err := io.ReadAll(io.LimitReader(request.Body, maxDocument))
	var manifest struct{ Config *v1.Descriptor }
	if err == nil {
		err = json.Unmarshal(content, &manifest)
	}
	if err != nil {
		return 0, err
	}
	digest, _ := r.store(w, sectionOf(content)) // The reader can't fail.
	if manifest.Config != nil {
		r.want(blobName(manifest.Config.Digest))
	}
	if request.PathValue("reference") != digest.String() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.tagged, r.files["index.json"] = digest, sectionOf(fmt.Appendf(nil, `{"manifests": [{"digest": %q}]}`, digest))
	}
	return http.StatusCreated, nil
}

func sectionOf(content []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
}

// want makes the next push send a blob.
func (r *receiver) want(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted[name] = true
}

// received returns a copy of the files, and the digest of the tagged one.
func (r *receiver) received() (archive, v1.Hash) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.files), r.tagged
}
