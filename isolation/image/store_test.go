package image

import (
	"archive/tar"
	"context"
	"encoding/base64"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func open(t *testing.T, options Options) *Store {
	t.Helper()
	hosttest.NeedRoot(t, "to unpack images")
	if options.Dir == "" {
		options.Dir = filepath.Join(t.TempDir(), "images [1]") // Special characters are allowed.
	}
	if options.Backend == "" {
		options.Backend = copyBackend // The tests can read the files without mounting them.
	}
	options.Log = zerolog.New(zerolog.NewTestWriter(t))
	store, err := Open(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

func id(text string) *mesos.ContainerID { return &mesos.ContainerID{Value: &text} }

func docker(name string) *mesos.Image {
	return &mesos.Image{Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &name}}
}

// files lists the files in a new container with their content, and links with their targets.
func files(t *testing.T, s *Store, image string) string {
	t.Helper()
	root, err := s.MakeRoot(t.Context(), id(t.Name()), MainRoot, docker(image), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.RemoveRoots(id(t.Name()))
	var found []string
	err = filepath.WalkDir(root.Directory, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root.Directory {
			return err
		}
		below, _ := filepath.Rel(root.Directory, path)
		switch entry.Type() {
		case 0:
			content, err := os.ReadFile(path)
			found = append(found, below+"="+string(content))
			return err
		case fs.ModeSymlink:
			target, err := os.Readlink(path)
			found = append(found, below+">"+target)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(found, " ")
}

func TestLayers(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	image := imagetest.Image(t, v1.Config{},
		imagetest.Layer(t, imagetest.File("kept", "1"), imagetest.File("replaced", "1"), imagetest.File("removed", "1"),
			imagetest.Folder("emptied"), imagetest.File("emptied/old", "1"), imagetest.Folder("gone"), imagetest.File("gone/file", "1")),
		imagetest.Layer(t, imagetest.File("replaced", "2"), imagetest.File(".wh.removed", ""),
			imagetest.Folder("emptied"), imagetest.File("emptied/.wh..wh..opq", ""), imagetest.File("emptied/new", "2"), imagetest.File(".wh.gone", "")))
	s := open(t, Options{Registry: registry.URL})
	registry.Push("layered", image)
	if got, want := files(t, s, "layered"), "emptied/new=2 kept=1 replaced=2"; got != want {
		t.Errorf("files %q, want %q", got, want)
	}
}

// Files are never written outside the image, regardless of the names and links in a layer.
func TestUnpackStaysInImage(t *testing.T) {
	outside := t.TempDir()
	registry := imagetest.Serve(t, nil)
	s := open(t, Options{Registry: registry.URL})
	hard := &imagetest.Entry{Header: tar.Header{Name: "hard", Linkname: "../../../../../../../../etc/passwd", Typeflag: tar.TypeLink}}
	for i, entries := range [][]*imagetest.Entry{
		{imagetest.File(strings.Repeat("../", 12)+strings.TrimPrefix(outside, "/")+"/file", "x")},
		{imagetest.Link("out", outside), imagetest.File("out/file", "x")},
		{imagetest.Link("up", strings.Repeat("../", 12)+strings.TrimPrefix(outside, "/")), imagetest.File("up/file", "x")},
		{hard},
	} {
		image := fmt.Sprint("odd", i)
		registry.Push(image, imagetest.Image(t, v1.Config{}, imagetest.Layer(t, entries...)))
		root, err := s.MakeRoot(t.Context(), id(image), MainRoot, docker(image), nil)
		t.Logf("%s: %v", image, err)
		if err == nil && entries[0] == hard {
			if content, _ := os.ReadFile(filepath.Join(root.Directory, "hard")); len(content) > 0 {
				t.Errorf("the image contains a file of the host: %s", content)
			}
		}
		if left, _ := os.ReadDir(outside); len(left) > 0 {
			t.Fatalf("%s wrote %v outside the image", image, left)
		}
	}
}

// Containers that start at the same time share the download of each layer.
func TestPullLayersOnce(t *testing.T) {
	var blobs atomic.Int64
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
				blobs.Add(1)
			}
			next.ServeHTTP(w, r)
		})
	})
	base := imagetest.Layer(t, imagetest.File("base", strings.Repeat("x", 1<<20)))
	for i := range 2 {
		registry.Push(fmt.Sprint("image", i), imagetest.Image(t, v1.Config{}, base, imagetest.Layer(t, imagetest.File(fmt.Sprint(i), ""))))
	}
	s := open(t, Options{Registry: registry.URL})
	var containers sync.WaitGroup
	for i := range 10 {
		containers.Go(func() {
			if _, err := s.MakeRoot(t.Context(), id(fmt.Sprint(i)), MainRoot, docker(fmt.Sprint("image", i%2)), nil); err != nil {
				t.Error(err)
			}
		})
	}
	containers.Wait()
	// The base layer, another layer of each image, and the small configuration, which is read for each container.
	if got := blobs.Load(); got > 3+10 {
		t.Errorf("%d blobs were pulled", got)
	}
	if layers, _ := os.ReadDir(filepath.Join(s.options.Dir, layersFolder)); len(layers) != 3 {
		t.Errorf("stored layers %v", layers)
	}
}

func TestCredentials(t *testing.T) {
	const secret = "pass-word"
	authorization := base64.StdEncoding.EncodeToString([]byte("user:" + secret))
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && r.Header.Get("Authorization") != "Basic "+authorization {
				w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
		})
	})
	image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1")))
	host := strings.TrimPrefix(registry.URL, "http://")
	config := fmt.Sprintf(`{"auths": {"%s": {"auth": "%s"}}}`, host, authorization)
	pushed := registry.PushAs("user", secret, "private", image)
	saved := filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(saved, []byte("\ufeff"+config+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := files(t, open(t, Options{Config: saved}), pushed); got != "a=1" {
		t.Errorf("with the agent's credentials: %q", got)
	}
	old := fmt.Sprintf(`{"%s": {"auth": "%s", "email": "user@example.com"}, "other:5000": {"email": ""}}`, host, authorization)
	if got := files(t, open(t, Options{Config: old}), pushed); got != "a=1" {
		t.Errorf("with a .dockercfg: %q", got)
	}
	s := open(t, Options{})
	_, err := s.MakeRoot(t.Context(), id("c"), MainRoot, docker(pushed), nil)
	if err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("without credentials: %v", err)
	}
	own := docker(pushed)
	own.Docker.Config = &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte(config)}}
	if _, err := s.MakeRoot(t.Context(), id("c"), MainRoot, own, nil); err != nil {
		t.Errorf("with the image's credentials: %v", err)
	}
	if _, err := Open(Options{Dir: t.TempDir(), Config: `{"auths": "` + secret + `"}`}); err == nil || strings.Contains(err.Error(), secret) {
		t.Errorf("malformed credentials: %v", err)
	}
}

// Docker Hub and most other registries issue a token for each repository. Public repositories don't require credentials
// for it.
func TestBearerTokens(t *testing.T) {
	image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1")))
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			user, password, _ := r.BasicAuth()
			repository := strings.Split(r.URL.Path, "/")
			switch {
			case r.URL.Path == "/token":
				scope := r.FormValue("scope")
				if strings.HasPrefix(scope, "repository:private:") && (user != "ann" || password != "word") {
					http.Error(w, `{"errors":[{"code":"DENIED","message":"who are you?"}]}`, http.StatusUnauthorized)
					return
				}
				fmt.Fprintf(w, `{"token": "for-%s"}`, strings.Split(scope, ":")[1])
			case len(repository) < 4 || r.Header.Get("Authorization") != "Bearer for-"+repository[2]:
				name := "any"
				if len(repository) >= 4 {
					name = repository[2]
				}
				w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test",scope="repository:%s:pull"`, r.Host, name))
				w.WriteHeader(http.StatusUnauthorized)
			default:
				next.ServeHTTP(w, r)
			}
		})
	})
	known := open(t, Options{Config: fmt.Sprintf(`{"auths": {"%s": {"username": "ann", "password": "word"}}}`, strings.TrimPrefix(registry.URL, "http://"))})
	anybody := open(t, Options{})
	public, private := registry.Push("public", image), registry.PushAs("ann", "word", "private", image)
	for s, names := range map[*Store][]string{anybody: {public}, known: {public, private}} {
		for _, image := range names {
			if got := files(t, s, image); got != "a=1" {
				t.Errorf("%s: files %q", image, got)
			}
		}
	}
	if _, err := anybody.MakeRoot(t.Context(), id("c"), MainRoot, docker(private), nil); err == nil || !strings.Contains(err.Error(), "who are you?") {
		t.Errorf("private image without credentials: %v", err)
	}
}

// A tag can refer to another image later. A digest always refers to the same one.
func TestTagsAndDigests(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	var names []string
	for _, content := range []string{"1", "2"} {
		image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", content)))
		digest, err := image.Digest()
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, strings.TrimSuffix(registry.Push("image:1", image), ":1")+"@"+digest.String())
	}
	s := open(t, Options{Registry: registry.URL})
	for image, want := range map[string]string{names[0]: "a=1", names[1]: "a=2", "image:1": "a=2"} {
		if got := files(t, s, image); got != want {
			t.Errorf("%s: files %q, want %q", image, got, want)
		}
	}
	registry.Push("image:1", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "3"))))
	for _, test := range []struct {
		cached bool
		want   string
	}{{true, "2"}, {false, "3"}, {true, "3"}} {
		again := docker("image:1")
		again.Cached = &test.cached
		root, err := s.MakeRoot(t.Context(), id("again"), MainRoot, again, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(root.Directory, "a")); err != nil || string(got) != test.want {
			t.Errorf("cached %v: %q, %v, want %s", test.cached, got, err, test.want)
		}
		s.RemoveRoots(id("again"))
	}
}

// Errors name the image and the reason.
func TestPullErrors(t *testing.T) {
	image := imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1")))
	// faulty returns an image whose registry uses the function answer for requests of layers.
	faulty := func(answer func(w http.ResponseWriter, r *http.Request, layer []byte)) string {
		registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				recorded := httptest.NewRecorder()
				if r.Method != http.MethodGet || !strings.Contains(r.URL.Path, "/blobs/") {
					next.ServeHTTP(w, r)
				} else if next.ServeHTTP(recorded, r); strings.HasPrefix(recorded.Body.String(), "{") { // the configuration
					w.Write(recorded.Body.Bytes())
				} else {
					answer(w, r, recorded.Body.Bytes())
				}
			})
		})
		return registry.Push("image", image)
	}
	plain := imagetest.Serve(t, nil)
	address := strings.TrimPrefix(plain.URL, "http://")
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	config = config.DeepCopy()
	config.RootFS.DiffIDs[0].Hex = strings.Repeat("0", 64)
	lying, err := mutate.ConfigFile(image, config)
	if err != nil {
		t.Fatal(err)
	}
	s, impatient := open(t, Options{}), open(t, Options{StallTimeout: 100 * time.Millisecond})
	for image, want := range map[string]string{
		address + "/missing:1": "NAME_UNKNOWN",
		"127.0.0.1:1/nobody":   "connection refused",
		"Not An Image":         "could not parse reference",
		plain.Push("known", image) + "@sha256:" + strings.Repeat("0", 64):                       "MANIFEST_UNKNOWN",
		faulty(func(_ http.ResponseWriter, r *http.Request, _ []byte) { <-r.Context().Done() }): "sent no data for 100ms",
		faulty(func(w http.ResponseWriter, r *http.Request, layer []byte) {
			w.Header().Set("Content-Length", strconv.Itoa(len(layer)))
			w.Write(layer[:len(layer)/2])
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}): "sent no data for 100ms",
		faulty(func(w http.ResponseWriter, _ *http.Request, layer []byte) {
			layer[len(layer)-1]++
			w.Write(layer)
		}): "layer sha256:",
		plain.Push("lying", lying): "the content has the digest sha256:",
	} {
		store := s
		if strings.HasPrefix(want, "sent no data") {
			store = impatient
		}
		_, err := store.MakeRoot(t.Context(), id("c"), MainRoot, docker(image), nil)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "'"+image+"'") {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	for _, folder := range []string{stagingFolder, layersFolder, imagesFolder} {
		if left, _ := os.ReadDir(s.path(folder)); len(left) > 0 {
			t.Errorf("remaining files in %s: %v", folder, left)
		}
	}
}

func TestImageFiles(t *testing.T) {
	folder := t.TempDir()
	image := func(content string) v1.Image {
		return imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", content)))
	}
	for path, content := range map[string]string{"saved.tar": "1", "tagged:2.tar": "2"} {
		tag, err := name.NewTag("whatever:it-was")
		if err == nil {
			err = tarball.WriteToFile(filepath.Join(folder, path), tag, image(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	first := image("3")
	path, err := layout.Write(filepath.Join(folder, "oci"), empty.Index)
	for tag, image := range map[string]v1.Image{"one": first, "two": image("4")} {
		if err == nil {
			err = path.AppendImage(image, layout.WithAnnotations(map[string]string{refName: tag}))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	digest, err := first.Digest()
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, Options{Registry: folder})
	for image, want := range map[string]string{"saved": "a=1", "tagged:2": "a=2", "oci:one": "a=3", "oci:two": "a=4", "oci@" + digest.String(): "a=3"} {
		if got := files(t, s, image); got != want {
			t.Errorf("%s: files %q, want %q", image, got, want)
		}
	}
	for _, image := range []string{"none", "../../etc", "oci:three"} {
		if _, err := s.MakeRoot(t.Context(), id("c"), MainRoot, docker(image), nil); err == nil {
			t.Errorf("no error for %s", image)
		} else {
			t.Log(err)
		}
	}
}

// Tools describe platforms differently. They list the images either directly in the layout or in a nested index.
func TestLayoutWithSeveralPlatforms(t *testing.T) {
	folder := t.TempDir()
	image := func(content string, on v1.Platform) mutate.IndexAddendum {
		return mutate.IndexAddendum{Add: imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", content))), Descriptor: v1.Descriptor{Platform: &on}}
	}
	foreign := v1.Platform{OS: platform.OS, Architecture: "s390x"}
	variant := v1.Platform{OS: platform.OS, Architecture: platform.Architecture, Variant: "v8"}
	if platform.Architecture == "amd64" {
		variant.Variant = "v1"
	}
	newer := v1.Platform{OS: platform.OS, Architecture: platform.Architecture, Variant: "v9"}
	for name, index := range map[string]v1.ImageIndex{
		"nested": mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: mutate.AppendManifests(empty.Index,
			image("other", foreign), image("own", variant), image("newer", newer))}),
		"flat": mutate.AppendManifests(empty.Index, image("other", foreign), image("own", variant)),
		"only": mutate.AppendManifests(empty.Index, image("other", foreign)),
	} {
		if _, err := layout.Write(filepath.Join(folder, name), index); err != nil {
			t.Fatal(err)
		}
	}
	s := open(t, Options{Registry: folder})
	for name, want := range map[string]string{"nested": "a=own", "flat": "a=own", "only": "a=other"} {
		if got := files(t, s, name); got != want {
			t.Errorf("%s: files %q, want %q", name, got, want)
		}
	}
}

// After a crash of the agent, incomplete layers are removed, and running containers keep their files.
func TestOpenAfterCrash(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	registry.Push("image", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1"))))
	options := Options{Dir: t.TempDir(), Registry: registry.URL}
	s := open(t, options)
	for _, container := range []string{"running", "over"} {
		if _, err := s.MakeRoot(t.Context(), id(container), MainRoot, docker("image"), nil); err != nil {
			t.Fatal(err)
		}
	}
	sandbox := t.TempDir() // It gets the results of a batch job that has ended meanwhile.
	if err := s.KeepUpload(id("over"), sandbox); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(s.rootsOf(id("over")), MainRoot, upperFolder, "upload/out"), 0o755); err != nil {
		t.Fatal(err)
	}
	half := filepath.Join(options.Dir, stagingFolder, "layer-1", "files")
	if err := os.MkdirAll(half, 0o755); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = open(t, options)
	if err := s.KeepRoots([]*mesos.ContainerID{id("running")}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{half: false, s.rootsOf(id("running")): true, s.rootsOf(id("over")): false, sandbox + "/upload/out": true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s exists: %v, want %v", path, err == nil, want)
		}
	}
}

func TestGarbageCollection(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	shared := imagetest.Layer(t, imagetest.File("shared", ""))
	for _, image := range []string{"used", "unused"} {
		registry.Push(image, imagetest.Image(t, v1.Config{}, shared, imagetest.Layer(t, imagetest.File(image, ""))))
	}
	s := open(t, Options{Registry: registry.URL})
	for _, image := range []string{"used", "unused"} {
		if _, err := s.MakeRoot(t.Context(), id(image), MainRoot, docker(image), nil); err != nil {
			t.Fatal(err)
		}
	}
	s.options.Collector.Headroom = 2 // always more than is free
	freeSpace := func() {
		if err := s.options.Collector.FreeSpace(t.Context(), s); err != nil {
			t.Error(err)
		}
	}
	s.RemoveRoots(id("unused"))
	if freeSpace(); len(s.images()) != 2 {
		t.Error("the image of a container that may restart was removed")
	}
	s.options.Collector.FindNeeded = needs()
	freeSpace()
	if images, layers := s.images(), s.layersInUse(nil); len(images) != 1 || !strings.Contains(images[0].Name, "/used") || len(layers) != 2 {
		t.Errorf("images %v, layers in use %v", images, layers)
	}
	if layers, _ := os.ReadDir(s.path(layersFolder)); len(layers) != 2 {
		t.Errorf("remaining layers %v", layers)
	}
	s.RemoveRoots(id("used"))
	freeSpace()
	if layers, _ := os.ReadDir(s.path(layersFolder)); len(layers) != 0 {
		t.Errorf("remaining layers %v", layers)
	}
}

// Images are kept if the operator or the caller of Prune excludes them.
func TestExcludedImages(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	config, err := ParseGarbageConfig(`{"image_disk_headroom": 1, "image_disk_watch_interval": {"nanoseconds": 3600000000000}, "excluded_images": ["always:1"]}`)
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, Options{Registry: registry.URL, Collector: &Collector{Headroom: *config.DiskHeadroom, Excluded: config.Excluded, FindNeeded: needs()}})
	expect := func(names ...string) {
		t.Helper()
		var left []string
		for _, image := range s.images() {
			left = append(left, image.Name[strings.LastIndex(image.Name, "/")+1:])
		}
		layers, _ := os.ReadDir(s.path(layersFolder))
		if slices.Sort(left); !slices.Equal(left, names) || len(layers) != len(names) {
			t.Errorf("remaining images %v with %d layers, want %v", left, len(layers), names)
		}
	}
	pull := func(names ...string) {
		t.Helper()
		for _, image := range names {
			registry.Push(image, imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File(image, ""))))
			if _, err := s.MakeRoot(t.Context(), id(image), MainRoot, docker(image), nil); err != nil {
				t.Fatal(err)
			}
			s.RemoveRoots(id(image))
		}
	}
	pull("always:1", "other:1")
	if err := s.options.Collector.FreeSpace(t.Context(), s); err != nil {
		t.Error(err)
	}
	expect("always:1")
	pull("other:1", "now:1")
	if err := s.Prune(t.Context(), []*mesos.Image{docker("now:1")}); err != nil {
		t.Error(err)
	}
	expect("always:1", "now:1")
	s.using.RLock() // as during a pull
	defer s.using.RUnlock()
	late, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Prune(late, nil); err == nil || !strings.Contains(err.Error(), "images are being pulled") {
		t.Errorf("prune during a pull: %v", err)
	}
	for text, want := range map[string]string{
		`["alpine"]`:                   `expected JSON such as {"image_disk_headroom": 0.1`,
		`{"image_disk_headroom": 1.5}`: "image_disk_headroom is 1.5: expected 0 to 1",
		`{"excluded_images": ["A B"]}`: "excluded_images: could not parse reference: A B",
	} {
		if _, err := ParseGarbageConfig(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// If a task is killed during a pull, another task with the same image isn't affected.
func TestCancelPull(t *testing.T) {
	asked, answer := make(chan struct{}, 100), make(chan struct{})
	registry := imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
				asked <- struct{}{}
				select {
				case <-answer:
				case <-r.Context().Done():
					return
				}
			}
			next.ServeHTTP(w, r)
		})
	})
	registry.Push("image", imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", "1"))))
	s := open(t, Options{Registry: registry.URL})
	ctx, kill := context.WithCancel(t.Context())
	killed, other := make(chan error), make(chan error)
	go func() {
		_, err := s.MakeRoot(ctx, id("killed"), MainRoot, docker("image"), nil)
		killed <- err
	}()
	<-asked
	go func() {
		_, err := s.MakeRoot(t.Context(), id("other"), MainRoot, docker("image"), nil)
		other <- err
	}()
	kill()
	if err := <-killed; err == nil {
		t.Error("the pull of a killed task wasn't canceled")
	}
	close(answer)
	if err := <-other; err != nil {
		t.Error(err)
	}
}

// The progress of a long pull is reported to the user.
func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		p := &progress{image: "large", of: 3, say: func(line string) { said = append(said, line) }}
		stop := p.report(zerolog.Nop())
		<-time.After(progressInterval + time.Second)
		p.done.Store(2)
		p.bytes.Store(70 << 20)
		<-time.After(progressInterval)
		stop()
		synctest.Wait()
		if want := []string{"Pulling image 'large': 0 of 3 layers, 0 MB", "Pulling image 'large': 2 of 3 layers, 70 MB"}; !slices.Equal(said, want) {
			t.Errorf("messages %q", said)
		}
	})
}
