package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// hostCounters are the totals of a host since its boot. Times are in ms. Commands of the benchmark don't count.
type hostCounters struct {
	cpu, packets float64
	processes    map[hostProcess]float64
}

type hostProcess struct {
	pid  int
	name string
}

// processes returns the processes in and below a cgroup of the host.
func (h *fleetHost) processes(cgroup string) (found []process) {
	// Cgroups and processes can end meanwhile.
	filepath.WalkDir(h.path("/sys/fs/cgroup/"+cgroup), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return nil
		}
		pids, _ := os.ReadFile(path + "/cgroup.procs")
		for pid := range strings.FieldsSeq(string(pids)) {
			if proc, err := procfs.NewProc(must(strconv.Atoi(pid))); err == nil {
				line, _ := proc.CmdLine()
				found = append(found, process{proc, line})
			}
		}
		return nil
	})
	return found
}

// masterMemory returns the private memory of the host's master in MB.
func (h *fleetHost) masterMemory() (memory float64) {
	for _, p := range h.processes("system.slice/troupe-master.service") {
		status, _ := p.NewStatus() // empty if the process has exited
		memory += float64(status.RssAnon) / mb
	}
	return memory
}

func (h *fleetHost) counters() hostCounters {
	c := hostCounters{processes: map[hostProcess]float64{}}
	for _, p := range h.processes("") {
		if used, err := p.ownTime(); err == nil {
			c.processes[hostProcess{p.PID, p.name()}] = used.Seconds() * 1000
		}
	}
	c.cpu = must(strconv.ParseFloat(strings.Fields(h.read("/sys/fs/cgroup/cpu.stat"))[1], 64)) / 1000 // usage_usec
	c.packets = float64(must(must(procfs.NewProc(h.PID())).NetDev())["eth0"].TxPackets)
	return c
}

// fleetCounters are the counters of the running hosts at one time.
type fleetCounters map[*fleetHost]hostCounters

func (f *fleet) counters() fleetCounters {
	all := fleetCounters{}
	for _, h := range f.hosts {
		if h.IsOn() {
			all[h] = h.counters()
		}
	}
	return all
}

// since returns the CPU time by program and the sent packets of some hosts, both divided by per. Processes that have exited have no name.
func (c fleetCounters) since(before fleetCounters, per float64, hosts ...*fleetHost) (cpu usage, packets float64) {
	cpu = usage{}
	for _, h := range hosts {
		now, isOn := c[h]
		if !isOn {
			continue
		}
		packets += (now.packets - before[h].packets) / per
		cpu["exited"] += (now.cpu - before[h].cpu) / per
		for p, total := range now.processes {
			used := (total - before[h].processes[p]) / per
			cpu[p.name] += used
			cpu["exited"] -= used
		}
	}
	return cpu, packets
}
