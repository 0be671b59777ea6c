package machine

import (
	"errors"
	"strconv"
	"strings"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Signals and wait statuses on Linux.
const (
	sigkill = 9
	sigterm = 15

	statusUnknown  = -1
	statusNotFound = 127 << 8
)

// program is the effect of a command. It supports the part of the shell language that affects the duration and the end
// of a process, so the same command has the same effect on a real agent:
//
//	sleep 30          sleeps for a number of seconds, or with a unit as in 2m; sleep infinity never ends
//	exit 3            exits with that status
//	kill -9 $$        ends with that signal
//	trap '' TERM      ignores SIGTERM; with commands in quotes, runs these and exits
//	true, false, :, echo, cd, exec
//	use-memory 64     uses this many MB, which ends the container if its limit is lower
//	exhaust-memory    uses more memory than any limit
//	use-disk 64       uses this many MB of disk space in the sandbox
//	use-cpu 30        uses a CPU for this many seconds, which takes longer if the limit is below one CPU
//
// The last four don't exist in real shells.
//
// Statements are separated by semicolons. Unknown commands fail with "not found".
type program struct {
	runs   time.Duration
	hangs  bool
	status int32
	// most contains the limits, and exceeds the limit that the program violates.
	most    limits
	exceeds *excess
	// onTerm is the program to run after SIGTERM; nil means that the process ends.
	onTerm *program
	// stubborn: the program ignores SIGTERM.
	stubborn bool
}

// parseCommand parses a command.
func parseCommand(info *mesos.CommandInfo, most limits) (*program, error) {
	if !info.GetShell() {
		if info.GetValue() == "" {
			return nil, errors.New("no program to execute: simulated images have no command, so give the task one, such as 'sleep infinity'")
		}
		words := []string{info.GetValue()}
		if len(info.GetArguments()) > 1 {
			words = append(words, info.GetArguments()[1:]...)
		}
		return parseProgram(strings.Join(words, " "), most), nil
	}
	if info.Value == nil {
		return nil, errors.New("a shell command has no value")
	}
	return parseProgram(info.GetValue(), most), nil
}

func parseProgram(text string, most limits) *program {
	p := &program{most: most}
	for _, statement := range splitStatements(text) {
		if !p.add(statement) {
			break
		}
	}
	return p
}

// splitStatements splits the text at semicolons outside of quotes.
func splitStatements(text string) []string {
	var statements []string
	quoted, start := false, 0
	for i, c := range text {
		switch {
		case c == '\'':
			quoted = !quoted
		case c == ';' && !quoted:
			statements = append(statements, text[start:i])
			start = i + 1
		}
	}
	return append(statements, text[start:])
}

// add appends a statement, and reports whether further statements can follow.
func (p *program) add(statement string) bool {
	if before, rest, found := strings.Cut(statement, "exec ${"); found { // Variables are unset, so ${NAME:+WORDS} is empty.
		_, after, _ := strings.Cut(rest, "}")
		statement = before + after
	}
	words := strings.Fields(statement)
	if len(words) > 1 && words[0] == "exec" {
		words = words[1:]
	}
	if len(words) == 0 {
		return true
	}
	p.status = 0
	switch words[0] {
	case "true", ":", "echo", "cd":
	case "false":
		p.status = 1 << 8
	case "sleep":
		return p.addSleep(words[1:])
	case "exit":
		if len(words) > 1 {
			code, _ := strconv.ParseUint(words[1], 10, 8)
			p.status = int32(code) << 8
		}
		return false
	case "kill":
		if len(words) > 1 {
			signal, _ := strconv.ParseInt(strings.TrimPrefix(words[1], "-"), 10, 7)
			p.status = int32(signal)
		}
		return false
	case "exhaust-memory":
		return p.exceed(tooMuchMemory)
	case "use-memory", "use-disk", "use-cpu":
		return p.use(strings.TrimPrefix(words[0], "use-"), words[1:])
	case "trap":
		p.addTrap(statement)
	default:
		p.status = statusNotFound
	}
	return true
}

// use handles the commands that consume limited resources.
func (p *program) use(what string, words []string) bool {
	amount, err := strconv.ParseFloat(strings.Join(words, " "), 64)
	switch {
	case err != nil:
		p.status = 1 << 8
	case what == "cpu":
		p.runs += time.Duration(amount / min(p.most.cpus, 1) * float64(time.Second))
	case what == "memory" && amount > p.most.mem:
		return p.exceed(tooMuchMemory)
	case what == "disk" && amount > p.most.disk:
		return p.exceed(tooMuchDisk)
	}
	return true
}

func (p *program) exceed(limit *excess) bool {
	p.status, p.exceeds = sigkill, limit
	return false
}

func (p *program) addSleep(words []string) bool {
	for _, word := range words {
		if word == "infinity" {
			p.hangs = true
			return false
		}
		unit := time.Second
		switch word[len(word)-1] {
		case 's':
			word = word[:len(word)-1]
		case 'm':
			word, unit = word[:len(word)-1], time.Minute
		case 'h':
			word, unit = word[:len(word)-1], time.Hour
		}
		amount, err := strconv.ParseFloat(word, 64)
		if err != nil || amount < 0 {
			p.status = 1 << 8
			return true
		}
		p.runs += time.Duration(amount * float64(unit))
	}
	return true
}

func (p *program) addTrap(statement string) {
	_, rest, _ := strings.Cut(statement, "'")
	reaction, signals, _ := strings.Cut(rest, "'")
	switch {
	case !strings.Contains(signals, "TERM"):
	case strings.TrimSpace(reaction) == "":
		p.stubborn = true
	default:
		p.onTerm = parseProgram(reaction, p.most)
	}
}
