package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// This file contains the commands that restart, stop and start an app, or all apps and jobs of a group.

// outputOf returns the writer for the results of a change.
func outputOf(command *cobra.Command, way apps.Marathon) io.Writer {
	if *way.Quiet {
		return io.Discard
	}
	return command.OutOrStdout()
}

// changeOnlyJobs handles an error of apps.ReadMembers, because a group without apps can have jobs.
func changeOnlyJobs(command *cobra.Command, way apps.Marathon, change jobs.GroupChange, id string, isGroup bool, appsErr error) error {
	if !isGroup || !cli.IsNotFound(appsErr) {
		return appsErr
	}
	if hasJobs, err := change.Make(command.Context(), way.API.Cluster, appid.Absolute(id), outputOf(command, way)); hasJobs {
		return err
	}
	return appsErr
}

// newStackCommand returns a command for an app, or with --group for all apps of a group.
func newStackCommand(name, short string,
	run func(command *cobra.Command, way apps.Marathon, id string, isGroup bool) error) *cobra.Command {
	command := &cobra.Command{Use: name + " ID", Short: short, Args: cli.Arguments(1, 1, "an app id")}
	way := apps.DefineMarathonChange(flags.On(command.Flags()))
	command.ValidArgsFunction = way.Complete
	isGroup := defineGroup(command, name+" all apps of the group with this ID")
	command.RunE = func(command *cobra.Command, args []string) error {
		if *isGroup && strings.Trim(args[0], ". ") == "" { // often an unset variable
			return cli.UsageError{Err: fmt.Errorf("%q is not the ID of a group; the group of all apps is /", args[0])}
		}
		defer watchInterruptions(command, way)()
		return run(command, way, args[0], *isGroup)
	}
	return command
}

func newAppRestartCommand() *cobra.Command {
	var pull, together bool
	command := newStackCommand("restart", "Replace all instances of an app", func(command *cobra.Command, way apps.Marathon, id string, isGroup bool) error {
		if pull && together {
			return cli.UsageError{Err: errors.New("--pull can't be used with --together")}
		} else if pull {
			return pullAndRestart(command, way, id, isGroup)
		}
		members, err := apps.ReadMembers(command.Context(), way.API, id, isGroup)
		if err != nil {
			return err
		}
		if err := confirmRestart(command, way, members, isGroup); err != nil {
			return err
		}
		request := requestFor("restart", id, isGroup)
		request.Together = together
		if err := addPushedImages(command, way, &request, members); err != nil {
			return err
		}
		err = launchApps(command, way, request)
		if _, isLocked := errors.AsType[*apps.LockedError](err); isLocked && isGroup {
			return fmt.Errorf("no app was restarted: %w", err)
		}
		return err
	})
	command.Flags().BoolVar(&pull, "pull", false, "ask the registry for the tag of the image, and restart only if the image has changed")
	command.Flags().BoolVar(&together, "together", false, "stop all members of an app before any of them starts again")
	return command
}

// addPushedImages makes a restart deploy the images that were pushed under the tags of its apps.
func addPushedImages(command *cobra.Command, p apps.Marathon, request *apps.Request, members []marathonapi.App) error {
	ctx := command.Context()
	var outdated []string
	for _, app := range members {
		image := app.GetContainer().GetDocker().GetImage()
		if !images.IsPushed(image) || app.GetInstances() == 0 || request.Group != "" && isInactiveTool(app) {
			continue
		}
		if image, err := newPush(ctx, p.API, app.GetId()); err != nil {
			fmt.Fprintf(command.ErrOrStderr(), "warning: the app keeps its image: %v\n", err)
		} else if image != "" {
			noteNewPush(command, app.GetId(), image)
			outdated = append(outdated, app.GetId())
		}
	}
	if outdated == nil {
		return nil
	}
	all, err := pulledApps(ctx, p.API, cmp.Or(request.Group, members[0].GetId()), request.Group != "")
	if err != nil {
		return err
	}
	for i := range all {
		all[i].requested = slices.Contains(outdated, all[i].ID)
	}
	pull, err := pullRequest(command, p, all, request.Group != "")
	request.Definitions, request.Parameters = pull.Definitions, pull.Parameters
	return err
}

// launchApps carries out a start or a restart.
func launchApps(command *cobra.Command, p apps.Marathon, request apps.Request) error {
	c, err := p.Awaiting().Start(command.Context(), command.ErrOrStderr(), request)
	if err != nil {
		return err
	}
	err = followLaunch(command, p, c, request.Kind)
	return errors.Join(err, c.ReportJobs(command.Context(), outputOf(command, p), jobs.Resume))
}

// followLaunch waits for the operation of a start or a restart, and prints the states of its apps.
func followLaunch(command *cobra.Command, p apps.Marathon, c *apps.Change, kind string) error {
	for _, id := range c.Notes(pb.Note_INACTIVE) {
		fmt.Fprintf(c.Out, "note: %s stays finished, because none of its profiles is in COMPOSE_PROFILES; to run it: troupe app start %[1]s\n", cli.Printable(id))
	}
	for _, id := range c.Notes(pb.Note_STOPPED) {
		if kind == "restart" {
			fmt.Fprintf(c.Out, "note: %s has no instances to restart; to start it: troupe app start %[1]s\n", cli.Printable(id))
		} else if err := reportState(command, p, id); err != nil {
			return err
		}
	}
	if err := followAndReport(command, c); err != nil {
		return err
	}
	for _, part := range c.Op.Parts {
		if t := part.Targets[0]; t.Change == nil && t.Goal == pb.Target_DEPLOYED { // It wasn't stopped, but didn't run.
			app, err := p.App(command.Context(), t.Id, marathonapi.EmbedRollout)
			hasNoTasks := app.GetInstances() > 0 && app.Running+app.Finished == 0
			if err == nil && hasNoTasks && !app.Rollout.IsAtGate() {
				return cli.ForScripts(cli.NotRunning(fmt.Errorf("%s has no running instance; to see the reason: troupe why %[1]s", cli.Printable(t.Id))))
			}
		}
	}
	return nil
}

// confirmRestart calls confirmEffects for an app, or for the apps of a group that have instances.
func confirmRestart(command *cobra.Command, p apps.Marathon, members []marathonapi.App, isGroup bool) error {
	for _, app := range members {
		if isGroup && (app.GetInstances() == 0 || isInactiveTool(app)) {
			continue
		}
		refreshed := refreshedImages(command.Context(), p, app)
		if err := confirmEffects(command, apps.Rollouts{Marathon: p}, map[string]any{"id": app.GetId()}, refreshed...); err != nil {
			return err
		}
	}
	return nil
}

func newAppStopCommand() *cobra.Command {
	var message string
	command := newStackCommand("stop", "Scale an app to 0 instances; its volumes stay", func(command *cobra.Command, way apps.Marathon, id string, isGroup bool) error {
		members, err := apps.ReadMembers(command.Context(), way.API, id, isGroup)
		if err != nil {
			return changeOnlyJobs(command, way, jobs.Pause, id, isGroup, err)
		}
		stopping := way.Awaiting()
		stopping.Timeout = new(time.Duration)
		request := requestFor("stop", id, isGroup)
		request.Message = message
		c, err := stopping.Start(command.Context(), command.ErrOrStderr(), request)
		if err == nil {
			err = errors.Join(followStop(command, c, members, isGroup), c.ReportJobs(command.Context(), outputOf(command, way), jobs.Pause))
		}
		if _, isLocked := errors.AsType[*apps.LockedError](err); isLocked && isGroup {
			return fmt.Errorf("no app was stopped: %w", err)
		} else if rest.StatusOf(err) == http.StatusConflict {
			return cli.ForScripts(cli.Refused(err))
		}
		return err
	})
	command.Flags().StringVar(&message, "message", "", "text of a maintenance page, which visitors get with status 503 until the app runs again")
	return command
}

// followStop waits for the operation that stops apps, and prints their states. members are the apps at the start of the command.
func followStop(command *cobra.Command, c *apps.Change, members []marathonapi.App, isGroup bool) error {
	return c.Follow(command.Context(), func(part *pb.Part, err error) error {
		if err != nil {
			return statusOf(part, err)
		}
		for _, d := range part.Aborts {
			fmt.Fprintf(c.Out, "aborted the deployment of %s %s\n", cli.Printable(strings.Join(d.Apps, ", ")), abortedGates[d.Gate])
		}
		at := slices.IndexFunc(members, func(app marathonapi.App) bool { return apps.TargetOf(part, app.GetId()).GetBefore() != nil })
		if at < 0 {
			return nil
		}
		return reportStop(command, c, part.Targets[0], members[at], isGroup)
	})
}

// abortedGates describes the stage at which a deployment was aborted.
var abortedGates = map[pb.GatedDeployment_Gate]string{
	pb.GatedDeployment_CANARIES:        "before the promotion of its canaries",
	pb.GatedDeployment_RELEASE:         "before its release",
	pb.GatedDeployment_RUNNING_RELEASE: "and its release, which may have done part of its work",
}

// reportStop prints the state of a stopped app, or returns why it may still run. before is the app at the start of the command.
func reportStop(command *cobra.Command, c *apps.Change, t *pb.Target, before marathonapi.App, isGroup bool) error {
	id := cli.Printable(t.Id)
	if slices.Contains(c.Notes(pb.Note_COMPUTED), t.Id) {
		return fmt.Errorf("%s is not stopped, because everyAgent or autoscale sets its number of instances; change its definition, or delete it", id)
	}
	app, err := c.App(command.Context(), t.Id)
	if err != nil && !cli.IsNotFound(err) {
		return err
	}
	if unreachable := cmp.Or(app.UnreachableHost(), abandonedHost(command.Context(), c.API, before)); unreachable != "" {
		return cli.ForScripts(cli.NotRunning(fmt.Errorf("%s may still run, because %s; it is killed when the host returns", id, cli.Printable(unreachable))))
	}
	if isGroup && before.GetInstances() == 0 && !slices.ContainsFunc(before.Tasks, (*pb.Task).IsLive) {
		return nil
	}
	return reportState(command, c.Marathon, t.Id)
}

// abandonedHost is like App.UnreachableHost for an app that has been stopped since before was read. Marathon no longer lists the tasks that
// it has given up, so their agents are looked up in the cluster.
func abandonedHost(ctx context.Context, client marathonapi.Client, before marathonapi.App) string {
	if !slices.ContainsFunc(before.Tasks, (*pb.Task).IsLive) {
		return before.UnreachableHost()
	}
	agents := preflight.ListAgents(ctx, client.Service)
	for _, task := range before.Tasks {
		if task.GetVersion() != "" && agents.Lacks(task.GetSlaveId()) { // Without a version, only its volumes exist.
			return "an instance is on the unreachable host " + target.Host(task.GetHost())
		}
	}
	return ""
}

func newAppStartCommand() *cobra.Command {
	return newStackCommand("start", "Start a stopped or finished app with its last number of instances", func(command *cobra.Command, way apps.Marathon, id string, isGroup bool) error {
		if _, err := apps.ReadMembers(command.Context(), way.API, id, isGroup); err != nil {
			return changeOnlyJobs(command, way, jobs.Resume, id, isGroup, err)
		}
		return launchApps(command, way, requestFor("start", id, isGroup))
	})
}
