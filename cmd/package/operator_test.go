package main

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

var (
	operatorDuration = flag.Duration("duration", 0, "duration of TestRandomOperator; 0: skip it")
	operatorSeed     = flag.Uint64("seed", 0, "seed of TestRandomOperator and TestSoak; 0: choose one")
)

const (
	workDir = "/var/lib/mesos"
	// recoveryTimeout is how long the apps may need to run again after a round, with the advice of the cluster.
	recoveryTimeout = 5 * time.Minute
	// adviceDelay is how long the operator waits before following advice, and again after each step.
	adviceDelay = 20 * time.Second
)

var operatedVolumes = []string{"/shop/data", "/shop/mail"}

// Two apps and a job append rows to volumes on three hosts, while an operator types random commands and disks fail. Each round
// has commands, at most one fault, and more commands. The checks are:
//
//   - rows: a writer starts with every acknowledged row, unless a command has replaced them (rowModel.start)
//   - writers: one app writes to a volume, and only on one of the connected hosts (rowModel.acknowledge)
//   - files: rows disappear from a disk only after a command that names their volume (checkFiles)
//   - recovery: after each round, the apps and the job run, if necessary after the advice of the cluster (awaitRecovery)
func TestRandomOperator(t *testing.T) {
	if *operatorDuration == 0 {
		t.Skip("runs only with -duration")
	}
	seed := cmp.Or(*operatorSeed, rand.Uint64N(1_000_000)+1)
	t.Log("seed", seed)
	o := newOperator(newSite(t), seed)
	defer o.report(seed)
	for o.began = time.Now(); time.Since(o.began) < *operatorDuration; o.counts["rounds"]++ {
		o.typeCommands(3)
		if f := choose(o, diskFaults); o.dice.IntN(4) > 0 {
			logf("fault: %s", f.name)
			o.counts["fault: "+f.name]++
			o.hasFault = true
			o.updateWitnesses()
			o.model.locked(func() { o.model.connected = time.Time{} })
			repair := f.inject(o)
			o.typeCommands(4)
			logf("repair")
			repair()
			o.model.locked(func() { o.model.connected = time.Now() })
		}
		o.typeCommands(2)
		o.awaitRecovery()
	}
}

// operator has the state of TestRandomOperator, except for the rows.
type operator struct {
	*site
	dice   *rand.Rand
	model  *rowModel
	began  time.Time
	counts map[string]int

	// database is the ID of the app with /shop/data in the operator's file, and revision a label of all apps.
	database string
	revision int
	// archives contains the backups of each volume, and backups those of the masters.
	archives  map[string][]archive
	backups   []string
	snapshots []*snapshot
	foreign   *snapshot
	// stored contains the snapshots of each volume in the repository, with their IDs as files. password is that of the repository.
	stored   map[string][]archive
	password string

	// off is the host without power, or nil.
	off *host
	// interruption is the command that runs the operator's next commands, and may end them early.
	interruption string
	// hasFault and hasRestored describe the current round. The latter refers to the masters.
	hasFault, hasRestored bool
	// sizes contains the numbers of rows on the disks, and named the copies that a command may delete.
	sizes map[place]int
	named map[place]bool
	// listed contains the last entry of each copy. A list can lack copies while a master takes over.
	listed map[place]entry
}

// place identifies a copy of a volume.
type place struct{ host, persistenceID string }

type archive struct {
	file string
	rows []int
}

// entry is an element of `troupe volume list`.
type entry struct {
	ID, Name, State, Host, PersistenceID string
	Generation                           int
	Apps                                 []string
}

func (e entry) place() place { return place{e.Host, e.PersistenceID} }

// newOperator starts a cluster in which each host has all services, and waits until the apps run.
func newOperator(s *site, seed uint64) *operator {
	o := &operator{
		site: s, dice: rand.New(rand.NewPCG(seed, 0)), model: newRowModel(s.t.Errorf), began: time.Now(), counts: map[string]int{},
		database: "db", archives: map[string][]archive{}, stored: map[string][]archive{},
		sizes: map[place]int{}, named: map[place]bool{}, listed: map[place]entry{},
	}
	s.serveWriters(o.model)
	s.serveRepository()
	for range 4 {
		s.addHost().installRestic()
	}
	first, other := s.hosts[0], s.hosts[3]
	s.hosts = s.hosts[:3]
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-chronos")
	other.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon")
	other.Await("troupe volume restore shop/data --empty")
	other.Await("troupe volume restore shop/data --empty") // a later generation than the cluster's own
	other.MustRun("troupe app run shop/db --image=writer --cpus=0.1 --mem=32 --volume=data:/data --command='echo -1 > /data/rows; sleep 1000'")
	other.Await("grep 1 " + workDir + "/volumes/roles/*/*/data/rows")
	o.foreign = o.takeSnapshot(other)
	other.PowerOff()

	first.Await("troupe app list")
	join := first.MustRun("troupe invite --master")
	for _, h := range s.hosts[1:] {
		h.MustRun(join)
	}
	for _, volume := range operatedVolumes {
		o.model.locked(func() { o.model.allow(volume, nil, time.Now()) })
	}
	o.awaitRecovery()
	for _, volume := range operatedVolumes {
		for o.archives[volume] == nil && time.Since(o.began) < recoveryTimeout {
			o.whileStopped(volume, func() { o.backUpVolume(volume) })
		}
	}
	first.MustRun("troupe snapshot setup --to=" + repository + " --kit=recovery.kit")
	o.password = strings.TrimSpace(first.MustRun("jq -r .password recovery.kit"))
	for _, volume := range operatedVolumes {
		o.noteSnapshots(first.MustRun("troupe snapshot create " + volume))
	}
	o.backUpMasters()
	o.awaitRecovery()
	o.model.locked(func() { o.model.connected = time.Now() })
	return o
}

// logf prints at once, with the time of day, which the journals of the hosts also have.
func logf(format string, arguments ...any) {
	fmt.Println(time.Now().Format(time.TimeOnly), strings.ReplaceAll(strings.TrimSpace(fmt.Sprintf(format, arguments...)), "\n", "\n             "))
}

func choose[T any](o *operator, list []T) T { return list[o.dice.IntN(len(list))] }

// pause lets the cluster work.
func pause(duration time.Duration) { <-time.After(duration) }

// running returns the hosts that have power.
func (o *operator) running() []*host {
	return slices.DeleteFunc(slices.Clone(o.hosts), func(h *host) bool { return h == o.off })
}

// terminal returns the host on which the operator types.
func (o *operator) terminal() *host { return o.running()[0] }

// troupe types a command, which may fail, and returns its output and exit status.
func (o *operator) troupe(format string, arguments ...any) (string, int) {
	return o.troupeOn(o.terminal(), format, arguments...)
}

// acceptFlags matches the flags with which a refused command succeeds.
var acceptFlags = regexp.MustCompile(`repeat the command with (--accept=.*)`)

// troupeOn runs a command, and accepts its consequences. The checks must hold even for an operator who doesn't read them.
func (o *operator) troupeOn(h *host, format string, arguments ...any) (string, int) {
	line := cmp.Or(o.interruption, "timeout 25") + " troupe " + fmt.Sprintf(format, arguments...)
	logf("%s$ %s", h.name, line)
	output, status, err := h.Run(line + "; exit $?")
	if err != nil || strings.Contains(output, "\ngoroutine ") {
		o.t.Fatalf("%s: %v\n%s", line, err, output)
	}
	logf("status %d: %s", status, output)
	o.counts["commands"]++
	if needed := acceptFlags.FindStringSubmatch(output); needed != nil && status == cli.StatusRefused {
		o.counts["commands with accepted consequences"]++
		return o.troupeOn(h, "%s %s", fmt.Sprintf(format, arguments...), needed[1])
	}
	if status != 0 {
		o.counts["commands that failed, were refused or were interrupted"]++
	}
	return output, status
}

// query decodes the output of a command that changes nothing. The result is empty if the cluster doesn't respond.
func query[T any](o *operator, command string) (result T) {
	output, _, _ := o.terminal().Run("timeout 15 troupe " + command + " --output=json 2> /dev/null")
	json.Unmarshal([]byte(output), &result)
	return result
}

func (o *operator) entries() []entry {
	entries := query[[]entry](o, "volume list")
	for _, e := range entries {
		o.listed[e.place()] = e
	}
	return entries
}

// download returns the path of a new file of the test with the output of a script.
func (o *operator) download(h *host, script string) string {
	content, err := base64.StdEncoding.DecodeString(h.MustRun("set -o pipefail; { " + script + "; } | base64"))
	file := filepath.Join(o.t.TempDir(), "file")
	if err := cmp.Or(err, os.WriteFile(file, content, 0o600)); err != nil {
		o.t.Fatal(err)
	}
	return file
}

// copiesOn returns the rows of all volumes on a host.
func copiesOn(h *host) map[place][]int {
	copies := map[place][]int{}
	output, _, _ := h.Run("cd " + workDir + `/volumes/roles 2> /dev/null && shopt -s nullglob && for folder in */*; do echo "$folder:" $(cat "$folder/data/rows"); done 2> /dev/null`)
	for line := range strings.Lines(output) {
		if folder, rows, found := strings.Cut(line, ":"); found {
			copies[place{h.address, filepath.Base(folder)}] = parseRows(rows)
		}
	}
	return copies
}

// checkFiles checks that no copy has lost rows since the last call, and ends the test after any violation.
func (o *operator) checkFiles() {
	for _, h := range o.running() {
		copies := copiesOn(h)
		for at, size := range o.sizes {
			if at.host == h.address && len(copies[at]) < size && !o.named[at] {
				o.t.Errorf("files: %s on %s had %d rows, and has %d", at.persistenceID, at.host, size, len(copies[at]))
			}
		}
		for at, rows := range copies {
			o.sizes[at] = len(rows)
		}
	}
	if o.t.Failed() {
		o.t.FailNow()
	}
}

// updateWitnesses applies the limit that docs/reference/volumes.md states: restored masters don't know the volumes of a missing disk.
func (o *operator) updateWitnesses() {
	o.model.locked(func() { o.model.unwitnessed = o.hasFault && o.hasRestored })
}

// awaitRecovery ends a round. It applies the operator's file, and follows advice until all agents are active, each volume has
// one app, and the job has run.
func (o *operator) awaitRecovery() {
	began, advised, isApplied := time.Now(), time.Now(), false
	for ; ; pause(2 * time.Second) {
		o.checkFiles()
		o.reinstateAgents()
		if !isApplied {
			isApplied = o.apply("--prune --instances=file --force --detach")
		} else if o.hasRecovered() {
			break
		}
		if time.Since(began) > recoveryTimeout {
			o.t.Fatalf("recovery: the apps don't run %v after the faults", recoveryTimeout)
		}
		if time.Since(advised) > adviceDelay {
			o.followAdvice()
			advised = time.Now()
		}
	}
	o.awaitJob()
	for _, volume := range operatedVolumes {
		for _, w := range o.model.writersOf(volume) {
			o.model.locked(func() {
				if o.model.keep(volume, func(s *state) bool { return slices.Contains(w.states, s) }); len(o.model.states[volume]) == 0 {
					o.t.Errorf("rows: %s on %s continues on rows that a command has replaced", w.task, w.host)
				}
			})
		}
	}
	o.hasFault, o.hasRestored = false, false
	o.updateWitnesses()
	o.ageSnapshots()
	o.snapshots = append(o.snapshots, o.takeSnapshot(o.volumeHost()))
	logf("recovered after %v\n", time.Since(began).Round(time.Second))
}

func (o *operator) hasRecovered() bool {
	for _, volume := range operatedVolumes {
		if writers := o.model.writersOf(volume); len(writers) != 1 || !writers[0].isApp || writers[0].written < 5 {
			return false
		}
	}
	_, status, _ := o.terminal().Run(`[ "$(troupe agents | grep -c ' active ')" = 3 ] && [ "$(troupe volume list | grep -c ' ready ')" = 2 ] &&
		troupe app list --output=json | jq -e 'map(select(.id | startswith("/shop/"))) |
			length == 2 and all(.tasksRunning == 1 and (.deployments | length) == 0)'`)
	return status == 0
}

func (o *operator) awaitJob() {
	for before, seconds := o.model.count("runs of the job"), 0; o.model.count("runs of the job") == before; seconds++ {
		if seconds%30 == 0 {
			o.troupe("job run report --quiet")
		}
		if pause(time.Second); seconds > int(recoveryTimeout.Seconds()) {
			o.t.Fatalf("recovery: the job doesn't run %v after the faults", recoveryTimeout)
		}
	}
}

// report prints the counts, and the state of the cluster after a violation.
func (o *operator) report(seed uint64) {
	if o.t.Failed() {
		state, _, _ := o.terminal().Run("for command in agents 'volume list' 'app list' 'job list' trouble; do timeout 15 troupe $command; done")
		logf("%s", state)
	}
	o.model.locked(func() {
		maps.Copy(o.counts, o.model.counts)
		o.counts["acknowledged rows"] = len(o.model.acknowledged)
	})
	logf("seed %d, after %v:", seed, time.Since(o.began).Round(time.Second))
	for _, name := range slices.Sorted(maps.Keys(o.counts)) {
		fmt.Printf("%6d %s\n", o.counts[name], name)
	}
}
