package observe

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// NewActorsCommand returns `troupe actors`.
func NewActorsCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "actors [HOST|FRAMEWORK]",
		Short: "Show the supervision tree of a daemon or a framework",
		Long: `Show the actors of a daemon or a framework, by default of the leading master. POLICY is what happens after a panic. MAILBOX counts the waiting messages, and
WAIT is the longest recent wait. An actor is stuck if WAIT grows and HANDLED doesn't.

` + hostHelp,
		Example: "  troupe actors\n  troupe actors marathon --watch\n  troupe actors mapreduce",
		Args:    cli.Arguments(0, 1, ""),
	})
	set := flags.On(command.Flags())
	cluster, listing := defineClusterFlags(set), cli.DefineListing(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		name := leadingMaster
		if len(args) > 0 {
			name = args[0]
		}
		node, err := cluster.find(command.Context(), name)
		if err == nil {
			err = listing.Print(command, node.list)
		}
		return cli.ForScripts(err)
	}
	return command
}

func (d daemon) list(ctx context.Context) (cli.Listed, error) {
	body, err := d.open(ctx, http.MethodGet, observer.TreePath)
	if err != nil {
		return cli.Listed{}, err
	}
	defer body.Close()
	var tree observer.Tree
	if err := json.NewDecoder(body).Decode(&tree); err != nil {
		return cli.Listed{}, fmt.Errorf("read the actors of %s: %w", d.endpoint.Address, err)
	}
	rows := arrange(tree.Actors)
	listed := cli.Listed{Objects: tree.Actors, Table: func(out io.Writer) error { return cli.WriteTable(out, columns, rows, false) }}
	for _, row := range rows {
		listed.Names = append(listed.Names, row.Name)
	}
	return listed, nil
}

// row is an actor with the lines that connect it to its parent.
type row struct {
	observer.Actor
	branch, host string
}

var columns = []cli.Column[row]{
	{Name: "PID", Text: func(r row) string { return r.branch + r.PID }},
	{Name: "POLICY", Text: func(r row) string { return r.Policy }},
	{Name: "RESTARTS", Right: true, Text: func(r row) string { return fmt.Sprint(r.Restarts) }},
	{Name: "MAILBOX", Right: true, Text: func(r row) string { return fmt.Sprint(r.Mailbox) }},
	{Name: "WAIT", Right: true, Text: func(r row) string { return formatSeconds(r.WaitSeconds) }},
	{Name: "HANDLED", Right: true, Text: func(r row) string { return fmt.Sprint(r.Handled) }},
}

func formatSeconds(seconds float64) string {
	return time.Duration(seconds * float64(time.Second)).Round(time.Millisecond).String()
}

// arrange puts each actor below its parent. An actor whose parent is still being spawned, and not listed yet, is a root.
func arrange(all []observer.Actor) (rows []row) {
	listed, children := map[string]bool{}, map[string][]observer.Actor{}
	all = slices.SortedFunc(slices.Values(all), func(a, b observer.Actor) int { return cli.Natural(a.Name, b.Name) })
	for _, actor := range all {
		listed[actor.Name] = true
		children[actor.Parent] = append(children[actor.Parent], actor)
	}
	var add func(actor observer.Actor, branch, indent string)
	add = func(actor observer.Actor, branch, indent string) {
		rows = append(rows, row{Actor: actor, branch: branch})
		own := children[actor.Name]
		delete(children, actor.Name) // The recursion ends for any response.
		for i, child := range own {
			if i < len(own)-1 {
				add(child, indent+"├─ ", indent+"│  ")
			} else {
				add(child, indent+"└─ ", indent+"   ")
			}
		}
	}
	for _, actor := range all {
		if !listed[actor.Parent] {
			add(actor, "", "")
		}
	}
	return rows
}
