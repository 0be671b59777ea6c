package app

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/bluegreen"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
)

// blueGreen is a deployment that replaces an app with one of the other color, like zdd of marathon-lb.
type blueGreen struct {
	apps.Marathon
	balancers                         *string
	file                              *string
	initial, linear, most             *uint32
	wait, delay                       *uint
	resume, current, previous, dryRun *bool
	hook                              *string
	out                               io.Writer
}

func newAppBlueGreenCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "deploy-blue-green --file=APP.json --marathon-lb=ADDRESS",
		Short: "Replace an app without downtime, in steps behind a load balancer",
		Long: `Replace an app in a blue-green deployment, like zdd of marathon-lb. The old and the new version run side by side, and the load balancer
sends requests to both. Instances of the new version are started in steps. In each step, the same number of old instances stop receiving
requests, and are killed once their connections are closed.

The app needs the label HAPROXY_DEPLOYMENT_GROUP with the same value in all versions.

Before instances are killed, the program in --pre-kill-hook is run with the old app, the ids of the instances, and the new app as JSON
arguments. If it fails, the deployment stops.

After an interruption, continue with --resume, or
roll back with --complete-prev.`,
		Example: `  troupe app deploy-blue-green --file=web.json --marathon-lb=http://10.0.0.1:9090
  troupe app deploy-blue-green --file=web.json --marathon-lb=http://10.0.0.1:9090 --complete-prev`,
		Args: cli.NoArguments,
	}
	set := flags.On(command.Flags())
	d := &blueGreen{Marathon: apps.DefineMarathon(set)}
	set.Bool("force", false, "")
	set.Lookup("force").Hidden = true // There is no prompt to skip.
	d.balancers = set.Text("marathon-lb", "", "HAProxy URL, http://host:9090; comma-separated for several, or a name that resolves to all of them")
	d.file = set.FlagSet.StringP("file", "j", "", "file with the app definition in Marathon's JSON; -: standard input")
	set.Alias("json", "file")
	d.initial = set.Uint32("initial-instances", 1, "initial number of instances of the new version")
	d.linear = set.Uint32("linear-increase", 0, "number of instances to add per step; 0: half of those already started")
	d.most = set.Uint32("new-instances", 0, "replace only this many instances, and keep both versions; 0: all")
	d.wait = set.Seconds("max-wait", 300, "time until instances are killed even if they have connections; a number means seconds")
	d.delay = set.Seconds("step-delay", 5, "delay between steps; a number means seconds")
	d.resume = set.Bool("resume", false, "continue an interrupted deployment")
	d.current = set.Bool("complete-cur", false, "finish an interrupted deployment: keep only the new version")
	d.previous = set.Bool("complete-prev", false, "roll back an interrupted deployment: keep only the old version")
	d.Force = d.previous // A rollback must not wait for instances that never start.
	d.dryRun = set.Bool("dry-run", false, "print the new app definition without deploying it")
	d.hook = set.Text("pre-kill-hook", "", "program to run before instances are killed")
	command.RunE = func(command *cobra.Command, _ []string) error {
		d.out = command.OutOrStdout()
		return d.run(command)
	}
	return command
}

// run starts a deployment, or finds the interrupted one, and runs its steps.
func (d *blueGreen) run(command *cobra.Command) error {
	ctx := command.Context()
	if *d.file == "" {
		return cli.UsageError{Err: errors.New("flag --file is required: the app definition in JSON")}
	}
	definition, err := cli.ReadDefinition(*d.file, command.InOrStdin(), "app")
	if err != nil {
		return err
	}
	app, err := newColouredApp(definition)
	if err != nil {
		return err
	}
	if *d.balancers == "" && !*d.dryRun {
		return cli.UsageError{Err: errors.New("flag --marathon-lb is required: the URL of HAProxy, such as http://10.0.0.1:9090")}
	}
	there, err := d.group(ctx, app.group)
	if err != nil {
		return err
	}
	continues := *d.resume || *d.current || *d.previous
	switch {
	case len(there) > 2:
		return fmt.Errorf("deployment group %s has %d apps, but at most two are supported; delete the others", app.group, len(there))
	case len(there) == 2 && !continues:
		return fmt.Errorf("%s is already being replaced by %s; continue with --resume, or roll back with --complete-prev", there[0].ID, there[1].ID)
	case len(there) < 2 && continues:
		return fmt.Errorf("no interrupted deployment of group %s", app.group)
	case len(there) < 2:
		if err := d.begin(ctx, app, there); err != nil || len(there) == 0 || *d.dryRun {
			return err
		}
	}
	return d.swap(ctx, app.group)
}

// group returns the apps of a deployment group, the oldest first.
func (d *blueGreen) group(ctx context.Context, name string) ([]bluegreen.App, error) {
	var found struct{ Apps []bluegreen.App }
	if err := d.Get(ctx, "/v2/apps?embed=apps.tasks&embed=apps.deployments&label="+bluegreen.DeploymentGroup, &found); err != nil {
		return nil, err
	}
	apps := slices.DeleteFunc(found.Apps, func(app bluegreen.App) bool { return app.Labels[bluegreen.DeploymentGroup] != name })
	slices.SortFunc(apps, func(a, b bluegreen.App) int {
		return strings.Compare(a.Labels[bluegreen.DeploymentStart], b.Labels[bluegreen.DeploymentStart])
	})
	return apps, nil
}

// begin starts the new app in addition to the old one, if there is one.
func (d *blueGreen) begin(ctx context.Context, app *colouredApp, there []bluegreen.App) error {
	if len(there) == 0 {
		if plain, err := d.App(ctx, app.id()); err == nil {
			return fmt.Errorf("%s runs without the label %s, which the load balancer needs; add the label first", plain.GetId(), bluegreen.DeploymentGroup)
		}
		app.first()
	} else {
		app.replace(&there[0], int(*d.initial), int(*d.most))
	}
	if *d.dryRun {
		return app.print(d.out)
	}
	fmt.Fprintf(d.out, "starting %s with %v instances\n", app.id(), app.definition["instances"])
	return d.ChangeAndWait(ctx, "PUT", builtin.AppPath(app.id(), ""), app.definition)
}

// swap runs all remaining steps. Each of them begins with the current state.
func (d *blueGreen) swap(ctx context.Context, group string) error {
	var waitsFor atomic.Pointer[string]
	waitsFor.Store(new("reading the current state"))
	endProgress := cli.ShowActivity(func() string { return *waitsFor.Load() })
	defer func() { endProgress() }()
	began, isBegun := time.Now(), false
	for {
		apps, err := d.group(ctx, group)
		if err != nil {
			return err
		}
		if len(apps) < 2 {
			return nil // The other app was deleted in the meantime.
		}
		swap := d.swapOf(apps)
		next := bluegreen.Action{}
		if statistics, err := d.statistics(ctx); err == nil {
			next, isBegun = swap.Next(statistics, time.Since(began) > time.Duration(*d.wait)*time.Second), true
		} else if next.Wait = err.Error(); !isBegun {
			return err
		}
		pause := 200 * time.Millisecond
		if next.Wait != "" {
			waitsFor.Store(&next.Wait)
		} else {
			endProgress()
			if isDone, err := d.take(ctx, &swap, next); err != nil || isDone {
				return err
			}
			endProgress = cli.ShowActivity(func() string { return *waitsFor.Load() })
			began, pause = time.Now(), time.Duration(*d.delay)*time.Second
		}
		if !sleep.For(ctx, pause) {
			return fmt.Errorf("deployment stopped; continue with --resume, or roll back with --complete-prev: %w", context.Cause(ctx))
		}
	}
}

// swapOf returns which app replaces which, and the final number of instances.
func (d *blueGreen) swapOf(apps []bluegreen.App) bluegreen.Swap {
	swap := bluegreen.Swap{Outgoing: apps[0], Incoming: apps[1], Linear: int(*d.linear)}
	if *d.previous {
		swap.Incoming, swap.Outgoing, swap.Back = apps[0], apps[1], true
	}
	swap.Goal = swap.Target()
	if n := number(apps[1].Labels[bluegreen.DeploymentNew]); n > 0 && !*d.current && !*d.previous {
		swap.Goal = n
	}
	return swap
}

// take runs one step, and reports whether it was the last.
func (d *blueGreen) take(ctx context.Context, swap *bluegreen.Swap, next bluegreen.Action) (isDone bool, err error) {
	switch {
	case next.Scale != "":
		fmt.Fprintf(d.out, "scaling %s to %d instances\n", next.Scale, next.Instances)
		return false, d.ChangeAndWait(ctx, "PATCH", builtin.AppPath(next.Scale, ""), map[string]any{"instances": next.Instances})
	case next.Kill != nil:
		if err := d.runHook(ctx, swap, next.Kill); err != nil {
			return false, err
		}
		fmt.Fprintf(d.out, "killing %d of %d instances of %s\n", len(next.Kill), swap.Outgoing.Instances, swap.Outgoing.ID)
		return false, d.ChangeAndWait(ctx, "POST", "/v2/tasks/delete?scale=true", map[string]any{"ids": next.Kill})
	case next.Delete != "":
		fmt.Fprintf(d.out, "deleting %s\n", next.Delete)
		if err := d.ChangeAndWait(ctx, "DELETE", builtin.AppPath(next.Delete, ""), nil); err != nil {
			return false, err
		}
		if swap.Incoming.Instances == swap.Goal {
			return true, nil
		}
		fmt.Fprintf(d.out, "scaling %s to %d instances\n", swap.Incoming.ID, swap.Goal)
		return true, d.ChangeAndWait(ctx, "PATCH", builtin.AppPath(swap.Incoming.ID, ""), map[string]any{"instances": swap.Goal})
	}
	return true, nil
}

func (d *blueGreen) runHook(ctx context.Context, swap *bluegreen.Swap, ids []string) error {
	if *d.hook == "" {
		return nil
	}
	outgoing, err := d.App(ctx, swap.Outgoing.ID)
	if err != nil {
		return err
	}
	incoming, err := d.App(ctx, swap.Incoming.ID)
	if err != nil {
		return err
	}
	hook := exec.CommandContext(ctx, *d.hook, encoded(outgoing.Fields()), encoded(ids), encoded(incoming.Fields()))
	hook.Stdout, hook.Stderr = d.out, d.out
	if err := hook.Run(); err != nil {
		return fmt.Errorf("flag --pre-kill-hook: %w; deployment stopped, continue with --resume", err)
	}
	return nil
}

// statistics queries each load balancer. One that doesn't respond may still send requests to an instance, so this is an
// error.
func (d *blueGreen) statistics(ctx context.Context) ([]bluegreen.Statistics, error) {
	var all []bluegreen.Statistics
	for _, item := range cli.SplitList(*d.balancers) {
		addresses, err := everyAddress(ctx, item)
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			service := cli.Service{Flag: "marathon-lb", Address: address}
			answer, err := service.Send(ctx, "GET", bluegreen.StatisticsPath, nil)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", service.Name(), err)
			}
			one, err := bluegreen.ReadStatistics(service.Name(), bytes.NewReader(answer))
			if err != nil {
				return nil, err
			}
			// If this fails, the load balancer is unavailable and doesn't reload.
			if pids, err := service.Send(ctx, "GET", bluegreen.PIDsPath, nil); err == nil {
				one.IsReloading = len(strings.Fields(string(pids))) > 2
			}
			all = append(all, one)
		}
	}
	return all, nil
}

// everyAddress returns the addresses of all load balancers with the same name.
func everyAddress(ctx context.Context, text string) (all []string, err error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	address, err := url.Parse(text)
	if err != nil {
		return nil, cli.UsageError{Err: fmt.Errorf("flag --marathon-lb: %w", err)}
	}
	hosts, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", address.Hostname())
	if err != nil || address.Scheme == "https" { // the certificate is for the name
		return []string{text}, nil // If the name is unknown, the request returns the error.
	}
	for _, host := range hosts {
		one := *address
		one.Host = net.JoinHostPort(host.Unmap().String(), cmp.Or(address.Port(), "80"))
		all = append(all, one.String())
	}
	return all, nil
}
