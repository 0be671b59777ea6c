package operator

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// newMesosCommand returns the commands of Mesos' own command line tool, such as `mesos agent list`, with the same
// output for scripts.
func newMesosCommand() *cobra.Command {
	command := &cobra.Command{Use: "mesos", Short: "The commands of Mesos' own command line", Hidden: true}
	agent := &cobra.Command{Use: "agent", Short: "Interacts with the Mesos agents"}
	agent.AddCommand(mesosList("agents", "slaves", "The cluster does not have any agents.", nil,
		[]string{"Agent ID", "Hostname", "Active"}, func(a mesosObject) []string {
			return []string{a.ID, a.Hostname, pythonBool(a.Active)}
		}))
	framework := &cobra.Command{Use: "framework", Short: "Interacts with the Mesos Frameworks"}
	framework.AddCommand(mesosInspect("framework", "frameworks", "tasks", "unreachable_tasks", "completed_tasks"),
		mesosList("frameworks", "frameworks", "", func(f mesosObject) bool { return f.Active },
			[]string{"ID", "Active", "Hostname", "Name"}, func(f mesosObject) []string {
				return []string{f.ID, pythonBool(f.Active), f.Hostname, f.Name}
			}))
	task := &cobra.Command{Use: "task", Short: "Interacts with the tasks running in a Mesos cluster"}
	task.AddCommand(mesosInspect("task", "tasks"),
		mesosList("tasks", "tasks", "There are no tasks running in the cluster.", func(t mesosObject) bool { return t.latest() == "TASK_RUNNING" },
			[]string{"ID", "State", "Framework ID", "Executor ID"}, func(t mesosObject) []string {
				return []string{t.ID, t.latest(), t.FrameworkID, t.ExecutorID}
			}))
	command.AddCommand(agent, framework, task)
	return command
}

// mesosObject contains the fields of agents, frameworks and tasks that are shown in lists.
type mesosObject struct {
	ID          string
	Name        string
	Hostname    string
	Active      bool
	FrameworkID string `json:"framework_id"`
	ExecutorID  string `json:"executor_id"`
	Statuses    []struct{ State string }
}

func (t mesosObject) latest() string {
	if len(t.Statuses) == 0 {
		return "UNKNOWN"
	}
	return t.Statuses[len(t.Statuses)-1].State
}

func pythonBool(b bool) string { return map[bool]string{false: "False", true: "True"}[b] }

// allOf is the query for all items, oldest first.
const allOf = "?order=asc&limit=-1"

// mesosList lists the items in /KEY of the master. If `chosen` is set, other items are only shown with --all.
func mesosList(what, key, none string, chosen func(mesosObject) bool, head []string, row func(mesosObject) []string) *cobra.Command {
	command := target.Reader(&cobra.Command{Use: "list", Short: "List the " + what, Args: cli.NoArguments})
	all := new(bool)
	if chosen != nil {
		all = command.Flags().BoolP("all", "a", false, "list all "+what)
	}
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, _ []string) error {
		var answer map[string]json.RawMessage
		if err := leader.Get(command.Context(), "/master/"+key+allOf, &answer); err != nil {
			return err
		}
		var things []mesosObject
		if err := json.Unmarshal(answer[key], &things); err != nil {
			return fmt.Errorf("read the %s of %s: %w", what, leader.Address, err)
		}
		if len(things) == 0 && none != "" {
			_, err := fmt.Fprintln(command.OutOrStdout(), none)
			return err
		}
		rows := [][]string{head}
		for _, thing := range things {
			if chosen == nil || *all || chosen(thing) {
				rows = append(rows, row(thing))
			}
		}
		return writePadded(command.OutOrStdout(), rows)
	})
	return command
}

// writePadded pads every cell, including the last one, to the width of its column plus two spaces.
func writePadded(out io.Writer, rows [][]string) error {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i := range row {
			row[i] = cli.Printable(row[i])
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i])+2)
		}
	}
	var text strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			fmt.Fprintf(&text, "%-*s", widths[i], cell)
		}
		text.WriteByte('\n')
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// mesosInspect prints an item in the master's format without some members. It prints nothing if the item doesn't exist.
func mesosInspect(thing, key string, without ...string) *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use: "inspect ID", Short: "Return low-level information on the " + thing, Args: cli.Arguments(1, 1, "the id of a "+thing),
	})
	cli.AtLeader(command, flags.On(command.Flags()), nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		var answer map[string][]json.RawMessage
		if err := leader.Get(command.Context(), "/master/"+key+allOf, &answer); err != nil {
			return err
		}
		for _, raw := range answer[key] {
			var its mesosObject
			if err := json.Unmarshal(raw, &its); err != nil || its.ID != args[0] {
				continue
			}
			var text bytes.Buffer
			if err := json.Indent(&text, withoutMembers(raw, without), "", "    "); err != nil {
				return err
			}
			if _, err := fmt.Fprintf(command.OutOrStdout(), "%s\n", cli.EscapeControls(text.Bytes())); err != nil {
				return err
			}
		}
		return nil
	})
	return command
}

// withoutMembers removes members and preserves the order of the others.
func withoutMembers(object json.RawMessage, names []string) json.RawMessage {
	decoder := json.NewDecoder(bytes.NewReader(object))
	decoder.Token() // {
	left := []byte{'{'}
	for decoder.More() {
		name, _ := decoder.Token()
		var value json.RawMessage
		if decoder.Decode(&value) != nil {
			return object
		}
		if key, _ := name.(string); !slices.Contains(names, key) {
			if len(left) > 1 {
				left = append(left, ',')
			}
			quoted, _ := json.Marshal(key)
			left = append(append(append(left, quoted...), ':'), value...)
		}
	}
	return append(left, '}')
}
