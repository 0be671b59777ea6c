package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/service"
)

// deleteGroup deletes a group with its apps and pods, and lists the volumes, jobs and secrets that stay. With purge, it deletes those too.
func deleteGroup(command *cobra.Command, p apps.Marathon, id string, purge, yes bool) error {
	ctx, out := command.Context(), command.OutOrStdout()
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
	} else if !exists {
		return cli.NotFound(fmt.Errorf("the group %s doesn't exist", id))
	}
	if err := p.ChangeAndWait(ctx, "DELETE", "/v2/groups"+id, nil); err != nil || *p.Quiet {
		return err
	}
	for _, one := range members {
		fmt.Fprintln(out, cli.Printable(one.ID)+": deleted")
	}
	if err := printRemains(ctx, p.API, out, id); err != nil { // The deletion itself has succeeded.
		fmt.Fprintf(command.ErrOrStderr(), "warning: volumes, jobs or secrets of %s may stay; failed to list them: %v\n", cli.Printable(id), err)
	}
	return nil
}

// printRemains lists the named volumes, jobs and secrets of a group.
func printRemains(ctx context.Context, client marathonapi.Client, out io.Writer, group string) error {
	volumes, volumesErr := client.Volumes(ctx)
	for _, volume := range volumes {
		if appid.Inside(volume.Name, group) {
			fmt.Fprintf(out, "volume %s stays on %s; `troupe volume delete %[1]s` deletes its data\n", cli.Printable(volume.ID), cli.Printable(target.Host(volume.Host)))
		}
	}
	jobs, jobsErr := jobsOf(ctx, client.Cluster)
	for _, job := range jobs {
		if job.isIn(group) {
			fmt.Fprintf(out, "job %s stays and keeps its schedule; `troupe job delete %[1]s` deletes it\n", cli.Printable(job.Name))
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
	return errors.Join(slices.DeleteFunc([]error{volumesErr, jobsErr, secretsErr}, cli.IsNotFound)...) // Mesos and the original Marathon lack some.
}

// listedJob contains the fields of a job that relate it to a group.
type listedJob struct {
	Name                 string
	Disabled             bool
	Parents              []string
	EnvironmentVariables []*chronos.Variable
}

func (j listedJob) group() string {
	return (&chronos.Job{EnvironmentVariables: j.EnvironmentVariables}).Group()
}

func (j listedJob) isIn(group string) bool {
	return j.group() == group || appid.Inside(j.group(), group)
}

// jobsOf returns the jobs of the cluster's Chronos. A cluster without Chronos has none. A stopped Chronos is an error, because its jobs are
// unknown.
func jobsOf(ctx context.Context, cluster *cli.Cluster) (jobs []listedJob, err error) {
	leader, _ := cluster.Leader(ctx)
	if leader == nil {
		return nil, nil
	}
	answer, err := chronosOf(cluster).Send(ctx, "GET", "/v1/scheduler/jobs", nil)
	if err == nil {
		err = json.Unmarshal(answer, &jobs)
		return jobs, err
	} else if !cli.IsNotFound(err) {
		return nil, err
	}
	listed, err := leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS)
	for _, framework := range listed.GetGetFrameworks().GetFrameworks() {
		if service.ClaimedKind(framework.GetFrameworkInfo()) == service.Chronos {
			return nil, errors.New("the cluster's Chronos is not running; see `troupe trouble`")
		}
	}
	return nil, err
}

func chronosOf(cluster *cli.Cluster) cli.Service {
	found := builtin.Chronos
	found.Cluster, found.Credential = cluster, cli.CredentialIn("CHRONOS_CREDENTIAL")
	return found
}
