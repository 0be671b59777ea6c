package seccomp

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	profile "github.com/moby/profiles/seccomp"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// operators implements all operators.
var operators = map[specs.LinuxSeccompOperator]func(argument, value, second uint64) bool{
	specs.OpEqualTo:      func(a, v, _ uint64) bool { return a == v },
	specs.OpNotEqual:     func(a, v, _ uint64) bool { return a != v },
	specs.OpLessThan:     func(a, v, _ uint64) bool { return a < v },
	specs.OpLessEqual:    func(a, v, _ uint64) bool { return a <= v },
	specs.OpGreaterThan:  func(a, v, _ uint64) bool { return a > v },
	specs.OpGreaterEqual: func(a, v, _ uint64) bool { return a >= v },
	specs.OpMaskedEqual:  func(a, v, second uint64) bool { return a&v == second },
}

// The program must apply the rules correctly. The test uses values close to each other and to 32-bit boundaries, where
// mistakes are likely.
func TestFirstMatchingRuleApplies(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 1))
	near := func() uint64 { return (1+dice.Uint64N(3))<<32 + 1<<31 - 1 + dice.Uint64N(3) }
	for range 300 {
		profile := &specs.LinuxSeccomp{DefaultAction: specs.ActAllow}
		for number := range 1 + dice.IntN(5) {
			rule := specs.LinuxSyscall{Names: []string{"kill", "no_such_call"}, Action: specs.ActErrno, ErrnoRet: new(uint(number))}
			for operator := range operators {
				if dice.IntN(4) == 0 {
					argument := specs.LinuxSeccompArg{Index: uint(dice.IntN(6)), Value: near(), Op: operator}
					argument.ValueTwo = near() & argument.Value
					rule.Args = append(rule.Args, argument)
				}
			}
			profile.Syscalls = append(profile.Syscalls, rule)
		}
		program, err := filter(profile)
		if err != nil {
			t.Fatal(err)
		}
		machine, err := bpf.NewVM(program)
		if err != nil {
			t.Fatal(err)
		}
		for range 50 {
			var arguments [6]uint64
			for i := range arguments {
				arguments[i] = near()
			}
			want := unix.SECCOMP_RET_ALLOW
			for _, rule := range profile.Syscalls {
				holds := true
				for _, a := range rule.Args {
					holds = holds && operators[a.Op](arguments[a.Index], a.Value, a.ValueTwo)
				}
				if holds {
					want = unix.SECCOMP_RET_ERRNO | int(*rule.ErrnoRet)
					break
				}
			}
			if got := decide(t, machine, unix.SYS_KILL, arguments); got != want {
				t.Fatalf("kill(%x) returns %#x, want %#x, with\n%+v", arguments, got, want, profile.Syscalls)
			}
		}
		if got := decide(t, machine, unix.SYS_GETPID, [6]uint64{}); got != unix.SECCOMP_RET_ALLOW {
			t.Fatalf("a system call without a rule returns %#x", got)
		}
		if got := decide(t, machine, unix.SYS_KILL|x32Bit, [6]uint64{}); got != unix.SECCOMP_RET_ERRNO|int(unix.ENOSYS) {
			t.Fatalf("a system call of x32 returns %#x", got)
		}
	}
}

// decide runs the program. The virtual machine reads its input in network byte order.
func decide(t *testing.T, program *bpf.VM, call uint32, arguments [6]uint64) int {
	t.Helper()
	return decideFor(t, architectures[0], program, call, arguments)
}

func decideFor(t *testing.T, a architecture, program *bpf.VM, call uint32, arguments [6]uint64) int {
	t.Helper()
	data := binary.BigEndian.AppendUint32(nil, call)
	data = binary.BigEndian.AppendUint32(data, a.machine)
	data = binary.BigEndian.AppendUint64(data, 0)
	for _, argument := range arguments {
		data = binary.BigEndian.AppendUint32(data, uint32(argument))
		data = binary.BigEndian.AppendUint32(data, uint32(argument>>32))
	}
	got, err := program.Run(data)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// The tables must contain all system calls of golang.org/x/sys. After an update of that module, add the new ones to
// commonCalls or systemcalls*.go.
func TestSystemCallNumbers(t *testing.T) {
	folder, err := exec.Command("go", "list", "-f", "{{.Dir}}", "golang.org/x/sys/unix").Output()
	if err != nil {
		t.Fatal(err)
	}
	common, err := os.ReadFile("architecture.go")
	if err != nil {
		t.Fatal(err)
	}
	known := regexp.MustCompile(`\tSYS_(\w+) += (\d+)`)
	for file, theirs := range map[string]string{"systemcalls_amd64": "amd64", "systemcalls32_amd64": "386", "systemcalls_arm64": "arm64", "systemcalls32_arm64": "arm"} {
		ours, err := os.ReadFile(file + ".go")
		if err != nil {
			t.Fatal(err)
		}
		theirs, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(folder)), "zsysnum_linux_"+theirs+".go"))
		if err != nil {
			t.Fatal(err)
		}
		listed := " " + strings.Join(strings.Fields(strings.ReplaceAll(string(ours)+string(common), "`", " ")), " ") + " "
		found := known.FindAllStringSubmatch(string(theirs), -1)
		if len(found) < 300 {
			t.Fatalf("%d system calls in %s", len(found), folder)
		}
		for _, one := range found {
			if entry := fmt.Sprintf(" %s %s ", one[2], strings.ToLower(one[1])); !strings.Contains(listed, entry) {
				t.Errorf("%s.go lacks%s", file, entry)
			}
		}
	}
}

// Programs have fallbacks for missing system calls, so those that are newer than a profile must appear to be missing.
func TestNewerSystemCallsAreMissing(t *testing.T) {
	const eperm, enosys = unix.SECCOMP_RET_ERRNO | int(unix.EPERM), unix.SECCOMP_RET_ERRNO | int(unix.ENOSYS)
	for _, test := range []struct {
		profile string
		call    uint32
		want    int
	}{
		{`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["getpid","statx"],"action":"SCMP_ACT_ALLOW"}]}`, unix.SYS_GETPID, unix.SECCOMP_RET_ALLOW},
		{`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["getpid","statx"],"action":"SCMP_ACT_ALLOW"}]}`, unix.SYS_UNSHARE, eperm},
		{`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["getpid","statx"],"action":"SCMP_ACT_ALLOW"}]}`, unix.SYS_FACCESSAT2, enosys},
		{`{"defaultAction":"SCMP_ACT_KILL","syscalls":[{"names":["getpid","statx"],"action":"SCMP_ACT_ALLOW"}]}`, 9999, enosys},
		{`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["faccessat2"],"action":"SCMP_ACT_ALLOW"}]}`, unix.SYS_CLONE3, enosys},
		{`{"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"names":["clone3"],"action":"SCMP_ACT_ALLOW"}]}`, unix.SYS_CLONE3, unix.SECCOMP_RET_ALLOW},
		{`{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["getpid"],"action":"SCMP_ACT_ERRNO"}]}`, unix.SYS_CLONE3, unix.SECCOMP_RET_ALLOW},
	} {
		if got := decide(t, machineOf(t, test.profile), test.call, [6]uint64{}); got != test.want {
			t.Errorf("%s: system call %d returns %#x, want %#x", test.profile, test.call, got, test.want)
		}
	}
}

func machineOf(t *testing.T, text string) *bpf.VM {
	t.Helper()
	rules, err := profile.LoadProfile(text, &specs.Spec{Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{}}})
	if err != nil {
		t.Fatal(err)
	}
	program, err := filter(rules)
	if err != nil {
		t.Fatal(err)
	}
	machine, err := bpf.NewVM(program)
	if err != nil {
		t.Fatal(err)
	}
	return machine
}

// The rules also apply to 32-bit programs if archMap or architectures lists their architecture. Otherwise, all their
// system calls fail.
func TestArchitecturesOfProfile(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("the numbers below are those of 32-bit programs on amd64")
	}
	const exit, socketcall, connect, listen, allow = 1, 102, 3, 4, unix.SECCOMP_RET_ALLOW
	rules := `"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["listen","mkdirat"],"action":"SCMP_ACT_ERRNO"}]`
	for list, want := range map[string][3]int{
		`"archMap":[{"architecture":"SCMP_ARCH_X86_64","subArchitectures":["SCMP_ARCH_X86"]}],`: {allow, allow, unix.SECCOMP_RET_ERRNO | int(unix.EPERM)},
		`"architectures":["SCMP_ARCH_X86_64","SCMP_ARCH_X86"],`:                                 {allow, allow, unix.SECCOMP_RET_ERRNO | int(unix.EPERM)},
		`"archMap":[{"architecture":"SCMP_ARCH_X86_64"}],`:                                      {int(missing.Val), int(missing.Val), int(missing.Val)},
		``: {int(missing.Val), int(missing.Val), int(missing.Val)},
	} {
		machine := machineOf(t, "{"+list+rules+"}")
		got := [3]int{
			decideFor(t, architectures[1], machine, exit, [6]uint64{}),
			decideFor(t, architectures[1], machine, socketcall, [6]uint64{connect}),
			decideFor(t, architectures[1], machine, socketcall, [6]uint64{listen}),
		}
		if got != want {
			t.Errorf("%q: %#x, want %#x", list, got, want)
		}
		if got := decide(t, machine, unix.SYS_MKDIRAT, [6]uint64{}); got != unix.SECCOMP_RET_ERRNO|int(unix.EPERM) {
			t.Errorf("%q: mkdirat of 64-bit programs returns %#x", list, got)
		}
	}
}
