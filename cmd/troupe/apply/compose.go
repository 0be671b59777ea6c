package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/troupe/internal/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/diff"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
)

// compose converts the services of a Compose project to apps. The steps, each in its own file:
//
//	composeload.go         loads the files with Compose's loader
//	composekeys.go         refuses the keys that have no equivalent
//	composevolumenames.go  chooses the named volumes for volumes and paths
//	composeservice.go      converts a service, with composenetwork.go, composeneighbors.go, composestorage.go,
//	                       composeprivate.go, composeanonymous.go, composebuild.go, composehostpaths.go and composegpus.go
//	composecluster.go      adapts the apps to a cluster, with composeconfined.go, composeimages.go and composereplicas.go
//	composedata.go         plans the secrets and volumes that they need, with composesecrets.go and composefolders.go
type compose struct {
	documents  []source
	folder     string // of the first file
	group      string
	volumeSize int  // of named volumes, in MB; 0: not limited
	skip       bool // whether to leave out what has no equivalent
	// importing means that the result is printed, so this command fills no volumes.
	importing bool
	// byFlag means that --compose has named the file.
	byFlag bool
	// buildAll means that services with both build and image are built. plannedBuilds are those that a plan has left out.
	buildAll      bool
	plannedBuilds []change
	// envFiles replace .env.
	envFiles []string
	// confines reports whether the apps of the user in the group are confined; nil without a cluster.
	confines func() bool
	// stored contains the apps in the cluster, by ID; nil without a cluster.
	stored map[string]object
	// volumes contains the full names of the volumes in the cluster.
	volumes map[string]bool
	// applied contains their numbers of instances in the file that was applied last.
	applied map[string]int

	// written is the project with its paths as they are in the files. In project, all of them are absolute.
	project, written *types.Project

	// finalGroups are the groups of the services that keep former networks at first, by ID.
	finalGroups map[string][]string

	addresses map[string]map[string]netip.Prefix // by service and network

	volumeNames map[volumeSource]string
	keptFolders []string           // have a volume in the cluster, although only folders in them are mounted now
	anchors     map[string]*anchor // by the full names of their volumes
	// renamedHosts are the IDs of the existing apps that get another host name with an anchor.
	renamedHosts []string
	// moves contains the warnings for the apps that an existing anchor takes from their files, by ID.
	moves map[string][]string

	folderUses map[string]folderUse // by the full names of their volumes
	// filled are the volumes that apply fills from their folders.
	filled []string
	// newSecrets are the secrets for whose values the apps are updated, by ID.
	newSecrets map[string][]string
	// rejected are the secrets whose stored values have never worked.
	rejected []string

	// deployed asks Marathon for the images of the project; nil without a cluster.
	deployed func() (apps.ProjectImages, error)
	// lookups contains the answers of the registries, by ID, so that the plan deploys the images whose volumes were read.
	lookups map[string]imageLookup
	// chosen are the images of the tags that are new in the project, as NAME@DIGEST.
	chosen []string

	apps []definition
	// values are the secrets to store, by name. folders fill new volumes, and external volumes must exist; both by the full
	// names of the volumes.
	values   map[string][]byte
	folders  map[string]string
	external map[string]string // the place that names it
	gpuAgent string            // gets the filled volumes of a project with GPUs
	secrets  diff.Secrets      // that variables have inserted
	wrong    []error
	// unreadable contains the errors of secrets, which matter only if they are stored.
	unreadable []error
	notes      []string
	warnings   []string
}

// composeLabel marks apps that were converted by these rules. With formerRules, those of 0.1.0, Marathon sets HOST and PORT.
// Apps of earlier releases lack the label.
const composeLabel, composeRules, formerRules = apps.ComposeLabel, "3", "2"

// isCompose reports whether a document is a Compose file.
func isCompose(document source) bool {
	return (member(document.node, "services") != nil || member(document.node, "include") != nil) && member(document.node, "id") == nil
}

// read converts the documents. Without a group, it is that of the project: the name in the file, or that of its folder.
func (c *compose) read(ctx context.Context, environ []string) error {
	c.values, c.folders, c.external = map[string][]byte{}, map[string]string{}, map[string]string{}
	c.anchors, c.moves, c.folderUses = map[string]*anchor{}, map[string][]string{}, map[string]folderUse{}
	if !slices.ContainsFunc(c.documents, isCompose) {
		return c.documents[0].errorf(c.documents[0].node, "no services; expected a Compose file")
	}
	others, err := c.load(ctx, environ)
	if err != nil {
		return errors.Join(append(c.wrong, err)...)
	}
	if c.group == "" {
		c.group = appName(c.project.Name)
	}
	c.group = appid.Absolute(c.group)
	for _, key := range others {
		c.refuseKey(key)
	}
	for _, name := range sortedKeys(c.project.DisabledServices) {
		c.note(c.place("services."+name), "service %s is left out, because none of its profiles is in COMPOSE_PROFILES", name)
	}
	c.joinNamedNetworks()
	c.assignAddresses()
	if err := c.nameVolumes(); err != nil {
		return err
	}
	for _, name := range sortedKeys(c.project.Services) {
		c.convert(c.project.Services[name])
	}
	c.checkAddresses()
	c.checkSharedNames()
	c.checkOtherProjects()
	c.allowGPUAgents()
	if len(c.wrong) > 0 {
		return errors.Join(append(c.wrong, errors.New("change the file, or use --skip to leave out these settings"))...)
	}
	return nil
}

// refuse reports what has no equivalent.
func (c *compose) refuse(place, format string, args ...any) {
	if c.skip {
		c.note(place, "left out: "+format, args...)
		return
	}
	err := fmt.Errorf("%s: %w", place, fmt.Errorf(format, args...))
	if !slices.ContainsFunc(c.wrong, func(other error) bool { return other.Error() == err.Error() }) { // Services share volumes and networks.
		c.wrong = append(c.wrong, err)
	}
}

func (c *compose) note(place, format string, args ...any) {
	if note := place + ": " + fmt.Sprintf(format, args...); !slices.Contains(c.notes, note) {
		c.notes = append(c.notes, note)
	}
}

// notInIDs matches what IDs of apps can't contain.
var notInIDs = pattern.Of(`[^a-z0-9.-]+`)

// appName converts the name of a service, project, network or volume to one that is valid in an ID.
func appName(name string) string {
	return strings.Trim(notInIDs().ReplaceAllString(strings.ToLower(name), "-"), "-.")
}

// idOf returns the ID of a service's app. The API of Marathon reserves three names.
func (c *compose) idOf(service string) string {
	name := appName(service)
	if slices.Contains([]string{"restart", "tasks", "versions"}, name) {
		name += "-service"
	}
	return appid.Under(c.group, name)
}

// isInactive reports whether an app is a service of the project whose profiles are not active. c can be nil.
func (c *compose) isInactive(id string) bool {
	return c != nil && slices.ContainsFunc(sortedKeys(c.project.DisabledServices), func(name string) bool { return c.idOf(name) == id })
}

func sortedKeys[M ~map[string]V, V any](of M) []string { return slices.Sorted(maps.Keys(of)) }

// warnOnce adds a warning, unless the project already has it.
func (c *compose) warnOnce(warning string) {
	if !slices.Contains(c.warnings, warning) {
		c.warnings = append(c.warnings, warning)
	}
}
