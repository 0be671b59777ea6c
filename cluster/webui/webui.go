// Package webui serves the web UI: pages that use the event streams of the operator API and of Marathon.
//
// The files are plain ES modules without a build step, and load nothing from other hosts. The server combines the modules
// of a page into one script. Types are in comments, which `task lint` checks with TypeScript.
package webui

import (
	"context"
	"embed"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/service"
)

//go:embed static
var embedded embed.FS

// policy allows browsers to load only files from this server, and to ask other masters whether they lead.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' *:*/session/leader; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves a master's page at / and its files at /ui/.
func Handler() http.Handler { return pages("master.html") }

// Agent serves an agent's page at / and its files at /ui/. /ui/cluster redirects to the master's pages.
func Agent(master func(context.Context) (string, error)) http.Handler {
	files := pages("agent.html")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/ui/cluster" {
			lead(w, r, master)
			return
		}
		files.ServeHTTP(w, r)
	})
}

// lead redirects a browser to the master's pages.
func lead(w http.ResponseWriter, r *http.Request, master func(context.Context) (string, error)) {
	address, err := master(r.Context())
	if err != nil {
		web.Unavailable("No master leads, or it can't be reached: " + err.Error()).Send(w)
		return
	}
	http.Redirect(w, r, address, http.StatusFound)
}

// Marathon serves Marathon's page in addition to its API.
func Marathon(api http.Handler, master func(context.Context) (string, error)) http.Handler {
	return withPages(api, "marathon.html", master)
}

// Chronos serves Chronos' page in addition to its API.
func Chronos(api http.Handler, master func(context.Context) (string, error)) http.Handler {
	return withPages(api, "chronos.html", master)
}

var servicePages = sync.OnceValue(func() map[string]http.Handler {
	return map[string]http.Handler{service.Marathon: pages("marathon.html"), service.Chronos: pages("chronos.html")}
})

// PageOfService returns the handler of a master for the page of a service at /services/NAME/ and its files, and nil for
// other paths, such as those of the service's API. kindOf returns the kind of the service with a name.
func PageOfService(urlPath string, kindOf func(name string) string) http.Handler {
	below, found := strings.CutPrefix(urlPath, "/services/")
	name, rest, isBelow := strings.Cut(below, "/")
	if !found || !isBelow || rest != "" && !strings.HasPrefix(rest, "ui/") {
		return nil
	}
	files := servicePages()[kindOf(name)]
	switch {
	case files == nil:
		return nil
	case rest == "ui/cluster":
		return masterPage("")
	case rest == "ui/login.html" || rest == "ui/terminal.html": // which use the master's API
		return masterPage(rest)
	}
	return http.StripPrefix("/services/"+name, files)
}

// masterPage redirects from the page of a service to one of the master. The address is relative, because a proxy may
// serve the master at another path.
func masterPage(name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		location := "../../../" + name
		if r.URL.RawQuery != "" {
			location += "?" + r.URL.RawQuery
		}
		w.Header().Set("Location", location)
		w.WriteHeader(http.StatusFound)
	})
}

// withPages serves a framework's page at / and its files at /ui/, and forwards all other paths to the API. /ui/cluster
// redirects to the master's pages, which show the output of tasks. Browsers keep the fragment of the URL during a
// redirect.
func withPages(api http.Handler, page string, master func(context.Context) (string, error)) http.Handler {
	files := pages(page)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/ui" || r.URL.Path == "/ui/": // as in Marathon
			w.Header().Set("Location", map[string]string{"/ui": "./", "/ui/": "../"}[r.URL.Path]) // relative, because a proxy may serve them at another path
			w.WriteHeader(http.StatusFound)
		case r.URL.Path == "/ui/cluster":
			lead(w, r, master)
		case r.URL.Path == "/" || strings.HasPrefix(r.URL.Path, "/ui/"):
			files.ServeHTTP(w, r)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// pages serves the files, with one of them at /.
func pages(first string) http.Handler {
	files, err := fs.Sub(embedded, "static")
	if err != nil {
		panic(err) // the name is a constant
	}
	// Computed at the first request, because it takes a tenth of the startup time.
	script := entry(files, first)
	combined := sync.OnceValue(func() map[string]string {
		text, sourceMap := combine(files, script)
		return map[string]string{script: text, script + ".map": sourceMap}
	})
	etag := sync.OnceValue(func() string { return version(files, combined()[script]) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, found := strings.CutPrefix(r.URL.Path, "/ui/")
		if r.URL.Path == "/" {
			name, found = first, true
		}
		text, isCombined := combined()[name]
		if info, err := fs.Stat(files, path.Clean(name)); !found || !isCombined && (err != nil || info.IsDir()) {
			web.NotFound().Send(w)
			return
		}
		if !web.Allow(w, r, http.MethodGet, http.MethodHead) {
			return
		}
		header := w.Header()
		header.Set("Content-Security-Policy", policy)
		if name == "terminal.html" { // xterm.js creates style elements.
			header.Set("Content-Security-Policy", strings.Replace(policy, "style-src 'self'", "style-src 'self' 'unsafe-inline'", 1))
		}
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("Cache-Control", "no-cache") // a new version of the master has other files
		header.Set("ETag", etag())
		if isCombined {
			http.ServeContent(w, r, name, time.Time{}, strings.NewReader(text))
			return
		}
		http.ServeFileFS(w, r, files, path.Clean(name))
	})
}

// version returns an ETag for all files and the combined script, so that browsers load them again only after an upgrade.
func version(files fs.FS, combined string) string {
	sum := fnv.New64a()
	io.WriteString(sum, combined)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		fmt.Fprintf(sum, "%s %d %s", name, len(text), text)
		return err
	})
	if err != nil {
		panic(err) // The files are part of the program.
	}
	return fmt.Sprintf(`"%x"`, sum.Sum64())
}
