package seccomp

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
)

// architecture is an instruction set whose programs the processor can run.
type architecture struct {
	name specs.Arch
	// machine is the AUDIT_ARCH value of the kernel.
	machine uint32
	// calls is a table of system calls: number and name. bundled is a table of those that are also available through a
	// multiplexer such as socketcall, which selects them by its first argument: number of the multiplexer, argument and
	// name.
	calls, bundled string
}

const (
	// x32Bit is the bit that marks system calls of the x32 ABI. Without a check, they would be mistaken for others.
	x32Bit = 1 << 30
	// privateCalls is the first number of architecture-specific system calls, which are not ordered by age.
	privateCalls = 0xf0000
	clone3       = 435 // on all architectures
)

// commonCalls is the table of system calls that have the same numbers on all architectures, and timeCalls32 that of
// those for 32-bit programs.
const (
	commonCalls = `
424 pidfd_send_signal 425 io_uring_setup 426 io_uring_enter 427 io_uring_register 428 open_tree 429 move_mount 430 fsopen
431 fsconfig 432 fsmount 433 fspick 434 pidfd_open 435 clone3 436 close_range 437 openat2 438 pidfd_getfd 439 faccessat2
440 process_madvise 441 epoll_pwait2 442 mount_setattr 443 quotactl_fd 444 landlock_create_ruleset 445 landlock_add_rule
446 landlock_restrict_self 447 memfd_secret 448 process_mrelease 449 futex_waitv 450 set_mempolicy_home_node 451 cachestat
452 fchmodat2 453 map_shadow_stack 454 futex_wake 455 futex_wait 456 futex_requeue 457 statmount 458 listmount
459 lsm_get_self_attr 460 lsm_set_self_attr 461 lsm_list_modules 462 mseal 463 setxattrat 464 getxattrat 465 listxattrat
466 removexattrat 467 open_tree_attr 468 file_getattr 469 file_setattr 470 listns 471 rseq_slice_yield`
	timeCalls32 = `
403 clock_gettime64 404 clock_settime64 405 clock_adjtime64 406 clock_getres_time64 407 clock_nanosleep_time64 408 timer_gettime64
409 timer_settime64 410 timerfd_gettime64 411 timerfd_settime64 412 utimensat_time64 413 pselect6_time64 414 ppoll_time64
416 io_pgetevents_time64 417 recvmmsg_time64 418 mq_timedsend_time64 419 mq_timedreceive_time64 420 semtimedop_time64
421 rt_sigtimedwait_time64 422 futex_time64 423 sched_rr_get_interval_time64`
)

// filter returns the part of the program for the system calls of this architecture.
func (a architecture) filter(rules *specs.LinuxSeccomp) ([]bpf.Instruction, error) {
	fallback, err := compileAction(rules.DefaultAction, rules.DefaultErrnoRet)
	if err != nil {
		return nil, fmt.Errorf("defaultAction: %w", err)
	}
	ruled, err := a.rule(rules.Syscalls)
	if err != nil {
		return nil, err
	}
	program := []bpf.Instruction{
		bpf.LoadAbsolute{Off: numberOffset, Size: size}, bpf.JumpIf{Cond: bpf.JumpLessThan, Val: x32Bit, SkipTrue: 1}, missing,
	}
	newest := newestCall(ruled)
	if !permits(rules.DefaultAction) && ruled[clone3] == nil {
		// A filter can't check the arguments of clone3, because they are in memory. C libraries fall back to clone if
		// clone3 is missing, but not if it is forbidden.
		ruled[clone3] = []bpf.Instruction{missing}
	}
	program = append(program, dispatch(ruled, fallback)...)
	if !permits(rules.DefaultAction) && newest > 0 {
		// System calls that are newer than the profile are reported as missing, not as forbidden, so that programs use
		// their fallbacks. runc has the same rule.
		program = append(program, bpf.JumpIf{Cond: bpf.JumpLessOrEqual, Val: newest, SkipTrue: 1}, missing)
	}
	return append(program, fallback), nil
}

// rule returns the instructions for each system call, in the order of the rules. It ignores names that this
// architecture doesn't have, because profiles cover all architectures.
func (a architecture) rule(rules []specs.LinuxSyscall) (map[uint32][]bpf.Instruction, error) {
	numbers := map[string]uint32{}
	for entry := range slices.Chunk(strings.Fields(a.calls+commonCalls), 2) {
		numbers[entry[1]] = parse(entry[0])
	}
	ruled := map[uint32][]bpf.Instruction{}
	for _, rule := range rules {
		instructions, err := compileRule(rule)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", rule.Names, err)
		}
		for _, name := range rule.Names {
			if number, ok := numbers[name]; ok {
				ruled[number] = append(ruled[number], instructions...)
			}
		}
		if len(rule.Args) > 0 {
			continue // A filter can't check the arguments of a multiplexed call, because they are in memory.
		}
		for entry := range slices.Chunk(strings.Fields(a.bundled), 3) {
			if !slices.Contains(rule.Names, entry[2]) {
				continue
			}
			const meaning = 0xffff // The higher bits contain a version.
			rule.Args = []specs.LinuxSeccompArg{{Value: meaning, ValueTwo: uint64(parse(entry[1])), Op: specs.OpMaskedEqual}}
			if instructions, err = compileRule(rule); err != nil {
				return nil, err
			}
			number := parse(entry[0])
			ruled[number] = append(ruled[number], instructions...)
		}
	}
	return ruled, nil
}

// parse parses a number in the tables.
func parse(text string) uint32 {
	number, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		panic(err)
	}
	return uint32(number)
}

// newestCall returns the highest number, and therefore the newest, of the profile's system calls, or 0.
func newestCall(ruled map[uint32][]bpf.Instruction) uint32 {
	newest := uint32(0)
	for number := range ruled {
		if number < privateCalls {
			newest = max(newest, number)
		}
	}
	return newest
}

// dispatch returns the instructions that select the rules by the number of the system call. Consecutive numbers with
// the same rules share them.
func dispatch(ruled map[uint32][]bpf.Instruction, fallback bpf.Instruction) []bpf.Instruction {
	var program []bpf.Instruction
	numbers := slices.Sorted(maps.Keys(ruled))
	for len(numbers) > 0 {
		first, count := numbers[0], 1
		for count < len(numbers) && numbers[count] == first+uint32(count) && slices.Equal(ruled[numbers[count]], ruled[first]) {
			count++
		}
		block := append(slices.Clone(ruled[first]), fallback)
		program = append(program,
			bpf.JumpIf{Cond: bpf.JumpLessThan, Val: first, SkipTrue: 1},
			bpf.JumpIf{Cond: bpf.JumpLessOrEqual, Val: numbers[count-1], SkipTrue: 1},
			bpf.Jump{Skip: uint32(len(block))})
		program = append(program, block...)
		numbers = numbers[count:]
	}
	return program
}
