package image

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/compression"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

// noise returns a text that can't be compressed.
func noise(seed byte, size int) string {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return string(data)
}

// blobHandler responds to a request for a layer.
type blobHandler func(w http.ResponseWriter, r *http.Request, blob []byte)

// serveLayers returns the name of an image in a registry that lets a function respond to the requests for its layers.
func serveLayers(t *testing.T, respond blobHandler, layers ...v1.Layer) string {
	blobs := map[string][]byte{}
	for _, layer := range layers {
		digest, err := layer.Digest()
		if err != nil {
			t.Fatal(err)
		}
		blobs[digest.String()] = readAll(t, layer.Compressed)
	}
	return imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, digest, _ := strings.Cut(r.URL.Path, "/blobs/"); r.Method == http.MethodGet && blobs[digest] != nil {
				respond(w, r, blobs[digest])
				return
			}
			next.ServeHTTP(w, r)
		})
	}).Push("image", imagetest.Image(t, v1.Config{}, layers...))
}

func readAll(t *testing.T, open func() (io.ReadCloser, error)) []byte {
	t.Helper()
	reader, err := open()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	data, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func withRanges(w http.ResponseWriter, r *http.Request, blob []byte) {
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(blob))
}

func withoutRanges(w http.ResponseWriter, _ *http.Request, blob []byte) { w.Write(blob) }

func withStatus(status int) blobHandler {
	return func(w http.ResponseWriter, _ *http.Request, _ []byte) { w.WriteHeader(status) }
}

// breaking closes the connection after some bytes of a response.
func breaking(after int, respond blobHandler) blobHandler {
	return func(w http.ResponseWriter, r *http.Request, blob []byte) {
		recorded := httptest.NewRecorder()
		respond(recorded, r, blob)
		w.Header()["Content-Range"] = recorded.Header()["Content-Range"]
		w.WriteHeader(recorded.Code)
		if w.Write(recorded.Body.Next(after)); recorded.Body.Len() > 0 {
			http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	}
}

// Layers are unpacked while they are being downloaded, all at the same time, and none is visible before its end.
func TestPullIsPipeline(t *testing.T) {
	s, rest := open(t, Options{}), make(chan struct{})
	var layers []v1.Layer
	for i := range byte(3) {
		layers = append(layers, imagetest.Layer(t, imagetest.File(fmt.Sprint("first", i), "1"), imagetest.File("large", noise(i, 4*chunkSize))))
	}
	image := serveLayers(t, func(w http.ResponseWriter, _ *http.Request, blob []byte) {
		w.Write(blob[:len(blob)-100])
		http.NewResponseController(w).Flush()
		<-rest
		w.Write(blob[len(blob)-100:])
	}, layers...)
	var pulling sync.WaitGroup
	defer pulling.Wait()
	defer close(rest)
	pulling.Go(func() {
		if _, err := s.MakeRoot(t.Context(), id("c"), MainRoot, docker(image), nil); err != nil {
			t.Error(err)
		}
	})
	hosttest.Eventually(t, "the first file of each layer is unpacked", func() error {
		if found := host.Glob(s.path(stagingFolder), "*/files/first*"); len(found) < len(layers) {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
	if visible, _ := os.ReadDir(s.path(layersFolder)); len(visible) > 0 {
		t.Errorf("unverified layers are visible: %v", visible)
	}
}

func TestCompressions(t *testing.T) {
	content := strings.Repeat(noise(0, 1000), 3*chunksAhead*chunkSize/1000)
	plain := imagetest.Layer(t, imagetest.File("a", content))
	layers := map[compression.Compression]v1.Layer{compression.None: static.NewLayer(readAll(t, plain.Uncompressed), types.OCIUncompressedLayer)}
	for _, kind := range []compression.Compression{compression.GZip, compression.ZStd} {
		var err error
		if layers[kind], err = tarball.LayerFromOpener(plain.Uncompressed, tarball.WithCompression(kind)); err != nil {
			t.Fatal(err)
		}
	}
	for kind, layer := range layers {
		if files(t, open(t, Options{}), serveLayers(t, withRanges, layer)) != "a="+content {
			t.Errorf("compression %s: wrong content", kind)
		}
	}
}

func TestResume(t *testing.T) {
	const part = 10_000
	content := noise(0, 8*part+part/2)
	layer := imagetest.Layer(t, imagetest.File("a", content))
	first := breaking(part, withRanges)
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { first(w, r, readAll(t, layer.Compressed)) }))
	defer storage.Close()
	for name, test := range map[string]struct {
		responses []blobHandler // The last one is repeated.
		requests  int
		err       string
	}{
		"each response breaks":  {responses: []blobHandler{first}, requests: 9},
		"ranges are ignored":    {responses: []blobHandler{first, breaking(part/2, withoutRanges), breaking(2*part, withoutRanges), withoutRanges}, requests: 4},
		"the registry restarts": {responses: []blobHandler{first, withStatus(http.StatusServiceUnavailable), first}, requests: 10},
		"each redirected breaks": {responses: []blobHandler{func(w http.ResponseWriter, r *http.Request, _ []byte) {
			http.Redirect(w, r, storage.URL, http.StatusFound)
		}}, requests: 9},
		"ranges are refused": {requests: 3, responses: []blobHandler{first, func(w http.ResponseWriter, r *http.Request, blob []byte) {
			if r.Header.Get("Range") != "" {
				w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
				return
			}
			w.Write(blob)
		}}},
		"another range is sent": {requests: 3, responses: []blobHandler{first, func(w http.ResponseWriter, r *http.Request, blob []byte) {
			if r.Header.Get("Range") != "" {
				r.Header.Set("Range", "bytes=1-")
			}
			withRanges(w, r, blob)
		}}},
		"no progress": {responses: []blobHandler{breaking(part, withoutRanges)}, requests: 1 + resumeAttempts, err: "download broke after 10000 of "},
		"other content": {requests: 2, err: "layer sha256:", responses: []blobHandler{first, func(w http.ResponseWriter, r *http.Request, blob []byte) {
			withRanges(w, r, bytes.Replace(blob, []byte(content[2*part:][:8]), []byte("tampered"), 1))
		}}},
		"too much content": {requests: 2, err: "the registry sent more than", responses: []blobHandler{first, func(w http.ResponseWriter, _ *http.Request, blob []byte) {
			w.Write(bytes.Repeat(blob, 2))
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int64
			image := serveLayers(t, func(w http.ResponseWriter, r *http.Request, blob []byte) {
				test.responses[min(int(requests.Add(1)), len(test.responses))-1](w, r, blob)
			}, layer)
			s := open(t, Options{})
			impatient := s.source.(registry)
			impatient.resumeDelay = time.Millisecond
			s.source = impatient
			if test.err != "" {
				_, err := s.MakeRoot(t.Context(), id("c"), MainRoot, docker(image), nil)
				if left := host.Glob(s.options.Dir, "*/*"); err == nil || !strings.Contains(err.Error(), test.err) || len(left) > 0 {
					t.Errorf("error %v, want %q; remaining files %v", err, test.err, left)
				}
			} else if files(t, s, image) != "a="+content {
				t.Error("wrong content")
			}
			if got := int(requests.Load()); got != test.requests {
				t.Errorf("%d requests, want %d", got, test.requests)
			}
		})
	}
}

// A download is resumed with a new token, because the first one may have expired.
func TestResumeAuthenticatesAgain(t *testing.T) {
	content := noise(0, 50_000)
	var token atomic.Int64
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/token":
				fmt.Fprintf(w, `{"token": "%d"}`, token.Load())
			case r.Header.Get("Authorization") != fmt.Sprint("Bearer ", token.Load()):
				w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, r.Host))
				w.WriteHeader(http.StatusUnauthorized)
			case r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/"):
				token.Add(1)
				breaking(30_000, func(w http.ResponseWriter, r *http.Request, _ []byte) { next.ServeHTTP(w, r) })(w, r, nil)
			default:
				next.ServeHTTP(w, r)
			}
		})
	})
	image := registry.Push("image", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", content))))
	if files(t, open(t, Options{}), image) != "a="+content {
		t.Error("wrong content")
	}
}

// This test sends no requests.
func TestCheckRedirect(t *testing.T) {
	via := []*http.Request{httptest.NewRequest(http.MethodGet, "http://127.0.0.1:5000/v2/", nil)}
	for target, allowed := range map[string]bool{"127.0.0.1:9000": true, "storage.example": true, "127.0.0.2": false, "127.2": false, "[::ffff:127.0.0.2]": false, "[::1]": false} {
		if err := checkRedirect(httptest.NewRequest(http.MethodGet, "http://"+target, nil), via); (err == nil) != allowed {
			t.Errorf("%s: %v", target, err)
		}
	}
}
