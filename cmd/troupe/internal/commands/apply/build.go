package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/imageapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// In a user's file, the field `build` can take the place of an image's name. In the cluster, the definition has the result of
// the build, with its digest. An unchanged build therefore changes nothing, and a rollback returns to the former image.

// The kind and the action with which a plan lists a build.
const builtImage, build = "image", "build"

// imageSlot is an object in a definition that names an image.
type imageSlot struct {
	fields object
	// key is the field with the name, and at is the path of the object.
	key, at string
	// repository receives the built image.
	repository string
}

func (d definition) imageSlots() (all []imageSlot) {
	add := func(value any, key, at, repository string) {
		if fields, isObject := value.(object); isObject {
			all = append(all, imageSlot{fields, key, at, strings.TrimPrefix(repository, "/")})
		}
	}
	switch d.kind {
	case app:
		add(field(d.fields, "container", "docker"), "image", "/container/docker", d.id)
	case job:
		add(d.fields["container"], "image", "/container", jobs.Repository(d.fields))
	case pod:
		for i, container := range listAt(d.fields, "containers") { // IDs have no underscores, so no app has this repository.
			add(field(container, "image"), "id", fmt.Sprintf("/containers(%d)/image", i), fmt.Sprint(d.id, "_", field(container, "name")))
		}
	}
	return all
}

// imageMessages are the types of the slots.
var imageMessages = []string{"troupe.marathon.Docker", "troupe.marathon.PodImage", "troupe.chronos.Container"}

// buildField stands for the field `build`, which these messages don't have.
type buildField struct{ protoreflect.FieldDescriptor }

// buildValue converts the field `build` to JSON. All its values are texts, so 1.10 stays as it is.
func (r *reader) buildValue(from document.Source, node *yaml.Node) (value any, err error) {
	switch node = document.Resolved(node); {
	case node.Kind == yaml.MappingNode:
		fields := object{}
		for name, member := range document.Pairs(node) {
			if fields[name.Value], err = r.buildValue(from, member); err != nil {
				return nil, err
			}
		}
		return fields, nil
	case node.Kind == yaml.SequenceNode:
		list := make([]any, len(node.Content))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = r.buildValue(from, node.Content[i])
		}
		return list, err
	case node.ShortTag() == "!!null":
		return nil, nil
	}
	if value, _, err = r.variables.expand(node.Value, &r.found.secrets); err != nil {
		return nil, from.Errorf(node, "%w", err)
	}
	return value, nil
}

// parseBuild reads a folder, or an object with settings.
func parseBuild(from document.Source, value any) (b imageapi.Build, err error) {
	fields, isObject := value.(object)
	if !isObject {
		fields = object{"context": value}
	}
	text := func(name string, value any) string {
		text, isText := value.(string)
		if !isText {
			err = cmp.Or(err, fmt.Errorf("%s: expected a text", name))
		}
		return text
	}
	texts := map[string]*string{"context": &b.Context, "dockerfile": &b.Dockerfile, "dockerfileInline": &b.DockerfileInline, "target": &b.Target, "platform": &b.Platform}
	for _, name := range sortedKeys(fields) {
		args, isObject := fields[name].(object)
		options, isList := fields[name].([]any)
		switch {
		case isComment(name):
		case texts[name] != nil:
			*texts[name] = text(name, fields[name])
		case name == "args" && isObject:
			b.Args = map[string]string{}
			for _, name := range sortedKeys(args) {
				b.Args[name] = text("args."+name, args[name])
			}
		case name == "args":
			return b, errors.New("args: expected names with values, such as {VERSION: 2}")
		case name == "options" && isList:
			for _, option := range options {
				b.Options = append(b.Options, text(name, option))
			}
		case name == "options":
			return b, errors.New("options: expected a list, such as [--no-cache]")
		default:
			known := append(sortedKeys(texts), "args", "options")
			return b, fmt.Errorf("unknown field %s%s; expected %s", name, cli.DidYouMean(name, known), strings.Join(known, ", "))
		}
	}
	if !b.IsRemote() {
		b.Context = from.Resolve(b.Context)
	}
	return b, err
}

// builder replaces the builds in definitions by images.
type builder struct {
	// always means that `build` takes precedence over the name of an image.
	always   bool
	platform string
	noCache  *bool // nil for commands that can't build
	// dryRun means that nothing is built. planned then lists the builds.
	dryRun  bool
	planned []change
}

func (b *builder) define(set *flags.Set) {
	set.BoolVar(&b.always, "build", "also build the images that have both a name and the field build")
	imageapi.DefinePlatform(set, &b.platform)
	b.noCache = imageapi.DefineNoCache(set)
}

// pendingBuild is the build for one slot.
type pendingBuild struct {
	imageSlot
	owner    definition
	settings imageapi.Build
}

func (p pendingBuild) wrap(err error) error {
	return p.owner.source.Errorf(document.Find(p.owner.node, p.at+"/build"), "%s %s: build: %w", p.owner.kind, p.owner.id, err)
}

// localNames returns the names by which other builds can use the result.
func (p pendingBuild) localNames() []string {
	return append([]string{imageapi.FullName(p.repository)}, p.owner.buildNames...)
}

// needs reports whether another build must run first. For a remote Dockerfile, the app's dependencies decide.
func (p pendingBuild) needs(other pendingBuild) bool {
	isOther := func(name any) bool { return appid.ResolveDependency(p.owner.id, fmt.Sprint(name)) == other.owner.id }
	return !reflect.DeepEqual(p.settings, other.settings) &&
		(p.settings.Uses(other.localNames()) || p.settings.IsRemote() && slices.ContainsFunc(listAt(p.owner.fields, "dependencies"), isOther))
}

// take removes the builds from the definitions, and names their images without digests.
func (b *builder) take(all []definition) (builds []pendingBuild, wrong error) {
	for i, one := range all {
		for _, slot := range one.imageSlots() {
			value, name := slot.fields[build], slot.fields[slot.key]
			if delete(slot.fields, build); value == nil || name != nil && name != "" && !b.always {
				continue
			}
			settings, err := parseBuild(one.source, value)
			settings.Platform, settings.Environment = cmp.Or(b.platform, settings.Platform), one.buildEnvironment
			settings.NoCache = b.noCache != nil && *b.noCache
			all[i].buildContexts = append(all[i].buildContexts, realContext(settings))
			pending := pendingBuild{slot, one, settings}
			if err := cmp.Or(err, settings.Check(slot.repository)); err != nil {
				wrong = errors.Join(wrong, pending.wrap(err))
			}
			slot.fields[slot.key], builds = imageapi.FullName(slot.repository), append(builds, pending)
		}
	}
	return builds, wrong
}

// resolve builds and pushes the images of the definitions. Equal builds run once, and base images come first. Pushes begin when all builds
// have succeeded. The results are added to the planner, whose steps move their tags; see steps.go.
func (b *builder) resolve(ctx context.Context, p *planner, log io.Writer, all []definition) error {
	builds, err := b.take(all)
	if err != nil || len(builds) == 0 || p.withoutCluster {
		return err
	}
	if b.dryRun {
		return b.assumeUnchanged(ctx, *p, builds)
	}
	leader, err := p.leader(ctx)
	if err != nil {
		return err
	}
	var finished []finishedBuild
	byName := map[string]*imageapi.Result{}
	for every := builds; len(builds) > 0; {
		isReady := func(one pendingBuild) bool { return !slices.ContainsFunc(builds, one.needs) }
		first := builds[max(0, slices.IndexFunc(builds, isReady))] // The unused stages of Dockerfiles can form a cycle.
		var equal, others []pendingBuild
		var repositories []string
		for _, one := range builds {
			if reflect.DeepEqual(one.settings, first.settings) {
				equal, repositories = append(equal, one), append(repositories, one.repository)
			} else {
				others = append(others, one)
			}
		}
		if p.pull && !slices.ContainsFunc(every, first.needs) { // A pull would replace the base that was just built.
			first.settings.Options = append(first.settings.Options, "--pull")
		}
		for _, one := range equal {
			for _, name := range one.localNames() {
				first.settings.Options = append(first.settings.Options, "--tag="+name)
			}
		}
		result, err := first.settings.Make(ctx, leader, log, repositories...)
		if err != nil {
			return first.wrap(err)
		}
		defer result.Close(ctx)
		for _, one := range equal {
			for _, name := range one.localNames() {
				byName[name] = result
			}
		}
		if err := first.checkBases(ctx, byName); err != nil {
			return first.wrap(err)
		}
		finished, builds = append(finished, finishedBuild{result, equal}), others
	}
	for _, built := range finished {
		pushed, err := built.Push(ctx, leader, log)
		if err != nil {
			return built.slots[0].wrap(err)
		}
		for i, one := range built.slots {
			one.fields[one.key] = pushed[i].String()
			p.tags = append(p.tags, pendingTag{Pushed: pushed[i], kind: one.owner.kind, owner: one.owner.id})
		}
		p.marathon = p.marathon.WithBuilds(pushed...)
	}
	return nil
}

// finishedBuild is an image that has not been pushed yet.
type finishedBuild struct {
	*imageapi.Result
	slots []pendingBuild
}

// checkBases returns an error if the build may have used the base image of another command. All users of an engine share its names.
func (p pendingBuild) checkBases(ctx context.Context, byName map[string]*imageapi.Result) error {
	for name, base := range byName {
		if p.settings.IsRemote() || p.settings.Uses([]string{name}) {
			if err := base.CheckName(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// assumeUnchanged gives the definitions the built images that they have in the cluster, so that a plan shows the other changes.
func (b *builder) assumeUnchanged(ctx context.Context, p planner, builds []pendingBuild) error {
	services := sync.OnceValues(func() (map[string]object, error) {
		existing, err := p.marathon.Existing(ctx)
		return existing.ByID(), err
	})
	jobs := sync.OnceValues(func() (map[string]object, error) { return p.existingJobs(ctx) })
	for _, one := range builds {
		read := services
		if one.owner.kind == job {
			read = jobs
		}
		stored, err := read()
		if err != nil {
			return err
		}
		name := imageapi.FullName(one.repository)
		for _, slot := range (definition{kind: one.owner.kind, fields: stored[one.owner.id]}).imageSlots() {
			if current, _ := slot.fields[slot.key].(string); strings.HasPrefix(current, name+"@") {
				one.fields[one.key] = current
			}
		}
		b.planned = append(b.planned, change{Kind: builtImage, ID: name, Action: build,
			Note: fmt.Sprintf("is built from %s, and deployed if it has changed", one.settings.Source())})
	}
	return nil
}

// hasBuild reports whether an image of the definition still has to be built.
func (d definition) hasBuild() bool {
	return slices.ContainsFunc(d.imageSlots(), func(slot imageSlot) bool { return slot.fields[build] != nil })
}

// awaitsBuild reports whether the definition has the provisional name that a plan gives to an image before its first build.
func (d definition) awaitsBuild(planned []change) bool {
	return slices.ContainsFunc(d.imageSlots(), func(slot imageSlot) bool {
		return slices.ContainsFunc(planned, func(one change) bool { return one.ID == slot.fields[slot.key] })
	})
}

// sourceFolder returns the context of the build in a node's image, if that is a subfolder. Files such as package.json in it
// are not definitions.
func sourceFolder(s document.Source, node *yaml.Node) (folder string, found bool) {
	settings := document.Member(cmp.Or(document.Member(node, "docker"), document.Member(node, "image"), document.Member(node, "container")), build)
	given := cmp.Or(document.Member(settings, "context"), settings)
	if given == nil {
		return "", false
	}
	folder = s.Resolve(given.Value)
	return folder, filepath.IsLocal(given.Value) && folder != s.Resolve(".")
}

// withBuildAdvice suggests --build if a service with the key build has failed to pull its image, or for an unknown cause. Compose would
// have built an image that it can't pull.
func withBuildAdvice(err error, failure *pb.Failure, services []change) error {
	if task := failure.GetTask(); task != nil && !task.GetTermination().LacksImage() {
		return err
	}
	for _, c := range services {
		if c.definition.unbuilt && c.ID == cmp.Or(failure.GetAbort().GetAppId(), failure.GetAppId()) {
			image, _ := field(c.definition.fields, "container", "docker", "image").(string)
			return fmt.Errorf("%w\nTo build the image %s from its source code, add --build to the next apply", err, image)
		}
	}
	return err
}
