package usage

import (
	"runtime"
	"slices"
	"testing"
	"time"
)

// Hosts keep the average of each minute for an hour, and the master adds them up.
func TestLoadOfHosts(t *testing.T) {
	var first, second, unmeasured Host
	start := time.Unix(6000, 0)
	load := func(cpus float64) Load { return Load{CPUs: cpus, CPUsTotal: 4, Mem: 100, MemTotal: 1000} }
	for at := time.Duration(0); at < 2*time.Hour; at += Interval {
		first.add(start.Add(at), load(1))
	}
	end := start.Add(2 * time.Hour)
	first.add(end.Add(time.Hour/2), load(4)) // The clock was wrong.
	first.add(end, load(1))
	first.add(end.Add(Interval), load(3))
	second.add(end, load(0.5))

	all := SumLoads(first.Loads("first"), second.Loads("second"), unmeasured.Loads("third"))
	if len(all.Hosts) != 2 || all.Hosts["first"] != load(3) {
		t.Errorf("latest measurements: %v", all.Hosts)
	}
	want := []LoadSample{{end.Unix() - 60, load(1)}, {end.Unix(), Load{CPUs: 2.5, CPUsTotal: 8, Mem: 200, MemTotal: 2000}}}
	if len(all.Samples) != 31 || !slices.Equal(all.Samples[29:], want) {
		t.Errorf("got %v, want 31 samples that end with %v", all.Samples, want)
	}
	if r, known := readHost(); runtime.GOOS == "linux" && (!known || r.CPUsTotal < 1 || r.Mem <= 0 || r.Mem > r.MemTotal || r.busy > r.ticks) {
		t.Errorf("this host: %+v, %t", r, known)
	}
}
