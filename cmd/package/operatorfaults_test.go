package main

import (
	"slices"
	"time"
)

// diskFault is a fault of the random operator's hosts. It lasts until the function that inject returns is called.
type diskFault struct {
	name   string
	inject func(o *operator) (repair func())
}

// diskFaults change only the files of agents. The masters on the same hosts keep theirs.
var diskFaults = []diskFault{
	{"host off", func(o *operator) func() {
		h := o.volumeHost()
		o.powerOff(h)
		pause(time.Duration(o.dice.IntN(40)) * time.Second)
		return func() { o.powerOn(h) }
	}},
	{"all hosts off", func(o *operator) func() {
		for _, h := range o.hosts {
			o.powerOff(h)
		}
		for _, i := range o.dice.Perm(len(o.hosts)) {
			o.powerOn(o.hosts[i])
		}
		return func() {}
	}},
	{"agent stopped", func(o *operator) func() { // Its tasks continue.
		h := o.volumeHost()
		h.MustRun("systemctl stop troupe-agent")
		pause(time.Duration(o.dice.IntN(40)) * time.Second)
		return func() { h.MustRun("systemctl start troupe-agent") }
	}},
	{"unmounted disk", func(o *operator) func() {
		h := o.volumeHost()
		o.bootWith(h, "mkdir -p volumes && mv volumes unmounted && mkdir volumes")
		return func() { o.bootWith(h, "rm -rf volumes && mv unmounted volumes") }
	}},
	{"lost disk", func(o *operator) func() {
		o.bootWith(o.volumeHost(), "rm -rf meta volumes")
		return func() {}
	}},
	{"rolled-back disk", func(o *operator) func() {
		if s := o.oldSnapshot(); s != nil {
			o.bootFrom(s.host, s, "true")
		}
		return func() {}
	}},
	{"cloned disk", func(o *operator) func() { // with or without the ID of the original's agent, which restarts meanwhile
		s := o.oldSnapshot()
		if s == nil {
			return func() {}
		}
		s.host.MustRun("systemctl stop troupe-agent")
		o.bootFrom(o.spareHost(s.host), s, choose(o, []string{"true", "rm -f meta/slaves/latest"}))
		pause(time.Duration(o.dice.IntN(30)) * time.Second)
		s.host.MustRun("systemctl start troupe-agent")
		return func() {}
	}},
	{"foreign disk", func(o *operator) func() {
		o.bootFrom(o.spareHost(nil), o.foreign, "rm -f meta/slaves/latest")
		return func() {}
	}},
}

// snapshot is a copy of an agent's state and volumes.
type snapshot struct {
	host  *host
	file  string
	taken time.Time
	// isOld means that the cluster has stored later writes. Troupe can't tell a copy from the last seconds from its original.
	isOld bool
}

func (o *operator) takeSnapshot(h *host) *snapshot {
	// The status 1 of tar means that a file has changed meanwhile.
	file := o.download(h, "tar -czC "+workDir+" --ignore-failed-read meta volumes 2> /dev/null || [ $? = 1 ]")
	return &snapshot{host: h, file: file, taken: time.Now()}
}

// ageSnapshots is called while all apps run. Marathon stores the counter of a volume every 30 seconds.
func (o *operator) ageSnapshots() {
	for _, s := range o.snapshots {
		s.isOld = time.Since(s.taken) > 40*time.Second
	}
}

// oldSnapshot returns one of the last three old snapshots; nil if there is none.
func (o *operator) oldSnapshot() *snapshot {
	old := slices.DeleteFunc(slices.Clone(o.snapshots), func(s *snapshot) bool { return !s.isOld })
	if len(old) == 0 {
		o.counts["faults without effect, for lack of a snapshot"]++
		return nil
	}
	return choose(o, old[max(0, len(old)-3):])
}

// volumeHosts returns the hosts with and without the current generation of a volume.
func (o *operator) volumeHosts() (with, without []*host) {
	entries := o.entries()
	for _, h := range o.hosts {
		if slices.ContainsFunc(entries, func(e entry) bool { return slices.Contains(operatedVolumes, e.ID) && e.Host == h.address }) {
			with = append(with, h)
		} else {
			without = append(without, h)
		}
	}
	return with, without
}

func (o *operator) volumeHost() *host {
	if with, _ := o.volumeHosts(); with != nil {
		return choose(o, with)
	}
	return choose(o, o.hosts)
}

// spareHost returns a host other than the given one, if possible without the current generation of a volume.
func (o *operator) spareHost(except *host) *host {
	with, without := o.volumeHosts()
	return slices.DeleteFunc(append(without, with...), func(h *host) bool { return h == except })[0]
}

func (o *operator) powerOff(h *host) {
	logf("%s is powered off", h.name)
	h.PowerOff()
	o.off = h
	o.model.locked(func() { o.model.remove(func(w *writer) bool { return w.host == h.address }) })
}

func (o *operator) powerOn(h *host) {
	h.PowerOn()
	o.off = nil
}

// bootWith cuts the power of a host, and runs a script in the work directory before its agent starts again.
func (o *operator) bootWith(h *host, script string) {
	o.checkFiles()
	h.MustRun("systemctl disable troupe-agent && sync /etc/systemd/system/multi-user.target.wants")
	o.powerOff(h)
	o.powerOn(h)
	logf("%s boots after: %s", h.name, script)
	h.MustRun("cd " + workDir + " && " + script)
	h.MustRun("sync --file-system /var")
	for at := range o.sizes { // The places stay known, because a command can name a volume that a later disk brings back.
		if at.host == h.address {
			o.sizes[at] = 0
		}
	}
	o.checkFiles()
	h.MustRun("systemctl enable --now troupe-agent && sync /etc/systemd/system/multi-user.target.wants")
}

func (o *operator) bootFrom(h *host, s *snapshot, script string) {
	logf("%s gets the disk of %s from %s", h.name, s.host.name, s.taken.Format(time.TimeOnly))
	h.Put(s.file, "/root/snapshot.tgz")
	o.bootWith(h, "rm -rf meta volumes && tar -xzf /root/snapshot.tgz && "+script)
}
