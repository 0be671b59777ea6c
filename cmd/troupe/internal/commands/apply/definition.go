package apply

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/diff"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Kinds of definitions.
const (
	app         = "app"
	pod         = "pod"
	job         = "job"
	group       = "group"
	quota       = "quota"
	weight      = "weight"
	reservation = "reservation"
)

// definition is an app, a pod or a job, or a setting of a group or a role.
type definition struct {
	kind   string
	id     string // absolute; the name of a job; a role, for reservations with a host: role@host
	fields map[string]any
	source document.Source
	node   *yaml.Node
	// fromCompose means that the definition was converted from a Compose file. For checkRemoved, see removeImageChecks.
	fromCompose, checkRemoved bool
	// buildEnvironment contains variables for the builds of its images.
	buildEnvironment []string
	// buildNames are the names that Compose gives to the built image on this computer.
	buildNames []string
	// unbuilt means that the service of a Compose file pulls its image, although it has the key build.
	unbuilt bool
	// buildContexts are the folders or URLs from which this command builds its images.
	buildContexts []string
}

func (d definition) place() string { return d.source.Place(d.node) }

// definitions contains everything that the files describe.
type definitions struct {
	all    []definition
	groups []string // groups with a document of their own
	jobs   bool     // whether there are jobs, or groups with a list of them
	// ignored contains warnings about unknown fields, which Marathon and Chronos accept, because definitions can contain
	// comments, and about fields that are set several times.
	ignored []string
	secrets diff.Secrets // that variables have inserted
	// provided contains the secrets that apply stores before it changes the definitions, by name.
	provided map[string][]byte
}

func (d definitions) warn(out io.Writer) {
	for _, warning := range d.ignored {
		fmt.Fprintln(out, "warning: "+cli.Printable(warning))
	}
}

// reader converts documents to definitions.
type reader struct {
	variables variables
	found     definitions
}

// readDefinitions reads documents, and adds the services of a Compose file, which can be nil.
func readDefinitions(sources []document.Source, variables variables, converted *composeProject) (definitions, error) {
	r := reader{variables: variables}
	for _, source := range sources {
		if err := r.read(source, source.Node, "/"); err != nil {
			return definitions{}, err
		}
	}
	if converted != nil {
		r.found.all, r.found.groups = append(r.found.all, converted.services...), append(r.found.groups, converted.Group)
		r.found.jobs = r.found.jobs || len(converted.Jobs) > 0
		r.found.secrets.Merge(converted.Variables)
		r.found.provided = converted.SecretValues
	}
	places := map[string]string{}
	for _, one := range r.found.all {
		key := one.kind + " " + one.id
		if one.kind == pod { // An app and a pod can't have the same ID.
			key = app + " " + one.id
		}
		if places[key] != "" {
			return definitions{}, fmt.Errorf("%s: %s is also defined in %s", one.place(), one.id, places[key])
		}
		places[key] = one.place()
		if err := one.readFiles(); err != nil {
			return definitions{}, err
		}
	}
	return r.found, variables.unused()
}

// groupParts are the members of groups that contain definitions, and roleParts those with settings of roles.
var (
	groupParts = []string{"apps", "pods", "groups", "jobs"}
	roleParts  = []string{"quotas", "weights", "reservations"}
)

// read reads a definition, or a list of them, whose IDs are relative to a group.
func (r *reader) read(from document.Source, node *yaml.Node, above string) error {
	node = document.Resolved(node)
	if node.Kind == yaml.SequenceNode {
		for _, member := range node.Content {
			if err := r.read(from, member, above); err != nil {
				return err
			}
		}
		return nil
	}
	if node.Kind != yaml.MappingNode {
		return from.Errorf(node, "expected an app, pod, job or group, or a list of them")
	}
	has := func(names ...string) bool { return document.HasAny(node, names...) }
	switch {
	case has("containers"):
		return r.add(from, node, above, pod, (&marathon.Pod{}).ProtoReflect().Descriptor())
	case has("schedule", "parents"):
		return r.add(from, node, above, job, (&chronos.Job{}).ProtoReflect().Descriptor())
	case has("name") && has("command", "container", "arguments") && !has("id"):
		return from.Errorf(node, `job %s has neither a schedule nor parents; to run it once, now, set schedule: "R1//P"`, document.Member(node, "name").Value)
	case has(groupParts...), has(roleParts...), has(groupAccess):
		return r.readGroup(from, node, above)
	case has("cmd", "args", "container", "instances"):
		return r.add(from, node, above, app, (&marathon.App{}).ProtoReflect().Descriptor())
	case has("id") && has("enforceRole"):
		return r.readGroup(from, node, above)
	case has("apiVersion") && has("kind"):
		return from.Errorf(node, "this is a definition for Kubernetes; expected an app, pod, job or group")
	}
	return from.Errorf(node, "unknown kind of definition: an app has a cmd, args or container, a pod has containers, a job has a schedule or parents, "+
		"and a group has apps, pods, jobs, groups, enforceRole, access, quotas, weights or reservations")
}

func (r *reader) readGroup(from document.Source, node *yaml.Node, above string) error {
	id := above
	if given := document.Member(node, "id"); given != nil {
		name, _, err := r.variables.expand(given.Value, &r.found.secrets)
		if err != nil {
			return from.Errorf(given, "%w", err)
		}
		id = appid.Under(above, name)
		// A document with only grants or enforceRole doesn't list the group's apps, so --prune must not remove them.
		if document.HasAny(node, groupParts...) || document.HasAny(node, roleParts...) && !document.HasAny(node, groupAccess) {
			r.found.groups = append(r.found.groups, id)
		}
	}
	own := map[string]any{}
	for name, value := range document.Pairs(node) {
		var err error
		switch {
		case slices.Contains(groupParts, name.Value):
			r.found.jobs = r.found.jobs || name.Value == "jobs"
			err = r.read(from, value, id)
		case slices.Contains(roleParts, name.Value):
			err = r.readRoles(from, strings.TrimSuffix(name.Value, "s"), document.Resolved(value))
		case name.Value == groupAccess && document.Member(node, "id") == nil:
			err = from.Errorf(name, "access: the group needs an id; / stands for the whole cluster")
		case name.Value == groupAccess:
			err = r.readAccess(from, id, document.Resolved(value))
		case name.Value == "dependencies" || name.Value == "enforceRole":
			own[name.Value], err = r.value(from, value, nil)
		case name.Value != "id" && name.Value != "$schema" && name.Value != "version": // Marathon returns the version.
			known := slices.Concat([]string{"id", "dependencies", "enforceRole", groupAccess}, groupParts, roleParts)
			err = from.Errorf(name, "unknown field %s of a group%s; expected %s", name.Value, cli.DidYouMean(name.Value, known), strings.Join(known, ", "))
		}
		if err != nil {
			return err
		}
	}
	if len(own) > 0 {
		r.found.all = append(r.found.all, definition{kind: group, id: id, fields: own, source: from, node: node})
	}
	return nil
}

// readRoles reads settings by role, such as {"shop": {"limit": "cpus:10"}}. Reservations also depend on the host.
func (r *reader) readRoles(from document.Source, kind string, roles *yaml.Node) error {
	if roles.Kind != yaml.MappingNode {
		return from.Errorf(roles, "%ss: expected roles with their values", kind)
	}
	add := func(id string, node *yaml.Node, fields map[string]any) {
		r.found.all = append(r.found.all, definition{kind: kind, id: id, fields: fields, source: from, node: node})
	}
	for role, node := range document.Pairs(roles) {
		node = document.Resolved(node)
		given, err := r.value(from, node, nil)
		if err != nil {
			return err
		}
		fields, isObject := given.(map[string]any)
		switch {
		case kind == weight && !isObject:
			add(role.Value, node, map[string]any{"weight": fmt.Sprint(given)})
		case kind == weight, !isObject:
			return from.Errorf(node, "unexpected value for the %s of %s", kind, role.Value)
		case kind == quota:
			add(role.Value, node, fields)
		default:
			for _, host := range slices.Sorted(maps.Keys(fields)) {
				add(role.Value+"@"+host, document.Member(node, host), map[string]any{"resources": fmt.Sprint(fields[host])})
			}
		}
	}
	return nil
}

func (r *reader) add(from document.Source, node *yaml.Node, above, kind string, as protoreflect.MessageDescriptor) error {
	fields, err := r.object(from, node, r.fieldsOf(from, as))
	if err != nil {
		return err
	}
	delete(fields, "$schema")
	name := "id"
	if kind == job {
		name = "name"
	}
	id, _ := fields[name].(string)
	if id == "" {
		return from.Errorf(node, "%s without %s", kind, name)
	}
	r.found.jobs = r.found.jobs || kind == job
	if kind != job {
		id = appid.Under(above, id)
		fields["id"] = id
	} else if above != "/" {
		markGroup(fields, above)
	}
	one := definition{kind: kind, id: id, fields: fields, source: from, node: node}
	r.found.all, r.found.ignored = append(r.found.all, one), append(r.found.ignored, one.likelyMistakes()...)
	return nil
}

// markGroup adds the variable by which pruning finds the jobs of a group.
func markGroup(job map[string]any, group string) {
	variables, _ := job["environmentVariables"].([]any)
	job["environmentVariables"] = append(variables, map[string]any{"name": chronos.GroupVariable, "value": group})
}

// members returns the description of a member of a mapping; nil: it is unknown.
type members func(name *yaml.Node) protoreflect.FieldDescriptor

// fieldsOf returns the members of a message. It reports unknown ones.
func (r *reader) fieldsOf(from document.Source, as protoreflect.MessageDescriptor) members {
	return func(name *yaml.Node) protoreflect.FieldDescriptor {
		field := as.Fields().ByJSONName(name.Value)
		if name.Value == build && slices.Contains(imageMessages, string(as.FullName())) {
			return buildField{}
		}
		if field == nil && !isComment(name.Value) && !apps.IsStatus(name.Value) {
			kind := strings.ToLower(string(as.Name()))
			r.found.ignored = append(r.found.ignored, fmt.Sprintf("%s: unknown field %s of %s is ignored", from.Place(name), name.Value, kind))
		}
		return field
	}
}

// object converts a mapping to JSON.
func (r *reader) object(from document.Source, node *yaml.Node, fields members) (map[string]any, error) {
	object, seen := map[string]any{}, map[string]bool{}
	for name, value := range document.Pairs(node) {
		converted, err := r.value(from, value, fields(name))
		if err != nil {
			return nil, err
		}
		if seen[name.Value] {
			r.found.ignored = append(r.found.ignored, fmt.Sprintf("%s: %s is set more than once; the last value is used", from.Place(name), name.Value))
		}
		object[name.Value], seen[name.Value] = converted, true
	}
	return object, nil
}

// isComment reports whether a field is commented out, as in __cmd__, or for other programs, such as $schema and x-common.
func isComment(name string) bool {
	return strings.HasPrefix(name, "x-") || name != strings.TrimFunc(name, func(c rune) bool { return !unicode.IsLetter(c) })
}

// value converts a value to JSON. In YAML, a text such as 8080 or 1.10 needs no quotes where a text is expected.
func (r *reader) value(from document.Source, node *yaml.Node, field protoreflect.FieldDescriptor) (any, error) {
	if _, isBuild := field.(buildField); isBuild {
		return r.buildValue(from, node)
	}
	node = document.Resolved(node)
	switch node.Kind {
	case yaml.MappingNode:
		fields := members(func(*yaml.Node) protoreflect.FieldDescriptor { return nil })
		switch {
		case field == nil:
		case field.IsMap():
			fields = func(*yaml.Node) protoreflect.FieldDescriptor { return field.MapValue() }
		case field.Message() != nil && field.Message().FullName().Parent() != "google.protobuf":
			fields = r.fieldsOf(from, field.Message())
		}
		return r.object(from, node, fields)
	case yaml.SequenceNode:
		list := make([]any, len(node.Content))
		for i, member := range node.Content {
			converted, err := r.value(from, member, field)
			if err != nil {
				return nil, err
			}
			list[i] = converted
		}
		return list, nil
	}
	return r.scalar(from, node, field)
}

// isText reports whether the values of a field are texts: also those of environment variables, and the members of
// constraints. Other fields without a fixed type, such as the limits of resources, can be numbers.
func isText(field protoreflect.FieldDescriptor) bool {
	if field == nil || field.Message() == nil {
		return field != nil && field.Kind() == protoreflect.StringKind
	}
	return field.Message().FullName().Parent() == "google.protobuf" && (field.IsList() || field.ContainingMessage().IsMapEntry())
}

func (r *reader) scalar(from document.Source, node *yaml.Node, field protoreflect.FieldDescriptor) (any, error) {
	expanded, whole, err := r.variables.expand(node.Value, &r.found.secrets)
	if err != nil {
		return nil, from.Errorf(node, "%w", err)
	}
	tag := node.ShortTag()
	if whole {
		// An empty variable leaves out a field, but it is a value in a list or a map, such as env.
		if isText(field) && (expanded != "" || field.IsList() || field.ContainingMessage().IsMapEntry()) {
			return expanded, nil
		}
		tag = (&yaml.Node{Kind: yaml.ScalarNode, Value: expanded}).ShortTag()
	}
	switch tag {
	case "!!null":
		return nil, nil
	case "!!bool", "!!int", "!!float":
		if isText(field) {
			return expanded, nil
		}
		if tag != "!!bool" && json.Valid([]byte(expanded)) {
			return json.Number(expanded), nil
		}
		var value any
		err := (&yaml.Node{Kind: yaml.ScalarNode, Value: expanded, Tag: tag}).Decode(&value)
		if err != nil {
			return nil, from.Errorf(node, "%q: %w", expanded, err)
		}
		return value, nil
	}
	return expanded, nil
}
