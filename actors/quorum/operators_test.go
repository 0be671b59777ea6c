package quorum_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// operators simulates operators that start masters in any order. Between power failures, they change lists and disks,
// and restore backups.
type operators struct {
	*cluster
	dice *actors.Dice
	// hosts contains the nodes in use. Each master also has a second address, that of the node three positions later.
	hosts []int
	// sent is the number of the last change. Each change adds one key, its number.
	sent uint64
	// kept contains the keys that a leader must have: those of the last restored backup, and those acknowledged since.
	kept map[string]bool
	// undone contains the keys that the last restore removed.
	undone  map[string]bool
	backup  map[string]bool // nil without a backup
	backups int             // number of backups made
	reads   uint64          // correlation ID of the last read
	// restored contains the numbers of the backups with which the logs of the masters began.
	restored [3]int
	// folders contains, for each master, the master that its folder came from.
	folders [3]int
	// waits means that the masters may wait for an operator, because most of them can't know which changes were
	// acknowledged.
	waits bool
}

func newOperators(t *testing.T, seed uint64) *operators {
	c := newCluster(t, seed, 6)
	o := &operators{cluster: c, dice: c.Dice("operators"), hosts: []int{0, 1, 2}, folders: [3]int{0, 1, 2}, kept: map[string]bool{}}
	o.setLists()
	return o
}

// setLists configures all masters to start with the complete list.
func (o *operators) setLists() {
	var list []string
	for _, i := range o.hosts {
		list = append(list, o.nodes[i].Address())
	}
	for i := range o.lists {
		o.lists[i] = list
	}
}

func (o *operators) disk(master int) *coordination.LogDisk { return o.disks[o.hosts[master]] }

// replaceDisk gives a master an empty disk.
func (o *operators) replaceDisk(master int) {
	o.disk(master).Lose()
	o.restored[master] = 0
}

// restoreDisk simulates `troupe restore --quorum` on a master's host.
func (o *operators) restoreDisk(master int, entries []*local.Entry) error {
	o.restored[master] = o.backups
	return o.disk(master).Begin(&local.QuorumState{Cluster: local.RestoredPrefix + fmt.Sprint(o.backups), Entries: entries})
}

// countCopies updates kept and waits by the number of masters that still have a log.
func (o *operators) countCopies() {
	copies := 0
	for master := range o.hosts {
		if !o.disk(master).Blank() {
			copies++
		}
	}
	if copies == 0 {
		clear(o.kept)
	}
	o.waits = copies == 1
}

func startInAnyOrder(*operators, int) error { return nil }

// extendList starts with one master, and later extends the list to three.
func extendList(o *operators, cut int) error {
	o.hosts = []int{0, 1, 2}
	if cut == 0 {
		o.hosts = o.hosts[:1]
	}
	o.setLists()
	return nil
}

// replaceDisks replaces up to two disks.
func replaceDisks(o *operators, _ int) error {
	for range o.dice.Intn(3) {
		o.replaceDisk(o.dice.Intn(len(o.hosts)))
	}
	o.countCopies()
	return nil
}

// copyFolder replaces a disk, and copies the folder of another master to it.
func copyFolder(o *operators, _ int) error {
	from, to := o.dice.Intn(len(o.hosts)), o.dice.Intn(len(o.hosts))
	o.disk(to).Restore(o.disk(from).Copy())
	o.folders[to] = o.folders[from]
	right := 0
	for master, folder := range o.folders {
		if folder == master {
			right++
		}
	}
	o.waits = right < 2
	return nil
}

// moveMasters changes the addresses of some masters.
func moveMasters(o *operators, _ int) error {
	for master, from := range o.hosts {
		if o.dice.Intn(2) == 0 {
			continue
		}
		to := (from + 3) % 6
		o.disks[to].Restore(o.disks[from].Copy())
		o.disks[from].Lose()
		o.hosts[master] = to
	}
	o.setLists()
	return nil
}

// exchangeAddresses makes the masters return with each other's addresses, or with unused ones.
func exchangeAddresses(o *operators, _ int) error {
	var disks []*coordination.LogDisk
	for master := range o.hosts {
		disks = append(disks, o.disk(master).Copy())
		o.disk(master).Lose()
	}
	nodes := []int{0, 1, 2, 3}[:3+o.dice.Intn(2)]
	o.dice.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	o.hosts = nodes[:3]
	for master, disk := range disks {
		o.disk(master).Restore(disk)
	}
	o.setLists()
	return nil
}

// cloneImage starts all hosts from an image in which a master has waited.
func cloneImage(o *operators, cut int) error {
	for master := range o.hosts {
		if cut == 0 {
			o.disk(master).Load(waitedImage())
		}
	}
	return nil
}

func waitedImage() *local.QuorumLogRead {
	return &local.QuorumLogRead{Blank: true, Identity: &wire.QuorumIdentity{Member: new("image")}}
}

// entries returns the entries of the last backup.
func (o *operators) entries() (entries []*local.Entry) {
	for _, key := range slices.Sorted(maps.Keys(o.backup)) {
		entries = append(entries, &local.Entry{Key: key})
	}
	return entries
}

// restoreBackup restores the last backup on two masters.
func restoreBackup(o *operators, _ int) error {
	if o.backup == nil {
		return nil
	}
	entries := o.entries()
	without := o.dice.Intn(len(o.hosts))
	for master := range o.hosts {
		if master == without {
			continue
		}
		if err := o.restoreDisk(master, entries); err != nil {
			return err
		}
	}
	o.waits = o.restored[without] == o.backups // A cluster already began from the same backup.
	o.kept, o.undone = maps.Clone(o.backup), map[string]bool{}
	for key := range o.sent {
		if key := fmt.Sprint(key + 1); !o.backup[key] {
			o.undone[key] = true
		}
	}
	return nil
}

// shortenList starts a member of the cluster with only its own address. Its disk contains the other members.
func shortenList(o *operators, _ int) error {
	o.setLists()
	if master := o.dice.Intn(len(o.hosts)); o.disk(master).Log().GetIdentity().GetCluster() != "" {
		o.startAlone(master)
	}
	return nil
}

func (o *operators) startAlone(master int) {
	node := o.hosts[master]
	o.lists[node] = []string{o.nodes[node].Address()}
}

// tryRestoredAlone restores the last backup on all masters, and starts one of them with only its own address. A second
// cluster must not begin from the same backup, so the others may wait.
func tryRestoredAlone(o *operators, cut int) error {
	o.setLists()
	if o.backup == nil {
		return nil
	}
	if err := restoreBackup(o, cut); err != nil {
		return err
	}
	entries := o.entries()
	for master := range o.hosts {
		if err := o.restoreDisk(master, entries); err != nil {
			return err
		}
	}
	o.startAlone(o.dice.Intn(len(o.hosts)))
	o.waits = true
	return nil
}

// run returns an error if the registry is wrong after several power failures.
func (o *operators) run(move func(o *operators, cut int) error) error {
	for cut := range 2 + o.dice.Intn(3) {
		for _, node := range o.nodes {
			node.PowerOff()
		}
		if err := move(o, cut); err != nil {
			return err
		}
		order := slices.Clone(o.hosts)
		o.dice.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		for _, i := range order {
			o.nodes[i].Restart()
			if err := o.work(time.Duration(o.dice.Intn(int(3 * time.Second)))); err != nil {
				return err
			}
		}
	}
	if err := o.work(10 * time.Second); err != nil {
		return err
	}
	return o.judge()
}

// leaders returns the masters that report themselves as the leader.
func (o *operators) leaders() (leaders []int) {
	for i, node := range o.nodes {
		if node.Running() && o.standby[i].heard.GetLeading() {
			leaders = append(leaders, i)
		}
	}
	return leaders
}

// work simulates clients that change the registry of every leading master, and sometimes back it up.
func (o *operators) work(d time.Duration) error {
	for end := o.Elapsed() + d; o.Elapsed() < end; {
		for _, i := range o.leaders() {
			if o.dice.Intn(10) > 0 {
				continue // The commit index is written to disk only with the next change.
			}
			o.sent++
			o.Send(o.nodes[i].PID("observer"), &local.ChangeEntries{
				Epoch: o.standby[i].epoch, Correlation: o.sent, Put: []*local.Entry{{Key: fmt.Sprint(o.sent)}}})
		}
		if err := o.RunFor(100 * time.Millisecond); err != nil {
			return err
		}
		for _, observer := range o.standby {
			for _, stored := range observer.stored {
				if stored.Error == "" {
					o.kept[fmt.Sprint(stored.Correlation)] = true
				}
			}
			observer.stored = nil
		}
		if leaders := o.leaders(); len(leaders) > 0 && o.dice.Intn(30) == 0 {
			keys, err := o.keys(leaders[0])
			if err != nil {
				return err
			}
			if keys != nil {
				o.backup = keys
				o.backups++
			}
		}
	}
	return nil
}

// keys returns the keys in the registry of a master, or nil if it didn't respond.
func (o *operators) keys(leader int) (map[string]bool, error) {
	observer := o.standby[leader]
	o.reads++
	o.Send(o.nodes[leader].PID("observer"), &local.ReadEntries{Epoch: observer.epoch, Correlation: o.reads})
	if err := o.RunFor(50 * time.Millisecond); err != nil || observer.read.GetCorrelation() != o.reads || observer.read.Error != "" {
		return nil, err
	}
	keys := map[string]bool{}
	for _, entry := range observer.read.Entries {
		keys[entry.Key] = true
	}
	return keys, nil
}

func (o *operators) judge() error {
	if events := o.Events(); events > 50_000 {
		// The limit is ten times the usual number.
		return fmt.Errorf("the masters exchange messages continuously: %d events", events)
	}
	leaders := o.leaders()
	if len(leaders) == 0 && !o.waits {
		var reasons []string
		for _, i := range o.hosts {
			heard := o.standby[i].heard
			reasons = append(reasons, fmt.Sprintf("%s: %q", o.nodes[i].Address(), cmp.Or(heard.GetProblem(), heard.GetWaiting())))
		}
		return fmt.Errorf("no master leads: %s", strings.Join(reasons, ", "))
	}
	if len(leaders) > 1 {
		return fmt.Errorf("masters %v lead", leaders)
	}
	if len(leaders) == 0 {
		return nil
	}
	keys, err := o.keys(leaders[0])
	if err != nil {
		return err
	}
	if keys == nil {
		return errors.New("the leader doesn't answer")
	}
	lost, returned := 0, 0
	for key := range o.kept { // any order: they are counted
		if !keys[key] {
			lost++
		}
	}
	for key := range o.undone { // any order: they are counted
		if keys[key] {
			returned++
		}
	}
	if lost+returned > 0 {
		return fmt.Errorf("of %d acknowledged changes, %d are lost, and %d that a restore removed have reappeared", len(o.kept), lost, returned)
	}
	return nil
}

// Regardless of what operators do between power failures, there is only one registry. Either one master leads, with
// every change acknowledged since the last restore, or no master leads because most of them can't know these changes.
func TestOperators(t *testing.T) {
	hosttest.Long(t)
	for _, tc := range []struct {
		name string
		move func(o *operators, cut int) error
	}{
		{"start in any order", startInAnyOrder},
		{"extend the list", extendList},
		{"shorten the list", shortenList},
		{"replace disks", replaceDisks},
		{"copy a folder", copyFolder},
		{"move masters", moveMasters},
		{"exchange addresses", exchangeAddresses},
		{"clone an image", cloneImage},
		{"restore a backup", restoreBackup},
		{"try a restored master alone", tryRestoredAlone},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			const seeds = 50
			failed := 0
			for seed := range uint64(seeds) {
				if err := newOperators(t, seed).run(tc.move); err != nil {
					if failed++; failed <= 5 {
						t.Errorf("seed %d: %v", seed, err)
					}
				}
			}
			if failed > 0 {
				t.Errorf("%d of %d seeds fail", failed, seeds)
			}
		})
	}
}
