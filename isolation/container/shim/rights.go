package shim

import (
	"errors"
	"syscall"
	"unsafe"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// Rights restricts the privileges of a command. The zero value has no restrictions beyond those of the user.
type Rights struct {
	// Bounding is the bounding set of capabilities(7) as a bit mask. The command can never acquire others. Nil means
	// all.
	Bounding *uint64
	// Effective contains the initial capabilities of the command, independently of its user. Nil means those of the
	// user.
	Effective *uint64
	// NoNewPrivileges disables privilege escalation by executed programs, such as setuid programs.
	NoNewPrivileges bool
	// Filter is a seccomp filter, a sequence of the kernel's struct sock_filter.
	Filter []byte
}

// Options of prctl(2).
const (
	prSetParentDeathSignal = 1
	prSetDumpable          = 4
	prSetKeepCaps          = 8
	prSetSeccomp           = 22
	prDropBounding         = 24
	prSetSecureBits        = 28
	prSetTimerSlack        = 29
	prSetChildSubreaper    = 36
	prSetNoNewPrivs        = 38
	prSetTHPDisable        = 41
	prAmbient              = 47
	prSetPtracer           = 0x59616d61
)

const lastCapability = 63

// Arguments of capset(2). The first set contains the lower 32 capabilities.
type (
	capabilityHeader struct {
		version uint32
		pid     int32
	}
	capabilitySets [2]struct{ effective, permitted, inheritable uint32 }
)

const capabilityVersion = 0x20080522

func prctl(option, value, more uintptr) error {
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, option, value, more, 0, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// limitRights applies the restrictions that require root and stay effective after switching the user. They apply only
// to this thread, which executes the command.
func (s *Spec) limitRights() error {
	if s.Rights.NoNewPrivileges {
		if err := prctl(prSetNoNewPrivs, 1, 0); err != nil {
			return err
		}
	}
	for c := range uintptr(lastCapability + 1) {
		if s.Rights.Bounding == nil || *s.Rights.Bounding>>c&1 == 1 {
			continue
		}
		if err := prctl(prDropBounding, c, 0); err != nil && err != syscall.EINVAL { // EINVAL: unknown to this kernel
			return errors.New("drop capability " + plain.Uint(uint64(c)) + ": " + err.Error())
		}
	}
	if s.Rights.Effective != nil {
		if err := prctl(prSetKeepCaps, 1, 0); err != nil {
			return err
		}
	}
	if len(s.Rights.Filter) == 0 {
		return nil
	}
	const instruction, filterMode = 8, 2
	program := struct {
		length uint16
		filter *byte
	}{uint16(len(s.Rights.Filter) / instruction), &s.Rights.Filter[0]}
	_, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, prSetSeccomp, filterMode, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errors.New("filter system calls: " + errno.Error())
	}
	return nil
}

// setCapabilities sets the initial capabilities after switching the user.
func (s *Spec) setCapabilities() error {
	if s.Rights.Effective == nil {
		return nil
	}
	wanted := *s.Rights.Effective
	if syscall.Getuid() == 0 && (s.Rights.Bounding == nil || wanted != *s.Rights.Bounding) {
		// Otherwise the kernel would give root the whole bounding set.
		const noRoot = 1 // SECBIT_NOROOT
		if err := prctl(prSetSecureBits, noRoot, 0); err != nil {
			return err
		}
	}
	low, high := uint32(wanted), uint32(wanted>>32)
	header, sets := capabilityHeader{version: capabilityVersion}, capabilitySets{{low, low, low}, {high, high, high}}
	_, _, errno := syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&sets)), 0)
	if errno == syscall.EPERM {
		return errors.New("the agent lacks some of the requested capabilities")
	}
	if errno != 0 {
		return errno
	}
	for c := range uintptr(lastCapability + 1) {
		if wanted>>c&1 == 0 {
			continue
		}
		const raise = 2 // Ambient capabilities are kept when another program is executed.
		if err := prctl(prAmbient, raise, c); err != nil {
			return errors.New("keep capability " + plain.Uint(uint64(c)) + ": " + err.Error())
		}
	}
	return nil
}
