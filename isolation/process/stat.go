package process

import (
	"errors"
	"syscall"

	"github.com/troupe-project/troupe/isolation/internal/plain"
)

// TicksPerSecond is the number of clock ticks per second in /proc. It is 100 on all architectures.
const TicksPerSecond = 100

// ErrNoBootID means that the kernel reports no boot ID.
var ErrNoBootID = errors.New("no boot ID")

// ErrMalformedStat means that /proc/PID/stat doesn't have the format of proc(5).
var ErrMalformedStat = errors.New("malformed /proc/PID/stat")

// Stat contains the required fields of /proc/PID/stat; see proc(5).
type Stat struct {
	State   byte
	Parent  int
	Group   int
	Session int
	// CPU time in clock ticks: own time, and time of children that the process waited for.
	User, System, ChildrenUser, ChildrenSystem uint64
	Threads                                    int
	// StartTime is in clock ticks since boot. It distinguishes processes with the same ID.
	StartTime uint64
	// ResidentPages is the resident set size in pages.
	ResidentPages int64
}

// Alive reports whether the process is running. Zombies are not.
func (s Stat) Alive() bool { return s.State != 'Z' && s.State != 'X' && s.State != 0 }

// ReadStat reads /proc/PID/stat. If the process doesn't exist, it returns syscall.ENOENT or syscall.ESRCH.
func ReadStat(pid int) (Stat, error) {
	content, err := ReadFile("/proc/" + plain.Int(pid) + "/stat")
	if err != nil {
		return Stat{}, err
	}
	return parseStat(string(content))
}

// parseStat parses the fields. The second field is the name of the command in parentheses, which can contain spaces and
// parentheses. The other fields therefore start after the last ")".
func parseStat(content string) (Stat, error) {
	end := len(content) - 1
	for end >= 0 && content[end] != ')' {
		end--
	}
	if end < 0 {
		return Stat{}, ErrMalformedStat
	}
	fields := plain.Fields(content[end+1:])
	const fieldsBeforeState = 2
	if len(fields) < 24-fieldsBeforeState || len(fields[0]) != 1 {
		return Stat{}, ErrMalformedStat
	}
	var failed error
	number := func(field int) int64 { // field as numbered in proc(5)
		n, err := plain.ParseInt(fields[field-fieldsBeforeState-1])
		if err != nil {
			failed = ErrMalformedStat
		}
		return n
	}
	stat := Stat{
		State:          fields[0][0],
		Parent:         int(number(4)),
		Group:          int(number(5)),
		Session:        int(number(6)),
		User:           uint64(number(14)),
		System:         uint64(number(15)),
		ChildrenUser:   uint64(number(16)),
		ChildrenSystem: uint64(number(17)),
		Threads:        int(number(20)),
		StartTime:      uint64(number(22)),
		ResidentPages:  number(24),
	}
	return stat, failed
}

// BootID returns the kernel's random ID for the current boot.
func BootID() (string, error) {
	content, err := ReadFile("/proc/sys/kernel/random/boot_id")
	if fields := plain.Fields(string(content)); err == nil && len(fields) == 1 {
		return fields[0], nil
	}
	return "", errors.Join(ErrNoBootID, err)
}

// ReadFile reads a small file. It doesn't use package os.
func ReadFile(path string) ([]byte, error) {
	fd, err := retry(func() (int, error) { return syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0) })
	if err != nil {
		return nil, err
	}
	defer syscall.Close(fd)
	content := make([]byte, 0, 512)
	for {
		if len(content) == cap(content) {
			content = append(content, 0)[:len(content)]
		}
		n, err := retry(func() (int, error) { return syscall.Read(fd, content[len(content):cap(content)]) })
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return content, nil
		}
		content = content[:len(content)+n]
	}
}

// retry repeats a system call that was interrupted by a signal.
func retry(call func() (int, error)) (int, error) {
	for {
		n, err := call()
		if err != syscall.EINTR {
			return n, err
		}
	}
}
