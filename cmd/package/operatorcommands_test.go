package main

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// refusal matches the output of a command about a volume that has changed nothing.
var refusal = regexp.MustCompile(`troupe volume \w+: Volume |was not replaced`)

type operatorAction struct {
	name string
	run  func(o *operator, volume string)
}

// operatorActions contains what the random operator does. Each action gets a random volume.
var operatorActions = []operatorAction{
	{"update", func(o *operator, _ string) { o.revision++; o.apply(choose(o, []string{"", "--prune", "--force"})) }},
	{"rename", func(o *operator, _ string) { o.rename(); o.apply("--force") }},
	{"rename and prune", func(o *operator, _ string) { o.rename(); o.apply("--prune --force") }},
	{"scale", func(o *operator, volume string) { o.troupe("app scale %s %d --force", o.appOf(volume), o.dice.IntN(3)) }},
	{"restart", func(o *operator, volume string) { o.troupe("app restart %s --force", o.appOf(volume)) }},
	{"delete an app", func(o *operator, volume string) { o.troupe("app delete %s --yes", o.appOf(volume)) }},
	{"add a volume without a name", func(o *operator, volume string) { o.applyNotes(path.Base(volume)) }},
	{"delete a volume without a name", func(o *operator, volume string) { o.deleteNotes(path.Base(volume)) }},
	{"execute", func(o *operator, volume string) { o.troupe("execute --app=%s", o.appOf(volume)) }},
	{"run the job", func(o *operator, _ string) { o.troupe("job run report --quiet") }},
	{"back up a volume", func(o *operator, volume string) { o.whileStopped(volume, func() { o.backUpVolume(volume) }) }},
	{"restore a volume", func(o *operator, volume string) {
		o.whileStopped(volume, func() { o.restoreVolume(volume, choose(o, o.archives[volume]), choose(o, o.hosts)) })
	}},
	{"restore a volume in use", func(o *operator, volume string) {
		o.restoreVolume(volume, choose(o, o.archives[volume]), choose(o, o.hosts))
	}},
	{"create a snapshot", func(o *operator, volume string) {
		output, _ := o.troupe("snapshot create %s", volume)
		o.noteSnapshots(output)
	}},
	{"restore a snapshot", func(o *operator, volume string) {
		from := choose(o, o.stored[volume])
		o.restoreRows(volume, from.rows, "--snapshot="+from.file, choose(o, o.hosts))
	}},
	{"move a volume", (*operator).moveVolume},
	{"use a copy", func(o *operator, volume string) {
		o.whileStopped(volume, func() { o.withAnyEntry(volume, func(e entry) { o.use(e, e.ID+" --host="+e.Host) }) })
	}},
	{"delete a copy", func(o *operator, volume string) { o.withAnyEntry(volume, o.deleteCopy) }},
	{"prune volumes", func(o *operator, _ string) { o.pruneVolumes() }},
	{"back up the masters", func(o *operator, _ string) { o.backUpMasters() }},
	{"restore the masters", func(o *operator, _ string) { o.restoreMasters() }},
	{"drain", func(o *operator, _ string) {
		o.troupe("drain %s %s", choose(o, o.hosts).address, choose(o, []string{"", "--move"}))
	}},
	{"reactivate", func(o *operator, _ string) { o.troupe("reactivate %s", choose(o, o.hosts).address) }},
	{"mark as gone", func(o *operator, _ string) { o.troupe("drain --mark_gone --all %s", choose(o, o.hosts).address) }},
	{"join", func(o *operator, _ string) { o.join(choose(o, o.running())) }},
	{"follow advice", func(o *operator, _ string) { o.followAdvice() }},
}

// typeCommands performs up to limit actions. One in five is interrupted, and one in five is repeated.
func (o *operator) typeCommands(limit int) {
	for range o.dice.IntN(limit + 1) {
		action, volume := choose(o, operatorActions), choose(o, operatedVolumes)
		for again := true; again; again = o.dice.IntN(5) == 0 {
			if o.dice.IntN(5) == 0 {
				o.interruption = fmt.Sprintf("timeout --kill-after=20 --signal=%s %.3f", choose(o, []string{"INT", "KILL"}), 0.02*float64(int(1)<<o.dice.IntN(7)))
				o.counts["actions with an interruption"]++
			}
			o.counts["actions"]++
			o.counts["action: "+action.name]++
			action.run(o, volume)
			o.interruption = ""
			o.checkFiles()
		}
		pause(time.Duration(o.dice.IntN(3000)) * time.Millisecond)
	}
}

// shopFile has the ID of the database and the revision as parameters.
const shopFile = `
id: /shop
apps:
  - id: %s
    args: [busybox, nc, 10.0.0.254, "7000", -e, sh, /writer, app, /shop/data]
    <<: &app {instances: 1, cpus: 0.1, mem: 32, labels: {revision: "%d"}, taskKillGracePeriodSeconds: 5}
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {name: data}}]}
  - id: mail
    args: [busybox, nc, 10.0.0.254, "7000", -e, sh, /writer, app, /shop/mail]
    <<: *app
    container: {docker: {image: writer}, volumes: [{containerPath: /data, persistent: {name: mail, size: 16}}]}
jobs:
  - name: report
    schedule: "* * * * *"
    command: busybox nc 10.0.0.254 7000 -e sh /writer job /shop/data
    cpus: 0.1
    mem: 32
    container: {image: writer, volumes: [{containerPath: /data, persistent: {name: data}}]}
`

func (o *operator) apply(flags string) bool {
	o.terminal().MustRun("cat > shop.yaml <<'END'" + fmt.Sprintf(shopFile, o.database, o.revision) + "END")
	_, status := o.troupe("apply shop.yaml --timeout=15secs %s", flags)
	return status == 0
}

// applyNotes creates an app with a volume without a name. Such a volume has no record, so only checkFiles applies to it.
func (o *operator) applyNotes(name string) {
	o.troupe(`apply --detach - <<< '{"id": "/notes/%s", "cpus": 0.1, "mem": 32, "cmd": "mkdir -p files/data; echo 0 >> files/data/rows; sync files/data/rows; exec sleep 100000",`+
		` "container": {"volumes": [{"containerPath": "files", "persistent": {"size": 16}}]}}'`, name)
}

func (o *operator) deleteNotes(name string) {
	o.giveUpNotes(name, "app delete /notes/"+name+" --yes --force")
}

// giveUpNotes types a command that deletes the volume of such an app.
func (o *operator) giveUpNotes(name, command string) {
	orphans := o.entries()
	o.troupe("%s", command)
	for at := range o.sizes {
		if strings.HasPrefix(at.persistenceID, "notes_"+name) && !slices.ContainsFunc(orphans, func(e entry) bool { return e.place() == at }) {
			o.named[at] = true
		}
	}
}

func (o *operator) rename() { o.database = map[string]string{"db": "pg", "pg": "db"}[o.database] }

func (o *operator) appOf(volume string) string {
	return strings.Replace(volume, "/data", "/"+o.database, 1)
}

// whileStopped scales the app of a volume to 0 around a command, as the manual does. Only that command is interrupted.
func (o *operator) whileStopped(volume string, command func()) {
	interruption := o.interruption
	o.interruption = ""
	o.troupe("app scale %s 0 --force --quiet", o.appOf(volume))
	for seconds := 0; seconds < 10 && o.model.writersOf(volume) != nil; seconds++ {
		pause(time.Second)
	}
	o.interruption = interruption
	command()
	o.interruption = "timeout 5"
	o.troupe("app scale %s 1 --force --quiet", o.appOf(volume))
	o.interruption = ""
}

func (o *operator) backUpVolume(volume string) {
	if _, status := o.troupe("volume backup %s volume.tar --max_pause=0secs", volume); status == 0 {
		rows, _, _ := o.terminal().Run("tar -xOf volume.tar ./rows")
		o.archives[volume] = append(o.archives[volume], archive{o.download(o.terminal(), "cat volume.tar"), parseRows(rows)})
	}
}

// replaceRows types a command that gives a volume these rows. If it neither succeeds nor is refused, both outcomes are right.
func (o *operator) replaceRows(volume string, rows []int, since time.Time, command string) (succeeded bool) {
	var next *state
	o.model.locked(func() { next = o.model.allow(volume, rows, since) })
	output, status := o.troupe("%s", command)
	o.model.locked(func() {
		if status == 0 {
			o.model.keep(volume, func(s *state) bool { return s == next })
			o.counts["commands that replaced the rows"]++
		} else if refusal.MatchString(output) {
			o.model.keep(volume, func(s *state) bool { return s != next })
		}
	})
	return status == 0
}

func (o *operator) restoreVolume(volume string, from archive, to *host) {
	o.terminal().Put(from.file, "/root/volume.tar")
	o.restoreRows(volume, from.rows, "volume.tar", to)
}

var savedSnapshot = regexp.MustCompile(`saved snapshot (\w+) of (/\S+)`)

// noteSnapshots reads the rows of the snapshots that a command has confirmed.
func (o *operator) noteSnapshots(output string) {
	for _, saved := range savedSnapshot.FindAllStringSubmatch(output, -1) {
		rows := o.terminal().MustRun(fmt.Sprintf("export RESTIC_REPOSITORY=%s RESTIC_PASSWORD=%s; restic --no-cache --no-lock --quiet restore %s --target=$PWD/%[3]s && "+
			"{ cat %[3]s/data/rows 2> /dev/null; rm -r %[3]s; }", repository, o.password, saved[1]))
		o.stored[saved[2]] = append(o.stored[saved[2]], archive{saved[1], parseRows(rows)})
	}
}

// restoreRows restores an archive or a snapshot with these rows.
func (o *operator) restoreRows(volume string, rows []int, source string, to *host) {
	if o.replaceRows(volume, rows, time.Now(), fmt.Sprintf("volume restore %s %s --host=%s", volume, source, to.address)) || to == o.off {
		return
	}
	for at := range copiesOn(to) { // A failed restore deletes its own generation.
		if _, existed := o.sizes[at]; !existed {
			o.named[at] = true
		}
	}
}

// moveVolume must lose no row, whatever happens to the command or the move. A move that fails deletes only its own generation, before that
// has files.
func (o *operator) moveVolume(volume string) {
	o.troupe("volume move %s --timeout=15secs %s", volume, choose(o, []string{"", "--host=" + choose(o, o.hosts).address}))
}

func (o *operator) withAnyEntry(volume string, do func(entry)) {
	if entries := slices.DeleteFunc(o.entries(), func(e entry) bool { return e.Name != volume }); len(entries) > 0 {
		do(choose(o, entries))
	}
}

// use chooses a copy. The volume must then have the rows that are on that disk.
func (o *operator) use(e entry, arguments string) {
	since, rows, exists := time.Now(), []int(nil), false
	for _, h := range o.running() {
		if h.address == e.Host {
			rows, exists = copiesOn(h)[e.place()]
		}
	}
	isInUse := slices.ContainsFunc(o.model.writersOf(e.Name), func(w writer) bool { return w.host == e.Host })
	if !exists || isInUse && e.ID == e.Name { // This must change nothing.
		o.troupe("volume use %s", arguments)
		return
	}
	o.replaceRows(e.Name, rows, since, "volume use "+arguments)
}

// deleteCopy tries the current generation only if that must be refused, because an app names it.
func (o *operator) deleteCopy(e entry) {
	if e.ID == e.Name && (len(e.Apps) == 0 || o.hasRestored) {
		return
	}
	if output, _ := o.troupe("volume delete %s --yes", e.ID); !refusal.MatchString(output) && e.ID != e.Name {
		o.named[e.place()] = true
	}
}

func (o *operator) pruneVolumes() {
	o.entries()
	output, _ := o.troupe("volume prune --yes")
	for _, e := range o.listed {
		if e.State == "replaced" || e.State == "abandoned" || e.State == "orphaned" || e.ID != e.Name && slices.Contains(strings.Fields(output), e.ID) {
			o.named[e.place()] = true
		}
	}
}

func (o *operator) backUpMasters() {
	o.terminal().MustRun("rm -f cluster.backup")
	if _, status := o.troupe("backup cluster.backup"); status == 0 {
		o.backups = append(o.backups, o.download(o.terminal(), "cat cluster.backup"))
	}
}

func (o *operator) restoreMasters() {
	o.hasRestored = true
	o.updateWitnesses()
	o.terminal().Put(choose(o, o.backups), "/root/cluster.backup")
	o.troupe("restore cluster.backup --force --masters=10.0.0.1:5050,10.0.0.2:5050,10.0.0.3:5050")
}

// join makes a host leave the cluster, as the command advises, and join it again.
func (o *operator) join(h *host) {
	inviting := choose(o, slices.DeleteFunc(o.running(), func(other *host) bool { return other == h }))
	output, _ := o.troupeOn(inviting, "invite --master")
	if command := joinCommand.FindString(output); command != "" {
		h.MustRun("systemctl disable --now troupe-master")
		if _, status := o.troupeOn(h, "%s --again", command); status != 0 {
			h.MustRun("systemctl enable --now troupe-master")
		}
	}
}

// reinstateAgents adds the hosts again whose agents stay stopped because they were marked as gone.
func (o *operator) reinstateAgents() {
	for _, h := range o.running() {
		if _, status, _ := h.Run("test -L " + workDir + "/meta/slaves/retired"); status == 0 {
			o.troupeOn(h, "join --again")
		}
	}
}

var (
	joinCommand  = regexp.MustCompile(`join \S+ --token=\S+`)
	namedHost    = regexp.MustCompile(`\w+ \((10\.[\d.:]+)\)`)
	agentAdvice  = regexp.MustCompile(`troupe ((?:reactivate|drain --mark_gone) [\w.-]+)`)
	laterAdvice  = regexp.MustCompile(`When it has returned, use .*`)
	wipeAdvice   = regexp.MustCompile(`troupe (app wipe /notes/(\w+) [\w.-]+)`)
	cloneAdvice  = regexp.MustCompile(`(?:has a copy on|the machine at) (\S+) .* deleting WORK_DIR/meta/slaves/latest`)
	volumeAdvice = regexp.MustCompile("`troupe volume restore (\\S+) --host=HOST \\(FILE")
	listedCopy   = regexp.MustCompile(`(?:=N.:|;) (\S+) \(generation (\d+), [^)]*\)(, which is not available)?`)
)

// followAdvice does what `troupe trouble` and `troupe why` say. It gives up rows only if they have no other advice.
func (o *operator) followAdvice() {
	type trouble struct{ Text, Next string }
	var lines []string
	for _, one := range query[struct{ Troubles []trouble }](o, "trouble").Troubles {
		lines = append(lines, one.Text+" → "+one.Next)
		if strings.HasPrefix(one.Next, "troupe why ") {
			why, _, _ := o.terminal().Run("timeout 15 " + one.Next)
			lines = append(lines, strings.Join(strings.Fields(laterAdvice.ReplaceAllString(why, "")), " "))
		}
	}
	logf("advice: %s", strings.Join(lines, "\n"))
	followed := map[string]bool{}
	follow := func(advice *regexp.Regexp, name string, do func(subject, line string)) {
		for _, line := range lines {
			line = namedHost.ReplaceAllString(line, "$1") // The operator knows hosts by their addresses.
			if found := advice.FindStringSubmatch(line); found != nil && !followed[found[1]] {
				followed[found[1]] = true
				o.counts["advice: "+name]++
				do(found[1], line)
			}
		}
	}
	follow(agentAdvice, "reactivate or remove an agent", func(command, line string) {
		_, status := o.troupe("%s", command)
		if wipe := wipeAdvice.FindStringSubmatch(line); wipe != nil && status == cli.StatusNotFound {
			o.giveUpNotes(wipe[2], wipe[1])
		}
	})
	follow(cloneAdvice, "give a clone its own ID", func(address, _ string) {
		for _, h := range o.running() {
			if h.address == address {
				h.MustRun("systemctl stop troupe-agent; rm -f " + workDir + "/meta/slaves/latest; systemctl start troupe-agent")
			}
		}
	})
	if len(followed) == 0 {
		follow(volumeAdvice, "choose a copy or restore an archive", o.recoverVolume)
	}
}

// recoverVolume chooses one of the copies that the advice lists, or restores the last archive.
func (o *operator) recoverVolume(volume, advice string) {
	copies := slices.DeleteFunc(listedCopy.FindAllStringSubmatch(advice, -1), func(found []string) bool { return found[3] != "" })
	if len(copies) == 0 {
		archives := o.archives[volume]
		o.restoreVolume(volume, archives[len(archives)-1], choose(o, o.running()))
		return
	}
	chosen := choose(o, copies)
	entries := slices.DeleteFunc(o.entries(), func(e entry) bool {
		return e.Name != volume || e.Host != chosen[1] || strconv.Itoa(e.Generation) != chosen[2]
	})
	switch {
	case len(entries) == 1:
		o.use(entries[0], fmt.Sprintf("%s --host=%s --generation=%s", volume, chosen[1], chosen[2]))
	case len(entries) > 1:
		e := choose(o, entries)
		o.use(e, e.ID+" --host="+e.Host)
	}
}
