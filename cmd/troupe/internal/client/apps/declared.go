package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/consent"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appstate"
)

// Declared changes apps and pods to complete definitions.
type Declared struct {
	Rollouts
	Images []string          // see WithImages
	files  []string          // see FromFiles
	builds []imageapi.Pushed // see WithBuilds
	// Base is the version from which the only definition of a plan or a change was made; empty for files.
	Base string
}

// DefineDeclared defines the flags for the connection to Marathon. Its credentials are in a variable, because
// --credential is for the cluster.
func DefineDeclared(set *flags.Set, cluster *cli.Cluster) Declared {
	service := MarathonService.DefineAddress(set)
	service.Cluster = cluster
	client := ClientOf(service)
	client.Force = new(bool)
	return Declared{Rollouts: client.Awaiting()}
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

// DefineChanges defines the flags for changes.
func (d *Declared) DefineChanges(set *flags.Set) {
	d.Force = set.Bool("force", false, "replace deployments that are in progress, and take jobs from other groups")
	d.Detach = set.Bool("detach", false, "don't wait until the changes are complete")
	d.DefineRollback(set)
	d.Timeout, d.Consent = DefineTimeout(set), consent.Define(set)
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

// Apply starts the operation that changes apps and pods to complete definitions. It sets the kind, the parameters and the definitions of
// request. force and writers have the same meaning as for Plan.
func (d Declared) Apply(ctx context.Context, out io.Writer, request Request, definitions []Definition, force bool, writers []string) (*Change, error) {
	return d.Start(ctx, out, d.declaring(request, definitions, force, writers))
}

func (d Declared) declaring(request Request, definitions []Definition, force bool, writers []string) Request {
	request.Kind, request.Base, request.Parameters = "apply", d.Base, url.Values{"writer": writers, "image": d.Images}
	if force {
		request.Parameters.Set("instances", "force")
	}
	if request.Revision != nil && request.Revision.ExactFiles {
		request.Parameters.Set("exactFiles", "true")
	}
	for _, one := range definitions {
		body := map[string]any{}
		maps.Copy(body, one.Fields)
		maps.DeleteFunc(body, isShownOnly)
		if body["id"] = one.ID; one.VersionInfo != nil {
			body["versionInfo"] = one.VersionInfo
		}
		request.Definitions = append(request.Definitions, body)
	}
	return request
}

// CheckBegin returns the error of Apply for deployments in progress, without changing anything.
func (d Declared) CheckBegin(ctx context.Context, definitions []Definition, force bool, writers []string) error {
	return d.checkUnlocked(ctx, d.declaring(Request{}, definitions, force, writers))
}

// StateOf returns these states, among others.
const finished, stopped = "finished", "stopped"

// StateOf describes an app or a pod of a part that hasn't failed.
func (c *Change) StateOf(ctx context.Context, part *pb.Part, t *pb.Target) string {
	if *c.Detach {
		return "deploying"
	}
	app, err := c.App(ctx, t.Id, marathonapi.EmbedDiagnosis)
	if t.Pod {
		pod, _ := c.Pod(ctx, t.Id, marathonapi.EmbedDiagnosis) // The operation has shown that it runs.
		app.Diagnosis = pod.Diagnosis
	}
	switch {
	case part.State == pb.Part_PAUSED && (app.Reason(appstate.Canary) != nil || app.Diagnosis == nil):
		return DescribeCanaries(app)
	case err != nil:
	case app.Finished >= max(app.GetInstances(), 1) || app.RunsItself():
		return finished
	case app.IsStopped(), app.IsAsleep() && app.State == appstate.Suspended: // Somebody may have stopped it since the plan was made.
		return stopped
	}
	return "running"
}

// PausedBefore returns an app whose canaries wait for their promotion in a part that precedes the given part; empty if there is none.
func (c *Change) PausedBefore(part *pb.Part) string {
	for _, n := range part.After {
		if earlier := c.Op.Parts[n]; earlier.State == pb.Part_PAUSED {
			return earlier.Targets[0].Id
		}
	}
	return ""
}

// IsForced reports whether the user has set --force.
func (d Declared) IsForced() bool { return *d.Force }

// RollsBack reports whether the user has set --rollback.
func (d Declared) RollsBack() bool { return *d.Rollback }

// IsDetached reports whether the user doesn't want to wait.
func (d Declared) IsDetached() bool { return *d.Detach }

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
	all, err := ReadServices(ctx, d.API)
	found := Existing{Groups: map[string]map[string]any{}}
	for _, one := range all.Definitions {
		found.Services = append(found.Services, *one)
	}
	for _, group := range all.Groups {
		found.Groups[group.ID] = map[string]any{"enforceRole": group.EnforceRole, "dependencies": append([]string{}, group.Dependencies...)}
	}
	return found, err
}

// AddHosts adds the hosts of an app's instances to a map, by the IDs of their agents.
func (d Declared) AddHosts(ctx context.Context, id string, hosts map[string]string) error {
	app, err := d.App(ctx, id)
	for _, task := range app.Tasks {
		hosts[task.GetSlaveId()] = task.GetHost()
	}
	return err
}

// OutdatedDefinition returns the definition of an instance that an update of an app hasn't replaced yet; nil if there is none.
func (d Declared) OutdatedDefinition(ctx context.Context, id string) (definition map[string]any, err error) {
	app, err := d.App(ctx, id)
	for _, task := range app.Tasks {
		if task.GetVersion() < app.GetVersionInfo().GetLastConfigChangeAt() { // Versions are times.
			return d.AppVersion(ctx, id, task.GetVersion())
		}
	}
	return nil, err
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
