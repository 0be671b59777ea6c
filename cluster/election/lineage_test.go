package election

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/messages/calls"
)

// Each step sets when the clusters of two masters were founded (0: the master knows no leader), and names the master
// that a client follows. Each master reports itself as the leader.
func TestFormerClusterIsIgnored(t *testing.T) {
	var founded [2]atomic.Int64
	var addresses []string
	for i := range founded {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if founded := founded[i].Load(); founded != 0 {
				w.Header().Set(calls.FoundedHeader, fmt.Sprint(founded))
				w.Header().Set("Location", "//"+r.Host)
			}
		}))
		t.Cleanup(master.Close)
		addresses = append(addresses, master.Listener.Addr().String())
	}
	options := SourceOptions{MastersFile: filepath.Join(t.TempDir(), "masters")}
	const none = -1
	for _, step := range []struct {
		name    string
		founded [2]int64
		restart bool
		follows int
	}{
		{"first cluster", [2]int64{100, 100}, false, 0},
		{"recovery on the second master", [2]int64{0, 200}, false, 1},
		{"the first one returns", [2]int64{100, 200}, false, 1},
		{"the recovered one is down", [2]int64{100, 0}, false, none},
		{"the client restarts", [2]int64{100, 0}, true, none},
		{"the recovery is undone", [2]int64{0, 100}, false, 1},
		{"the first one is valid again", [2]int64{100, 100}, false, 0},
		{"restore with a clock that is behind", [2]int64{50, 50}, false, 0},
		{"restore on the second master", [2]int64{0, 300}, false, 1},
		{"restore on the first master", [2]int64{400, 300}, false, 0},
	} {
		for i := range founded {
			founded[i].Store(step.founded[i])
		}
		source, err := ParseSource(strings.Join(addresses, ","), options)
		if err != nil {
			t.Fatal(err)
		}
		l := source.(list)
		if step.restart {
			lineages.Delete([2]string{l.String(), l.lineage().file})
		}
		want := ""
		if step.follows != none {
			want = "master@" + addresses[step.follows]
		}
		if got := l.ask(context.Background(), l.roster(zerolog.Nop()), zerolog.Nop()).Leader.GetPid(); got != want {
			t.Fatalf("%s: the leader is %q, want %q", step.name, got, want)
		}
	}
}
