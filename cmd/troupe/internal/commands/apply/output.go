package apply

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/messages/diff"
)

// signs begin the lines of changes.
var signs = map[string]string{create: "+", modify: "~", scale: "~", remove: "-", keep: " ", build: "*"}

const nothingToChange = "nothing to change"

// printChanges prints the changes: one line for each app, pod or job, and its fields that differ.
func printChanges(out io.Writer, changes []change) error {
	out = target.Verbatim(out)
	if !slices.ContainsFunc(changes, change.isOne) {
		printNotes(out, changes)
		_, err := fmt.Fprintln(out, nothingToChange)
		return err
	}
	printNotes(out, changes)
	total := map[string]int{}
	for _, c := range changes {
		total[c.Action]++
	}
	if total[build] > 0 {
		fmt.Fprintf(out, "%d to build, ", total[build])
	}
	_, err := fmt.Fprintf(out, "%d to create, %d to change, %d to remove\n", total[create], total[modify]+total[scale], total[remove])
	return err
}

func printNotes(out io.Writer, changes []change) {
	width := 0
	for _, c := range changes {
		width = max(width, len(c.title()))
	}
	for _, c := range changes {
		note := c.Note
		if c.Restarts > 0 {
			note = strings.TrimSuffix(replaced(c.Restarts)+"; "+note, "; ")
		}
		fmt.Fprintln(out, strings.TrimRight(fmt.Sprintf("%s %-*s  %s", signs[c.Action], width, c.title(), target.Advise(cli.Printable(note))), " "))
		fields := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		for _, difference := range c.Fields {
			path, values, _ := strings.Cut(difference.String(), ": ")
			fmt.Fprintf(fields, "    %s\t%s\n", cli.Printable(path), cli.Printable(values))
			for line := range strings.Lines(difference.Diff) {
				fmt.Fprintln(fields, "      "+cli.Printable(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")))
			}
		}
		fields.Flush()
		for _, warning := range c.Warnings {
			fmt.Fprintln(out, "    ! "+target.Advise(cli.Printable(warning)))
		}
	}
}

func replaced(instances int) string {
	if instances == 1 {
		return "1 instance is replaced"
	}
	return fmt.Sprintf("%d instances are replaced", instances)
}

func (c change) title() string { return c.Kind + " " + cli.Printable(c.ID) }

// isOne reports whether there is something to do.
func (c change) isOne() bool { return c.Action != keep }

func writeJSON(out io.Writer, changes []change) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	list := append([]change{}, changes...)
	for i := range list {
		list[i].Fields = append([]diff.Difference{}, list[i].Fields...) // programs expect a list
	}
	return encoder.Encode(list)
}
