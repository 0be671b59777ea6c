package historyapi

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

const start = 1799452800

func newShopSum(intervals int, interval time.Duration) *sum {
	since := time.Unix(start, 0)
	query := history.Query{App: "/shop/web", Since: since, Until: since.Add(time.Duration(intervals) * interval), Interval: interval}
	return newSum(query, func(key history.Key) bool { return key.Group != "/bank" })
}

func requests(count, errors uint64, latency time.Duration) *history.Traffic {
	return &history.Traffic{Errors: errors, Latencies: append(make([]uint64, history.Bucket(latency)), count)}
}

// calmHost has /shop/web with half a CPU and 60 fast requests in each minute.
func calmHost(intervals int, interval time.Duration) *history.Selection {
	total := &history.Workload{Name: "/shop/web", Group: "/shop", Usage: &history.Usage{Cpus: 30 * float32(intervals)}}
	s := &history.Selection{Totals: []*history.Workload{total}}
	for i := range int64(intervals) {
		s.Intervals = append(s.Intervals, &history.Interval{
			Time: start + i*int64(interval.Seconds()), Seconds: 60,
			Host:  &history.Usage{Cpus: 61, CpusTotal: 240, Mem: 1e11, MemTotal: 1e12},
			Usage: &history.Usage{Cpus: 30}, TrafficSeconds: 60, Traffic: requests(60, 0, 8*time.Millisecond),
		})
	}
	return s
}

func (s *sum) mustAdd(t testing.TB, hostname string, selection *history.Selection) {
	t.Helper()
	if err := s.add(hostname, selection); err != nil {
		t.Fatal(err)
	}
}

func expectJSON(t *testing.T, what string, value any, want string) {
	t.Helper()
	if got, err := json.Marshal(value); string(got) != want {
		t.Errorf("%s: got %s, %v\nwant %s", what, got, err, want)
	}
}

// A minute without samples is a gap. An unfinished minute has the same rates as a whole one.
func TestSumsAndGaps(t *testing.T) {
	s, first, second := newShopSum(4, history.Minute), calmHost(4, history.Minute), calmHost(1, history.Minute)
	first.Intervals = append(first.Intervals[:2], &history.Interval{
		Time: start + 180, Seconds: 10, Usage: &history.Usage{Cpus: 5}, TrafficSeconds: 10, Traffic: requests(10, 5, time.Second),
	})
	first.Intervals[1].Traffic = &history.Traffic{}
	s.mustAdd(t, "h2", second)
	s.mustAdd(t, "h1", first)
	s.mustAdd(t, "without the app", &history.Selection{Intervals: []*history.Interval{{Time: start + 180, Seconds: 10}}})
	report := s.report()
	expectJSON(t, "CPUs", report.Usage.CPUs, "[1,0.5,null,0.5]")
	expectJSON(t, "unknown pressure", report.Usage.CPUPressure, "[null,null,null,null]")
	expectJSON(t, "requests", report.Traffic.Requests, "[120,0,null,10]")
	expectJSON(t, "rate", report.Traffic.RequestRate, "[2,0,null,1]")
	expectJSON(t, "latency", report.Traffic.P95Millis, "[8,null,null,1024]")
	expectJSON(t, "incomplete", report.Incomplete, "[false,true,true,true]")
	if len(report.Hosts) != 2 {
		t.Fatalf("got %d hosts", len(report.Hosts))
	}
	expectJSON(t, "CPUs of h2", report.Hosts[1].CPUs, "[1.017,null,null,null]")

	s.miss("h3", agentapi.ErrDisconnected)
	expectJSON(t, "missing", []any{s.report().Missing, s.report().Incomplete[0]}, `[[{"hostname":"h3","reason":"its agent is not connected"}],true]`)
}

func TestAgentWithoutPermissions(t *testing.T) {
	s, open := newShopSum(1, history.Minute), calmHost(1, history.Minute)
	hidden := &history.Workload{Name: "/bank/db", Group: "/bank", Usage: &history.Usage{Cpus: 60}, Exit: &history.Exit{Time: start}}
	open.Intervals[0].Busiest, open.Exits = hidden, []*history.Workload{hidden}
	s.mustAdd(t, "h1", open)
	if err := s.add("h2", &history.Selection{Totals: []*history.Workload{hidden}}); err == nil {
		t.Error("the sums of a hidden group were accepted")
	}
	if text, _ := json.Marshal([]any{s.report(), s.related(nil, true)}); strings.Contains(string(text), "bank") {
		t.Errorf("got %s", text)
	}
}

// Each slow spell has its cause, and not the events of other groups or the stops of a deployment.
func TestWorstSpells(t *testing.T) {
	s, host := newShopSum(12, history.Minute), calmHost(12, history.Minute)
	for _, i := range []int{2, 3} {
		host.Intervals[i].Traffic, host.Intervals[i].Host.Cpus = requests(60, 0, time.Second), 238
	}
	host.Intervals[2].Busiest = &history.Workload{Name: "/batch/hog", Group: "/batch", Usage: &history.Usage{Cpus: 180}}
	host.Intervals[3].Busiest = &history.Workload{Name: "/shop/web", Group: "/shop", Usage: &history.Usage{Cpus: 6}}
	host.Intervals[6].Traffic = requests(60, 20, 8*time.Millisecond)
	host.Intervals[9].Traffic = requests(60, 0, time.Second)
	exit := func(name string, at int64, text string) *history.Workload {
		end := &history.Exit{Time: start + at, Text: text, Stopped: text == "was stopped"}
		return &history.Workload{Name: name, Group: path.Dir(name), Exit: end}
	}
	host.Exits = []*history.Workload{exit("/shop/db", 365, "exited with status 1"), exit("/blog/db", 366, "failed"), exit("/shop/web", 570, "was stopped")}
	s.mustAdd(t, "h1", host)
	now := time.Unix(start+720, 0)
	deployment := &trouble.Trouble{Group: "/shop", Began: start + 545, Summary: "the deployment of /shop/web has succeeded"}
	report := s.report()
	report.Events = s.related([]event{
		eventOf(&alerts.Problem{Event: true, Started: start + 580, Ended: start + 580, Trouble: deployment}, now),
		eventOf(&alerts.Problem{Started: start - 9000, Trouble: &trouble.Trouble{Hosts: []string{"h1"}, Summary: "a certificate expires"}}, now),
		eventOf(&alerts.Problem{Started: start + 130, Trouble: &trouble.Trouble{Hosts: []string{"h9"}, Summary: "another host is lost"}}, now),
	}, false)
	var got []string
	for _, e := range report.Events {
		got = append(got, fmt.Sprint(e.Kind, " ", e.Time-start))
	}
	for _, spell := range s.worst(report) {
		got = append(got, fmt.Sprint(spell.Time-start, spell.End-start, spell.Errors, spell.Causes))
	}
	want := `problem -9000
restart 365
deployment 545
120 240 0 [the CPUs of h1 were 99% busy, and /batch/hog used 3.00 CPUs]
540 600 0 [the deployment of /shop/web has succeeded]
360 420 20 [an instance of /shop/db exited with status 1]`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
}

// spellsOf returns the range and the causes of each spell.
func (s *sum) spellsOf(events ...event) (text string) {
	report := s.report()
	report.Events = s.related(events, false)
	for _, spell := range s.worst(report) {
		text += fmt.Sprintln(spell.Time-start, spell.End-start, spell.Causes)
	}
	return text
}

func TestIdleAppIsNoCause(t *testing.T) {
	s, host := newShopSum(5, history.Minute), calmHost(5, history.Minute)
	slow := host.Intervals[3]
	slow.Traffic, slow.Host.Cpus = requests(60, 0, time.Second), 240
	slow.Busiest = &history.Workload{Name: "/shop/web", Group: "/shop", Usage: &history.Usage{Cpus: 3}}
	s.mustAdd(t, "h1", host)
	if got := s.spellsOf(); got != "180 240 [the CPUs of h1 were 100% busy]\n" {
		t.Errorf("got %s", got)
	}
}

// No balancer counts the requests that fail at a lost host. Its first minutes are a spell, also for the viewer of a group.
func TestLostHost(t *testing.T) {
	problem := func(kind, summary string) event {
		found := &trouble.Trouble{Kind: kind, Hosts: []string{"10.0.0.3", "h3"}, Summary: summary}
		return eventOf(&alerts.Problem{Started: start + 130, Trouble: found}, time.Unix(start+1200, 0))
	}
	events := []event{problem("agent_unreachable", "agent h3 is unreachable"), problem("clock_off", "a clock is wrong")}
	server := &Server{HostName: strings.NewReplacer("10.0.0.3", "h3").Replace}
	ofGroup := rights.Levels(map[string]rights.Level{"/shop": rights.Viewer})
	for want, who := range map[string]rights.Set{
		"120 480 [a clock is wrong agent h3 is unreachable]\n": nil, "120 480 [the agent of h3 didn't respond]\n": ofGroup,
	} {
		s := newShopSum(20, history.Minute)
		s.mustAdd(t, "h1", calmHost(20, history.Minute))
		s.miss("h3", agentapi.ErrDisconnected)
		if got := s.spellsOf(server.visible(events, who)...); got != want {
			t.Errorf("got %swant %s", got, want)
		}
	}
}

// After a host has returned, its gap is a spell of the apps whose requests it had passed on.
func TestReturnedHost(t *testing.T) {
	for count, want := range map[uint64]string{60: "120 240 [h2 has no samples]\n", 0: ""} {
		s, balancer := newShopSum(6, history.Minute), calmHost(6, history.Minute)
		for _, one := range balancer.Intervals {
			one.Usage, one.Traffic = nil, requests(count, 0, 8*time.Millisecond)
		}
		balancer.Intervals = append(balancer.Intervals[:2], balancer.Intervals[4:]...)
		s.mustAdd(t, "h1", calmHost(6, history.Minute))
		s.mustAdd(t, "h2", balancer)
		if got := s.spellsOf(); got != want {
			t.Errorf("with %d requests, got %q, want %q", count, got, want)
		}
	}
}

func TestWorstSpellsWithoutTraffic(t *testing.T) {
	s, host := newShopSum(5, history.Minute), calmHost(5, history.Minute)
	for _, one := range host.Intervals {
		one.Traffic = nil
	}
	host.Intervals[3].Usage.Periods, host.Intervals[3].Usage.ThrottledPeriods = 600, 300
	s.mustAdd(t, "h1", host)
	if got := fmt.Sprint(s.worst(s.report())); got != "[{1799452980 1799453040 0 0 0 [instances were throttled by their CPU limit 50% of the time]}]" {
		t.Errorf("got %s", got)
	}
}

// BenchmarkWeekOf25Hosts measures the master's work for a page.
func BenchmarkWeekOf25Hosts(b *testing.B) {
	const intervals = int(history.Week / history.Quarter)
	response, _ := proto.Marshal(calmHost(intervals, history.Quarter))
	for b.Loop() {
		s := newShopSum(intervals, history.Quarter)
		for n := range 25 {
			selection := &history.Selection{}
			proto.Unmarshal(response, selection)
			s.mustAdd(b, fmt.Sprint("host", n), selection)
		}
		report := s.report()
		report.Worst = s.worst(report)
		text, _ := json.Marshal(report)
		b.ReportMetric(float64(len(text)), "bytes")
	}
}
