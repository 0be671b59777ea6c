package operator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterlog"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// listedMaster is a master, with the number of registry log entries that it has not received yet.
type listedMaster struct {
	*local.QuorumMember
	behind string
	// outside is its state if it isn't part of the leader's cluster or doesn't follow the leader.
	outside string
}

func newMastersCommand() *cobra.Command {
	command := target.Reader(&cobra.Command{
		Use:   "masters",
		Short: "List, add and remove masters, and release the stored data of frameworks",
		Long: "List masters, beginning with the leading one. With a built-in quorum (troupe master --masters=…), BEHIND is the number of log entries that a " +
			"master has not written to disk yet, and LAST WRITE the time since its last write.",
		Args: cli.NoArguments,
	})
	cli.List[listedMaster]{
		Thing: "master",
		Columns: []cli.Column[listedMaster]{
			{Name: "MASTER", Text: listedMaster.GetAddress},
			{Name: "STATE", Text: masterState},
			{Name: "BEHIND", Right: true, Text: func(m listedMaster) string { return m.behind }},
			{Name: "LAST WRITE", Right: true, Text: func(m listedMaster) string { return cli.Age(float64(m.WrittenNanos) / 1e9) }},
		},
		Message:   func(m listedMaster) proto.Message { return m.QuorumMember },
		FetchFrom: listedMasters,
	}.Define(command, flags.On(command.Flags()))
	command.AddCommand(newMastersAddCommand(), newMastersRemoveCommand(), newMastersInitCommand(), newMastersRecoverCommand(), newMastersReleaseCommand())
	return command
}

// masterState returns a text that scripts read in the output of released versions.
func masterState(m listedMaster) string {
	switch {
	case m.outside != "":
		return m.outside
	case m.Leading:
		return "leads"
	case m.Joining:
		return "joins"
	case m.Present:
		return "follows"
	}
	return "is missing"
}

// listedMasters returns the masters known to the leader, and those in --master that are missing or belong to no cluster
// or another one.
func listedMasters(ctx context.Context, leader cli.Endpoint, masters []cli.Endpoint) ([]listedMaster, error) {
	shown := &local.QuorumShown{}
	if leader.Address != "" {
		if err := leader.Get(ctx, "/masters", shown); err != nil {
			return nil, err
		}
	}
	var all []listedMaster
	for _, member := range shown.Members {
		behind := "-" // They don't use the built-in quorum.
		if shown.Committed > 0 {
			behind = strconv.FormatUint(shown.Committed-min(shown.Committed, member.Written), 10)
		}
		all = append(all, listedMaster{QuorumMember: member, behind: behind})
	}
	for _, one := range survey(ctx, masters) {
		state := one.stateOutside(shown.Id)
		i := slices.IndexFunc(all, func(m listedMaster) bool { return m.Address == one.address })
		switch {
		case one.missing && (i >= 0 || shown.Committed > 0): // The leader knows whether it participates or was removed.
		case i >= 0 && state != "":
			all[i].outside = state
		case i < 0 && (state != "" || leader.Address == "" && one.shown != nil):
			all = append(all, listedMaster{&local.QuorumMember{Address: one.address}, "-", cmp.Or(state, "has no leader")})
		}
	}
	return all, nil
}

// stateOutside returns the state of a master that isn't part of the cluster with this ID; empty if it is, or if this is
// unknown.
func (s surveyed) stateOutside(cluster string) string {
	switch {
	case s.missing:
		return "is missing"
	case s.shown == nil:
		return ""
	case s.shown.Waiting != "":
		return "waits"
	case cluster != "" && s.shown.Id != "" && s.shown.Id != cluster && s.leads():
		return "leads another cluster"
	case cluster != "" && s.shown.Id != "" && s.shown.Id != cluster:
		return "is of another cluster"
	case s.shown.Problem != "":
		return "can't take part"
	}
	return ""
}

func newMastersAddCommand() *cobra.Command {
	return mastersCommand(&cobra.Command{
		Use:   "add HOST:PORT",
		Short: "Add a master to the built-in quorum",
		Long: "Add a master to the built-in quorum (troupe master --masters=…). It becomes a voting member when it runs and has " +
			"received the masters' state.",
		Example: "  troupe masters add d:5050",
	}, func(address string) *local.ChangeMasters { return &local.ChangeMasters{Add: address} },
		func(address string, now []string) string {
			return fmt.Sprintf("%s will join when it is started with an empty --work_dir: troupe master --masters=%s\n", address, strings.Join(now, ","))
		})
}

func newMastersRemoveCommand() *cobra.Command {
	return mastersCommand(&cobra.Command{
		Use:   "remove HOST:PORT",
		Short: "Remove a master from the built-in quorum",
		Long: "Remove a running or failed master from the built-in quorum. A leading master hands over first. The command fails and lists missing masters if the " +
			"remaining ones could not elect a leader.",
		Example: "  troupe masters remove a:5050",
	}, func(address string) *local.ChangeMasters { return &local.ChangeMasters{Remove: address} },
		func(address string, now []string) string {
			return fmt.Sprintf("%s was removed and can be stopped; the masters are %s\n", address, strings.Join(now, ","))
		})
}

// mastersTimeout limits the duration of a membership change, including an election.
const mastersTimeout = 30 * time.Second

// mastersCommand returns a command that requests a change from the leading master and prints the result.
func mastersCommand(command *cobra.Command, change func(address string) *local.ChangeMasters, tell func(address string, now []string) string) *cobra.Command {
	command.Args = cli.Arguments(1, 1, "host:port of a master")
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	command.RunE = func(command *cobra.Command, args []string) error {
		ctx, cancel := context.WithTimeout(command.Context(), mastersTimeout)
		defer cancel()
		for {
			changed, err := changeMasters(ctx, master, way, change(args[0]))
			switch {
			case err != nil:
				return cli.ForScripts(err)
			case !changed.Again:
				fmt.Fprint(command.OutOrStdout(), tell(args[0], changed.Members))
				return nil
			}
			if !sleep.For(ctx, changeInterval) {
				return cli.ForScripts(errors.New("another change or an election is in progress; nothing was changed"))
			}
		}
	}
	return command
}

func changeMasters(ctx context.Context, master cli.MasterFlags, way cli.AccessFlags, change *local.ChangeMasters) (*local.MastersChanged, error) {
	leader, err := master.Leader(ctx, way)
	if err != nil {
		return nil, err
	}
	return leader.ChangeMasters(ctx, change)
}

func newMastersInitCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "init --without=HOST:PORT,…",
		Short: "Create a cluster although some of its masters can't be started",
		Long: "New masters with a built-in quorum create a cluster when all masters in --masters are running. This command creates it without some of them. " +
			"More than half must be running. The others join when they start.\n\n" +
			"Use it only for the first start. The new cluster is empty: if a missing master has the state of an existing cluster, start that master instead.",
		Example: "  troupe masters init --without=c:5050 --master=a:5050,b:5050,c:5050",
		Args:    cli.NoArguments,
	}
	set := flags.On(command.Flags())
	master, way := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set)
	without := set.Text("without", "", "comma-separated host:port of the masters that can't be started")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *without == "" {
			return cli.UsageError{Err: errors.New("flag --without is required: the masters that can't be started")}
		}
		if _, err := master.Find(); err != nil {
			return err
		}
		masters, err := master.Likely(way)
		if err != nil {
			return err
		}
		init := codec.AppendJSON(nil, &local.InitQuorum{Without: cli.SplitList(*without)})
		err = errors.New("no master responds")
		for _, one := range masters {
			failure := one.Exchange(command.Context(), http.MethodPost, "/quorum/init", bytes.NewReader(init), nil)
			if failure == nil {
				fmt.Fprintf(command.OutOrStdout(), "creating the cluster without %s\n", *without)
				return nil
			}
			if _, refused := errors.AsType[*cli.HTTPError](failure); refused {
				err = failure
				break
			}
		}
		return cli.ForScripts(err)
	}
	return command
}

func newMastersRecoverCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "recover --work_dir=DIR",
		Short: "Create a new cluster from the log of one remaining master",
		Long: "Use this command when the disks of half of the masters or more are lost. It creates a new cluster from the log in --work_dir, with this master as " +
			"its only member; add the others with `troupe masters add`. The log may lack changes that only the lost disks had: choose the master with the most " +
			"recent log. Stop all masters first. The former log is kept next to the new one.",
		Example: "  troupe masters recover --work_dir=/var/lib/troupe/master --dry_run",
		Args:    cli.NoArguments,
	}
	set := flags.On(command.Flags())
	workDir := set.Text("work_dir", "", "working directory of the master on this host")
	dryRun := set.Bool("dry_run", false, "show the contents of the log without changing anything")
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *workDir == "" {
			return cli.UsageError{Err: errors.New("flag --work_dir is required: the working directory of the master on this host")}
		}
		logs, err := masterlog.From(command.Context())
		if err != nil {
			return err
		}
		return logs.Recover(command.OutOrStdout(), *workDir, *dryRun)
	}
	return command
}

func newMastersReleaseCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "release FRAMEWORK",
		Short: "Let another principal take over the data that masters store for a framework",
		Long: "Masters with a built-in quorum (troupe master --masters=…) store data for frameworks such as Marathon and Chronos. It belongs to the principal " +
			"that stored it first. This command removes the owner: the next principal that runs an instance under this name gets the name and the data. " +
			"Stop all instances of the former owner first.",
		Example: "  troupe masters release marathon",
		Args:    cli.Arguments(1, 1, "the name of a framework"),
	}
	set := flags.On(command.Flags())
	deleteData := set.Bool("delete_data", false, "also delete the data")
	cli.AtLeader(command, set, nil, func(command *cobra.Command, leader cli.Endpoint, args []string) error {
		steps := []*local.ReleaseFramework{{Framework: args[0]}}
		if *deleteData {
			steps = append(steps, &local.ReleaseFramework{Framework: args[0], DeleteEntries: true})
		}
		for _, step := range steps {
			if err := leader.Exchange(command.Context(), http.MethodPost, "/release-framework", bytes.NewReader(codec.AppendJSON(nil, step)), nil); err != nil {
				return err
			}
		}
		fmt.Fprintf(command.OutOrStdout(), "%s is released\n", cli.Printable(args[0]))
		return nil
	})
	return command
}
