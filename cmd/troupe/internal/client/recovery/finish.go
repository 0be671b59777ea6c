package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/messages/snapshots"
)

const (
	// returnTimeout is how long the masters, the agents and Marathon may each take to continue with the restored state.
	returnTimeout = 2 * time.Minute
	pollInterval  = 250 * time.Millisecond
	// reportTimeout is how long Marathon may list a volume as unavailable because it lacks the report of its agent.
	reportTimeout = 15 * time.Second
	// maxConcurrent limits the volumes in progress. The leading master also limits those of each host.
	maxConcurrent = 16
)

// await repeats a function until it succeeds. It gives up at once if the cluster refuses the request.
func await(ctx context.Context, what string, try func() error) error {
	var activity atomic.Pointer[string]
	activity.Store(new("waiting for " + what))
	defer cli.ShowActivity(func() string { return *activity.Load() })()
	for began := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		if time.Since(began) > reportTimeout {
			activity.Store(new("waiting for " + what + ": " + cli.Printable(err.Error())))
		}
		if cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused || time.Since(began) > returnTimeout || !sleep.For(ctx, pollInterval) {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
}

// Finish does what remains when the masters have the state: it gives them the key and the target, and restores the volumes.
func (p *Plan) Finish(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Declared) error {
	if settings := p.contents.record.Settings; settings.GetSecret() == "" {
		if err := await(ctx, "the leading master", func() error { return secretapi.ImportKey(ctx, leader, p.kit.DataKey) }); err != nil {
			return err
		}
		if err := await(ctx, "the agents", func() error { return p.checkAgents(ctx, leader) }); err != nil {
			return err
		}
		if err := storeTarget(ctx, leader, &snapshots.Setup{Settings: proto.CloneOf(settings), Target: p.kit.Target}); err != nil {
			return err
		}
	}
	if err := errors.Join(p.restoreVolumes(ctx, out, leader, marathon), p.checkKept(ctx, marathon), p.checkOutdated(), p.imagesFailed); err != nil {
		return err
	}
	p.printRest(out)
	return nil
}

// storeTarget stores the target of snapshots, and retries while the masters are unavailable. They have just restarted with the restored
// state, and the new leader refuses the setup until it knows the versions of the other masters.
func storeTarget(ctx context.Context, leader cli.Endpoint, setup *snapshots.Setup) error {
	for began := time.Now(); ; {
		_, err := snapshotapi.Configure(ctx, leader, setup)
		if cli.StatusOf(cli.ForScripts(err)) != cli.StatusUnreachable || time.Since(began) > returnTimeout || !sleep.For(ctx, pollInterval) {
			return err
		}
	}
}

// checkAgents returns an error while the leading master waits for agents. Those that it has given up on get no volumes.
func (p *Plan) checkAgents(ctx context.Context, leader cli.Endpoint) error {
	var agents struct {
		Registered []struct{ Hostname string } `json:"slaves"`
		Recovered  []struct{ Hostname string } `json:"recovered_slaves"`
	}
	switch err := leader.Get(ctx, "/master/slaves", &agents); {
	case err != nil:
		return err
	case len(agents.Recovered) > 0:
		return errors.New(cli.Printable(agents.Recovered[0].Hostname) + " hasn't registered again; see `troupe agents`")
	case len(agents.Registered) == 0:
		return errors.New("none has registered again; see `troupe agents`")
	}
	return nil
}

// stillLost waits until Marathon has the restored state, and returns the volumes to restore. A lost volume that Marathon has
// found on an agent, even as a later generation, is treated like one that was never lost: it is rolled back, or keeps its files.
func (p *Plan) stillLost(ctx context.Context, marathon apps.Declared) (lost []volume, err error) {
	if !slices.ContainsFunc(p.volumes, volume.isRestored) {
		return nil, nil
	}
	deadline := time.Now().Add(returnTimeout * 3 / 4) // A volume whose files are missing never becomes available.
	err = await(ctx, "Marathon", func() error {
		listed, err := marathonapi.Of(marathon.Service).Volumes(ctx)
		if err != nil {
			return err
		}
		lost = nil
		for i := range p.volumes {
			v := &p.volumes[i]
			at := slices.IndexFunc(listed, func(other marathonapi.Volume) bool { return other.PersistenceID == v.Id })
			if v.Lost && v.Used && v.isReplaceable() && (at >= 0 && !listed[at].Lost || at < 0 && v.hasSuccessor(listed)) {
				v.Lost, v.rolledBack = false, p.rollsBack
			}
		}
		p.chooseMembers()
		for i := range p.volumes {
			v := &p.volumes[i]
			at := slices.IndexFunc(listed, func(other marathonapi.Volume) bool { return other.PersistenceID == v.Id })
			switch {
			case !v.isRestored():
			case v.rolledBack: // Marathon must first find the generations that are later than the state.
				isReady := func(other marathonapi.Volume) bool { return other.ID == v.Name && (other.Available || v.deleted) }
				if !slices.ContainsFunc(listed, isReady) && time.Now().Before(deadline) {
					return errors.New(cli.Printable(v.Name) + " is not available")
				}
				lost = append(lost, *v)
			case at >= 0 && listed[at].Lost:
				lost = append(lost, *v)
			case at >= 0:
			case !v.Used && slices.ContainsFunc(listed, func(other marathonapi.Volume) bool { return other.ID == v.Name }): // An earlier restore has left it.
			default:
				return errors.New("it doesn't have the restored state; it can't have --zk, or --work_dir if the masters have a quorum")
			}
		}
		return nil
	})
	return lost, err
}

// hasSuccessor reports whether a later generation of the volume has become the current one. Marathon then no longer lists the lost
// generation.
func (v volume) hasSuccessor(listed []marathonapi.Volume) bool {
	return slices.ContainsFunc(listed, func(other marathonapi.Volume) bool {
		return other.ID == v.Name && int(other.Generation) > int(v.Generation)
	})
}

func (p *Plan) restoreVolumes(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Declared) error {
	lost, err := p.stillLost(ctx, marathon)
	if err != nil || len(lost) == 0 {
		return err
	}
	if _, err := snapshotapi.Status(ctx, leader); err != nil {
		return err
	}
	p.restoring = true
	type result struct {
		set      []volume
		restored []marathonapi.Volume
		err      error
	}
	sets := switchedTogether(lost)
	results, slots := make(chan result), make(chan struct{}, maxConcurrent)
	waits := make([]atomic.Pointer[string], len(sets))
	for i, set := range sets {
		go func() {
			var restores []volumes.Restore
			for _, v := range set {
				restores = append(restores, volumes.Restore{Name: v.Name, Snapshot: v.source, Settings: marathonapi.VolumeSettings{WholeSet: v.set != ""}})
			}
			slots <- struct{}{}
			restored, err := volumes.RestoreLost(ctx, marathonapi.Of(marathon.Service), restores, func(problem string) { waits[i].Store(&problem) })
			<-slots
			results <- result{set, restored, err}
		}()
	}
	var done atomic.Int32
	activity := func() string {
		line := fmt.Sprintf("restoring volumes: %d of %d are done", done.Load(), len(lost))
		for i := range waits {
			if problem := waits[i].Load(); problem != nil && *problem != "" {
				return line + "; " + cli.Printable(*problem)
			}
		}
		return line
	}
	for range sets {
		end := cli.ShowActivity(activity)
		r := <-results
		end()
		if done.Add(int32(len(r.set))); r.err == nil {
			for _, restored := range r.restored {
				fmt.Fprintln(out, restored)
			}
			continue
		}
		if slices.ContainsFunc(r.set, func(v volume) bool { return v.rolledBack }) {
			r.err = fmt.Errorf("%w\nRepeat this with %s", r.err, cli.Printable(r.set[0].restoreCommand()))
		}
		err = errors.Join(err, fmt.Errorf("restore %s: %w", cli.Printable(r.set[0].Name), r.err))
	}
	return err
}

// switchedTogether groups the companions whose snapshots have the same moment, so that no app starts on only some of them.
func switchedTogether(volumes []volume) (sets [][]volume) {
	for _, v := range volumes {
		if at := slices.IndexFunc(sets, func(set []volume) bool {
			return slices.Contains(v.companions, set[0].Name) && restoreplan.SameMoment(v.source, set[0].source)
		}); at >= 0 {
			sets[at] = append(sets[at], v)
		} else {
			sets = append(sets, []volume{v})
		}
	}
	return sets
}

// checkKept returns an error if a volume that should keep its present files doesn't have them. It isn't restored unasked, because
// its disk may only be unmounted, and have later data than the snapshot.
func (p *Plan) checkKept(ctx context.Context, marathon apps.Declared) error {
	kept := slices.DeleteFunc(slices.Clone(p.volumes), func(v volume) bool { return v.isRestored() || v.emptied || v.Lost || !v.Used })
	if len(kept) == 0 {
		return nil
	}
	var missing error
	var deadline time.Time
	err := await(ctx, "the present volumes", func() error {
		listed, err := marathonapi.Of(marathon.Service).Volumes(ctx)
		if err != nil {
			return err
		}
		missing, deadline = nil, cmp.Or(deadline, time.Now().Add(reportTimeout))
		for _, v := range kept {
			if !slices.ContainsFunc(listed, func(other marathonapi.Volume) bool {
				return other.ID == v.Name && other.Available && other.State == "ready"
			}) {
				missing = errors.Join(missing, v.unavailable())
			}
		}
		if time.Now().Before(deadline) {
			return missing
		}
		return nil
	})
	return cmp.Or(err, missing)
}

func (v volume) unavailable() error {
	text := "the present files of " + v.Name + " are not available, so its apps wait; `troupe volume list` shows the reason"
	if v.source != nil {
		text += ". If they are lost, run " + v.restoreCommand()
	}
	return errors.New(cli.Printable(text))
}

func (v volume) restoreCommand() string {
	command := "troupe volume restore " + v.Name + " --snapshot=" + v.source.Id
	if slices.ContainsFunc(v.companions, func(name string) bool { return !slices.Contains(v.source.Together, name) }) {
		command += " --alone"
	} else if len(v.companions) > 0 {
		command += " --together"
	}
	if v.set != "" {
		command += " --whole_set"
	}
	return "`" + command + "`"
}

// printRest prints what the operator has to do.
func (p *Plan) printRest(out io.Writer) {
	result := "the cluster is restored"
	for _, v := range p.volumes {
		switch {
		case v.isRestored(), v.emptied, !v.Lost && !v.Used && v.source == nil:
		case v.hasSurvivor:
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: %s is not restored, because another member of %s has later data; "+
				"`troupe volume restore %[1]s --empty` lets it join that one", v.Name, v.set)))
		case !v.Lost:
			result = "the state of the cluster is restored"
			advice := "it has no snapshot up to that time"
			if v.source != nil {
				advice = v.restoreCommand() + " restores its snapshot, which lacks what its apps have written since"
			}
			fmt.Fprintln(out, cli.Printable("note: "+v.Name+" keeps its present files; "+advice))
		case v.awaited:
			fmt.Fprintln(out, cli.Printable(v.Name+" waits for "+v.Host+"; run the command of `sudo troupe invite` there, with --again"))
		default:
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: %s has no snapshot, so its apps wait; `troupe volume restore %[1]s --empty` starts them without data", v.Name)))
		}
	}
	Warn(out, p.Obstacles)
	switch {
	case p.finished:
		fmt.Fprintln(out, "nothing is left to do, so no state or volume was restored;", beginAgain)
	case p.contents.record.Recovery.Drill:
		fmt.Fprintln(out, "the drill is ready; start apps with `troupe app restart`, and jobs with `troupe job run`")
	case p.Resumed: // Its state may have changed since.
		fmt.Fprintln(out, "the earlier restore is complete; see `troupe app list` and `troupe trouble`")
	default:
		fmt.Fprintln(out, result+", and its apps are starting; see `troupe app list` and `troupe trouble`")
	}
}
