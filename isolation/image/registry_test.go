package image

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// build returns an image with the file a.
func build(t *testing.T, content string) v1.Image {
	return imagetest.Image(t, v1.Config{}, imagetest.Layer(t, imagetest.File("a", content)))
}

// intercept starts a registry whose requests first go to a function, which reports whether it has responded.
func intercept(t *testing.T, first func(w http.ResponseWriter, r *http.Request) bool) *imagetest.Registry {
	return imagetest.Serve(t, func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !first(w, r) {
				next.ServeHTTP(w, r)
			}
		})
	})
}

func isGet(r *http.Request, kind string) bool {
	return r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/"+kind+"/")
}

// start returns the error with which a container starts.
func start(t *testing.T, s *Store, image *mesos.Image) error {
	defer s.RemoveRoots(id("c"))
	_, err := s.MakeRoot(t.Context(), id("c"), MainRoot, image, nil)
	return err
}

func TestUnchangedImageIsNoPull(t *testing.T) {
	var pulls atomic.Int32
	registry := intercept(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if isGet(r, "manifests") {
			pulls.Add(1)
		}
		return false
	})
	registry.Push("app", build(t, "1"))
	s, forced := open(t, Options{Registry: registry.URL}), docker("app")
	forced.Cached = new(false)
	files(t, s, "app")
	s.Refresh(t.Context(), docker("app"), func(line string) { t.Error(line) })
	if err := start(t, s, forced); err != nil || pulls.Load() != 1 {
		t.Errorf("%d downloads of the manifest, error %v", pulls.Load(), err)
	}
}

// A stored image stays available by its digest after its tag has moved, also to confined containers, and without the registry.
func TestFormerImageOfTag(t *testing.T) {
	s := newTeams(t)
	if _, err := s.MakeRoot(t.Context(), id("first"), MainRoot, docker("public:1"), nil); err != nil {
		t.Fatal(err)
	}
	pinned := "public:1@" + s.ImageDigest(id("first"))
	s.down.Store(true)
	s.start("/a", pinned, "", "")
	s.down.Store(false)
	s.registry.Push("public:1", build(t, "2"))
	forced := docker("public:1")
	forced.Cached = new(false)
	if err := start(t, s.Store, forced); err != nil {
		t.Fatal(err)
	}
	lookUp := func(image string) (string, error) {
		return s.LookUpDigest(t.Context(), &local.LaunchContainer{Container: s.order("", image, "").Container})
	}
	if digest, err := lookUp("public:1"); err != nil || strings.HasSuffix(pinned, digest) {
		t.Errorf("digest of the moved tag: %s, %v", digest, err)
	}
	if _, err := lookUp("public:1@sha256:" + strings.Repeat("0", 64)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("lost image: %v", err)
	}
	s.down.Store(true)
	s.start("/a", pinned, "", "")
	if got := files(t, s.Store, pinned) + " " + files(t, s.Store, "public:1"); got != "code=public a=2" {
		t.Errorf("files %q", got)
	}
}

// An image that is pulled by its digest becomes the stored one of its tag, unless the registry's tag has another one.
func TestPullByDigestAdvancesTag(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	s := open(t, Options{Registry: registry.URL})
	push := func(content string) string {
		image := build(t, content)
		digest, _ := image.Digest()
		registry.Push("app:stable", image)
		return "app:stable@" + digest.String()
	}
	oldest, first := push("0"), push("1")
	files(t, s, "app:stable")
	for _, pinned := range []string{push("2"), first, oldest} {
		files(t, s, pinned)
		if got := files(t, s, "app:stable"); got != "a=2" {
			t.Errorf("after %s, the tag has the files %q, want a=2", pinned, got)
		}
	}
}

func TestPullMakesRoom(t *testing.T) {
	hosttest.NeedRoot(t, "to mount a small disk")
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=3800k"); err != nil {
		hosttest.Need(t, "the permission to mount a tmpfs")
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	registry := imagetest.Serve(t, nil)
	s := open(t, Options{Registry: registry.URL, Dir: disk})
	pull := func(version, megabytes int) error {
		reference, _ := s.source.reference(registry.Push(fmt.Sprint("app:", version), build(t, strings.Repeat(fmt.Sprint(version), megabytes<<20))))
		s.using.RLock()
		defer s.using.RUnlock()
		_, err := s.pullWithRoom(t.Context(), reference, keychain{}, &progress{})
		return err
	}
	for version := range 4 {
		if err := pull(version, 1); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
	}
	if images := s.images(); len(images) != 2 || !strings.HasSuffix(images[0].Name, ":2") && !strings.HasSuffix(images[1].Name, ":2") {
		t.Errorf("remaining images %v, want the last two", images)
	}
	if err := pull(5, 4); !isFull(err) || !strings.Contains(err.Error(), "no unused image is left") {
		t.Errorf("too large an image: %v", err)
	}
}

func TestRetryAfter(t *testing.T) {
	hosttest.Long(t)
	var refusals atomic.Int32
	var first atomic.Pointer[time.Time]
	registry := intercept(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case !isGet(r, "manifests"):
			return false
		case strings.Contains(r.URL.Path, "/long/"):
			w.Header().Set("Retry-After", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		case first.CompareAndSwap(nil, new(time.Now())), time.Since(*first.Load()) < 2*time.Second:
			w.Header().Set("Retry-After", "2")
		default:
			return false
		}
		refusals.Add(1)
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	s := open(t, Options{})
	if got := files(t, s, registry.Push("short", build(t, "1"))); got != "a=1" || refusals.Swap(0) != 1 {
		t.Errorf("files %q, or a request came too early", got)
	}
	long := docker(registry.Push("long", build(t, "1")))
	for range 2 {
		if err := start(t, s, long); err == nil || !strings.Contains(err.Error(), "accepts the next request at") || refusals.Load() != 1 {
			t.Errorf("error %v after %d requests", err, refusals.Load())
		}
	}
}

func TestMirror(t *testing.T) {
	registry := imagetest.Serve(t, nil)
	for _, name := range []string{"library/official", "own", "library/own", "hub/library/official", "hub/team/app"} {
		registry.Push(name, build(t, name))
	}
	for _, test := range [][3]string{
		{"", "official", "library/official"}, {"", "own", "own"}, {"/hub", "official", "hub/library/official"}, {"/v2/hub/", "team/app", "hub/team/app"},
		{"/hub", strings.TrimPrefix(registry.URL, "http://") + "/own", "own"},
	} {
		if got := files(t, open(t, Options{Registry: registry.URL + test[0]}), test[1]); got != "a="+test[2] {
			t.Errorf("%q: files %q", test, got)
		}
	}
}

func TestRegistryCertificates(t *testing.T) {
	plain := imagetest.Serve(t, nil)
	plain.Push("app", build(t, "1"))
	target, _ := url.Parse(plain.URL)
	server := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(target))
	defer server.Close()
	s := open(t, Options{Registry: server.URL, certificates: t.TempDir()})
	folder := filepath.Join(s.options.certificates, server.Listener.Addr().String())
	if err := start(t, s, docker("app")); err == nil || !strings.Contains(err.Error(), filepath.Base(folder)+"/ca.crt") {
		t.Errorf("without the certificate: %v", err)
	}
	save := func(content []byte) {
		if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(filepath.Join(folder, "ca.crt"), content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	save([]byte("text"))
	if err := start(t, s, docker("app")); err == nil || !strings.Contains(err.Error(), "ca.crt; expected the PEM format") {
		t.Errorf("with an invalid file: %v", err)
	}
	save(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if got := files(t, s, "app"); got != "a=1" {
		t.Errorf("files %q", got)
	}
}

func TestRedirectToPrivateAddress(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	registry := intercept(t, func(w http.ResponseWriter, r *http.Request) bool {
		redirects := isGet(r, "blobs") && r.Host != listener.Addr().String()
		if redirects {
			http.Redirect(w, r, "http://"+listener.Addr().String()+r.URL.Path, http.StatusTemporaryRedirect)
		}
		return redirects
	})
	target, _ := url.Parse(registry.URL)
	storage := &http.Server{Handler: httputil.NewSingleHostReverseProxy(target)}
	go storage.Serve(listener)
	defer storage.Close()
	image := registry.Push("app", build(t, "1"))
	if got := files(t, open(t, Options{Registry: registry.URL}), image); got != "a=1" {
		t.Errorf("configured registry: files %q", got)
	}
	if err := start(t, open(t, Options{}), docker(image)); err == nil || !strings.Contains(err.Error(), "127.0.0.2") {
		t.Errorf("other registry: %v", err)
	}
}

func TestVariantsOfProcessor(t *testing.T) {
	defer func(host v1.Platform, level int) { platform, amd64Level = host, level }(platform, amd64Level)
	platform.Architecture = "amd64"
	var index v1.ImageIndex = empty.Index
	for _, variant := range []string{"v4", "v2", ""} {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add:        imagetest.Image(t, v1.Config{User: variant}),
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: "amd64", Variant: variant}},
		})
	}
	for level, want := range map[int]string{1: "", 3: "v2", 4: "v4"} {
		amd64Level = level
		image, err := imageForPlatform(mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index}), 0)
		if err != nil {
			t.Fatal(err)
		}
		if config, err := image.ConfigFile(); err != nil || config.Config.User != want {
			t.Errorf("level %d: variant %q, %v", level, config.Config.User, err)
		}
	}
}
