package ledger

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Record is a line of a framework's ledger: a launch, a kill request or an update.
type Record struct {
	At   time.Time `json:"at"`
	Task string    `json:"task"`
	// Launch is set if the task is about to be launched.
	Launch *Launch         `json:"launch,omitempty"`
	State  mesos.TaskState `json:"state,omitempty"`
	// Sequenced means that the update comes from the executor. These updates arrive in order and are acknowledged. The
	// master's own updates may be ahead of them.
	Sequenced bool `json:"sequenced,omitempty"`
	// Kill means that the framework is about to kill the task.
	Kill    bool   `json:"kill,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
}

// Launch contains the location of a task, and its duration if nothing stops it earlier.
type Launch struct {
	Agent string        `json:"agent"`
	Host  string        `json:"host"`
	Port  uint64        `json:"port"`
	Lasts time.Duration `json:"lasts"`
}

// Writer appends to a ledger. Written records remain if the process is killed.
type Writer struct{ file *os.File }

// Open opens or creates the ledger at path, and returns its records.
func Open(path string) (*Writer, []Record, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return nil, nil, fmt.Errorf("open the record of tasks: %w", err)
	}
	var records []Record
	tail := Tail{Path: path}
	if err := tail.records(func(r Record) { records = append(records, r) }); err != nil {
		file.Close()
		return nil, nil, err
	}
	return &Writer{file}, records, nil
}

// Write appends a record. The line is written completely or not at all.
func (w *Writer) Write(r Record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode a line of the record of tasks: %w", err)
	}
	if _, err := w.file.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write to the record of tasks: %w", err)
	}
	return nil
}

// Tail reads the lines of a growing file.
type Tail struct {
	Path   string
	offset int64
}

// Next calls each for every complete line that was written since the last call. A missing file counts as empty.
func (t *Tail) Next(each func(line []byte) error) error {
	file, err := os.Open(t.Path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read new lines: %w", err)
	}
	defer file.Close()
	if _, err := file.Seek(t.offset, io.SeekStart); err != nil {
		return fmt.Errorf("read new lines of %s: %w", t.Path, err)
	}
	for lines := bufio.NewReader(file); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read new lines of %s: %w", t.Path, err)
		}
		t.offset += int64(len(line))
		if err := each(bytes.TrimSuffix(line, []byte("\n"))); err != nil {
			return fmt.Errorf("%s: %q: %w", t.Path, line, err)
		}
	}
}

// records is Next for a ledger.
func (t *Tail) records(each func(Record)) error {
	return t.Next(func(line []byte) error {
		var r Record
		if err := json.Unmarshal(line, &r); err != nil {
			return err
		}
		each(r)
		return nil
	})
}

// Life is a line that a task writes about itself.
type Life struct {
	At    time.Time
	Task  string
	Event string // Began, Ended or Killed
}

// Values of Life.Event.
const (
	Began  = "began"
	Ended  = "ended"
	Killed = "killed"
)

// Command returns a shell command that runs for the given time, and records its start and end in a file that all tasks
// share. On SIGTERM, it records that it was killed, and exits. It also kills its sleep process: if this process is just
// being started, it misses the signal, and would use up the grace period of a task that has already recorded its end.
func Command(task, file string, lasts time.Duration) string {
	say := func(event string) string {
		return fmt.Sprintf(`%s; echo %s %s $now >> %s`, sayNow, task, event, file)
	}
	return fmt.Sprintf(`trap '%s; kill -9 $!; exit 0' TERM; %s; sleep %.2f & wait $!; %s`,
		say(Killed), say(Began), lasts.Seconds(), say(Ended))
}

// ParseLife parses a line.
func ParseLife(line []byte) (Life, error) {
	fields := strings.Fields(string(line))
	if len(fields) != 3 {
		return Life{}, fmt.Errorf("expected a task, an event and a time")
	}
	since, err := time.ParseDuration(fields[2] + "s")
	if err != nil {
		return Life{}, err
	}
	return Life{At: time.Unix(0, 0).Add(since), Task: fields[0], Event: fields[1]}, nil
}

// Now returns the time since the machine started, as a time in 1970. It is the same for all processes on the machine.
// Unlike the wall clock, which some faults change, it can't be set.
func Now() time.Time {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic(err) // Linux has it since 2.6.39
	}
	return time.Unix(now.Unix())
}

// sayNow is a shell command that sets $now to the same time, in seconds with two decimals.
const sayNow = `read -r now rest < /proc/uptime`
