package webui

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var master = Handler()

func get(path string) *httptest.ResponseRecorder { return ask(master, path) }

func ask(handler http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

// TestFilesAreServed checks the content types, and the policy that blocks external content.
func TestFilesAreServed(t *testing.T) {
	types := map[string]string{"html": "text/html", "js": "text/javascript", "css": "text/css", "svg": "image/svg+xml"}
	files, err := fs.Glob(embedded, "static/*.*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		w := get("/ui/" + strings.TrimPrefix(file, "static/"))
		want := types[file[strings.LastIndexByte(file, '.')+1:]]
		if w.Code != http.StatusOK || !strings.HasPrefix(w.Header().Get("Content-Type"), want) ||
			!strings.Contains(w.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d, %v", file, w.Code, w.Header())
		}
	}
	if w := get("/"); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "<!doctype html>") {
		t.Errorf("/: %d %s", w.Code, w.Body)
	}
	for _, path := range []string{"/nowhere", "/ui/", "/ui/nowhere.js", "/ui/../webui.go", "/index.html"} {
		if w := get(path); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

// Browsers that have a file receive it again only after an upgrade.
func TestUnchangedFiles(t *testing.T) {
	r, w := httptest.NewRequest(http.MethodGet, "/ui/main.js", nil), httptest.NewRecorder()
	r.Header.Set("If-None-Match", get("/ui/main.js").Header().Get("ETag"))
	if Handler().ServeHTTP(w, r); w.Code != http.StatusNotModified || w.Body.Len() != 0 {
		t.Errorf("%d with %d bytes", w.Code, w.Body.Len())
	}
}

// Each page loads one script with all of its modules, and all modules belong to a page.
func TestCombinedModules(t *testing.T) {
	files, err := fs.Sub(embedded, "static")
	if err != nil {
		t.Fatal(err)
	}
	loaded := modules(files, "terminal.js", modules(files, "login.js", nil)) // which are served as they are
	for path, handler := range map[string]http.Handler{"/ui/main.js": Handler(), "/ui/agent.js": Agent(nil), "/ui/marathon.js": Marathon(nil, nil), "/ui/chronos.js": Chronos(nil, nil)} {
		script := regexp.MustCompile(`(?s)/\*\*.*?\*/`).ReplaceAllString(ask(handler, path).Body.String(), "") // Types refer to modules.
		if !strings.Contains(script, "const $dom = (() => {") || regexp.MustCompile(`(?m)^(import|export)\b|\bimport\(`).MatchString(script) {
			t.Errorf("%s still loads other modules, or exports something in a form that combine.go doesn't support", path)
		}
		exports := map[string][]string{}
		for _, module := range regexp.MustCompile(`(?s)const \$(\w+) = \(\(\) => \{\n.*?\nreturn \{(.*?)\}; \}\)\(\);\n`).FindAllStringSubmatch(script, -1) {
			exports[module[1]] = strings.Split(module[2], ", ")
		}
		for _, line := range regexp.MustCompile(`(?m)^const \{(.*)\} = \$(\w+);$`).FindAllStringSubmatch(script, -1) {
			for _, name := range strings.Split(line[1], ", ") {
				if name, _, _ = strings.Cut(name, ":"); !slices.Contains(exports[line[2]], name) {
					t.Errorf("%s: %s.js doesn't export %s in a form that combine.go supports", path, line[2], name)
				}
			}
		}
		loaded = modules(files, path[len("/ui/"):], loaded)
	}
	all, err := fs.Glob(files, "*.js")
	if err != nil || len(all) < 10 {
		t.Fatal(all, err)
	}
	for _, module := range all {
		if !slices.Contains(loaded, module) {
			t.Errorf("no page loads %s: a page of its own is named in `menu` and `find` of cluster/webui/static/main.js", module)
		}
	}
}

// TestAgent checks that an agent's page redirects to its master.
func TestAgent(t *testing.T) {
	master, wrong := "https://m:5050/", error(nil)
	handler := Agent(func(context.Context) (string, error) { return master, wrong })
	for path, status := range map[string]int{"/": 200, "/ui/agent.js": 200, "/ui/cluster": 302, "/nowhere": 404} {
		if w := ask(handler, path); w.Code != status || status == 302 && w.Header().Get("Location") != master {
			t.Errorf("%s: %d %v, not %d", path, w.Code, w.Header(), status)
		}
	}
	wrong = errors.New("no master leads")
	if w := ask(handler, "/ui/cluster"); w.Code != http.StatusServiceUnavailable {
		t.Errorf("/ui/cluster without a master: %d %s", w.Code, w.Body)
	}
}

// TestMarathon checks that the API is available next to the pages, and the redirect to the master.
func TestMarathon(t *testing.T) {
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusTeapot) })
	master, wrong := "https://m:5050/", error(nil)
	handler := Marathon(api, func(context.Context) (string, error) { return master, wrong })
	for path, status := range map[string]int{"/": 200, "/ui/apps.js": 200, "/ui/nowhere": 404, "/ui/": 302, "/v2/apps": http.StatusTeapot, "/ping": http.StatusTeapot} {
		if w := ask(handler, path); w.Code != status {
			t.Errorf("%s: %d, not %d", path, w.Code, status)
		}
	}
	if w := ask(handler, "/ui/cluster"); w.Code != http.StatusFound || w.Header().Get("Location") != master {
		t.Errorf("/ui/cluster: %d %v", w.Code, w.Header())
	}
	wrong = errors.New("no master leads")
	if w := ask(handler, "/ui/cluster"); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), "no master leads") {
		t.Errorf("/ui/cluster without a master: %d %s", w.Code, w.Body)
	}
}

// TestFilesAreSmall checks that all pages together are smaller than 466 KB, without the libraries, which are
// loaded only for terminals and charts.
func TestFilesAreSmall(t *testing.T) {
	sum := int64(0)
	err := fs.WalkDir(embedded, "static", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "xterm" || entry.Name() == "uplot" {
			return fs.SkipDir
		}
		info, err := entry.Info()
		if err == nil && !entry.IsDir() {
			sum += info.Size()
		}
		return err
	})
	if err != nil || sum == 0 || sum > 466_000 {
		t.Errorf("%d bytes, %v", sum, err)
	}
}

// A proxy can serve the pages at any path. Pages therefore use relative paths, and modules use `at` of request.js.
func TestPagesBelowAnyPath(t *testing.T) {
	absolute := regexp.MustCompile("(?:href|src)=\"/|fetch\\([`']/|EventSource\\([`']/|assign\\([`']/[^/]|href: [`']/")
	files, err := fs.Glob(embedded, "static/*.*")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := fs.ReadFile(embedded, file)
		if err != nil {
			t.Fatal(err)
		}
		if found := absolute.Find(text); found != nil {
			t.Errorf("%s has %s", file, found)
		}
	}
	for path, want := range map[string]string{"/ui": "./", "/ui/": "../"} {
		if got := ask(Marathon(nil, nil), path).Header().Get("Location"); got != want {
			t.Errorf("%s links to %s, want %s", path, got, want)
		}
	}
}
