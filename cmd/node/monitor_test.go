package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// expect runs the finder once, and requires one trouble with this text; empty: none.
func (find finder) expect(t *testing.T, words string) {
	t.Helper()
	found := find(t.Context())
	if words == "" && len(found) > 0 || words != "" && (len(found) != 1 || !strings.Contains(found[0].Text, words)) {
		t.Errorf("found %v, want %q", found, words)
	}
}

func TestWrongClocksAreReported(t *testing.T) {
	for off, want := range map[time.Duration]string{
		0: "", 3 * time.Minute: "behind the master's", -time.Hour: "ahead of the master's",
	} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(off).Round(time.Second).UTC().Format(http.TimeFormat))
		}))
		compareWithLeader(master.Client(), func() (string, error) { return master.URL + "/", nil }).expect(t, want)
		master.Close()
	}
}

// Masters of Mesos report no version.
func TestOutdatedLeaderIsNamed(t *testing.T) {
	for reported, want := range map[string]string{"0.1.0+2": "the leading master 127.0.0.1 still has version 0.1.0;", version.Reported(): "", "": ""} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(version.Header) != "" {
				w.Header().Set(version.Header, reported)
			}
		}))
		compareWithLeader(master.Client(), func() (string, error) { return master.URL + "/", nil }).expect(t, want)
		master.Close()
	}
}

// Once the clocks agree again, the next check finds nothing.
func TestCorrectedClocks(t *testing.T) {
	off := time.Hour
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(off).UTC().Format(http.TimeFormat))
	}))
	defer master.Close()
	find := compareWithLeader(master.Client(), func() (string, error) { return master.URL + "/", nil })
	find.expect(t, "behind the master's")
	off = 0
	find.expect(t, "")
}

// The leader's clock differs from those of both other masters. A single different clock doesn't prove that it is wrong.
func TestWrongClockOfLeaderIsFound(t *testing.T) {
	off := map[string]time.Duration{}
	masters := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", time.Now().Add(off[r.Host]).UTC().Format(http.TimeFormat))
	}))
	defer masters.Close()
	_, port, _ := net.SplitHostPort(masters.Listener.Addr().String())
	b, c := "127.0.0.1:"+port, "localhost:"+port
	q := &ownQuorum{Masters: quorum.NewMasters(), options: &Quorum{Self: "a:5050"}}
	find := q.wrongClock(api.ToAgents{Scheme: "http", Client: masters.Client()})
	now := &local.LeadershipChanged{Leading: true, Present: 3, Members: []string{"a:5050", b, c}}
	q.Receive(nil, actors.PID{}, now)
	find.expect(t, "")
	off[b] = -time.Hour
	find.expect(t, "")
	off[c] = -time.Hour
	find.expect(t, "its clock is 1h0m")
	q.Receive(nil, actors.PID{}, &local.LeadershipChanged{Members: now.Members})
	find.expect(t, "") // Only the leader compares.
}

// After its clock was set, an agent doesn't wait for the next regular comparison.
func TestSetClocksAreNoticed(t *testing.T) {
	now := time.Now()
	if wasSet(now, now.Add(time.Minute)) {
		t.Error("time has only passed")
	}
	if before := now.Round(0).Add(-time.Hour); wasSet(before, now) != wasSet(now, now) {
		t.Error("times without a monotonic clock can't show that the clock was set")
	}
}

func TestFrequentLeaderChangesAreReported(t *testing.T) {
	f := &front{}
	for i := range manyLeaders {
		finder(f.frequentLeaderChanges).expect(t, "")
		for range 2 { // a leader may be reported more than once
			f.leaders.changed(fmt.Sprint("m", i))
			f.leaders.changed("")
		}
	}
	finder(f.frequentLeaderChanges).expect(t, "has changed 4 times")
	f.leaders.since[0] = f.leaders.since[0].Add(-leadersCounted)
	finder(f.frequentLeaderChanges).expect(t, "")
}

func TestFullRegistryDiskIsReported(t *testing.T) {
	disk := hosttest.SmallDisk(t, 2*registryRoom>>10)
	fullRegistry(disk).expect(t, "")
	if err := syscall.Mount("tmpfs", disk, "tmpfs", syscall.MS_REMOUNT, "size=1m"); err != nil {
		t.Fatal(err)
	}
	fullRegistry(disk).expect(t, "no space left on device")
}

func TestHangingDisksAreReported(t *testing.T) {
	disk, freeze, thaw := hosttest.FreezableDisk(t, 8)
	find := hangingDisk(disk)
	find.expect(t, "")
	freeze()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for range 2 {
		if found := find(ctx); len(found) != 1 || !strings.Contains(found[0].Text, "the disk of "+disk+" hangs") {
			t.Errorf("found %v", found)
		}
	}
	thaw()
	find.expect(t, "")
}

// A finder that hangs doesn't prevent the report of other problems.
func TestMonitorWithHangingCheck(t *testing.T) {
	hosttest.Long(t)
	released := make(chan struct{})
	defer close(released)
	l := &monitor{finders: []*running{
		{find: func(context.Context) []*trouble.Trouble { <-released; return nil }},
		{find: func(context.Context) []*trouble.Trouble { return []*trouble.Trouble{{Kind: "late"}} }},
	}}
	l.found.Store(&[]*trouble.Trouble{})
	if l.check(t.Context()); len(l.all()) != 1 {
		t.Errorf("found %v", l.all())
	}
}

// Each problem keeps its own start time, also among several of the same kind, and if its text changes.
func TestStartOfProblems(t *testing.T) {
	l := &monitor{finders: []*running{{find: func(context.Context) []*trouble.Trouble {
		return []*trouble.Trouble{{Kind: "master_missing", Text: "a is missing"}, {Kind: "master_missing", Text: "b is missing"},
			{Kind: "clock_off", Text: "its clock is 2m0s behind"}}
	}}}}
	l.found.Store(&[]*trouble.Trouble{{Kind: "master_missing", Text: "b is missing", Since: 7}, {Kind: "clock_off", Text: "its clock is 1m0s behind", Since: 8}})
	l.check(t.Context())
	if now := l.all(); now[0].Since < 1e9 || now[1].Since != 7 || now[2].Since != 8 {
		t.Errorf("start times %v, %v, %v; want the current time, 7, 8", now[0].Since, now[1].Since, now[2].Since)
	}
}

// A host with several addresses is only a problem if none of them could be selected.
func TestUnclearAddress(t *testing.T) {
	finder(Place{IP: "10.0.0.1"}.unclearAddress).expect(t, "")
	finder(Place{IP: "127.0.0.1", Candidates: []string{"10.0.0.1", "10.1.0.1"}}.unclearAddress).expect(t, "10.0.0.1, 10.1.0.1")
}

// A certificate and its authority expire after ten years. The renewed authority has also signed the present certificate.
func TestEndingCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const year = 365 * 24 * time.Hour
		dir := t.TempDir()
		files := &transport.TLS{Cert: filepath.Join(dir, "host.crt"), CA: filepath.Join(dir, "ca.crt")}
		certify := func(validity time.Duration) {
			t.Helper()
			authority, err := invitation.OpenAuthority(dir)
			if err == nil {
				_, err = authority.Certify([]string{"host"}, validity)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		certify(12 * year)
		find := endingCertificates(files)
		find.expect(t, "")
		hosttest.Advance(10*year - certificateNotice/2)
		find.expect(t, "ca.crt expires at 2009-12-")
		if _, err := invitation.OpenAuthority(dir); err != nil {
			t.Fatal(err)
		}
		find.expect(t, "")
		hosttest.Advance(2 * year)
		find.expect(t, "host.crt expires at 2011-12-")
		hosttest.Advance(certificateNotice)
		find.expect(t, "host.crt expired at 2011-12-")
		certify(year)
		find.expect(t, "")
	})
}
