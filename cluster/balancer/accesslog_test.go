package balancer

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/internal/requestlog"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Each request gets one line without secrets, also if the balancer refuses it or the instance fails. After the file has been
// renamed, lines go to a new one.
func TestAccessLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.log")
	f := serve(t, func(s *Server) { s.AccessLog = path }, instance(t, func(w http.ResponseWriter, r *http.Request) {
		if fmt.Fprint(w, "hello"); r.URL.Path == "/cut" {
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}
	}))
	const secrets = "Authorization: Bearer sesame\r\nCookie: a=sesame\r\nReferer: http://a/?b=sesame\r\nUser-Agent: \"\xff\r\n\r\n"
	for request, want := range map[string]string{
		"GET /a%2F|?key=sesame&sesame&sesame==&b=1": "127.0.0.1 shop.localhost /a%2F| key&b 200 5 /shop <nil>",
		"GET http://ann:sesame@other.localhost/":    "127.0.0.1 other.localhost / <nil> 404 23 <nil> <nil>",
		"GET /cut":                                  "127.0.0.1 shop.localhost /cut <nil> 200 5 /shop true",
	} {
		_, reader := f.send(request, secrets)
		answer(http.ReadResponse(reader, nil))
		var line map[string]any
		hosttest.Eventually(t, "the request is logged", func() error {
			content, _ := os.ReadFile(path)
			return json.Unmarshal(content, &line)
		})
		got := fmt.Sprintln(line["client"], line["host"], line["path"], line["query"], line["status"], line["bytes"], line["app"], line["aborted"])
		if got != want+"\n" || strings.Contains(fmt.Sprint(line), "sesame") {
			t.Errorf("%s: got %v, want %s", request, line, want)
		}
		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}
	}
}

// Both logs have the reason why an instance failed, without the values in its response.
func TestReasonsOfFailuresAreLogged(t *testing.T) {
	for response, want := range map[string]string{
		"": "the instance closed the connection",
		"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut":                                     "the instance closed the connection",
		"HTTP/1.1 200 OK\r\nSet-Cookie: a=sesame\x01\r\n\r\n":                                 "invalid response: malformed MIME header line: Set-Cookie",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n": "invalid response: too many transfer encodings",
		"sesame:sesame\r\n": "invalid response: malformed HTTP response",
	} {
		access, journal := filepath.Join(t.TempDir(), "access.log"), must(os.Create(filepath.Join(t.TempDir(), "journal")))
		t.Cleanup(func() { journal.Close() })
		f := serve(t, func(s *Server) { s.AccessLog, s.Log = access, zerolog.New(journal).Level(zerolog.WarnLevel) }, instance(t, func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprint(conn, response)
			conn.Close()
		}))
		answer(f.client(1).Get("http://shop.localhost"))
		for _, path := range []string{access, journal.Name()} {
			hosttest.Eventually(t, "the reason is logged", func() error {
				if content, _ := os.ReadFile(path); !strings.Contains(string(content), `"error":"`+want+`"`) {
					return fmt.Errorf("%s lacks %q: %s", path, want, content)
				}
				return nil
			})
		}
	}
}

// A request is kept if it fails or its response begins late, but not if the response only takes long or the app refuses it.
func TestFailedAndSlowRequestsAreKept(t *testing.T) {
	hosttest.Long(t)
	var dir string
	f := serve(t, func(s *Server) { dir = s.Feed.Dir }, instance(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/stream":
			w.(http.Flusher).Flush()
			fallthrough
		case "/late":
			<-time.After(slowWait + 10*time.Millisecond)
		default:
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	long := "/" + strings.Repeat("a", 2*maxKeptText)
	for _, path := range []string{"/missing", "/stream", "/late", long} {
		answer(f.client(1).Get("http://shop.localhost" + path))
	}
	hosttest.Eventually(t, "the requests are kept", func() error {
		found, _, err := requestlog.Read(dir, requestlog.Query{
			Selects: func(app string) bool { return app == "/shop" }, Matches: func([]byte) bool { return true }, Until: time.Now(), Last: 10,
		})
		var lines []struct {
			Path   string
			Status int
		}
		json.Unmarshal(must(json.Marshal(found)), &lines)
		if got, want := fmt.Sprint(lines), "[{/late 200} {"+long[:maxKeptText]+" 500}]"; got != want {
			return fmt.Errorf("got %s, %v", got, err)
		}
		return nil
	})
}

func TestUnwritableAccessLog(t *testing.T) {
	f := serve(t, func(s *Server) { s.AccessLog = filepath.Join(t.TempDir(), "missing", "access.log") }, instance(t, echo))
	if got := answer(f.client(1).Get("http://shop.localhost")); got != "200 0" {
		t.Errorf("got %q", got)
	}
	hosttest.Eventually(t, "the lost line is counted", func() error {
		if all := answer(http.Get("http://" + f.stats + "/metrics")); !strings.Contains(all, "troupe_lb_access_log_dropped_total 1 ") {
			return fmt.Errorf("metrics: %s", all)
		}
		return nil
	})
}
