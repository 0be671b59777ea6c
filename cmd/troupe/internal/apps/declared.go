package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/images"
)

// Declared changes apps and pods to complete definitions.
type Declared struct {
	rollouts
	images []string        // see WithImages
	files  []string        // see FromFiles
	builds []images.Pushed // see WithBuilds
	// successors are the apps that replace each removed one; see Replacing.
	successors map[string][]string
}

// DefineDeclared defines the flags for the connection to Marathon. Its credentials are in a variable, because
// --credential is for the cluster.
func DefineDeclared(set *flags.Set, cluster *cli.Cluster) Declared {
	service := marathon.DefineAddress(set)
	service.Cluster = cluster
	client := clientOf(service)
	client.force = new(bool)
	return Declared{rollouts: client.awaiting()}
}

// Inside returns a Declared that only uses this client.
func (d Declared) Inside(client *http.Client) Declared {
	d.Address, d.Credential, d.Client = "offline", cli.CredentialFlag{}, client
	return d
}

// FromFiles returns a Declared that tells Marathon which definitions come from the same file. paths has one entry for each definition.
func (d Declared) FromFiles(paths []string) Declared {
	numbers := map[string]string{}
	d.files = nil
	for _, path := range paths {
		numbers[path] = cmp.Or(numbers[path], strconv.Itoa(len(numbers)))
		d.files = append(d.files, numbers[path])
	}
	return d
}

// Replacing returns a Declared whose Begin first removes apps, in the same deployment. The map has the successors of each.
// A Marathon of version 0.2.0 refuses this with calls.CodeUnknownPath.
func (d Declared) Replacing(successors map[string][]string) Declared {
	d.successors = successors
	return d
}

// DefineChanges defines the flags for changes.
func (d *Declared) DefineChanges(set *flags.Set) {
	d.force = set.Bool("force", false, "replace deployments that are in progress, and take jobs from other groups")
	d.detach = set.Bool("detach", false, "don't wait until the changes are complete")
	d.rollback = set.Bool("rollback", false, "if new instances of an app fail, restore its last version that worked")
	d.timeout = set.Duration("timeout", 10*time.Minute, "how long to wait without progress; 0: no limit")
}

func (d Declared) path(path string, force bool, writers []string) string {
	query := url.Values{"writer": writers, "image": d.images}
	for _, former := range slices.Sorted(maps.Keys(d.successors)) {
		for _, successor := range d.successors[former] {
			path = "/v2/moves/replace"
			query.Add("remove", former+":"+successor)
		}
	}
	if d.files != nil {
		query.Set("files", strings.Join(d.files, "."))
	}
	if force {
		query.Set("instances", "force")
	}
	return strings.TrimSuffix(path+"?"+query.Encode(), "?")
}

// plain returns definitions without the fields that describe the state of an app.
func plain(definitions []map[string]any) []map[string]any {
	all := make([]map[string]any, len(definitions))
	for i, definition := range definitions {
		all[i] = maps.Clone(definition)
		maps.DeleteFunc(all[i], isShownOnly)
	}
	return all
}

func isShownOnly(name string, _ any) bool { return IsStatus(name) }

// Change is a deployment in progress.
type Change struct {
	begun    begunDeployment
	rollouts []*rollout
	secrets  changedSecrets
	removed  []string // the apps that it replaces
}

// Begin changes apps and pods in one deployment. force and writers have the same meaning as for Plan.
func (d Declared) Begin(ctx context.Context, out io.Writer, definitions []Definition, force bool, writers []string) (*Change, error) {
	change, bodies := &Change{removed: slices.Collect(maps.Keys(d.successors))}, []map[string]any{}
	for _, one := range definitions {
		body := plain([]map[string]any{one.Fields})[0]
		if one.VersionInfo != nil {
			body["versionInfo"] = one.VersionInfo
		}
		bodies = append(bodies, body)
		r := &rollout{rollouts: d.rollouts, out: out, id: one.ID, pod: one.Pod, wanted: body, seen: map[string]time.Time{}}
		var err error
		if r.before, err = r.read(ctx); err != nil && !cli.IsNotFound(err) {
			return nil, err
		}
		change.rollouts = append(change.rollouts, r)
	}
	if err := change.begin(ctx, d.marathonAddress, d.path("/v2/apply", force, writers), bodies); err != nil {
		return change, err
	}
	for _, r := range change.rollouts {
		r.reportOpened(ctx, out, r.before)
	}
	return change, nil
}

// begin sends the request that starts the deployment of the rollouts. It replaces the deployments that it fixes.
func (c *Change) begin(ctx context.Context, p marathonAddress, path string, body any) (err error) {
	c.begun, err = p.begin(ctx, "POST", path, body)
	if locked, is := errors.AsType[*lockedError](err); is && c.fixes(locked) {
		c.begun, err = p.withForce().begin(ctx, "POST", path, body)
	}
	for _, r := range c.rollouts {
		r.begun = c.begun
	}
	return err
}

// Retry tells a change that something outside the definition of an app has changed, such as the value of a secret. Its earlier
// failures then don't count.
func (c *Change) Retry(ctx context.Context, id string) {
	for _, r := range c.rollouts {
		if r.id == id && r.before.ID != "" && !r.pod {
			r.retryNow(ctx)
		}
	}
}

// fixes reports whether each deployment in the way waits for failing instances of an app or pod in this change, or only affects
// apps that it removes. Marathon continues their other changes in the deployment that replaces them.
func (c *Change) fixes(locked *lockedError) bool {
	for _, id := range locked.ids {
		isObsolete := slices.ContainsFunc(locked.deployments, func(d builtin.Deployment) bool {
			return d.ID == id && len(d.AffectedPods) == 0 && len(d.AffectedApps) == 1 && slices.Contains(c.removed, d.AffectedApps[0])
		})
		if !isObsolete && !slices.ContainsFunc(c.rollouts, func(r *rollout) bool { return r.before.failsIn(id) }) {
			return false
		}
	}
	return true
}

// failsIn reports whether a deployment waits for failing instances of the app.
func (a shownApp) failsIn(deployment string) bool {
	return a.isFailing() && a.has(deployment)
}

// CheckBegin returns the error of Begin for deployments in progress, without changing anything. changed are the IDs of the
// definitions that differ from the existing ones.
func (d Declared) CheckBegin(ctx context.Context, definitions []Definition, changed []string) error {
	return d.checkReplaceable(ctx, changed, definitions)
}

// Await waits until a change is complete, while so many others are awaited. It returns an error if new instances fail.
func (d Declared) Await(ctx context.Context, change *Change, others int) error {
	for _, r := range change.rollouts {
		r.others = others
	}
	r, err := awaitRollouts(ctx, change.rollouts)
	if failed, is := errors.AsType[*rolloutFailure](err); is && *d.rollback && change.secrets.restore != nil && (failed.abort != nil || !failed.over) {
		return cli.NotRunning(errors.Join(change.undoWithSecrets(ctx, r, failed), change.concludePorts(ctx)))
	} else if is && failed.abort != nil {
		return cli.NotRunning(errors.Join(change.concludeAbort(ctx, r, failed), change.concludePorts(ctx)))
	} else if is && failed.over {
		return cli.NotRunning(r.conclude(ctx, failed))
	} else if is {
		if *d.rollback {
			change.planRollback(ctx, r)
		}
		// New apps are deleted first, because they may have taken over volumes to which the others return.
		created := change.concludeOthers(ctx, r, true)
		return cli.NotRunning(errors.Join(r.conclude(ctx, failed), created, change.concludeOthers(ctx, r, false)))
	}
	return err
}

// concludeOthers names the apps whose change is incomplete because another one has failed, and rolls them back if
// requested. They would otherwise keep their old instances with the new definition. created selects the new or the existing apps.
func (c *Change) concludeOthers(ctx context.Context, failed *rollout, created bool) error {
	var all []error
	for _, r := range c.rollouts {
		if r == failed || created != (r.before.ID == "") {
			continue
		}
		app, err := r.read(ctx)
		d, _ := r.deployment(ctx, r.begun.DeploymentID)
		switch abort := app.Rollout.Abort; {
		case created && cli.IsNotFound(err), abort != nil && abort.DeploymentID == r.begun.DeploymentID: // The rollback of another app has undone it.
			all = append(all, fmt.Errorf("%s: not changed, because it is deployed together with %s", r.id, failed.id))
			continue
		case err == nil && r.follows:
			all = append(all, r.restoreComplete(ctx))
			continue
		case err == nil && app.isComplete(d):
			if *r.rollback && !created && app.Labels[ComposeLabel] != "" && app.Version != r.before.Version {
				all = append(all, fmt.Errorf("%s: keeps its new version, because its update is complete", r.id))
			} else if r.app = app; !*r.rollback && app.Labels[ComposeLabel] != "" && failed.takesPortOf(r) {
				all = append(all, fmt.Errorf("%s: has given a published port to %s; to return it: troupe app rollback --force %[1]s", r.id, failed.id))
			}
			continue
		}
		explanation := fmt.Sprintf("%s: not complete, because it is deployed together with %s.", r.id, failed.id)
		if !*r.rollback && d.IsUpdating(r.id) {
			explanation = fmt.Sprintf("%s: its update continues, because it doesn't wait until %s is ready.", r.id, failed.id)
		}
		if err == nil && *r.rollback && !r.pod {
			var restored string
			if restored, err = r.restore(ctx); err == nil {
				explanation += " " + restored
			}
		}
		all = append(all, errors.New(explanation), err)
	}
	return errors.Join(all...)
}

func (r *rollout) isReleaseStep(ctx context.Context) bool {
	found, err := r.versions(ctx, r.id)
	return err == nil && found.isReleaseStep()
}

// restoreComplete restores an app whose change is complete, and returns the message for that. A release step doesn't run.
func (r *rollout) restoreComplete(ctx context.Context) error {
	restored, err := r.restore(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%s: rollback failed: %w", r.id, err)
	case r.isReleaseStep(ctx):
		return errors.New(r.id + ": " + restored + " What its new version has done is not undone.")
	}
	return errors.New(r.id + ": " + restored + " It shares its image or a port with a service that was restored.")
}

// IsForced reports whether the user has set --force.
func (d Declared) IsForced() bool { return *d.force }

// HasFinished reports whether all instances of an app in the change have exited with 0, and are not replaced.
func (c *Change) HasFinished(id string) bool {
	return slices.ContainsFunc(c.rollouts, func(r *rollout) bool { return r.id == id && r.app.TasksFinished >= max(r.app.Instances, 1) })
}

// IsStopped reports whether an app in the change has 0 instances. Somebody may have stopped it since the plan was made.
func (c *Change) IsStopped(id string) bool {
	return slices.ContainsFunc(c.rollouts, func(r *rollout) bool {
		return r.id == id && !r.pod && r.app.ID != "" && r.app.Instances == 0 && !r.app.computed()
	})
}

// IsDetached reports whether the user doesn't want to wait.
func (d Declared) IsDetached() bool { return *d.detach }

// Existing contains the apps, pods and groups of a Marathon.
type Existing struct {
	Services []Definition
	Groups   map[string]map[string]any // their dependencies and enforceRole, by ID
}

// ByID returns the definitions of the apps and pods.
func (e Existing) ByID() map[string]map[string]any {
	all := map[string]map[string]any{}
	for _, service := range e.Services {
		all[service.ID] = service.Fields
	}
	return all
}

// AppliedInstances returns the numbers of instances in the files that were applied last, by ID.
func (e Existing) AppliedInstances() map[string]int {
	all := map[string]int{}
	for _, service := range e.Services {
		if n, err := strconv.Atoi(fmt.Sprint(service.applied)); err == nil {
			all[service.ID] = n
		}
	}
	return all
}

// Existing reads all apps, pods and groups.
func (d Declared) Existing(ctx context.Context) (Existing, error) {
	all, err := d.services(ctx)
	found := Existing{Groups: map[string]map[string]any{}}
	for _, one := range all.all {
		found.Services = append(found.Services, *one)
	}
	for _, group := range all.groups {
		found.Groups[group.ID] = map[string]any{"enforceRole": group.EnforceRole, "dependencies": append([]string{}, group.Dependencies...)}
	}
	return found, err
}

// AddHosts adds the hosts of an app's instances to a map, by the IDs of their agents.
func (d Declared) AddHosts(ctx context.Context, id string, hosts map[string]string) error {
	app, err := d.app(ctx, id)
	for _, task := range app.Tasks {
		hosts[task.SlaveID] = task.Host
	}
	return err
}

// OutdatedDefinition returns the definition of an instance that an update of an app hasn't replaced yet; nil if there is none.
func (d Declared) OutdatedDefinition(ctx context.Context, id string) (definition map[string]any, err error) {
	app, err := d.app(ctx, id)
	for _, task := range app.Tasks {
		if task.Version < app.VersionInfo.LastConfigChangeAt { // Versions are times.
			err = d.Get(ctx, builtin.AppPath(id, "/versions/"+url.PathEscape(task.Version)), &definition)
			break
		}
	}
	return definition, err
}

// SetGroup changes the dependencies or enforceRole of a group. The apps in it don't change.
func (d Declared) SetGroup(ctx context.Context, id string, exists bool, field string, value any) error {
	method := "PUT" // It creates the group if necessary.
	if exists && field == "enforceRole" {
		method = "PATCH"
	}
	_, err := d.begin(ctx, method, "/v2/groups"+id, map[string]any{field: value})
	return err
}

// Remove deletes an app or a pod, and waits until its instances have ended.
func (d Declared) Remove(ctx context.Context, id string, pod bool) error {
	if err := d.change(ctx, "DELETE", (&Definition{ID: id, Pod: pod}).path(), nil); err != nil || !pod {
		return err
	}
	all, err := d.Deployments(ctx)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(all, func(one builtin.Deployment) bool { return slices.Contains(one.AffectedPods, id) }); at >= 0 {
		return d.await(ctx, begunDeployment{DeploymentID: all[at].ID})
	}
	return nil
}
