package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/terminal"
	storedimages "github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// This file deletes a group with its history, jobs, volumes, secrets and images. The command keeps no state: it deletes what the cluster
// lists, so a repetition continues after an interruption. The servers refuse to delete an item that is in use, so jobs come before the items
// that they use. An item counts as deleted only when the cluster no longer lists it.

const (
	// purgeTimeout limits the wait for the tasks of deleted jobs to end, and for agents to delete volumes.
	purgeTimeout  = 20 * time.Second
	purgeInterval = 250 * time.Millisecond
)

// purgeItem is the history of a group, or one of its jobs, volumes, secrets or repositories.
type purgeItem struct {
	kind, name string
	// generation identifies a volume. Its name can't do that, because the name changes when the deletion begins.
	generation string
	// detail follows the title in the list that the user confirms.
	detail string
	// externalUsers are the apps and jobs of other groups that use the item. The purge keeps an item that has any.
	externalUsers []string
	// remove begins the deletion. Its error is reported only if the item stays.
	remove func(context.Context) error
}

func (item purgeItem) title() string { return item.kind + " " + cli.Printable(item.name) }

func (item purgeItem) key() string { return item.kind + " " + cmp.Or(item.generation, item.name) }

// purge lists and deletes the items of a group.
type purge struct {
	marathon marathonapi.Client
	leader   cli.Endpoint
	group    string
	// jobs contains the names of the group's jobs, also after their deletion.
	jobs map[string]bool
}

func (p purge) owns(group string) bool { return group == p.group || appid.Inside(group, p.group) }

// purgeGroup deletes the apps and pods of a group, and then its items. The group can lack apps.
func purgeGroup(command *cobra.Command, p apps.Marathon, id string, members []*apps.Definition, exists, yes bool) error {
	ctx, out := command.Context(), outputOf(command, p)
	leader := preflight.Leader(ctx, p.Service)
	if leader == nil {
		return errors.New("flag --purge: found no leading master, which has the secrets and images; set --master or --context")
	}
	group := purge{marathon: p.API, leader: *leader, group: id, jobs: map[string]bool{}}
	listed, err := group.list(ctx)
	if err != nil {
		return fmt.Errorf("nothing was deleted: %w", err)
	}
	isEmpty := !exists && len(listed) == 0
	if !yes && !isEmpty {
		if err := group.confirm(ctx, command.ErrOrStderr(), members, listed); err != nil {
			return err
		}
	}
	p.Consent.AcceptDeletion(id)
	// A group also looks empty to a user who may not view it. The request makes a script with such credentials fail.
	if !isEmpty || yes {
		if _, err := deleteApps(command, p, id); err != nil && !cli.IsNotFound(err) { // Jobs that stay are among the items.
			return fmt.Errorf("%w\nThe volumes, secrets and images of %s still exist; run the command again to delete them", err, cli.Printable(id))
		}
	}
	for _, one := range members {
		fmt.Fprintln(out, cli.Printable(one.ID)+": deleted")
	}
	if isEmpty {
		fmt.Fprintln(out, cli.Printable(id)+": nothing to delete; it has no apps, jobs, volumes, secrets or images")
	} else if err := group.removeAll(ctx, out, listed); err != nil {
		return err
	}
	group.printSnapshots(ctx, out)
	return nil
}

// printSnapshots names the group's volumes that have snapshots, because their data outlives the purge.
func (p purge) printSnapshots(ctx context.Context, out io.Writer) {
	status, printed := &snapshots.Status{}, map[string]bool{}
	p.leader.Get(ctx, snapshots.Path, status) // The purge itself has succeeded, and Mesos has no snapshots.
	for _, snapshot := range status.Snapshots {
		if appid.Inside(snapshot.Volume, p.group) && !printed[snapshot.Volume] {
			printed[snapshot.Volume] = true
			fmt.Fprintf(out, "the snapshots of %s stay; `troupe snapshot list %[1]s` shows them, and `troupe snapshot delete ID` deletes one\n", cli.Printable(snapshot.Volume))
		}
	}
}

// confirm lists what the purge deletes, and asks the user. Without a terminal, it returns an error.
func (p purge) confirm(ctx context.Context, out io.Writer, members []*apps.Definition, listed []purgeItem) error {
	lines := []string{"This permanently deletes the group " + cli.Printable(p.group) + ":"}
	for _, one := range members {
		volumes, err := apps.OwnVolumes(ctx, p.marathon, one.ID, one.Pod)
		if err != nil {
			return err
		}
		line := map[bool]string{false: "app ", true: "pod "}[one.Pod] + one.ID
		if len(volumes) > 0 {
			line += ", with the data in " + strings.Join(volumes, ", ")
		}
		lines = append(lines, "  "+cli.Printable(line))
	}
	var kept []string
	for _, one := range listed {
		if one.externalUsers == nil {
			lines = append(lines, "  "+one.title()+cli.Printable(one.detail))
		} else {
			kept = append(kept, "It keeps the "+one.title()+": "+one.inUse().Error()+".")
		}
	}
	fmt.Fprintln(out, strings.Join(append(lines, kept...), "\n"))
	if !terminal.IsAttended() {
		return cli.UsageError{Err: errors.New("nothing was deleted; without a terminal, --purge needs --yes")}
	}
	return terminal.Confirm("Continue?")
}

func (item purgeItem) inUse() error {
	return errors.New("other groups need it for " + cli.Printable(strings.Join(slices.Compact(slices.Sorted(slices.Values(item.externalUsers))), ", ")))
}

// removeAll deletes the confirmed items, and returns an error if the group still has any.
func (p purge) removeAll(ctx context.Context, out io.Writer, confirmed []purgeItem) error {
	defer cli.ShowActivity(func() string { return "waiting for the deletion of jobs, volumes, secrets and images" })()
	failures, pending := map[string]error{}, confirmed
	for deadline := time.Now().Add(purgeTimeout); ; {
		listed, err := p.list(ctx)
		if err != nil {
			return fmt.Errorf("%s is only partly deleted; run the command again: %w", cli.Printable(p.group), err)
		}
		pending = slices.DeleteFunc(pending, func(one purgeItem) bool {
			if !one.isIn(listed) {
				fmt.Fprintln(out, one.title()+": deleted")
			}
			return !one.isIn(listed)
		})
		open := slices.DeleteFunc(slices.Clone(listed), func(one purgeItem) bool {
			return !one.isIn(pending) || one.externalUsers != nil || rest.StatusOf(failures[one.key()]) == http.StatusForbidden
		})
		if len(open) == 0 || time.Now().After(deadline) {
			return p.reportRemains(listed, pending, failures)
		}
		for _, one := range open {
			failures[one.key()] = one.remove(ctx)
		}
		if !sleep.For(ctx, purgeInterval) {
			return fmt.Errorf("%s is only partly deleted; run the command again: %w", cli.Printable(p.group), context.Cause(ctx))
		}
	}
}

func (item purgeItem) isIn(all []purgeItem) bool {
	return slices.ContainsFunc(all, func(other purgeItem) bool { return other.key() == item.key() })
}

// reportRemains returns an error that names the remaining items; nil if there are none.
func (p purge) reportRemains(remains, confirmed []purgeItem, failures map[string]error) error {
	if len(remains) == 0 {
		return nil
	}
	lines := []string{cli.Printable(p.group) + " is only partly deleted; run the command again when the reasons below are resolved"}
	for _, one := range remains {
		reason := cmp.Or(failures[one.key()], errors.New("a task still uses it"))
		if one.externalUsers != nil {
			reason = one.inUse()
		} else if !one.isIn(confirmed) {
			reason = errors.New("it was created meanwhile")
		}
		lines = append(lines, one.title()+" stays: "+cli.Printable(reason.Error()))
	}
	return cli.Refused(errors.New(strings.Join(lines, "\n")))
}

// list returns the items in the order of their deletion.
func (p purge) list(ctx context.Context) (all []purgeItem, err error) {
	for _, kind := range []struct {
		name string
		list func(context.Context) ([]purgeItem, error)
	}{{"jobs", p.listJobs}, {"history", p.listHistory}, {"volumes", p.listVolumes}, {"secrets", p.listSecrets}, {"images", p.listImages}} {
		some, err := kind.list(ctx)
		if err != nil && !cli.IsNotFound(err) { // Mesos and the original frameworks lack some kinds.
			return nil, fmt.Errorf("list the %s: %w", kind.name, err)
		}
		all = append(all, some...)
	}
	return all, nil
}

// listHistory returns one item for the stored definitions of all apps and jobs in the group.
func (p purge) listHistory(ctx context.Context) ([]purgeItem, error) {
	remains, err := p.sendToHistories(ctx, http.MethodGet)
	if rest.StatusOf(err) == http.StatusForbidden { // The other lists also omit what the user may not view.
		return nil, nil
	} else if err != nil || !remains {
		return nil, err
	}
	return []purgeItem{{kind: "history of", name: p.group, detail: ", with all earlier definitions", remove: func(ctx context.Context) error {
		_, err := p.sendToHistories(ctx, http.MethodDelete)
		return err
	}}}, nil
}

// sendToHistories sends a request to Marathon and to Chronos, and reports whether either has any definitions afterwards.
func (p purge) sendToHistories(ctx context.Context, method string) (remains bool, err error) {
	group := (&url.URL{Path: p.group}).EscapedPath()
	var history struct{ Apps, Jobs []string }
	for _, send := range []func() ([]byte, error){
		func() ([]byte, error) { return p.marathon.Send(ctx, method, "/v2/history"+group, nil) },
		func() ([]byte, error) {
			return jobs.Service(p.marathon.Cluster).Send(ctx, method, "/v1/scheduler/history"+group, nil)
		},
	} {
		answer, err := send()
		if err == nil {
			err = json.Unmarshal(answer, &history)
		}
		if err != nil && !cli.IsNotFound(err) { // A cluster may have no Chronos.
			return false, err
		}
	}
	return len(history.Apps)+len(history.Jobs) > 0, nil
}

// listJobs lists the group's jobs. A job stays if it is the parent of a job in another group, because Chronos would give the schedule of a
// deleted parent to its children.
func (p purge) listJobs(ctx context.Context) (found []purgeItem, err error) {
	all, err := jobs.InCluster(ctx, p.marathon.Cluster)
	for _, job := range all {
		if !p.owns(job.Group()) {
			continue
		}
		one := purgeItem{kind: "job", name: job.Name, remove: func(ctx context.Context) error {
			_, err := jobs.Service(p.marathon.Cluster).Send(ctx, http.MethodDelete, "/v1/scheduler/job/"+url.PathEscape(job.Name), nil)
			return err
		}}
		for _, other := range all {
			if !p.owns(other.Group()) && slices.Contains(other.Parents, job.Name) {
				one.externalUsers = append(one.externalUsers, other.Name)
			}
		}
		found, p.jobs[job.Name] = append(found, one), true
	}
	return found, err
}

// listVolumes lists each generation of the group's volumes. Earlier generations stay as long as the current generation does.
func (p purge) listVolumes(ctx context.Context) (found []purgeItem, err error) {
	volumes, err := p.marathon.Volumes(ctx)
	for _, volume := range volumes {
		if !appid.Inside(volume.Name, p.group) {
			continue
		}
		one := purgeItem{kind: "volume", name: volume.ID, detail: " on " + cmp.Or(target.Host(volume.Host), "no host") + ", with its data"}
		one.generation = fmt.Sprint(volume.Name, "@", volume.Generation, " ", volume.AgentID)
		current := slices.IndexFunc(volumes, func(other marathonapi.Volume) bool { return other.Name == volume.Name && other.IsCurrent() })
		if current >= 0 {
			for _, id := range volumes[current].Apps {
				if !appid.Inside(id, p.group) {
					one.externalUsers = append(one.externalUsers, id)
				}
			}
		}
		one.remove = func(ctx context.Context) (err error) {
			if current >= 0 && !volume.IsCurrent() {
				return errors.New("it is an earlier generation of " + volume.Name + ", which stays")
			}
			deleting := volume
			if volume.State != "deleting" {
				deleting, err = p.marathon.DeleteVolume(consent.Deleting(ctx, volume.ID), volume.ID)
			}
			return cmp.Or(err, errors.New(cmp.Or(deleting.Problem, "its host hasn't deleted it yet")))
		}
		found = append(found, one)
	}
	return found, err
}

func (p purge) listSecrets(ctx context.Context) (found []purgeItem, err error) {
	list := &local.SecretList{}
	err = p.leader.Get(ctx, secretstore.Path, list)
	for _, secret := range list.Secrets {
		if at := secretstore.Path + "/" + secret.Name; appid.Inside(appid.Absolute(secret.Name), p.group) {
			found = append(found, purgeItem{kind: "secret", name: secret.Name, remove: func(ctx context.Context) error {
				return builtin.WithReasonOnly(p.leader.Exchange(ctx, http.MethodDelete, at, nil, nil), at)
			}})
		}
	}
	return found, err
}

// listImages lists the group's repositories. Deleting a repository also deletes the repositories below it, and the earlier versions of all
// apps that name their images. A user of any of these images in another group therefore keeps the repository.
func (p purge) listImages(ctx context.Context) (found []purgeItem, err error) {
	all, err := imageapi.List(ctx, p.leader)
	repositories := map[string]bool{}
	for _, image := range all.Images {
		if p.owns(storedimages.Group(image.Repository)) {
			repositories[image.Repository] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(repositories)) {
		one := purgeItem{kind: "repository", name: name, detail: ", with all its images"}
		one.remove = func(ctx context.Context) error { return imageapi.DeleteUnused(ctx, p.leader, name) }
		for _, image := range all.Images {
			for _, user := range image.Users {
				isOwn := user.Kind == storedimages.Task || user.Kind == storedimages.Job && p.jobs[user.ID] || appid.Inside(user.ID, p.group)
				if !isOwn && strings.HasPrefix(image.Repository+"/", name+"/") {
					one.externalUsers = append(one.externalUsers, user.ID)
				}
			}
		}
		found = append(found, one)
	}
	return found, err
}
