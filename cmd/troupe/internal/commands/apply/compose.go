package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file connects the translation of Compose files with the flags and the cluster.

// composeProject is a translated project, with the state that planning adds to it.
type composeProject struct {
	*compose.Project
	// services contains a definition for each app and job. The definitions share their maps with Project, so a change affects both. apps is
	// the beginning of services, without the jobs.
	services, apps []definition
	// positions contains the index of each of the services, by kind and ID.
	positions map[[2]string]int
	// lookups caches the responses of the registries, by the ID of the app. The plan therefore deploys the same images whose volumes the
	// translation has read.
	lookups map[string]imageLookup
	// newVolumes are the volumes to create, by name.
	newVolumes map[string]compose.NewVolume
	// rejected are the secrets whose stored values have never worked.
	rejected []string
	// formerFiles is the result of droppedFiles.
	formerFiles []string
}

func newComposeProject(translated *compose.Project) *composeProject {
	project := &composeProject{Project: translated, lookups: map[string]imageLookup{}, newVolumes: map[string]compose.NewVolume{}}
	project.positions = map[[2]string]int{}
	add := func(kind, id string, one compose.App) {
		project.positions[[2]string{kind, id}] = len(project.services)
		project.services = append(project.services, definition{kind: kind, id: id, fields: one.Fields, source: one.Source, node: one.Node,
			fromCompose: true, buildEnvironment: one.BuildEnvironment, buildNames: one.BuildNames, unbuilt: one.Unbuilt})
	}
	for _, one := range translated.Apps {
		add(app, one.ID, one)
	}
	for _, one := range translated.Jobs {
		add(job, compose.JobName(one.ID), one)
	}
	project.apps = project.services[:len(translated.Apps)]
	return project
}

// isInactive reports whether an app is a service of the project whose profiles are not active. c can be nil.
func (c *composeProject) isInactive(id string) bool {
	return c != nil && slices.Contains(c.Inactive, id)
}

// hasJob reports whether the service with this ID has a schedule. c can be nil.
func (c *composeProject) hasJob(id string) bool {
	return c != nil && slices.ContainsFunc(c.Jobs, func(one compose.App) bool { return one.ID == id })
}

// hasApp reports whether the service with this ID is active, and has no schedule. c can be nil.
func (c *composeProject) hasApp(id string) bool {
	return c != nil && slices.ContainsFunc(c.Apps, func(one compose.App) bool { return one.ID == id })
}

// describeSharedNames returns an addition to the note for an app that isn't in the project. c can be nil.
func (c *composeProject) describeSharedNames(id string) string {
	if c == nil {
		return ""
	}
	return c.DescribeSharedNames(id)
}

// adoptDockerRules gives the current rules for resources to the services whose change in the file leaves none of their instances running.
// It reports whether the plan is outdated. c can be nil.
func (c *composeProject) adoptDockerRules(services []definition, planned []apps.PlannedService) (changed bool) {
	for i, service := range planned {
		if c == nil || service.Same || !service.Restart && document.Instances(service.After) != 0 {
			continue
		}
		if service.Before == nil || slices.ContainsFunc(diff.Differences(service.Before, service.After),
			func(d diff.Difference) bool { return !isScaling(d.Path) }) {
			changed = c.AdoptDockerRules(services[i].id) || changed
		}
	}
	return changed
}

// composeFlags configure the conversion of a Compose file.
type composeFlags struct {
	group      *string
	volumeSize *int // in MB
	skip       *bool
	envFiles   *[]string
}

func defineCompose(set *flags.Set) composeFlags {
	defer set.Section("Compose files")()
	f := composeFlags{volumeSize: new(int)}
	f.group = set.Text("group", "", "group for the apps of a Compose file (default: the name of its project)")
	set.TextFunc("volume-size", "", "size of each new named volume, in MB or with a unit (default: no limit)", func(text string) error {
		size, err := cli.ParseMegabytes(text)
		*f.volumeSize = int(size)
		return err
	})
	f.envFiles = set.FlagSet.StringArray("env-file", nil, "file with the variables of a Compose file, instead of .env; can be repeated")
	f.skip = set.Bool("skip", false, "leave out settings of a Compose file that have no equivalent, instead of reporting an error")
	return f
}

// options returns the options that plan, apply and import have in common.
func (f composeFlags) options() compose.Options {
	return compose.Options{Group: *f.group, VolumeSize: *f.volumeSize, Skip: *f.skip, EnvFiles: *f.envFiles, Environ: os.Environ()}
}

// printProjectNotes prints the notes and warnings that a project has collected since the last call.
func printProjectNotes(out io.Writer, project *compose.Project) {
	for _, note := range project.Notes {
		fmt.Fprintln(out, "note: "+cli.Printable(note))
	}
	for _, warning := range project.Warnings {
		fmt.Fprintln(out, "warning: "+cli.Printable(warning))
	}
	project.Notes, project.Warnings = nil, nil
}

// convertCompose converts the Compose files among the sources, or the one of --compose, and returns the other sources.
func (c *common) convertCompose(command *cobra.Command, paths []string, sources []document.Source) (others []document.Source, converted *composeProject, err error) {
	var documents []document.Source
	for _, one := range sources {
		switch {
		case !compose.IsCompose(one):
			others = append(others, one)
		case *c.composeFile != "" || !slices.ContainsFunc(paths, func(path string) bool { return document.NameOf(path) == one.Path }):
			return nil, nil, one.Errorf(one.Node, "this is a Compose file; name the files of one project themselves, as in `troupe apply %s`", compose.MainFileOf(one.Path))
		default:
			documents = append(documents, one)
		}
	}
	if *c.composeFile != "" {
		documents, err = compose.ReadFiles([]string{*c.composeFile}, command.InOrStdin())
	}
	if err != nil || documents == nil {
		return others, nil, err
	}
	ctx, log := command.Context(), command.ErrOrStderr()
	translated, formerFiles, err := c.translate(ctx, documents)
	if printProjectNotes(log, translated); err != nil {
		return nil, nil, err
	}
	converted = newComposeProject(translated)
	if converted.formerFiles = formerFiles; c.withoutCluster {
		return others, converted, nil
	}
	// Images are built first, because an app gets a volume for each VOLUME of its image.
	if err := c.builder.resolve(ctx, &c.planner, log, converted.services); err != nil {
		return nil, nil, err
	}
	if len(c.tags) > 0 { // The builds have taken time, and have pushed images.
		c.facts = c.requestFacts(ctx, translated.Group)
	}
	c.project, c.plannedBuilds = converted, c.builder.planned
	defer printProjectNotes(log, translated)
	if err := c.adaptProject(ctx); err != nil {
		return nil, nil, err
	}
	return others, converted, c.pushContents(ctx, log)
}

// translate converts the documents of a project. It returns the project even after an error, so that the caller can print its notes.
// formerFiles is the result of droppedFiles.
func (c *common) translate(ctx context.Context, documents []document.Source) (_ *compose.Project, formerFiles []string, _ error) {
	options := c.compose.options()
	options.ByFlag, options.BuildAll, options.Pull, options.Content = *c.composeFile != "", c.builder.always, c.pull, c.content
	project, err := compose.Load(ctx, documents, options)
	if err != nil {
		return project, nil, err
	}
	if !c.withoutCluster {
		c.facts = c.requestFacts(ctx, project.Group)
	}
	existing, unavailable := c.existingFor(ctx)
	if unavailable == nil && !c.withoutCluster && project.HasJobs() {
		existing.Jobs, unavailable = builtin.AfterStart(ctx, c.existingJobs)
	}
	if unavailable == nil && !c.withoutCluster {
		unavailable = c.addImageSources(ctx, project, &existing)
	}
	if unavailable == nil && !c.withoutCluster && project.HasConfidentialVariables() {
		existing.SecretObstacle = c.secretObstacle(ctx)
	}
	if err := cmp.Or(project.Translate(existing), unavailable); err != nil { // Mistakes in the files come first.
		return project, nil, err
	}
	formerFiles, err = c.droppedFiles(ctx, project, existing)
	return project, formerFiles, err
}

// existingJobs returns the definitions of all jobs, by name.
func (p planner) existingJobs(ctx context.Context) (map[string]object, error) {
	all, err := p.chronos.Definitions(ctx)
	byName := map[string]object{}
	for _, one := range all {
		byName[fmt.Sprint(one["name"])] = one
	}
	return byName, err
}

// existingFor returns what the cluster has for the project.
func (p planner) existingFor(ctx context.Context) (found compose.Existing, err error) {
	if p.withoutCluster {
		return found, nil
	}
	existing, err := p.facts.existing()
	if err != nil {
		return found, err
	}
	found.Apps, found.AppliedInstances = existing.ByID(), existing.AppliedInstances()
	found.ConfiguredAt = map[string]string{}
	for _, service := range existing.Services {
		found.ConfiguredAt[service.ID] = service.ConfiguredAt
	}
	found.Confined = p.facts.isConfined()
	if found.Volumes, err = (composeCluster{planner: p}).Volumes(ctx); err != nil && !cli.IsNotFound(err) { // A Marathon can lack named volumes.
		return found, err
	}
	images, err := p.facts.projectImages()
	found.Images, found.Builds = images.Images, images.Built
	return found, err
}

func (p planner) adaptProject(ctx context.Context) error {
	agents, err := p.facts.agents()
	if err != nil {
		return cli.Refused(err)
	}
	var pending []string
	for _, planned := range p.plannedBuilds {
		pending = append(pending, planned.ID)
	}
	err = p.project.Adapt(ctx, composeCluster{p, agents}, compose.Agents{Hosts: agents.Hosts(), GPUs: agents.GPUs()}, pending)
	if errors.Is(err, compose.ErrNoGPUs) {
		err = fmt.Errorf("%w. %s", err, reason.EnableGPUs)
	}
	return withRefusalStatus(err)
}

// withRefusalStatus gives a refusal of the translation its exit status.
func withRefusalStatus(err error) error {
	if errors.As(err, new(compose.Refusal)) {
		return cli.Refused(err)
	}
	return err
}

// composeCluster implements compose.Cluster for the planner's project. Only the lookups of images and ports need the agents.
type composeCluster struct {
	planner planner
	agents  preflight.Agents
}

func (c composeCluster) Volumes(ctx context.Context) (found []compose.Volume, err error) {
	read := func() ([]marathonapi.Volume, error) { return c.planner.marathon.Volumes(ctx) }
	if c.planner.facts != nil {
		read = c.planner.facts.volumes
	}
	all, err := read()
	for _, v := range all {
		found = append(found, compose.Volume{
			ID: v.ID, Name: v.Name, Generation: v.Generation, Current: v.IsCurrent(), Deleting: v.State == "deleting", Restored: v.Restored,
			Host: v.Host, AgentID: v.AgentID, Apps: v.Apps, CreatedAt: v.CreatedAt, LastUsedAt: v.LastUsedAt, SourceDigest: v.SourceDigest,
		})
	}
	return found, err
}

func (c composeCluster) Hosts(ctx context.Context, id string) (map[string]string, error) {
	app, isListed := c.member(id)
	hosts := map[string]string{}
	if !isListed {
		return hosts, c.planner.marathon.AddHosts(ctx, id, hosts)
	}
	for _, task := range app.Tasks {
		hosts[task.GetSlaveId()] = task.GetHost()
	}
	return hosts, nil
}

// member returns an app of the project. If it isn't listed, a request for the app itself returns the reason.
func (c composeCluster) member(id string) (app marathonapi.App, isListed bool) {
	if c.planner.facts != nil {
		all, _ := c.planner.facts.members()
		app, isListed = all[id]
	}
	return app, isListed
}

func (c composeCluster) OutdatedDefinition(ctx context.Context, id string) (object, error) {
	return c.planner.marathon.OutdatedDefinition(ctx, id)
}

func (c composeCluster) MissingNetwork(context.Context) error {
	return c.planner.facts.missingNetwork() // If the masters can't be asked, Marathon decides.
}

func (c composeCluster) ServicePorts(ctx context.Context) map[string][]routing.ServicePort {
	return c.agents.ServicePorts(ctx)
}

func (c composeCluster) ImagesOf(ctx context.Context, id string) ([]string, error) {
	if app, isListed := c.member(id); isListed && app.Images != nil {
		return app.Images.Names, nil
	}
	return c.planner.marathon.ImagesOf(ctx, id)
}

func (c composeCluster) PulledImages(ctx context.Context) ([]string, error) {
	images, _, err := c.planner.lookUpImages(ctx, c.planner.project.apps)
	return images, err
}

func (c composeCluster) FirstImage(ctx context.Context, users []compose.App) string {
	services := make([]apps.Definition, len(users))
	for i, one := range users {
		services[i] = apps.Definition{ID: one.ID, Fields: one.Fields}
	}
	return c.planner.marathon.FirstImage(ctx, c.agents, services)
}

func (c composeCluster) ImageVolumes(ctx context.Context, image string, agents []string) ([]string, error) {
	paths, err := c.agents.ImageVolumes(ctx, image, c.planner.project.Group, agents)
	return paths.Volumes, err
}
