package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/package/machine"
)

// A page is a Markdown file in which indented blocks contain commands. In a block that begins with a prompt, the output
// follows each command:
//
//	$ command
//	> its next line
//	a line of its output, where … matches any text
//
// "master1$ command" runs on the machine with that name. A command with output is repeated until the output matches, since changes in a cluster take time. The actual output can contain additional lines. After ^C, the command was interrupted.
//
// HTML comments after a block contain instructions for this test: <!-- fails --> means that the last command must fail, while all others must succeed. <!-- varies: 4711 | host1 --> lists parts of the output that differ each time.
//
// A block without a prompt runs as a script, and all commands in it must succeed. Fenced blocks contain other text.
//
// In the steps of a numbered list, blocks are indented by three more spaces.
//
// <!-- extends compose.yaml --> follows a fenced block with a part of a Compose file. Later commands read both files.
type page struct {
	path     string
	first    string // shell code to run before each command, such as cd
	commands []command
}

type command struct {
	line     int
	host     string
	script   string
	part     string // the part of a Compose file that the script saves, after a space
	isBlock  bool   // run as a script
	prints   []string
	varies   []string // variable parts of the output
	mustFail bool
	isCutOff bool // by Ctrl-C
}

var (
	prompt = regexp.MustCompile(`^ {4}([a-z][a-z0-9]*)?\$ (.*)`)
	remark = regexp.MustCompile(`^<!-- (fails|varies: (.*)) -->$`)
	step   = regexp.MustCompile(`^\d\. `)
	blank  = regexp.MustCompile(`\s+`)
)

// readsCompose matches a command that must also name the parts of the Compose file, up to the place for them.
var readsCompose = regexp.MustCompile(`troupe (apply|plan) (.* )?compose\.yaml`)

func readPage(t *testing.T, path string) page {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p := page{path: path}
	inSession, inStep, fenced := false, false, false
	block := 0 // the first command of the last block
	fence := 0 // the first line of the last fenced block
	lines := strings.Split(string(content), "\n")
	for i, line := range lines {
		if line != "" && line[0] != ' ' {
			inStep = !fenced && step.MatchString(line)
		} else if inStep {
			line = strings.TrimPrefix(line, "   ")
		}
		text, indented := strings.CutPrefix(line, "    ")
		fenced = fenced != strings.HasPrefix(line, "```")
		prompted, remarked := prompt.FindStringSubmatch(line), remark.FindStringSubmatch(line)
		if prompted != nil && !inSession {
			block = len(p.commands)
		}
		switch {
		case line == "```yaml":
			fence, inSession = i+1, false
		case line == "<!-- extends compose.yaml -->":
			part := fmt.Sprintf(" part%d.yaml", fence)
			script := fmt.Sprintf("cat >%s <<'END'\n%s\nEND", part, strings.Join(lines[fence:i-1], "\n"))
			p.commands = append(p.commands, command{line: fence, script: script, part: part})
		case remarked != nil && len(p.commands) == 0:
			t.Fatalf("%s:%d: there is no command before this comment", path, i+1)
		case remarked != nil && remarked[1] == "fails":
			p.commands[len(p.commands)-1].mustFail = true
		case remarked != nil:
			for c := range p.commands[block:] {
				p.commands[block+c].varies = strings.Split(remarked[2], " | ")
			}
		case fenced || !indented && strings.TrimSpace(line) != "":
			inSession = false
		case prompted != nil:
			p.commands, inSession = append(p.commands, command{line: i + 1, host: prompted[1], script: typed(prompted[2])}), true
		case !indented:
		case !inSession:
			p.commands, inSession = append(p.commands, command{line: i + 1, script: "set -e\n" + typed(text), isBlock: true}), true
		default:
			p.commands[len(p.commands)-1].goOn(text)
		}
	}
	return p
}

// goOn adds a line below the prompt to a command.
func (c *command) goOn(text string) {
	more, isCommand := strings.CutPrefix(text, "> ")
	switch {
	case c.isBlock:
		c.script += "\n" + typed(text)
	case isCommand && c.prints == nil:
		c.script += "\n" + more
	case text == "^C":
		c.script = "timeout --preserve-status --signal=INT 3 " + c.script
		c.isCutOff = true
	default:
		c.prints = append(c.prints, text)
	}
}

// starting is what commands say of a service that was started a moment ago. Nobody types so fast.
var starting = regexp.MustCompile("connection refused|No leader elected|has not finished recovery")

// run types all commands of a page. boot makes a machine, as the page expects it, when it is first spoken to.
func (p page) run(t *testing.T, boot func(name string) *machine.Machine) {
	t.Helper()
	hosts, parts := map[string]*machine.Machine{}, ""
	for _, c := range p.commands {
		parts += c.part
		c.script = readsCompose.ReplaceAllString(c.script, "${0}"+parts)
		if hosts[c.host] == nil {
			name := c.host
			if name == "" {
				name = "host1"
			}
			hosts[c.host] = boot(name)
		}
		place := fmt.Sprintf("%s:%d", filepath.Base(p.path), c.line)
		try := func() error {
			output, status, err := hosts[c.host].Run(p.first + c.script)
			switch {
			case err != nil:
				return err
			case (status != 0) != c.mustFail && !c.isCutOff:
				return fmt.Errorf("%s\nends with status %d:\n%s", c.script, status, output)
			}
			return c.compare(output)
		}
		if c.prints != nil {
			eventually(t, place, try)
			continue
		}
		eventually(t, place, func() error {
			err := try()
			if err != nil && !starting.MatchString(err.Error()) {
				t.Fatalf("%s: %v", place, err)
			}
			return err
		})
	}
}

// compare looks for the lines that the page shows, in their order.
func (c command) compare(output string) error {
	rest := strings.Split(output, "\n")
	for _, want := range c.prints {
		pattern := c.pattern(want)
		for len(rest) > 0 && !pattern.MatchString(strings.TrimSpace(rest[0])) {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return fmt.Errorf("%s\nthe output lacks the line %q from the page:\n%s", c.script, want, output)
		}
		rest = rest[1:]
	}
	return nil
}

// pattern matches what a line of the page stands for. Columns are as wide as what stands in them.
func (c command) pattern(shown string) *regexp.Regexp {
	line := regexp.QuoteMeta(strings.TrimSpace(shown))
	for _, part := range append(c.varies, "…") {
		line = strings.ReplaceAll(line, regexp.QuoteMeta(part), ".*")
	}
	return regexp.MustCompile("^" + blank.ReplaceAllString(line, `\s+`) + "$")
}
