package samples

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/history"
)

// midnight is the beginning of a file in each resolution.
var midnight = time.Date(2027, 1, 9, 0, 0, 0, 0, time.UTC)

// measured is a measurement of ten seconds in which an app has used one CPU.
func measured(after time.Duration) *history.Sample {
	return &history.Sample{
		Time: midnight.Add(after).Unix(), Seconds: 10, Host: &history.Usage{Cpus: 20},
		Workloads: []*history.Workload{{Name: "/shop/web", Group: "/shop", Usage: &history.Usage{Cpus: 10}}},
	}
}

func add(t testing.TB, s *Store, samples ...*history.Sample) {
	t.Helper()
	for _, one := range samples {
		if err := s.Add(one); err != nil {
			t.Fatal(err)
		}
	}
}

func viewAll(history.Key) bool { return true }

// expect compares the CPU seconds in the intervals of the first day, such as "0:30 2:10" for minutes 0 and 2.
func expect(t *testing.T, dir string, interval time.Duration, want string) {
	t.Helper()
	var got []string
	query := history.Query{Since: midnight, Until: midnight.Add(history.Day), Interval: interval}
	for _, one := range Select(dir, "", query, viewAll).Intervals {
		got = append(got, fmt.Sprintf("%d:%v", (one.Time-midnight.Unix())/60, one.Usage.Cpus))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("intervals of %v: got %q, want %q", interval, got, want)
	}
}

func TestRestartsAndDamage(t *testing.T) {
	dir := t.TempDir()
	s := NewStore(dir)
	add(t, s, measured(5*time.Second), measured(15*time.Second), measured(65*time.Second))
	expect(t, dir, history.Minute, "0:20 1:10")
	s.Close()

	s = NewStore(dir)
	add(t, s, measured(75*time.Second), measured(61*time.Minute), measured(3*time.Minute), measured(4*time.Minute)) // The clock jumps.
	expect(t, dir, history.Minute, "0:20 1:20 3:10 4:10 61:10")
	expect(t, dir, history.Quarter, "0:60 60:10")
	s.Close()

	// A power cut has left half a record and zeros.
	file := filepath.Join(dir, formatDir, "minutes", fmt.Sprint(midnight.Unix()))
	content, _ := os.ReadFile(file)
	if err := os.WriteFile(file, append(content[:len(content)-5], make([]byte, 100)...), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, dir, history.Minute, "0:20 1:20 3:10 61:10")
	s = NewStore(dir)
	defer s.Close()
	add(t, s, measured(5*time.Minute))
	expect(t, dir, history.Minute, "0:20 1:20 3:10 5:10 61:10")
}

func TestWrongClockKeepsHistory(t *testing.T) {
	dir := t.TempDir()
	s := NewStore(dir)
	defer s.Close()
	add(t, s, measured(0), measured(1000*history.Day), measured(time.Minute))
	expect(t, dir, history.Minute, "0:10 1:10")
}

// A full disk keeps the earlier samples, and gets the next ones when it has space again. Samples don't take its last megabytes.
func TestFullDisk(t *testing.T) {
	dir := hosttest.SmallDisk(t, minFreeBytes>>10+1024)
	s := NewStore(dir)
	defer s.Close()
	add(t, s, measured(0), measured(time.Minute))
	other := filepath.Join(dir, "other")
	if err := os.WriteFile(other, make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, after := range []time.Duration{70 * time.Second, 2 * time.Minute, time.Hour} {
		if err := s.Add(measured(after)); err != syscall.ENOSPC {
			t.Errorf("a sample on a nearly full disk: %v", err)
		}
	}
	expect(t, dir, history.Minute, "0:10 1:10")
	os.Remove(other)
	add(t, s, measured(61*time.Minute))
	expect(t, dir, history.Minute, "0:10 1:10 61:10")

	hosttest.FillDisk(t, dir)
	if err := NewStore(filepath.Join(dir, "new")).Add(measured(0)); err == nil {
		t.Error("a sample was stored on a full disk")
	}
	expect(t, dir, history.Minute, "0:10 1:10 61:10")
}

// Each measurement belongs to the minute in which it began, and a stopping daemon stores its last seconds.
func TestRecorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosttest.Advance(time.Until(midnight.Add(30 * time.Second)))
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), 95*time.Second)
		defer cancel()
		Recorder{WorkDir: dir, Measure: func(seconds float32) *history.Sample {
			return &history.Sample{Workloads: []*history.Workload{{Usage: &history.Usage{Cpus: seconds}}}}
		}}.Run(ctx)
		expect(t, dir, history.Minute, "0:30 1:60 2:5")
	})
}

func TestHangingDiskDelaysNoMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		measurements, thaw := 0, make(chan struct{})
		ctx, cancel := context.WithTimeout(t.Context(), 305*time.Second)
		defer cancel()
		Recorder{
			WorkDir:   t.TempDir(),
			Measure:   func(float32) *history.Sample { measurements++; return measured(0) },
			DiskSpace: func() (_, _ uint64, _ error) { <-thaw; return 0, 0, nil },
		}.Run(ctx)
		if close(thaw); measurements != 31 {
			t.Errorf("got %d measurements, want 31", measurements)
		}
		synctest.Wait()
	})
}

func TestReadFileStaysInside(t *testing.T) {
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	os.WriteFile(outside, []byte("x"), 0o600)
	os.WriteFile(filepath.Join(dir, "large"), []byte("12345"), 0o600)
	os.Symlink(outside, filepath.Join(dir, "link"))
	syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o600)
	for _, name := range []string{"large", "link", "pipe"} {
		if content, err := ReadFile(dir, name, 4); err == nil || os.IsNotExist(err) {
			t.Errorf("%s: got %q, %v", name, content, err)
		}
	}
	if content, err := ReadFile(dir, "large", 5); string(content) != "12345" {
		t.Errorf("got %q, %v", content, err)
	}
}

func parse[M proto.Message](t *testing.T, message M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), message); err != nil {
		t.Fatal(err)
	}
	return message
}

// format1 is the content of the files in testdata, which has the fields of both an agent and a load balancer.
const format1 = `time: 1799452800 seconds: 60 agent_started: 1799452801
host {cpus: 1 cpus_total: 2 mem: 3 mem_total: 4 disk: 5 disk_total: 6 cpu_wait: 7 mem_wait: 8 io_wait: 9 wait_measured: 10}
workloads {
  name: "/shop/web" group: "/shop" user: "nobody" usage {cpus: 1 periods: 2 throttled_periods: 3 restarts: 4}
  traffic {errors: 1 latencies: [0, 2, 3]} exit {time: 1799452802 text: "was stopped" stopped: true}
}
workloads {kind: JOB name: "dump" group: "/" usage {cpus: 2}}`

func TestFormat1(t *testing.T) {
	want := parse(t, &history.Sample{}, format1)
	for _, r := range resolutions {
		got := slices.Collect(Read("testdata", r.interval, midnight, midnight.Add(time.Hour), ""))
		if len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("%s: got %v, want %v", r.dir, got, want)
		}
	}
}

func TestReadWorkloadsWithPrefix(t *testing.T) {
	const first, second = `workloads {name: "/a" traffic {errors: 1}}`, `workloads {kind: JOB name: "b" usage {cpus: 1}}`
	const rest = " time: 1799452800 seconds: 60 host {cpus: 2} agent_started: 7"
	dir := t.TempDir()
	s := NewStore(dir)
	add(t, s, parse(t, &history.Sample{}, first+second+rest))
	s.Close()
	for prefix, workloads := range map[string]string{"": first + second, "/": first, "/a": first, "/ab": "", "b": second} {
		got := slices.Collect(Read(dir, history.Minute, midnight, midnight.Add(time.Hour), prefix))
		if want := parse(t, &history.Sample{}, workloads+rest); len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("%s: got %v, want %v", prefix, got, want)
		}
	}
}

// A reader gets nothing of hidden groups: no sum, no exit, and not the name of the busiest workload.
func TestSelect(t *testing.T) {
	agent, balancer := t.TempDir(), t.TempDir()
	for dir, workloads := range map[string]string{
		agent: `workloads {name: "/shop/web" group: "/shop" usage {cpus: 1}} workloads {name: "/shop/db" group: "/shop" usage {cpus: 2} exit {time: 5}}
			workloads {name: "/bank/db" group: "/bank" usage {cpus: 9} exit {time: 6}}`,
		balancer: `workloads {name: "/shop/web" traffic {latencies: [4]}} workloads {name: "/bank/web" group: "/shop" traffic {latencies: [7]}}`,
	} {
		s := NewStore(dir)
		add(t, s, parse(t, &history.Sample{}, "time: 1799452800 seconds: 60 "+workloads))
		s.Close()
	}
	for name, want := range map[string]string{"": "3 4", "shop": "3 4", "/shop/web": "1 4", "/shop/db": "2 0", "/bank": "0 0", "/sho": "0 0"} {
		query := history.Query{Name: name, Since: midnight, Until: midnight.Add(time.Hour), Interval: history.Minute}
		found := Select(agent, balancer, query, func(key history.Key) bool { return key.Group == "/shop" })
		sum := found.Intervals[0]
		if got := fmt.Sprint(sum.Usage.GetCpus(), sum.Traffic.Requests()); got != want || strings.Contains(found.String(), "bank") {
			t.Errorf("%q: got %v, want the CPU time and the requests %s", name, found, want)
		}
		if sum.Busiest.GetName() != "/shop/db" || len(found.Exits) != 1 {
			t.Errorf("%q: got %v, want /shop/db as the busiest and with an exit", name, found)
		}
	}
}

// Histograms add up to the percentiles of all requests, which the mean of percentiles wouldn't.
func TestCounter(t *testing.T) {
	var fast, slow Counter
	for range 96 {
		fast.Count(200, 8*time.Millisecond)
	}
	for range 4 {
		slow.Count(503, time.Second)
	}
	sum := fast.Take().Add(slow.Take())
	if got := fmt.Sprint(sum.Requests(), sum.Errors, sum.Percentile(0.95), sum.Percentile(0.99), sum.SlowerThan(time.Second/2)); got != "100 4 8 1024 4" {
		t.Errorf("got %s", got)
	}
	if again := slow.Take(); again.Requests()+again.Errors != 0 {
		t.Errorf("counted again: %v", again)
	}
}
