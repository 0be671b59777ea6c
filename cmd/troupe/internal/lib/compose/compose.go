// Package compose translates the files of a Compose project to apps and jobs. It changes nothing in a cluster, and prints nothing: the caller
// passes in what the cluster has, and applies the result.
//
//	documents, err := compose.ReadFiles([]string{"compose.yaml"}, os.Stdin)
//	project, err := compose.Load(ctx, documents, compose.Options{Environ: os.Environ()})
//	err = project.Translate(existing) // project.Apps now has a definition for each service.
//
// That is enough to print the apps. To deploy them, build their images, and continue:
//
//	err = project.Adapt(ctx, cluster, agents, nil)
//	volumes, err := project.PlanVolumes(ctx, cluster)
//
// Then push project.Contents, store project.SecretValues, create the volumes, and send project.Apps to Marathon. Each step can add notes
// and warnings to the project, also if it fails. AdjustEffects completes Marathon's plan for the volumes.
//
// An unchanged file yields unchanged apps, also if an earlier version has translated it. For this purpose, the translation reads its own
// labels on the existing apps.
//
// The steps and their files:
//
//	Load         files.go finds the files, load.go and dependencies.go run Compose's loader, and variables.go finds the secret variables
//	Translate    keys.go refuses keys, content.go and volumenames.go choose volumes, and service.go and jobs.go convert each service
//	Adapt        adapt.go
//	PlanVolumes  newvolumes.go, folders.go and editedfiles.go
package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/interrupt"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
)

// Options configure a translation.
type Options struct {
	// Group contains the apps; empty: the name of the project, from its file or its folder.
	Group string
	// Environ contains the variables of the command, as NAME=VALUE. EnvFiles replace .env.
	Environ, EnvFiles []string
	// VolumeSize is the size of named volumes, in MB; 0: not limited.
	VolumeSize int
	// Skip leaves out the settings that have no equivalent, instead of reporting them as errors.
	Skip bool
	// BuildAll means that services with both build and image are built. Pull means that the registries are asked for all tags.
	BuildAll, Pull bool
	// Content lists paths of the project that become content, although they are deployed as volumes.
	Content []string
	// Importing means that the result is only printed, so no volumes are filled.
	Importing bool
	// ByFlag means that the file was named with --compose. A missing network or a port of Troupe's services then causes only a
	// warning.
	ByFlag bool
}

// Project is a Compose project. Its exported fields are the result of the translation.
type Project struct {
	// Group is the absolute ID of the group of the apps.
	Group string
	Apps  []App
	// Jobs are the services with a schedule. Their fields are definitions for Chronos.
	Jobs []App
	// Inactive contains the IDs of the services whose profiles are not active. Their apps and jobs must stay as they are.
	Inactive []string
	// SecretValues are the secrets to store, by name. UnreadableSecrets contains the errors of reading them, which only a caller that
	// stores secrets needs to report.
	SecretValues      map[string][]byte
	UnreadableSecrets []error
	// NewSecrets contains the secrets whose new values cause an update of an app, by the ID of the app.
	NewSecrets map[string][]string
	// Variables contains the secret values that variables have inserted, so that a plan can hide them.
	Variables diff.Secrets
	// Exposed contains the names of the confidential variables that get new values in plain text, because of Existing.SecretObstacle. Its
	// keys are the IDs of the services.
	Exposed map[string][]string
	// Images are those that Adapt has chosen for the tags that are new in the project, as NAME@DIGEST.
	Images []string
	// Contents are the images for the files of the project, by their names in the definitions.
	Contents map[string]Content
	// FinalGroups contains the wanted network groups of the apps that move to other networks, by ID. Adapt also leaves these apps in their
	// former groups. After the deployment, the caller sets the final groups with SetNetworkGroups, and deploys the apps again.
	FinalGroups map[string][]string
	// Notes and Warnings are for the user. They can contain any text of the files.
	Notes, Warnings []string

	options   Options
	documents []document.Source
	folder    string // of the first file
	// model is the loaded project, in which all paths are absolute. written is the same project with the paths as they are in the files.
	model, written *types.Project
	relations      relations
	// hasOwnNetworks and deployedGroups cache separatesServices and findDeployedGroups.
	hasOwnNetworks func() bool
	deployedGroups func() map[string]bool
	// writers contains the folders to which services write; nil until it is needed.
	writers []writtenFolder
	// converted contains the IDs of Apps and Jobs.
	converted map[string]bool
	// imageNames caches imageOf, by the name without the tag latest.
	imageNames map[string]string
	// unsupported are the keys in the files that have no equivalent.
	unsupported []loader.UnsupportedAttribute
	mistakes    []error
	// hasInvalidValues means that some mistakes remain with Options.Skip.
	hasInvalidValues bool

	// inserted contains the texts in the files into which the loader has inserted a variable, after that insertion.
	inserted map[string]bool
	// outside contains the variables whose values aren't in the files, by the name of the service. plain contains the confidential ones
	// that the cluster already has in plain text, by the ID of the service.
	outside, plain map[string][]outsideVariable

	existing Existing
	// withMesosRules contains the services that AdoptDockerRules can change, by the ID of the app.
	withMesosRules map[string]*composeService
	// pendingImages are the provisional names of the images that don't exist yet.
	pendingImages []string

	addresses map[string]map[string]netip.Prefix // by service and network
	joined    map[string]otherNetwork            // by the key in the file

	kinds       map[string]pathKind // by path
	volumeNames map[volumeSource]string
	// keptFolders have a volume in the cluster, although the files now mount only their subfolders.
	keptFolders []string
	// filled names the new volumes that are filled from folders.
	filled []string
	// gpuAgent is the agent that gets the filled volumes of a project with GPUs.
	gpuAgent string

	// The following maps have the full names of volumes as keys.
	anchors    map[string]*anchor
	folderUses map[string]folderUse
	folders    map[string]string // the folder that fills each volume
	external   map[string]string // the file and line of each external volume

	// renamedHosts are the IDs of the existing apps whose host name changes because they get an anchor.
	renamedHosts []string
	// moves contains warnings by the ID of an app. Each reports that an existing anchor moves the app away from the host that has its
	// files.
	moves map[string][]string
}

// App is the translation of a service.
type App struct {
	ID string
	// Fields is the definition for Marathon, in its JSON form. As in a user's file, it can name local files with `file`, and have
	// `build` instead of an image. The caller replaces both in place.
	Fields map[string]any
	// Source and Node locate the service in its file.
	Source document.Source
	Node   *yaml.Node
	// BuildEnvironment contains the variables for the secrets of its build. BuildNames are the names of the result on this machine.
	BuildEnvironment, BuildNames []string
	// Unbuilt means that the service pulls its image, although it has the key build.
	Unbuilt bool
}

func (a App) place() string { return a.Source.Place(a.Node) }

// Load reads the documents of a project, and the files that they name. Later documents override earlier ones. Load returns a project even
// after an error, so that the caller can print its notes.
func Load(ctx context.Context, documents []document.Source, options Options) (*Project, error) {
	p, err := interrupt.Abandon(func() (*Project, error) { return loadProject(ctx, documents, options) }) // The loader ignores its context.
	return cmp.Or(p, &Project{}), err
}

func loadProject(ctx context.Context, documents []document.Source, options Options) (p *Project, err error) {
	p = &Project{
		SecretValues: map[string][]byte{}, options: options, documents: documents, moves: map[string][]string{},
		Contents: map[string]Content{}, kinds: map[string]pathKind{}, Exposed: map[string][]string{},
		inserted: map[string]bool{}, outside: map[string][]outsideVariable{}, plain: map[string][]outsideVariable{},
		anchors: map[string]*anchor{}, folderUses: map[string]folderUse{}, folders: map[string]string{}, external: map[string]string{},
	}
	if p.folder, err = filepath.Abs(filepath.Dir(documents[0].Path)); err != nil {
		return p, err
	}
	if !slices.ContainsFunc(documents, IsCompose) {
		return p, documents[0].Errorf(documents[0].Node, "no services; expected a Compose file")
	}
	if p.unsupported, err = p.load(ctx); err != nil {
		return p, errors.Join(append(p.mistakes, err)...)
	}
	p.Group = appid.Absolute(cmp.Or(options.Group, ValidName(p.model.Name)))
	p.relations = p.findRelations()
	p.findOutsideVariables()
	return p, nil
}

// Translate converts the services to apps. It reports all mistakes in the files at once.
func (p *Project) Translate(existing Existing) error {
	p.existing, p.withMesosRules = existing, map[string]*composeService{}
	p.hasOwnNetworks, p.deployedGroups = sync.OnceValue(p.separatesServices), sync.OnceValue(p.findDeployedGroups)
	p.converted, p.imageNames = map[string]bool{}, map[string]string{}
	for _, key := range p.unsupported {
		p.refuseKey(key)
	}
	for _, name := range sortedKeys(p.model.DisabledServices) {
		p.Inactive = append(p.Inactive, p.idOf(name))
		p.note(p.place("services."+name), "service %s is left out, because none of its profiles is in COMPOSE_PROFILES", name)
	}
	p.joinNamedNetworks()
	p.joinOtherProjects()
	p.assignAddresses()
	if err := p.nameVolumes(); err != nil {
		return err
	}
	for _, name := range sortedKeys(p.model.Services) {
		p.convert(p.model.Services[name])
	}
	p.shareLoopback()
	p.checkContentFlag()
	p.checkAddresses()
	p.checkSharedNames()
	p.checkGeneratedNames()
	p.checkOtherProjects()
	p.allowGPUAgents()
	if p.options.Importing { // Adapt doesn't follow, so the hosts and the images stay unknown.
		p.noteHostPaths(0)
		p.note(p.documents[0].Path, "if an image declares a VOLUME that the file doesn't list, the imported app loses the files there at each restart; "+
			"add such folders to the volumes of their services, and import again. `troupe why APP` names these folders while the app runs")
	}
	if len(p.mistakes) > 0 && !p.hasInvalidValues {
		return errors.Join(append(p.mistakes, errors.New("change the file, or use --skip to leave out these settings"))...)
	}
	return errors.Join(p.mistakes...)
}

// The values of the label TROUPE_COMPOSE, which name the rules of a translation. With formerRules, those of 0.1.0, Marathon sets HOST
// and PORT. Apps of earlier releases lack the label.
const currentRules, formerRules = "3", "2"

// refuse reports a setting that has no equivalent. With Options.Skip, it only adds a note.
func (p *Project) refuse(place, format string, args ...any) {
	if p.options.Skip {
		p.note(place, "left out: "+format, args...)
		return
	}
	p.addMistake(place, format, args...)
}

// reject reports an invalid value, which Options.Skip can't leave out.
func (p *Project) reject(place, format string, args ...any) {
	p.hasInvalidValues = true
	p.addMistake(place, format, args...)
}

func (p *Project) addMistake(place, format string, args ...any) {
	err := fmt.Errorf("%s: %w", place, fmt.Errorf(format, args...))
	if !slices.ContainsFunc(p.mistakes, func(other error) bool { return other.Error() == err.Error() }) { // Services share volumes and networks.
		p.mistakes = append(p.mistakes, err)
	}
}

func (p *Project) note(place, format string, args ...any) {
	if note := place + ": " + fmt.Sprintf(format, args...); !slices.Contains(p.Notes, note) {
		p.Notes = append(p.Notes, note)
	}
}

// notInIDs matches what IDs of apps can't contain.
var notInIDs = pattern.Of(`[^a-z0-9.-]+`)

// ValidName converts the name of a service, project, network or volume to one that is valid in an ID.
func ValidName(name string) string {
	return strings.Trim(notInIDs().ReplaceAllString(strings.ToLower(name), "-"), "-.")
}

// idOf returns the ID of a service's app. The API of Marathon reserves three names.
func (p *Project) idOf(service string) string {
	if id, isKnown := p.relations.ids[service]; isKnown {
		return id
	}
	name := ValidName(service)
	if slices.Contains([]string{"restart", "tasks", "versions"}, name) {
		name += "-service"
	}
	return appid.Under(p.Group, name)
}

// warnOnce adds a warning, unless the project already has it.
func (p *Project) warnOnce(warning string) {
	if !slices.Contains(p.Warnings, warning) {
		p.Warnings = append(p.Warnings, warning)
	}
}
