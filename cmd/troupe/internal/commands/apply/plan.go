package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/roleapi"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Actions of changes.
const (
	create = "create"
	modify = "change"
	scale  = "scale"
	remove = "remove"
	keep   = "keep" // The file has another number of instances, or doesn't contain it.
)

// change is the effect of the files on an app, a pod or a job.
type change struct {
	Kind   string            `json:"kind"`
	ID     string            `json:"id"`
	Action string            `json:"action"`
	Fields []diff.Difference `json:"changes"`
	// Restarts is the number of instances that are replaced.
	Restarts int `json:"restarts"`
	// Note explains the change; it can be empty.
	Note string `json:"note,omitempty"`
	// Volumes are the persistent volumes that a removal deletes.
	Volumes []string `json:"deletedVolumes,omitempty"`
	// Warnings are the effects on data that need attention. Consequences are those that the user must accept.
	Warnings     []string                   `json:"warnings,omitempty"`
	Consequences []*consequence.Consequence `json:"consequences,omitempty"`

	// first means that an app is removed before the other changes, because another app takes over its volume, port or domain. A job is
	// removed first if it becomes an app, unless a revision defers that.
	first bool
	// writers are the other apps in the files that write to the volumes that this app gets. For a job, they are the apps whose
	// removal it waits for.
	writers []string
	// images are those that the registry has for the tags of this app, as NAME@DIGEST.
	images []string
	// empty are the volumes that this app gets without data.
	empty []string

	// secrets are those whose values this app may not have accepted yet.
	secrets []string
	// newValue means that a secret gets another value.
	newValue bool
	// revisions compares that value with those of uncommitted revisions.
	revisions *local.SecretRevisions

	// replaces means that a change of its definition or image leaves none of the app's instances running.
	replaces bool
	// unfinished means that an earlier change to this definition is incomplete. apply waits for it.
	unfinished bool
	// unchecked means that the registry couldn't be asked for a new image, and the change launches no task that would pull it.
	unchecked bool
	// hidden means that the user may not see the values of the existing variables, which may therefore differ.
	hidden bool

	definition  definition
	after       map[string]any
	versionInfo map[string]any
	version     string         // of an app or a pod that is removed; see comparedVersion
	before      map[string]any // of a job; nil if it is created
}

func (c *change) prependNote(note string) { c.Note = strings.TrimSuffix(note+"; "+c.Note, "; ") }

// planner compares definitions with a cluster.
type planner struct {
	marathon apps.Declared
	chronos  jobs.Chronos
	leader   func(context.Context) (cli.Endpoint, error)
	// force means that the numbers of instances in the files count even if the apps were scaled since.
	force bool
	// pull means that the registries are asked for all tags.
	pull bool
	// unpinned means that Marathon refuses digests.
	unpinned bool
	// plannedBuilds are the builds that a plan has left out.
	plannedBuilds []change
	// tags are those of the builds that have been pushed.
	tags []pendingTag
	// withoutCluster means that definitions are only checked.
	withoutCluster bool
	// secrets are those of the definitions that are being compared.
	secrets diff.Secrets
	// project is nil without a Compose file.
	project *composeProject
	// facts is nil, except while a project is compared with a cluster.
	facts *facts
	// outline is that of the project or of a saved plan. Without it, the changes form no revision.
	outline *outline
}

// plan returns all changes, in the order in which they are made.
func (p planner) plan(ctx context.Context, found definitions, prune bool) ([]change, error) {
	volumes, volumesErr := p.planVolumes(ctx)
	changes, err := p.compare(ctx, found, prune, volumes)
	if err = errors.Join(volumesErr, err); err == nil && p.project.adoptSecretVariables(changes) {
		changes, err = p.compare(ctx, found, prune, volumes)
	}
	if err != nil {
		return nil, err
	}
	p.project.warnOfPlainVariables(changes)
	p.project.warnOfDroppedFiles(changes)
	return changes, nil
}

// compare is one pass of plan. volumes are the changes of the project's volumes.
func (p planner) compare(ctx context.Context, found definitions, prune bool, volumes []change) ([]change, error) {
	p.secrets = found.secrets
	of := func(kinds ...string) (some []definition) {
		for _, one := range found.all {
			if slices.Contains(kinds, one.kind) {
				some = append(some, one)
			}
		}
		return some
	}
	var existing apps.Existing
	var err error
	switch {
	case len(found.groups) == 0 && of(group) == nil:
	case of(group, app, pod) != nil && p.facts != nil:
		existing, err = p.facts.existing()
	case of(group, app, pod) != nil:
		existing, err = builtin.AfterStart(ctx, p.marathon.Existing)
	default:
		if existing, err = p.marathon.Existing(ctx); cli.IsNotFound(err) { // A cluster can have Chronos without Marathon.
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	unlisted := p.unlistedServices(found, existing, prune)
	groups := func(_ context.Context, all []definition) ([]change, error) { return planGroups(existing, all), nil }
	services := func(ctx context.Context, all []definition) ([]change, error) {
		return p.planServices(ctx, all, unlisted, existing)
	}
	all, err := p.planSecrets(ctx)
	all = append(all, volumes...)
	wrong := []error{err, p.describeSecrets(ctx, all)}
	for _, part := range []struct {
		plan  func(context.Context, []definition) ([]change, error)
		kinds []string
	}{{p.planAccess, []string{groupAccess}}, {p.planRoles, []string{quota, weight, reservation}}, {groups, []string{group}}, {services, []string{app, pod}}, {p.planJobs, []string{job}}} {
		if some := of(part.kinds...); some != nil {
			changes, err := part.plan(ctx, some)
			all, wrong = append(all, changes...), append(wrong, err)
		}
	}
	if of(app, pod) == nil && unlisted != nil {
		_, _, err := p.planApps(ctx, p.marathon, nil, unlisted, existing)
		wrong = append(wrong, err)
	}
	wrong = append(wrong, p.checkSecrets(ctx, of(app, pod, job), found.provided))
	if err := errors.Join(wrong...); err != nil {
		return nil, err
	}
	warnOfJobWriters(all, of(app), existing.ByID(), unlisted)
	unlisted, err = p.completeUnlisted(ctx, found, unlisted, prune)
	return append(all, unlisted...), err
}

// planRoles compares quotas, weights and reservations.
func (p planner) planRoles(ctx context.Context, all []definition) ([]change, error) {
	settings, err := p.settings(ctx)
	if err != nil {
		return nil, err
	}
	var changes []change
	var wrong []error
	for _, one := range all {
		setting, err := settingOf(settings, one)
		if err != nil {
			wrong = append(wrong, one.source.Errorf(one.node, "%s %s: %w", one.kind, one.id, err))
			continue
		}
		if c, differs := compared(one, setting.Before, setting.After); differs {
			changes = append(changes, c)
		}
	}
	return changes, errors.Join(wrong...)
}

func (p planner) settings(ctx context.Context) (*roleapi.Settings, error) {
	if p.withoutCluster {
		return &roleapi.Settings{}, nil
	}
	leader, err := p.leader(ctx)
	if err != nil {
		return nil, err
	}
	return roleapi.ReadSettings(ctx, leader)
}

func settingOf(settings *roleapi.Settings, one definition) (roleapi.Setting, error) {
	text := func(name string) string { return fmt.Sprint(one.fields[name]) }
	switch one.kind {
	case quota:
		return settings.Quota(one.id, one.fields)
	case weight:
		return settings.Weight(one.id, text("weight"))
	}
	at := strings.LastIndexByte(one.id, '@')
	return settings.Reservation(one.id[:at], one.id[at+1:], text("resources"))
}

// compared returns the change from one definition to another; before is nil if it is created.
func compared(one definition, before, after map[string]any) (c change, differs bool) {
	c = change{Kind: one.kind, ID: one.id, Action: modify, Fields: diff.Differences(before, after), definition: one}
	if before == nil {
		c.Action = create
	}
	return c, len(c.Fields) > 0
}

// planGroups compares the settings of groups that the files contain.
func planGroups(existing apps.Existing, all []definition) (changes []change) {
	for _, one := range all {
		settings, exists := existing.Groups[one.id]
		before, after := map[string]any(nil), map[string]any{}
		if exists {
			before = map[string]any{}
		}
		for name, value := range one.fields {
			if name == "dependencies" {
				value = dependenciesOf(one)
			}
			after[name] = value
			if exists {
				before[name] = settings[name]
			}
		}
		if c, differs := compared(one, before, after); differs {
			changes = append(changes, c)
		}
	}
	return changes
}

// dependenciesOf returns the absolute IDs on which a group depends.
func dependenciesOf(group definition) []string {
	all := []string{}
	given, _ := group.fields["dependencies"].([]any)
	for _, name := range given {
		all = append(all, appid.ResolveDependency(group.id, fmt.Sprint(name)))
	}
	return all
}

// planServices compares apps and pods, and describes the unlisted ones.
func (p planner) planServices(ctx context.Context, services []definition, unlisted []change, existing apps.Existing) ([]change, error) {
	images, imageNotes, err := p.lookUpImages(ctx, services)
	if err != nil {
		return nil, err
	}
	images = append(images, p.project.chosenImages(services)...)
	var files []string
	for _, one := range services {
		files = append(files, one.source.Path)
	}
	planned, invalid, err := p.planApps(ctx, p.marathon.WithImages(images).FromFiles(files), services, unlisted, existing)
	if !p.unpinned && rest.CodeOf(err) == calls.CodeUnpinned {
		p.unpinned = true
		return p.planServices(ctx, services, unlisted, existing)
	} else if err != nil {
		return nil, err
	}
	if removeImageChecks(services, invalid) {
		return p.planServices(ctx, services, unlisted, existing)
	}
	var wrong []error
	for _, mistake := range invalid {
		one := services[min(mistake.Index, len(services)-1)]
		field := strings.ReplaceAll(strings.Trim(mistake.Path, "/"), "/", ".")
		if field != "" {
			field += ": "
		}
		wrong = append(wrong, fmt.Errorf("%s: %s %s: %s%s", one.source.Place(document.Find(one.node, mistake.Path)), one.kind, one.id, field, cli.Printable(p.secrets.MaskValues(mistake.Message))))
	}
	if len(wrong) > 0 {
		return nil, errors.Join(wrong...)
	}
	if p.project.adoptDockerRules(services, planned) {
		return p.planServices(ctx, services, unlisted, existing)
	}
	if err := checkStopped(services, planned); err != nil {
		return nil, err
	}
	var changes []change
	writers := writersByVolume(services)
	for i, service := range planned {
		one := services[i]
		c := change{Kind: one.kind, ID: one.id, definition: one, after: service.After, versionInfo: service.VersionInfo}
		c.images = apps.ImagesFor(apps.Definition{Fields: one.fields}, images)
		instances, asked := document.Instances(service.After), document.Instances(one.fields)
		hasNumberInFile := asked >= 0 && p.marathon.Base == ""
		if service.Before != nil && hasNumberInFile && asked != instances && !apps.HasComputedInstances(service.After) {
			c.Note = fmt.Sprintf("keeps %d instances, because it was scaled; --instances=file sets the %d of the file", instances, asked)
			if apps.IsStopped(service.After) {
				c.Note += ", and `troupe app start " + one.id + "` starts it"
			}
		}
		c.unchecked = imageNotes[i] != "" && service.Before != nil && c.images == nil && (!service.Restart || sharesImage(one, services)) && instances != 0
		c.noteHidden(service.Before)
		switch {
		case service.Before == nil:
			c.Action = create
			if c.Note = count(instances, "instance"); service.After["everyAgent"] == true {
				c.Note = "one instance on every agent"
			} else if service.After["members"] != nil && instances > 0 {
				c.Note = count(instances, "member")
			}
			if one.checkRemoved {
				c.Note += "; the HEALTHCHECK of the image is ignored, because this cluster doesn't support it yet"
			}
		case service.Same:
			c.Action, c.unfinished = keep, service.Unfinished && one.kind == app
			if c.unfinished {
				c.prependNote("an earlier change is incomplete, or an instance has failed recently")
			}
			if c.Note == "" && imageNotes[i] == "" {
				continue
			}
		default:
			c.Fields = p.secrets.Differences(service.Before, service.After)
			c.Action = modify
			isReconfigured := slices.ContainsFunc(c.Fields, func(d diff.Difference) bool { return !isScaling(d.Path) })
			c.replaces = (service.Restart || instances == 0) && (isReconfigured || len(service.NewImages) > 0)
			if service.Restart {
				c.Restarts = service.Replaced
				if len(c.Fields) == 0 && len(service.NewImages) == 0 {
					c.prependNote("completes an interrupted update")
				}
			} else if !isReconfigured {
				c.Action = scale
			}
		}
		if p.project != nil {
			if c.secrets = p.project.NewSecrets[one.id]; c.secrets != nil {
				c.prependNote("gets the new value of the secret " + strings.Join(c.secrets, " and "))
			} else if service.Unfinished {
				c.secrets = one.secretNames()
			}
		}
		notes := slices.Concat([]string{c.Note, describeImages(service.NewImages), imageNotes[i]}, apps.Gates(service, one.id),
			apps.Obstacles(service), p.describeVolumes(&c, service))
		c.Note, c.writers = strings.Join(slices.DeleteFunc(notes, func(note string) bool { return note == "" }), "; "), writers.joinedBy(one, service.Before)
		changes = append(changes, c)
	}
	return changes, nil
}

// removeImageChecks removes the checks of images that the conversion of a Compose file has added, if Marathon refuses them
// because the cluster isn't upgraded yet. It reports whether it removed any.
func removeImageChecks(services []definition, invalid []apps.Invalid) (removed bool) {
	for _, mistake := range invalid {
		one := &services[min(mistake.Index, len(services)-1)]
		checks, _ := one.fields["healthChecks"].([]any)
		if one.fromCompose && mistake.Path == "/healthChecks(0)/protocol" && len(checks) > 0 {
			delete(one.fields, "healthChecks")
			removed, one.checkRemoved = true, true
		}
	}
	return removed
}

func isScaling(path string) bool {
	return path == "instances" || path == "members" || path == "scaling.instances"
}

func fieldsOf(all []definition) []map[string]any {
	fields := make([]map[string]any, len(all))
	for i, one := range all {
		fields[i] = one.fields
	}
	return fields
}

func (p planner) planJobs(ctx context.Context, scheduled []definition) ([]change, error) {
	scheduled = parentsFirst(scheduled)
	planned, invalid, err := p.chronos.Plan(ctx, fieldsOf(scheduled))
	if err != nil {
		return nil, err
	}
	var wrong []error
	for _, mistake := range invalid {
		wrong = append(wrong, fmt.Errorf("%s: %s", scheduled[min(mistake.Index, len(scheduled)-1)].place(), cli.Printable(p.secrets.MaskValues(mistake.Message))))
	}
	if len(wrong) > 0 {
		return nil, errors.Join(wrong...)
	}
	var changes []change
	for i, one := range planned {
		c := change{Kind: job, ID: scheduled[i].id, Action: create, definition: scheduled[i], before: one.Before}
		if one.Before != nil {
			c.Action = modify
			if c.Fields = p.secrets.Differences(one.Before, one.After); c.Fields == nil {
				c.Action = keep
			}
		}
		c.addJobVolumeEffects(one.Before, one.After)
		if one.Next != 0 && c.isOne() {
			c.Note = "runs next at " + time.UnixMilli(one.Next).Format(time.DateTime)
		}
		image, _ := field(one.After, "container", "image").(string)
		if network, _ := field(one.After, "container", "network").(string); c.isOne() && jobs.WithholdsImage(jobs.GroupOf(one.After), image, network) {
			c.Note = strings.TrimPrefix(c.Note+"; uses the network of its host, so the deployers of its group can't push its image; the network troupe avoids that", "; ")
		}
		if former := c.formerGroup(); former != "" {
			c.Note = "takes it from the group " + former + ", which requires --force"
		}
		if c.noteHidden(one.Before); !c.isOne() && !c.hidden {
			continue
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// parentsFirst sorts jobs so that each one comes after its parents.
func parentsFirst(all []definition) []definition {
	byName := map[string]definition{}
	for _, one := range all {
		byName[one.id] = one
	}
	var sorted []definition
	seen := map[string]bool{}
	var add func(one definition)
	add = func(one definition) {
		if seen[one.id] {
			return
		}
		seen[one.id] = true
		parents, _ := one.fields["parents"].([]any)
		for _, parent := range parents {
			if name, _ := parent.(string); byName[name].fields != nil {
				add(byName[name])
			}
		}
		sorted = append(sorted, one)
	}
	for _, one := range all {
		add(one)
	}
	return sorted
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
