package apply

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/diff"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/pattern"
)

// compose converts the services of a Compose file to apps.
type compose struct {
	source     source
	folder     string // of the file
	group      string
	volumeSize int  // of named volumes, in MB
	skip       bool // whether to leave out what has no equivalent

	variables map[string]string
	secrets   diff.Secrets
	unset     map[string]bool
	services  *yaml.Node
	volumes   map[string]string // the service that uses a named volume
	apps      []definition
	wrong     []error
	notes     []string
}

// read converts a Compose file. Without a group, it is that of the project: the name in the file, or that of its
// folder.
func (c *compose) read(path string, content []byte, environ []string) error {
	documents, err := parse(path, content)
	if err != nil {
		return err
	}
	if len(documents) != 1 {
		return fmt.Errorf("%s: expected one document with services", path)
	}
	c.source, c.unset, c.volumes = documents[0], map[string]bool{}, map[string]string{}
	if err := c.readEnvironment(environ); err != nil {
		return err
	}
	root, err := c.expand(c.source.node)
	if err != nil {
		return err
	}
	if c.services = member(root, "services"); root.Kind != yaml.MappingNode || c.services == nil || c.services.Kind != yaml.MappingNode {
		return c.source.errorf(root, "no services; expected a Compose file")
	}
	project := filepath.Base(c.folder)
	if name := member(root, "name"); name != nil {
		project = name.Value
	}
	if c.group == "" {
		if c.group = appName(project); c.group == "" {
			return c.source.errorf(root, "the project %q has no name for a group; set --group", project)
		}
	}
	c.group = appid.Absolute(c.group)
	for name, value := range pairs(root) {
		switch {
		case name.Value == "include":
			c.refuse(name, "include: convert each file separately")
		case name.Value == "volumes" || name.Value == "networks":
			c.checkExternal(value)
		case !slices.Contains([]string{"services", "version", "name", "configs", "secrets"}, name.Value) && !strings.HasPrefix(name.Value, "x-"):
			c.refuse(name, "unknown field %s", name.Value)
		}
	}
	for name, service := range pairs(c.services) {
		if profiles := member(service, "profiles"); profiles != nil && !c.isActive(profiles) {
			c.note(name, "service %s is left out, because none of its profiles is in COMPOSE_PROFILES", name.Value)
			continue
		}
		c.convert(name, service)
	}
	for _, name := range slices.Sorted(maps.Keys(c.unset)) {
		c.notes = append(c.notes, fmt.Sprintf("%s: variable %s has no value and is replaced by an empty text", path, name))
	}
	if len(c.wrong) > 0 {
		return errors.Join(append(c.wrong, errors.New("change the file, or use --skip to leave out these settings"))...)
	}
	return nil
}

func (c *compose) isActive(profiles *yaml.Node) bool {
	active := strings.Split(c.variables["COMPOSE_PROFILES"], ",")
	return slices.ContainsFunc(profiles.Content, func(profile *yaml.Node) bool { return slices.Contains(active, profile.Value) })
}

// checkExternal refuses volumes and networks that another tool has created.
func (c *compose) checkExternal(all *yaml.Node) {
	for name, one := range pairs(all) {
		if external := member(one, "external"); external != nil && external.Value != "false" {
			c.refuse(external, "%s is external", name.Value)
		}
	}
}

// refuse reports what has no equivalent.
func (c *compose) refuse(at *yaml.Node, format string, args ...any) {
	if c.skip {
		c.note(at, "left out: "+format, args...)
		return
	}
	c.wrong = append(c.wrong, c.source.errorf(at, format, args...))
}

func (c *compose) note(at *yaml.Node, format string, args ...any) {
	c.notes = append(c.notes, c.source.errorf(at, format, args...).Error())
}

// composeService is a service that is converted to an app.
type composeService struct {
	*compose
	name                string
	node                *yaml.Node
	app, container      map[string]any
	replicas            int
	command, entrypoint []string
	request, limit      map[string]float64 // cpus and mem
}

// convert converts a service with all of its settings.
func (c *compose) convert(name, node *yaml.Node) {
	if node.Kind != yaml.MappingNode || appName(name.Value) == "" {
		c.wrong = append(c.wrong, c.source.errorf(name, "service %s: expected a name of letters and digits, and its settings", name.Value))
		return
	}
	s := &composeService{compose: c, name: name.Value, node: node, app: map[string]any{"id": appName(name.Value)}, container: map[string]any{}, replicas: 1,
		request: map[string]float64{}, limit: map[string]float64{}}
	image := member(node, "image")
	switch build := member(node, "build"); {
	case image != nil:
		s.container["docker"] = map[string]any{"image": image.Value}
		s.app["networks"] = []any{map[string]any{"mode": "container/bridge"}}
	case build != nil:
		c.refuse(build, "service %s: images are not built here; push the image to a registry, and set image", s.name)
		return
	default:
		c.wrong = append(c.wrong, c.source.errorf(node, "service %s has no image", s.name))
		return
	}
	for _, path := range [][]string{{"scale"}, {"deploy", "replicas"}} {
		if count := member(node, path[0]); count != nil {
			if len(path) > 1 {
				count = member(count, path[1])
			}
			if count != nil {
				s.replicas = int(s.number(count))
			}
		}
	}
	for field, value := range pairs(node) {
		read, known := composeFields[field.Value]
		reason, isRefused := refusedFields[field.Value]
		switch {
		case known:
			read(s, value)
		case isRefused:
			c.refuse(field, "%s", strings.TrimSuffix(fmt.Sprintf("service %s: %s has no equivalent; %s", s.name, field.Value, reason), "; "))
		case !slices.Contains(ignoredFields, field.Value) && !strings.HasPrefix(field.Value, "x-"):
			names := slices.Concat(slices.Collect(maps.Keys(composeFields)), slices.Collect(maps.Keys(refusedFields)), ignoredFields)
			c.refuse(field, "service %s: unknown field %s%s", s.name, field.Value, cli.DidYouMean(field.Value, names))
		}
	}
	if member(node, "healthcheck") == nil {
		s.app["healthChecks"] = []any{imageCheck()}
	}
	s.environment(node)
	s.finish()
	fields := maps.Clone(s.app)
	id := appid.Under(c.group, s.app["id"].(string))
	fields["id"] = id
	if slices.ContainsFunc(c.apps, func(other definition) bool { return other.id == id }) {
		c.wrong = append(c.wrong, c.source.errorf(name, "service %s: another service also becomes the app %s; rename one", s.name, id))
	}
	c.apps = append(c.apps, definition{kind: app, id: id, fields: fields, source: c.source, node: node, fromCompose: true})
}

// finish sets the fields of the app that depend on several settings.
func (s *composeService) finish() {
	s.app["container"], s.app["instances"] = s.container, s.replicas
	switch {
	case s.entrypoint != nil:
		s.app["cmd"] = shellOf(slices.Concat(s.entrypoint, s.command))
	case s.command != nil:
		s.app["args"] = s.command
	}
	limits := map[string]any{}
	for name, least := range map[string]float64{"cpus": 0.1, "mem": 128} {
		request, limit := s.request[name], s.limit[name]
		if request == 0 {
			request = limit
		}
		if request == 0 {
			request = least
		}
		if s.app[name] = request; limit > request {
			limits[name] = limit
		}
	}
	if len(limits) > 0 {
		s.app["resourceLimits"] = limits
	}
	s.noteNames()
}

// noteNames lists the variables that contain the name of another service as a host, because apps have other names.
func (s *composeService) noteNames() {
	env, _ := s.app["env"].(map[string]any)
	for other := range pairs(s.services) {
		host := regexp.MustCompile(`(^|[/@,\s])` + regexp.QuoteMeta(other.Value) + `($|[:/,\s])`)
		for _, variable := range slices.Sorted(maps.Keys(env)) {
			if text, _ := env[variable].(string); host.MatchString(text) {
				s.note(other, "service %s: the variable %s refers to %s, whose DNS name is %s here", s.name, variable, other.Value, dnsName(appid.Under(s.group, appName(other.Value))))
			}
		}
	}
}

// dnsName returns the name of an app in the DNS of the cluster.
func dnsName(id string) string {
	labels := strings.Split(strings.Trim(id, "/"), "/")
	slices.Reverse(labels)
	return strings.Join(labels, ".") + ".marathon.mesos"
}

// notInIDs matches what IDs of apps can't contain.
var notInIDs = pattern.Of(`[^a-z0-9.-]+`)

// appName converts the name of a service or project to one that is valid in the ID of an app.
func appName(name string) string {
	return strings.Trim(notInIDs().ReplaceAllString(strings.ToLower(name), "-"), "-.")
}
