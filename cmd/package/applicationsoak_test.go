package main

import (
	"cmp"
	"encoding/base64"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
)

var soakDuration = flag.Duration("soak", 0, "minimum duration of TestSoak, which has at least 32 rounds; 0: skip it")

// The application of TestApplication runs for a long time. Each round has deployments, jobs, a snapshot and a random fault. No
// acknowledged row is lost, and the first host doesn't use more and more resources. Its disk is small, and its daemons never
// restart, because that would hide a leak.
func TestSoak(t *testing.T) {
	if *soakDuration == 0 {
		t.Skip("runs only with -soak")
	}
	seed := cmp.Or(*operatorSeed, rand.Uint64N(1_000_000)+1)
	t.Log("seed", seed)
	dice := rand.New(rand.NewPCG(seed, 0))
	a := &application{site: newSite(t), image: "shop:1", expectedProblems: repeatedKills, prepare: (*host).exposeLeaks}
	wiki := &wiki{application: a, push: a.serveImages(applicationImages(t)), base: imagetest.Busybox(t)}
	a.serveRepository()
	a.deploy()
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	first := a.hosts[0]
	for _, h := range a.hosts {
		h.installRestic()
		h.MustRun("systemctl enable --now troupe-batch")
	}
	first.MustRun("troupe snapshot setup --kit=recovery.kit --to=" + repository)
	a.step("fill the history and the disk", noneFails, func() { wiki.deploy(rememberedVersions) })

	samples := map[string][]int{}
	for round, began := 1, time.Now(); round <= minSamples || time.Since(began) < *soakDuration; round++ {
		a.step(fmt.Sprint("round ", round), noneFails, func() {
			wiki.deploy(deploymentsPerFile)
			a.doRoutineWork(strconv.Itoa(round%2 + 1))
		})
		for name, value := range first.measureResources() {
			samples[name] = append(samples[name], value)
			if limit, isLimited := soakLimits[name]; isLimited && value > limit {
				t.Errorf("round %d: the %s is %d, over the limit of %d", round, name, value, limit)
			}
		}
		fault, h := soakFaults[dice.IntN(len(soakFaults))], a.hosts[1+dice.IntN(2)]
		a.step(strings.Replace(fault.name, "HOST", h.name, 1), anyFails, func() {
			fault.inject(a, h)
			a.awaitVersions(strconv.Itoa(round%2 + 1))
			a.awaitHealth(first)
		})
	}
	for _, name := range slices.Sorted(maps.Keys(samples)) {
		t.Log(name, samples[name])
		if name != logSize && name != historySize && keepsGrowing(samples[name]) {
			t.Errorf("the %s keeps growing", name)
		}
	}
}

// exposeLeaks removes two reasons for which the memory of a daemon grows without a leak. With the default limits, the lists of completed
// tasks, their sandboxes and ended jobs would fill during the whole test, and a master keeps up to four times as much garbage as data.
// It also gives the first host a small disk. That host is never switched off, so the disk can be in memory.
func (h *host) exposeLeaks() {
	if h.name == "host1" {
		h.MustRun("mkdir -p /var/lib/mesos; mount -t tmpfs -o size=1g,mode=755 small /var/lib/mesos")
	}
	h.MustRun("echo 'max_completed_tasks_per_framework: 10' >> /etc/troupe/master.yaml")
	h.MustRun("echo 'max_completed_executors_per_framework: 5' >> /etc/troupe/agent.yaml")
	h.MustRun("echo 'gc_delay: 10mins' >> /etc/troupe/agent.yaml")
	h.MustRun("echo 'retention: 10mins' >> /etc/troupe/batch.yaml")
	h.MustRun("systemctl set-environment GOGC=50")
}

// doRoutineWork releases a version of the web app while batch jobs run, and backs up the database.
func (a *application) doRoutineWork(version string) {
	h := a.hosts[0]
	job := h.MustRun("troupe batch submit --array=0-9 --cpus=0.2 --mem=32MB --image=redis -- true")
	a.image = "shop:" + version
	a.save(h, "shop/prod.yaml")
	h.MustRun(asUser("troupe apply shop && troupe app promote prod/web"))
	a.awaitVersions(version)
	saved := h.MustRun("troupe job run dump && troupe snapshot create prod/data && troupe batch wait " + job)
	h.MustRun("troupe snapshot delete " + savedSnapshot.FindStringSubmatch(saved)[1]) // A volume can have only 100 requested snapshots.
	h.Await("troupe job list | grep '^dump .* idle .* succeeded'")
}

var soakFaults = []struct {
	name   string
	inject func(*application, *host)
}{
	{"switch off HOST", func(a *application, h *host) {
		h.PowerOff()
		pause(time.Minute)
		a.awaitReturn(h, func() {})
	}},
	{"disconnect HOST", func(_ *application, h *host) {
		h.RunInNetwork("nft add table inet cut ; add chain inet cut incoming { type filter hook prerouting priority raw ; } ; add rule inet cut incoming iifname eth0 drop")
		pause(time.Minute)
		h.RunInNetwork("nft delete table inet cut")
	}},
	{"kill the daemons of HOST", func(_ *application, h *host) {
		h.MustRun("systemctl kill --kill-who=main --signal=KILL " + strings.Join(soakedServices, " "))
		pause(10 * time.Second)
	}},
	{"drain and reboot HOST", (*application).maintain},
	{"kill the database", func(a *application, _ *host) { a.hosts[0].MustRun("kill -KILL $(pgrep --oldest --exact postgres)") }},
	{"reload the firewalls", func(a *application, _ *host) { a.reloadFirewalls() }},
}

// repeatedKills selects the problems that are reported for some minutes if a fault kills the same program twice in a row.
const repeatedKills = `.kind == "agent_restarts" or (.text | test("app /prod/db fails repeatedly.*signal Killed"))`

var soakedServices = []string{"troupe-master", "troupe-agent", "troupe-marathon", "troupe-chronos", "troupe-batch", "troupe-lb"}

// measureResources returns the amounts that a leak would increase, by their names.
func (h *host) measureResources() map[string]int {
	scripts := map[string]string{
		"number of mounts":             "wc -l < /proc/1/mountinfo",
		"number of network interfaces": "grep --count : /proc/net/dev",
		"number of processes":          "pgrep --count .",
		logSize:                        "du --apparent-size -k /var/lib/mesos/quorum/log | cut -f1",
		diskUsage:                      "df --output=pcent /var/lib/mesos | tr -dc 0-9",
	}
	for _, daemon := range soakedServices {
		process := "/proc/$(systemctl show --value --property=MainPID " + daemon + ")"
		scripts["memory of "+daemon+" (KB)"] = "awk '/^RssAnon/ {print $2}' " + process + "/status"
		scripts["number of open files of "+daemon] = "ls " + process + "/fd | wc -l"
	}
	amounts := map[string]int{"number of network rules": strings.Count(h.OutputInNetwork("nft list ruleset"), "\n")}
	amounts[stateSize], amounts[historySize] = h.measureState()
	for name, script := range scripts {
		amount, err := strconv.Atoi(strings.TrimSpace(h.MustRun(script)))
		if err != nil {
			h.t.Fatalf("measure the %s: %v", name, err)
		}
		amounts[name] = amount
	}
	return amounts
}

// measureState returns the sizes in KB of the masters' state without the history of problems and deployments, and of that history.
func (h *host) measureState() (state, history int) {
	encoded := h.MustRun("rm -f state; troupe backup state >& /dev/null && base64 state")
	backup, err := statestore.ReadBackup(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)))
	if err != nil {
		h.t.Fatal("read the backup:", err)
	}
	entries := backup.Entries
	for _, framework := range backup.Frameworks {
		entries = append(entries, framework.Entries...)
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Key, "alert-1/problem-") {
			history += proto.Size(entry)
		} else {
			state += proto.Size(entry)
		}
	}
	return state >> 10, history >> 10
}

const (
	// Marathon's cache of definitions in JSON fills and empties within seven rounds. Each quarter of the samples must contain a cycle.
	minSamples = 32
	// The log is meant to grow, until a master replaces 4 MB of entries with a snapshot of its state.
	logSize = "size of the masters' log (KB)"
	// The history is meant to grow, until it has 5,000 deployments.
	historySize = "size of the history of problems and deployments (KB)"
	stateSize   = "size of the masters' remaining state (KB)"
	diskUsage   = "usage of the disk (%)"
)

// soakLimits contains the maximum of some amounts, by their names. The state grows during the first ten minutes, because Marathon keeps
// an ended operation for that time. Each deployment of the wiki has one of about 7 KB.
var soakLimits = map[string]int{
	logSize:                        (4 + 4) << 10, // The entries, and a snapshot of the state.
	stateSize:                      3 << 10,       // With a copy of its file in each version, the wiki would need 43 MB.
	historySize:                    1500,          // A deployment has about 280 bytes.
	diskUsage:                      84,            // Agents report 85 % as a problem.
	"memory of troupe-master (KB)": 150 << 10,
}

// keepsGrowing reports whether the minimum of the last quarter of the samples is at least 15 % above that of the second one. Caches and
// histories fill during the first quarter. A leak raises the minimum, while garbage and work in progress don't.
func keepsGrowing(samples []int) bool {
	n := len(samples)
	return slices.Min(samples[n*3/4:])*100 >= slices.Min(samples[n/4:n/2])*115
}

func TestKeepsGrowing(t *testing.T) {
	for _, c := range []struct {
		samples []int
		want    bool
	}{
		{[]int{20, 21, 22, 23, 24, 25, 26, 27}, true},
		{[]int{20, 40, 22, 40, 24, 40, 26, 40}, true},
		{[]int{5, 15, 20, 21, 20, 22, 21, 22}, false},
		{[]int{10, 20, 30, 40, 50, 60, 70, 10}, false},
	} {
		if got := keepsGrowing(c.samples); got != c.want {
			t.Errorf("keepsGrowing(%v) is %v, want %v", c.samples, got, c.want)
		}
	}
}
