// Package confine contains what Marathon and Chronos share about confined definitions: those whose tasks can't become root
// on a host. A confined definition may use only the fields in the table `fields`, so a new field is excluded until it has
// been classified.
//
//	confine.Fields(definition, report)   // reports the excluded fields
//	confine.Parameter(key, value)        // checks an option of `docker run`
//	confine.Task(task)                   // restricts the container, and marks the task
//
// The rules for labels and volumes apply to all definitions. An Audit checks stored ones against the current rules.
package confine

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// Remedy ends the message about a definition that can't be confined.
const Remedy = "remove it, or ask an admin of / to apply the definition with confined: false"

// errExcluded is the error for a field that confined definitions can't have.
var errExcluded = errors.New("not allowed in a confined definition; " + Remedy)

// Fields calls report with the path of each excluded field, such as /healthChecks(0)/port.
func Fields(definition proto.Message, report func(path string, err error)) {
	checkFields(definition.ProtoReflect(), "", report)
}

func checkFields(message protoreflect.Message, at string, report func(string, error)) {
	allowed := strings.Fields(fields[message.Descriptor().FullName()].allowed)
	all := message.Descriptor().Fields()
	for i := range all.Len() {
		field := all.Get(i)
		if !message.Has(field) {
			continue
		}
		place, value := at+"/"+field.JSONName(), message.Get(field)
		switch {
		case !slices.Contains(allowed, field.JSONName()):
			if !value.Equal(field.Default()) { // Complete definitions contain explicit zeros.
				report(place, errExcluded)
			}
		case !hasOwnFields(field):
		case field.IsList():
			for n := range value.List().Len() {
				checkFields(value.List().Get(n).Message(), fmt.Sprintf("%s(%d)", place, n), report)
			}
		default:
			checkFields(value.Message(), place, report)
		}
	}
}

// hasOwnFields reports whether a field contains messages that must be in the table.
func hasOwnFields(field protoreflect.FieldDescriptor) bool {
	return field.Message() != nil && !field.IsMap() && strings.HasPrefix(string(field.Message().FullName()), "troupe.")
}

// parameters are the allowed options of `docker run`. All of them affect only the container's own namespaces.
var parameters = []string{
	"add-host", "cap-drop", "dns", "dns-option", "dns-search", "entrypoint", "hostname", "init", "read-only", "shm-size", "stop-signal",
	"tmpfs", "user", "workdir",
}

const noNewPrivileges = "no-new-privileges"

// Parameter returns an error unless confined definitions may use an option of `docker run`.
func Parameter(key, value string) error {
	suffix, restricts := strings.CutPrefix(value, noNewPrivileges)
	if slices.Contains(parameters, key) || key == "security-opt" && restricts && slices.Contains([]string{"", ":true", "=true"}, suffix) {
		return nil
	}
	return fmt.Errorf("a confined definition allows only the parameters %s and security-opt=%s; %s",
		strings.Join(parameters, ", "), noNewPrivileges, Remedy)
}

// HostPath returns an error unless the source of a volume is a name in the sandbox. A longer path could contain a link
// that an earlier task has left in a persistent volume.
func HostPath(source string) error {
	if source != ".." && !strings.Contains(source, "/") {
		return nil
	}
	return errors.New("a confined definition can't mount a path of the host; use a named volume or a configuration file")
}

// Secret returns an error unless the source of a secret is in the definition's group or in one above it, other than /.
// Agents pass the source to their resolver first, which doesn't know groups.
func Secret(source, group string) error {
	if name := "/" + source; path.Clean(name) == name && inherits(group, path.Dir(name)) {
		return nil
	}
	return fmt.Errorf("a confined definition can use only secrets of its groups, such as %s", path.Join(group, "NAME")[1:])
}

// Volume returns an error unless the absolute name of a volume is in the definition's group, or in one above it other
// than /.
func Volume(name, group string) error {
	if owner := path.Dir(name); owner == group || inherits(group, owner) {
		return nil
	}
	return fmt.Errorf("a confined definition can use only volumes of its groups, such as %s", path.Join(group, path.Base(name)))
}

// Mount is the use of a named volume by a definition.
type Mount struct {
	// Name is absolute.
	Name     string
	Writable bool
}

// MountVolume returns an error unless the author of a definition may give it a volume. The volume of another group
// requires the level deployer there, unless the stored definition had at least the same access to it.
func MountVolume(author rights.Set, mount Mount, group string, had []Mount) error {
	if owner := path.Dir(mount.Name); owner != group && !slices.Contains(had, mount) && !slices.Contains(had, Mount{mount.Name, true}) {
		return author.Require(rights.Deployer, owner)
	}
	return nil
}

// inherits reports whether owner is the group or one above it, other than /.
func inherits(group, owner string) bool {
	return owner != "/" && strings.HasPrefix(group+"/", owner+"/")
}

// Task restricts the container of a confined definition. The label makes the agent check its isolators.
func Task(task *mesos.TaskInfo) {
	docker := task.GetContainer().GetDocker()
	for _, parameter := range [][2]string{{"cap-drop", "MKNOD"}, {"cap-drop", "NET_RAW"}, {"security-opt", noNewPrivileges}} {
		docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: &parameter[0], Value: &parameter[1]})
	}
	task.Labels = &mesos.Labels{Labels: append(task.GetLabels().GetLabels(), &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})}
}
