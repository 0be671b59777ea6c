// Package seccomp compiles profiles in Docker's format to the kernel's filters for system calls.
package seccomp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	profile "github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Compile converts a profile to a BPF program, for a container with this bounding set of capabilities.
func Compile(text []byte, bounding uint64) ([]byte, error) {
	rules, err := profile.LoadProfile(string(text), specWith(bounding))
	if err != nil {
		return nil, err
	}
	if rules == nil {
		return nil, errors.New("the profile has neither a defaultAction nor syscalls")
	}
	return assemble(rules)
}

// defaults caches the results of Default by the bounding set.
var defaults sync.Map

// Default is like Compile for Docker's default profile. It returns no filter on processors without a table of system
// calls. Callers must not change the result.
func Default(bounding uint64) ([]byte, error) {
	if len(architectures) == 0 {
		return nil, nil
	}
	if program, ok := defaults.Load(bounding); ok {
		return program.([]byte), nil
	}
	rules, err := profile.GetDefaultProfile(specWith(bounding))
	if err != nil {
		return nil, err
	}
	program, err := assemble(rules)
	if err == nil {
		defaults.Store(bounding, program)
	}
	return program, err
}

// Capabilities contains the names of the capabilities, in the order of their numbers in the kernel.
var Capabilities = []string{
	"CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "LINUX_IMMUTABLE",
	"NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER", "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT",
	"SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE", "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE",
	"AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP", "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ",
	"PERFMON", "BPF", "CHECKPOINT_RESTORE",
}

// specWith returns the part of a container's specification on which rules of a profile can depend.
func specWith(bounding uint64) *specs.Spec {
	capabilities := &specs.LinuxCapabilities{}
	for number, name := range Capabilities {
		if bounding>>number&1 == 1 {
			capabilities.Bounding = append(capabilities.Bounding, "CAP_"+name)
		}
	}
	return &specs.Spec{Process: &specs.Process{Capabilities: capabilities}}
}

func assemble(rules *specs.LinuxSeccomp) ([]byte, error) {
	program, err := filter(rules)
	if err != nil {
		return nil, err
	}
	raw, err := bpf.Assemble(program)
	if err != nil {
		return nil, err
	}
	var out []byte // an array of struct sock_filter
	for _, i := range raw {
		out = binary.NativeEndian.AppendUint16(out, i.Op)
		out = append(out, i.Jt, i.Jf)
		out = binary.NativeEndian.AppendUint32(out, i.K)
	}
	return out, nil
}

// Offsets in struct seccomp_data, the input of the program.
const (
	numberOffset, machineOffset, argumentsOffset = 0, 4, 16
	size                                         = 4 // of a load instruction, in bytes
)

// longest is the kernel's limit on the length of a program, in instructions.
const longest = 4096

// missing makes a system call fail as if the kernel didn't have it.
var missing = bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)}

// filter returns the program for a profile. For each system call, the first rule whose conditions are true applies.
func filter(rules *specs.LinuxSeccomp) ([]bpf.Instruction, error) {
	if len(architectures) == 0 {
		return nil, errors.New("seccomp profiles are not supported on this processor")
	}
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: machineOffset, Size: size}}
	for i, a := range architectures {
		// 32-bit programs on a 64-bit machine use other system call numbers.
		if i > 0 && !slices.Contains(rules.Architectures, a.name) {
			continue
		}
		part, err := a.filter(rules)
		if err != nil {
			return nil, err
		}
		program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: a.machine, SkipTrue: 1}, bpf.Jump{Skip: uint32(len(part))})
		program = append(program, part...)
	}
	program = append(program, missing)
	if len(program) > longest {
		return nil, fmt.Errorf("the profile has %d instructions, but the kernel allows only %d", len(program), longest)
	}
	return program, nil
}

// compileRule returns instructions that end the program if all conditions of the rule are true. Otherwise, execution
// continues after them.
func compileRule(rule specs.LinuxSyscall) ([]bpf.Instruction, error) {
	action, err := compileAction(rule.Action, rule.ErrnoRet)
	if err != nil {
		return nil, err
	}
	instructions := []bpf.Instruction{action}
	for _, argument := range slices.Backward(rule.Args) {
		condition, err := compileCondition(argument, len(instructions))
		if err != nil {
			return nil, err
		}
		instructions = append(condition, instructions...)
	}
	return instructions, nil
}

// permits reports whether an action allows a system call.
func permits(action specs.LinuxSeccompAction) bool {
	return action == specs.ActAllow || action == specs.ActLog
}

// compileAction returns the instruction for an action. errno is the error of ActErrno; nil for EPERM.
func compileAction(name specs.LinuxSeccompAction, errno *uint) (bpf.Instruction, error) {
	actions := map[specs.LinuxSeccompAction]uint32{
		specs.ActKill: unix.SECCOMP_RET_KILL_THREAD, specs.ActKillThread: unix.SECCOMP_RET_KILL_THREAD, specs.ActKillProcess: unix.SECCOMP_RET_KILL_PROCESS,
		specs.ActTrap: unix.SECCOMP_RET_TRAP, specs.ActErrno: unix.SECCOMP_RET_ERRNO, specs.ActLog: unix.SECCOMP_RET_LOG, specs.ActAllow: unix.SECCOMP_RET_ALLOW,
	}
	action, ok := actions[name]
	if !ok {
		return nil, fmt.Errorf("action %q is not supported", name)
	}
	if name != specs.ActErrno {
		return bpf.RetConstant{Val: action}, nil
	}
	number := uint(unix.EPERM)
	if errno != nil {
		number = *errno
	}
	const largest = 4095
	if number > largest {
		return nil, fmt.Errorf("errnoRet is %d; the maximum is %d", number, largest)
	}
	return bpf.RetConstant{Val: action | uint32(number)}, nil
}
