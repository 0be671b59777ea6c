package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// deleteGroup deletes a group with its apps, pods and jobs, and lists the volumes and secrets that stay. With purge, it deletes those too.
func deleteGroup(command *cobra.Command, p apps.Marathon, id string, purge, yes bool) error {
	ctx, out := command.Context(), outputOf(command, p)
	if id = appid.Absolute(id); id == "/" {
		return cli.UsageError{Err: errors.New("the group / contains all apps; delete its groups one by one")}
	}
	found, err := apps.ReadServices(ctx, p.API)
	if err != nil {
		return err
	}
	exists := slices.ContainsFunc(found.Groups, func(group apps.ServiceGroup) bool { return group.ID == id })
	members := slices.DeleteFunc(found.Definitions, func(one *apps.Definition) bool { return !appid.Inside(one.ID, id) })
	if purge {
		return purgeGroup(command, p, id, members, exists, yes)
	}
	var deletion *apps.Change
	if exists {
		if deletion, err = deleteApps(command, p, id); err != nil {
			return err
		}
	}
	for _, one := range members {
		fmt.Fprintln(out, cli.Printable(one.ID)+": deleted")
	}
	hadJobs := false
	if deletion != nil {
		err = deletion.ReportJobs(ctx, out, jobs.Delete)
	} else {
		hadJobs, err = jobs.Delete.Make(ctx, p.API.Cluster, id, out)
	}
	if err != nil {
		return err
	} else if !exists && !hadJobs {
		return cli.NotFound(fmt.Errorf("the group %s doesn't exist", id))
	}
	if err := printRemains(ctx, p.API, out, id); err != nil { // The deletion itself has succeeded.
		fmt.Fprintf(command.ErrOrStderr(), "warning: volumes or secrets of %s may stay; failed to list them: %v\n", cli.Printable(id), err)
	}
	return nil
}

// deleteApps deletes a group in Marathon, and waits until its instances have stopped. It returns the operation, which also deletes the
// jobs; nil if Marathon takes no steps, like the original one.
func deleteApps(command *cobra.Command, p apps.Marathon, id string) (*apps.Change, error) {
	ctx, deleting := command.Context(), p.Awaiting()
	if !p.TakesSteps(ctx, id) {
		return nil, p.ChangeAndWait(ctx, http.MethodDelete, "/v2/groups"+id, nil)
	}
	deleting.Timeout = new(time.Duration)
	c, err := deleting.Start(ctx, command.ErrOrStderr(), apps.Request{Kind: "delete", Group: id})
	if err != nil {
		return nil, err
	}
	return c, c.Follow(ctx, func(part *pb.Part, err error) error {
		if err != nil {
			return statusOf(part, err)
		}
		return nil
	})
}

// printRemains lists the named volumes and secrets of a group.
func printRemains(ctx context.Context, client marathonapi.Client, out io.Writer, group string) error {
	volumes, volumesErr := client.Volumes(ctx)
	for _, volume := range volumes {
		if appid.Inside(volume.Name, group) {
			fmt.Fprintf(out, "volume %s stays on %s; `troupe volume delete %[1]s` deletes its data\n", cli.Printable(volume.ID), cli.Printable(target.Host(volume.Host)))
		}
	}
	var secretsErr error
	stored := &local.SecretList{}
	if leader, _ := client.Cluster.Leader(ctx); leader != nil {
		secretsErr = leader.Get(ctx, secretstore.Path, stored)
	}
	for _, secret := range stored.Secrets {
		if appid.Inside(appid.Absolute(secret.Name), group) {
			fmt.Fprintf(out, "secret %s stays; `troupe secret delete %[1]s` deletes it\n", cli.Printable(secret.Name))
		}
	}
	return errors.Join(slices.DeleteFunc([]error{volumesErr, secretsErr}, cli.IsNotFound)...) // Mesos and the original Marathon lack some.
}
