package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/masterhost"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/recovery"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	"github.com/troupe-project/troupe/messages/units"
)

// kitRestore contains the flags of `troupe restore --kit`.
type kitRestore struct {
	set              *flags.Set
	kit, at, waitFor *string
	drill, yes       *bool
	master           cli.MasterFlags
	way              cli.AccessFlags
	marathon         apps.Declared
}

func defineKitRestore(set *flags.Set, way cli.AccessFlags) kitRestore {
	k := kitRestore{
		set: set, way: way,
		kit:     set.Path("kit", "", "kit from troupe snapshot setup: restore the state and all volumes from their snapshots"),
		at:      set.Text("at", "", "with --kit, use the last snapshots up to this time, such as '2030-01-31 22:00' (default: the latest)"),
		waitFor: set.Text("wait_for", "", "with --kit, comma-separated hosts that have survived, whose volumes are not restored"),
		drill:   set.Bool("drill", false, "with --kit, restore a copy that starts no apps or jobs, sends nothing, and only reads the snapshots"),
		yes:     set.FlagSet.BoolP("yes", "y", false, "with --kit, don't ask for confirmation"),
		master:  cli.DefineMasterFlags(set),
	}
	k.marathon = apps.DefineDeclared(set, cli.ClusterOf(set, k.master, way))
	return k
}

// checkUsage returns an error if the arguments mix the two forms of the command.
func (k kitRestore) checkUsage(command *cobra.Command, args []string) error {
	ofFile, ofKit := []string{"masters", "quorum", "work_dir", "zk", "data_key"}, []string{"at", "wait_for", "drill", "master", "marathon"}
	if !command.Flags().Changed("kit") {
		if i := slices.IndexFunc(ofKit, command.Flags().Changed); i >= 0 {
			return cli.UsageError{Err: fmt.Errorf("flag --%s requires --kit", ofKit[i])}
		}
		return cli.Arguments(1, 1, "a file from troupe backup")(command, args)
	}
	if i := slices.IndexFunc(ofFile, command.Flags().Changed); i >= 0 {
		return cli.UsageError{Err: fmt.Errorf("--kit and --%s can't be used together", ofFile[i])}
	}
	if len(args) > 0 || *k.kit == "" {
		return cli.UsageError{Err: errors.New("flag --kit: expected the file of `troupe snapshot setup`, and no other file")}
	}
	return nil
}

func (k kitRestore) run(command *cobra.Command, r restore) error {
	options := recovery.Options{Drill: *k.drill, WaitFor: cli.SplitList(*k.waitFor), Force: *r.force, DryRun: *r.dryRun}
	kit, err := snapshotapi.ReadKit(*k.kit)
	if err == nil && k.set.Changed("at") {
		options.At, err = units.ParseTime(*k.at, time.Now())
	}
	if err != nil {
		return cli.UsageError{Err: err}
	}
	named := k.set.Lookup("context").Value.String()
	if _, err := k.master.Find(); err != nil {
		return err
	}
	if named == "" && target.FromUserSettings.Load() {
		return cli.UsageError{Err: errors.New("a restore replaces a cluster, so name that cluster with --context; `troupe context` lists the names")}
	}
	defer remindOfContext(command, named)
	if route := masterhost.RouteOf(command.Flags()); route.Exists() {
		return k.onHost(command, route, kit, options.At, options.DryRun)
	}
	return k.restore(command.Context(), command.OutOrStdout(), r, kit, options)
}

// restore reads the repository on this computer.
func (k kitRestore) restore(ctx context.Context, out io.Writer, r restore, kit *snapshotapi.Kit, options recovery.Options) error {
	target, err := k.awaitTarget(ctx)
	if err != nil {
		return err
	}
	leader, present := target.leader, target.state
	end := cli.ShowActivity(func() string { return "reading the repository" })
	plan, err := recovery.NewPlan(ctx, kit, present, options)
	if end(); err != nil {
		return err
	}
	plan.Obstacles = append(plan.Obstacles, recovery.AbsentServices(ctx, leader, plan.State)...)
	err, r.warnings = plan.Print(out), out
	if !plan.Resumed {
		r.keepRevoked(&plan.State, revocationsAt(ctx, target.endpoints()...), present.Entries, nil)
	}
	if options.Force {
		r.nameLosses(plan.State, present.Entries, nil)
		recovery.WarnOfSetup(out, plan.State.Entries, present.Entries)
	}
	if err != nil || *r.dryRun {
		return err
	}
	if !plan.Resumed {
		r.force = new(true) // The plan has checked that the cluster may be replaced.
		if err := target.check(r, plan.State); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		if !*k.yes {
			if err := terminal.Confirm("Restore this on the cluster at " + leader.Address + "?"); err != nil {
				return err
			}
		}
	}
	plan.RestoreImages(ctx, out, leader)
	if !plan.Resumed {
		if leader, err = target.replace(ctx, out, r, plan.State); err != nil {
			return fmt.Errorf("%w\nRepeat the command with --force", err)
		}
	}
	if err := plan.Finish(ctx, out, leader, k.marathon); err != nil {
		return fmt.Errorf("%w\n%s", err, plan.NextStep())
	}
	return nil
}

// kitTarget is the cluster whose state a kit replaces. masters is set for a built-in quorum, and single otherwise.
type kitTarget struct {
	leader  cli.Endpoint
	state   statestore.Backup
	masters []surveyed
	single  *singleMaster
}

// installationTime is how long the services of a new host may take to start and register.
const installationTime = 15 * time.Second

// awaitTarget reads the state of the cluster. On the host of a single master, it waits for an agent, because the services may just have
// been started.
func (k kitRestore) awaitTarget(ctx context.Context) (kitTarget, error) {
	single := findSingleMaster()
	for began := time.Now(); ; {
		target, err := k.readTarget(ctx, single)
		if single == nil || err == nil && len(agentKeys(target.state.Entries)) > 0 || time.Since(began) > installationTime || !sleep.For(ctx, changeInterval) {
			return target, err
		}
	}
}

func (k kitRestore) readTarget(ctx context.Context, single *singleMaster) (t kitTarget, err error) {
	if t.leader, err = k.master.Leader(ctx, k.way); err != nil {
		return t, err
	}
	switch masters := survey(ctx, []cli.Endpoint{t.leader}); {
	case masters[0].shown != nil || masters[0].missing:
		t.masters = masters
		t.state, err = backupAtMasters(ctx, t.leader.Access, masters)
	case single != nil:
		t.single = single
		t.state, err = single.read(ctx, t.leader)
	default:
		return t, errNoQuorum
	}
	if err != nil {
		return t, fmt.Errorf("read the state of the masters: %w", err)
	}
	return t, nil
}

// check returns an error if the cluster can't get a state.
func (t kitTarget) check(r restore, state statestore.Backup) error {
	if t.single != nil {
		return t.single.check(state)
	}
	return r.checkMasters(t.masters, len(t.masters))
}

// replace gives the cluster a state, and returns its leader.
func (t kitTarget) replace(ctx context.Context, out io.Writer, r restore, state statestore.Backup) (cli.Endpoint, error) {
	if t.single != nil {
		fmt.Fprintln(out, "restarting the services of this host with the saved state")
		return t.leader, t.single.replace(state)
	}
	return r.beginCluster(ctx, out, t.endpoints(), t.masters, state)
}

// endpoints returns all masters.
func (t kitTarget) endpoints() (all []cli.Endpoint) {
	if t.single != nil {
		return []cli.Endpoint{t.leader}
	}
	for _, address := range membersOf(t.masters) {
		all = append(all, cli.Endpoint{Access: t.leader.Access, Address: address})
	}
	return all
}
