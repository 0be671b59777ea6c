package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/api/usage"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestParseLoad(t *testing.T) {
	for text, want := range map[string]float64{
		"950": 950, " 0\r\n": 0, "1.5e3": 1500, "queue_length 7": 7, "queue_length 7 1767225600000": 7,
		"# HELP queue_length Jobs.\n# TYPE queue_length gauge\nqueue_length{name=\"a b}\"} 12\n": 12,
	} {
		if got, err := parseLoad(text); got != want || err != nil {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-1", "NaN", "+Inf", "1 2", "a 1\nb 2", "secret", `{"secret": 3}`, "}", "a{} 1 2 3", "<html>secret</html>"} {
		if got, err := parseLoad(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, %v, want an error that doesn't quote the text", text, got, err)
		}
	}
}

// The meter connects to the address of an instance, keeps the name in the request, and follows no redirect.
func TestMeterReadsURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Host + r.URL.Path {
		case "web:8000/queue":
			fmt.Fprintln(w, 950)
		case "web:8000/moved":
			http.Redirect(w, r, "/queue", http.StatusFound)
		case "web:8000/long":
			fmt.Fprint(w, strings.Repeat(" ", longestLoad), 1)
		}
	}))
	defer server.Close()
	for path, want := range map[string]string{"/queue": "", "/moved": "not 302", "/long": "exceeds", "/empty": "not 0 lines"} {
		measured := Meter{}.measure(&pb.MeasureLoad{Url: new("http://web:8000" + path), Address: new(server.Listener.Addr().String())})
		if want == "" && (measured.GetValue() != 950 || measured.Failure != nil) || want != "" && (measured.Value != nil || !strings.Contains(measured.GetFailure(), want)) {
			t.Errorf("%s: got %v, want the failure %q", path, measured, want)
		}
	}
}

// Tasks with old samples don't count, and many tasks are read with several requests.
func TestMeterAddsUsage(t *testing.T) {
	request := &pb.MeasureLoad{FrameworkId: new("F"), TaskIds: []string{"old"}}
	for n := range 300 {
		request.TaskIds = append(request.TaskIds, fmt.Sprint(n))
	}
	meter := Meter{Master: func(_ context.Context, path string, into any) error {
		location, _ := url.Parse(path)
		query, refusal := usage.ParseQuery(&http.Request{URL: location})
		if refusal != nil {
			return refusal
		}
		histories := into.(*usage.Histories)
		for _, id := range query.Tasks {
			at := time.Now()
			if id == "old" {
				at = at.Add(-time.Hour)
			}
			histories.Tasks = append(histories.Tasks, usage.TaskHistory{
				CPUsRequested: 2, MemRequested: 64, Times: []uint32{0, uint32(at.Unix())}, CPUs: []float32{0.5, 1.5}, Mem: []float32{16, 16},
			})
		}
		return nil
	}}
	if got := meter.measure(request); got.GetTasks() != 300 || got.GetCpus() != 150 || got.GetMem() != 75 || got.Failure != nil {
		t.Errorf("got %v, want 300 tasks with half of their CPUs and a quarter of their memory", got)
	}
	meter.Master = func(_ context.Context, path string, _ any) error { return errors.New(path + ": forbidden") }
	if got, want := meter.measure(request).GetFailure(), "read the usage from the master: /usage-history: forbidden"; got != want {
		t.Errorf("got the failure %q, want %q", got, want)
	}
}
