package target

import (
	"io"
	"strings"
	"sync/atomic"

	"github.com/troupe-project/troupe/messages/pattern"
	"github.com/troupe-project/troupe/messages/text"
)

// This file keeps the commands that messages suggest on the selected cluster. Many of them come from daemons, which know no contexts.

// Commands maps the paths of all commands, such as "troupe host remove", to whether advice gives them a context. Package program sets it.
var Commands = func() map[string]bool { return nil }

// contextName contains a string. It can't use mu, which Select holds while it writes to an Adviser.
var contextName atomic.Value

// SetContext records the context that another command must name to reach the selected cluster. It is empty for the default cluster.
func SetContext(name string) { contextName.Store(name) }

var (
	// mention matches a command and its arguments.
	mention = pattern.Of("(?:^|[\\s`(])(sudo )?(troupe(?: [a-z][-a-z]*)+)([^`\n;|&]*)")
	// ownSelection matches the flags that exclude --context.
	ownSelection = pattern.Of(` --(context|master|new|help)\b`)
)

// Advise adds the selected context to the commands in a message. Commands with sudo are for a host, which doesn't have that context.
func Advise(message string) string {
	name, _ := contextName.Load().(string)
	if name == "" {
		return message
	}
	var result strings.Builder
	for {
		at := mention().FindStringSubmatchIndex(message)
		if at == nil {
			return result.String() + message
		}
		path := commandIn(message[at[4]:at[5]])
		end, hasSudo := at[4]+len(path), at[2] >= 0
		arguments, _, _ := strings.Cut(message[end:at[1]], " troupe ")
		isErrorPrefix := strings.HasPrefix(arguments, ":")
		result.WriteString(message[:end])
		if Commands()[path] && !hasSudo && !isErrorPrefix && !ownSelection().MatchString(arguments) {
			result.WriteString(" --context=" + text.ShellLine(name))
		}
		message = message[end:]
	}
}

// commandIn returns the path of the command with which a line begins.
func commandIn(line string) string {
	path, rest, _ := strings.Cut(line, " ")
	for word := range strings.FieldsSeq(rest) {
		if _, exists := Commands()[path+" "+word]; !exists {
			break
		}
		path += " " + word
	}
	return path
}

// Adviser passes each write through Advise.
type Adviser struct{ Out io.Writer }

func (a Adviser) Write(message []byte) (int, error) {
	if _, err := io.WriteString(a.Out, Advise(string(message))); err != nil {
		return 0, err
	}
	return len(message), nil
}

// Verbatim returns a writer without its Adviser, for definitions and for the output of other programs.
func Verbatim(out io.Writer) io.Writer {
	if adviser, is := out.(Adviser); is {
		return adviser.Out
	}
	return out
}
