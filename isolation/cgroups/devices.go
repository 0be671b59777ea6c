package cgroups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// NewDevices returns the isolator cgroups/devices. It restricts containers to the default devices, those of
// --allowed_devices, and those in Options.Granted.
func NewDevices(options Options) (container.Isolator, error) {
	rules := slices.Clone(defaultDevices)
	for _, allowed := range options.AllowedDevices {
		rule, err := parseDeviceRule(allowed)
		if err != nil {
			return nil, fmt.Errorf("--allowed_devices: %w", err)
		}
		rules = append(rules, rule)
	}
	made, err := newIsolator("cgroups/devices", options, devices{rules: rules, granted: options.Granted, requested: &Grants{}}, "devices")
	if err == nil && options.Granted != nil {
		options.Granted.apply = func(id *mesos.ContainerID) error { return made.Update(context.Background(), id, nil, nil) }
	}
	return made, err
}

// DeviceRule allows access to a device.
type DeviceRule struct {
	// Kind is 'c' for character devices and 'b' for block devices.
	Kind byte
	// Major and Minor are the device numbers. Any matches all numbers.
	Major, Minor int64
	// Access is a combination of the letters "r" (read), "w" (write) and "m" (create device files).
	Access string
}

// Any matches every major or minor number in a DeviceRule.
const Any = -1

// defaultDevices are the same as in Mesos (src/slave/containerizer/mesos/isolators/cgroups/subsystems/devices.cpp).
// Containers can create files for any device, but not open them.
var defaultDevices = []DeviceRule{
	{'c', Any, Any, "m"},
	{'b', Any, Any, "m"},
	{'c', 5, 1, "rwm"},     // /dev/console
	{'c', 4, 0, "rwm"},     // /dev/tty0
	{'c', 4, 1, "rwm"},     // /dev/tty1
	{'c', 136, Any, "rwm"}, // /dev/pts/*
	{'c', 5, 2, "rwm"},     // /dev/ptmx
	{'c', 10, 200, "rwm"},  // /dev/net/tun
	{'c', 1, 3, "rwm"},     // /dev/null
	{'c', 1, 5, "rwm"},     // /dev/zero
	{'c', 1, 7, "rwm"},     // /dev/full
	{'c', 5, 0, "rwm"},     // /dev/tty
	{'c', 1, 9, "rwm"},     // /dev/urandom
	{'c', 1, 8, "rwm"},     // /dev/random
}

// String returns the rule in the format of cgroup v1.
func (r DeviceRule) String() string {
	number := func(n int64) string {
		if n == Any {
			return "*"
		}
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%c %s:%s %s", r.Kind, number(r.Major), number(r.Minor), r.Access)
}

func parseDeviceRule(allowed *mesos.DeviceAccess) (DeviceRule, error) {
	path, access := allowed.GetDevice().GetPath(), ""
	if path == "" {
		return DeviceRule{}, errors.New("device has no path")
	}
	for _, right := range []struct {
		given  bool
		letter string
	}{{allowed.GetAccess().GetRead(), "r"}, {allowed.GetAccess().GetWrite(), "w"}, {allowed.GetAccess().GetMknod(), "m"}} {
		if right.given {
			access += right.letter
		}
	}
	if access == "" {
		return DeviceRule{}, fmt.Errorf("device %s: access must allow read, write or mknod", path)
	}
	return DeviceAt(path, access)
}

// DeviceAt returns a rule for the device file at path on the host.
func DeviceAt(path, access string) (DeviceRule, error) {
	var status unix.Stat_t
	if err := unix.Stat(path, &status); err != nil {
		return DeviceRule{}, fmt.Errorf("%s: %w", path, err)
	}
	rule := DeviceRule{Major: int64(unix.Major(status.Rdev)), Minor: int64(unix.Minor(status.Rdev)), Access: access}
	switch status.Mode & unix.S_IFMT {
	case unix.S_IFCHR:
		rule.Kind = 'c'
	case unix.S_IFBLK:
		rule.Kind = 'b'
	default:
		return DeviceRule{}, fmt.Errorf("%s is not a device", path)
	}
	return rule, nil
}

// Grants contains additional devices for individual containers, such as their GPUs.
type Grants struct {
	rules sync.Map
	// apply updates the device rules of a container's group.
	apply func(*mesos.ContainerID) error
}

// Set replaces the additional devices of a container.
func (g *Grants) Set(id *mesos.ContainerID, rules []DeviceRule) error {
	g.rules.Store(container.Key(id), rules)
	if g.apply == nil {
		return nil
	}
	return g.apply(id)
}

// Remove deletes the entry of a container.
func (g *Grants) Remove(id *mesos.ContainerID) { g.rules.Delete(container.Key(id)) }

func (g *Grants) of(id *mesos.ContainerID) []DeviceRule {
	if g == nil {
		return nil
	}
	rules, _ := g.rules.Load(container.Key(id))
	found, _ := rules.([]DeviceRule)
	return found
}

type devices struct {
	noStatistics
	rules   []DeviceRule
	granted *Grants
	// requested contains the devices in the parameters of containers.
	requested *Grants
}

func (d devices) limit(g groups, _ resources.Resources, _ map[string]float64) error {
	if g.id.GetParent() != nil {
		return nil // A nested container uses the rules of its parent.
	}
	rules := slices.Concat(d.rules, d.granted.of(g.id), d.requested.of(g.id))
	if g.unified {
		return filterDevices(g.paths[0], rules)
	}
	return updateDeviceList(g.paths[0], rules)
}

// updateDeviceList updates the device list of cgroup v1. Rules that stay are never removed, not even temporarily.
func updateDeviceList(group string, rules []DeviceRule) error {
	list, err := content(group, "devices.list")
	if err != nil {
		return err
	}
	present := strings.Split(strings.TrimSpace(string(list)), "\n")
	if slices.Contains(present, "a *:* rwm") { // the default of a new group
		if err := write(group, "devices.deny", "a"); err != nil {
			return err
		}
		present = nil
	}
	var wanted []string
	for _, rule := range rules {
		wanted = append(wanted, rule.String())
	}
	for _, change := range []struct {
		file      string
		of, notIn []string
	}{{"devices.deny", present, wanted}, {"devices.allow", wanted, present}} {
		rules := slices.DeleteFunc(slices.Clone(change.of), func(rule string) bool { return rule == "" || slices.Contains(change.notIn, rule) })
		if len(rules) == 0 {
			continue
		}
		if err := write(group, change.file, rules...); err != nil {
			return err
		}
	}
	return nil
}

// In cgroup v2, an eBPF program decides about every access to a device. The kernel runs the programs of the group and
// of all its parents, and all must allow the access.

// filterDevices replaces the group's device filter with a program for the given rules.
func filterDevices(group string, rules []DeviceRule) error {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "troupe_devices", Type: ebpf.CGroupDevice, AttachType: ebpf.AttachCGroupDevice, License: "Apache-2.0", Instructions: deviceFilter(rules),
	})
	if err != nil {
		return fmt.Errorf("load device filter: %w", err)
	}
	defer program.Close() // The group keeps a reference.
	directory, err := os.Open(group)
	if err != nil {
		return err
	}
	defer directory.Close()
	target := int(directory.Fd())
	former, err := link.QueryPrograms(link.QueryOptions{Target: target, Attach: ebpf.AttachCGroupDevice})
	if err != nil {
		return fmt.Errorf("find previous device filter: %w", err)
	}
	const allowMulti = 2 // BPF_F_ALLOW_MULTI: child groups can have filters of their own.
	err = link.RawAttachProgram(link.RawAttachProgramOptions{Target: target, Program: program, Attach: ebpf.AttachCGroupDevice, Flags: allowMulti})
	if err != nil {
		return fmt.Errorf("attach device filter: %w", err)
	}
	for _, old := range former.Programs {
		err = errors.Join(err, detach(target, old.ID))
	}
	return err
}

func detach(target int, id ebpf.ProgramID) error {
	program, err := ebpf.NewProgramFromID(id)
	if err != nil {
		return fmt.Errorf("open previous device filter: %w", err)
	}
	defer program.Close()
	return link.RawDetachProgram(link.RawDetachProgramOptions{Target: target, Program: program, Attach: ebpf.AttachCGroupDevice})
}

// Values in struct bpf_cgroup_dev_ctx. The low half of its first word is the device type, the high half the access.
var (
	deviceKinds    = map[byte]int32{'b': 1, 'c': 2}
	deviceAccesses = map[rune]int32{'m': 1, 'r': 2, 'w': 4}
)

// deviceFilter returns a program that returns 1 (allowed) if any rule matches.
func deviceFilter(rules []DeviceRule) asm.Instructions {
	const kind, access, major, minor, rest = asm.R2, asm.R3, asm.R4, asm.R5, asm.R6
	program := asm.Instructions{
		asm.LoadMem(kind, asm.R1, 0, asm.Word),
		asm.Mov.Reg32(access, kind),
		asm.And.Imm32(kind, 0xffff),
		asm.RSh.Imm32(access, 16),
		asm.LoadMem(major, asm.R1, 4, asm.Word),
		asm.LoadMem(minor, asm.R1, 8, asm.Word),
	}
	for i, rule := range rules {
		next := fmt.Sprint("rule", i+1)
		denied := int32(7)
		for letter, bit := range deviceAccesses { // any order: bits
			if strings.ContainsRune(rule.Access, letter) {
				denied &^= bit
			}
		}
		checks := asm.Instructions{
			asm.JNE.Imm(kind, deviceKinds[rule.Kind], next),
			asm.Mov.Reg32(rest, access),
			asm.And.Imm32(rest, denied),
			asm.JNE.Imm(rest, 0, next),
		}
		if rule.Major != Any {
			checks = append(checks, asm.JNE.Imm(major, int32(rule.Major), next))
		}
		if rule.Minor != Any {
			checks = append(checks, asm.JNE.Imm(minor, int32(rule.Minor), next))
		}
		checks[0] = checks[0].WithSymbol(fmt.Sprint("rule", i))
		program = append(append(program, checks...), asm.Mov.Imm(asm.R0, 1), asm.Return())
	}
	return append(program, asm.Mov.Imm(asm.R0, 0).WithSymbol(fmt.Sprint("rule", len(rules))), asm.Return())
}
