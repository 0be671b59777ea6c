package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/secret"
	"github.com/troupe-project/troupe/cmd/troupe/internal/snapshot"
	"github.com/troupe-project/troupe/messages/snapshots"
)

const (
	// returnTimeout is how long the masters, the agents and Marathon may each take to continue with the restored state.
	returnTimeout = 2 * time.Minute
	pollInterval  = 250 * time.Millisecond
	// maxConcurrent limits the volumes in progress. The leading master also limits those of each host.
	maxConcurrent = 16
)

// await repeats a function until it succeeds. It gives up at once if the cluster refuses the request.
func await(ctx context.Context, what string, try func() error) error {
	defer cli.ShowActivity(func() string { return "waiting for " + what })()
	for began := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		if cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused || time.Since(began) > returnTimeout || !sleep.For(ctx, pollInterval) {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
}

// Finish does what remains when the masters have the state: it gives them the key and the target, and restores the volumes.
func (p *Plan) Finish(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Declared) error {
	if settings := p.contents.record.Settings; settings.GetSecret() == "" {
		if err := await(ctx, "the leading master", func() error { return secret.ImportKey(ctx, leader, p.kit.DataKey) }); err != nil {
			return err
		}
		if err := await(ctx, "the agents", func() error { return p.checkAgents(ctx, leader) }); err != nil {
			return err
		}
		if _, err := snapshot.Configure(ctx, leader, &snapshots.Setup{Settings: proto.CloneOf(settings), Target: p.kit.Target}); err != nil {
			return err
		}
	}
	if err := errors.Join(p.restoreVolumes(ctx, out, leader, marathon), p.imagesFailed); err != nil {
		return err
	}
	p.printRest(out)
	return nil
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

// stillLost waits until Marathon has the restored state, and returns the volumes to restore whose hosts haven't returned meanwhile.
func (p *Plan) stillLost(ctx context.Context, marathon apps.Declared) (lost []volume, err error) {
	planned := slices.DeleteFunc(slices.Clone(p.volumes), func(v volume) bool { return !v.isRestored() })
	if len(planned) == 0 {
		return nil, nil
	}
	err = await(ctx, "Marathon", func() error {
		listed, err := apps.VolumesOf(ctx, marathon.Service)
		if err != nil {
			return err
		}
		lost = nil
		for _, v := range planned {
			at := slices.IndexFunc(listed, func(other apps.Volume) bool { return other.PersistenceID == v.Id })
			switch {
			case at >= 0 && listed[at].Lost:
				lost = append(lost, v)
			case at >= 0:
			case !v.Used && slices.ContainsFunc(listed, func(other apps.Volume) bool { return other.ID == v.Name }): // An earlier restore has left it.
			default:
				return errors.New("it doesn't have the restored state; it must store its state in the masters, so it can't have --work_dir or --zk")
			}
		}
		return nil
	})
	return lost, err
}

func (p *Plan) restoreVolumes(ctx context.Context, out io.Writer, leader cli.Endpoint, marathon apps.Declared) error {
	lost, err := p.stillLost(ctx, marathon)
	if err != nil || len(lost) == 0 {
		return err
	}
	if _, err := snapshot.Status(ctx, leader); err != nil {
		return err
	}
	type result struct {
		volume
		restored apps.Volume
		err      error
	}
	results, slots := make(chan result), make(chan struct{}, maxConcurrent)
	for _, v := range lost {
		go func() {
			slots <- struct{}{}
			restored, err := apps.RestoreLost(ctx, marathon, v.Name, v.source)
			<-slots
			results <- result{v, restored, err}
		}()
	}
	var done atomic.Int32
	for range lost {
		end := cli.ShowActivity(func() string { return fmt.Sprintf("restoring volumes: %d of %d are done", done.Load(), len(lost)) })
		r := <-results
		end()
		if done.Add(1); r.err != nil {
			err = errors.Join(err, fmt.Errorf("restore %s: %w", cli.Printable(r.Name), r.err))
		} else {
			fmt.Fprintln(out, r.restored)
		}
	}
	return err
}

// printRest prints what the operator has to do.
func (p *Plan) printRest(out io.Writer) {
	for _, v := range p.volumes {
		switch {
		case !v.Lost || v.isRestored():
		case v.awaited:
			fmt.Fprintln(out, cli.Printable(v.Name+" waits for "+v.Host+"; run the command of `sudo troupe invite` there, with --again"))
		default:
			fmt.Fprintln(out, cli.Printable(fmt.Sprintf("warning: %s has no snapshot, so its apps wait; `troupe volume restore %[1]s --empty` starts them without data", v.Name)))
		}
	}
	if p.contents.record.Recovery.Drill {
		fmt.Fprintln(out, "the drill is ready; start apps with `troupe app restart`, and jobs with `troupe job run`")
	} else {
		fmt.Fprintln(out, "the cluster is restored, and its apps are starting; see `troupe app list` and `troupe trouble`")
	}
}
