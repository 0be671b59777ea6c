// Package admission decides what the tasks of a group may use. The master calls Check for every launch, whichever framework
// requests it. Marathon and Chronos call it with a draft of the task, to refuse a definition before they store it:
//
//	for _, violation := range admission.Check(admission.Request{Task: task, Author: caller}) {
//		report(violation.Path, violation.Err)
//	}
//
// The labels of a task name its group, and mark it as confined. A confined task can't become root on its host, or use anything
// of another group. Marathon and Chronos set these labels themselves. The master sets them for a framework that belongs to a
// group; see Subscribe and Complete.
package admission

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Request contains a task as its agent will get it.
type Request struct {
	Task *mesos.TaskInfo
	// Author contains the levels of the user who wants the task. Volumes and network groups outside the task's own group require
	// the level deployer there. It is nil for the launches of Marathon and Chronos, which have checked their authors.
	Author rights.Set
	// Stored is the draft for the definition that Task replaces; it can be nil. What it has needs no new permission.
	Stored *mesos.TaskInfo
	// VolumeNames contains the names of the volumes that Task mounts by their persistence ID. Volumes without a name are missing.
	VolumeNames map[string]string
}

// Violation is a part of a task that its group may not use.
type Violation struct {
	// Path is the place in the task's JSON, such as /container/volumes(0)/hostPath, or one of the constants below.
	Path string
	// Name is the secret's source for SecretsPath, and the group for GroupsPath.
	Name string
	Err  error
	// Forbidden means that the task would be admitted for an author with a higher level.
	Forbidden bool
}

func (v Violation) Error() string { return v.Path + ": " + v.Err.Error() }

// Paths of violations that have a Name.
const (
	SecretsPath = "/secrets"
	GroupsPath  = "/container/networkInfos/groups"
)

// VolumeNameSuffix ends the path of a violation that concerns a named volume.
const VolumeNameSuffix = "/source/dockerVolume/name"

// Check returns the violations of a task; nil if it is admitted.
func Check(request Request) []Violation {
	confined := secrets.IsConfined(request.Task.GetLabels())
	c := checker{Request: request, group: secrets.GroupOf(request.Task.GetLabels()), confined: confined}
	c.checkImages()
	c.checkHostTask()
	c.checkServiceSecrets()
	if !confined && request.Author == nil {
		return c.violations
	}
	if confined {
		c.checkConfinement()
		c.checkSecrets()
	}
	c.checkVolumes()
	c.checkNetworkGroups()
	return c.violations
}

type checker struct {
	Request
	group      string
	confined   bool
	violations []Violation
}

// report adds a violation, unless err is nil.
func (c *checker) report(path string, err error) {
	if err != nil {
		c.violations = append(c.violations, Violation{Path: path, Err: err})
	}
}

// inherits reports whether owner is the task's group or one above it, other than /.
func (c *checker) inherits(owner string) bool {
	return owner != "/" && strings.HasPrefix(c.group+"/", owner+"/")
}

// checkImages limits all tasks to the pushed images of their groups.
func (c *checker) checkImages() {
	for at, image := range images.In(c.Task.GetContainer()) {
		c.report("/container"+at, images.CheckUse(image, c.group))
	}
	for at, image := range images.In(c.Task.GetExecutor().GetContainer()) {
		c.report("/executor/container"+at, images.CheckUse(image, c.group))
	}
}

// checkServiceSecrets keeps all tasks from using the secrets of another service.
func (c *checker) checkServiceSecrets() {
	for _, name := range secrets.UsedBy(c.Task.GetLabels()) {
		if err := secrets.UserOf(c.Task.GetTaskId().GetValue(), c.Task.Labels).CheckService(name); err != nil {
			c.violations = append(c.violations, Violation{Path: SecretsPath, Name: name, Err: err})
		}
	}
}

// checkSecrets limits a confined task to the secrets of its groups. The masters check the group again when an agent asks for a
// value, but agents ask their resolver first, which doesn't know groups.
func (c *checker) checkSecrets() {
	var sources []string
	_ = secrets.Each(c.Task, func(secret *mesos.Secret) error { // The function returns no error.
		if secret.Reference != nil {
			sources = append(sources, secret.Reference.GetName())
		}
		return nil
	})
	slices.Sort(sources)
	for _, source := range slices.Compact(sources) {
		if name := "/" + source; path.Clean(name) != name || !c.inherits(path.Dir(name)) {
			err := fmt.Errorf("a confined task can use only secrets of its groups, such as %s, and not '%s'", path.Join(c.group, "NAME")[1:], source)
			c.violations = append(c.violations, Violation{Path: SecretsPath, Name: source, Err: err})
		}
	}
}

// volumeName returns the absolute name of a volume that a task mounts; empty if it has none.
func (c *checker) volumeName(volume *mesos.Volume) string {
	if mount, byID := namedvolume.MountOf(volume); byID {
		return c.VolumeNames[mount.ID]
	}
	name, _ := volumes.NameOf(volume, c.group)
	return name
}

func (c *checker) checkVolumes() {
	for i, volume := range containerOf(c.Task).GetVolumes() {
		name := c.volumeName(volume)
		if name == "" || path.Dir(name) == c.group {
			continue
		}
		at := fmt.Sprintf("/container/volumes(%d)%s", i, VolumeNameSuffix)
		if c.confined && !c.inherits(path.Dir(name)) {
			c.report(at, fmt.Errorf("a confined task can use only volumes of its groups, such as %s", path.Join(c.group, path.Base(name))))
			continue
		}
		had := slices.ContainsFunc(containerOf(c.Stored).GetVolumes(), func(stored *mesos.Volume) bool {
			return c.volumeName(stored) == name && (stored.GetMode() == mesos.Volume_RW || volume.GetMode() == mesos.Volume_RO)
		})
		if err := c.Author.Require(rights.Deployer, path.Dir(name)); err != nil && !had {
			c.violations = append(c.violations, Violation{Path: at, Err: err, Forbidden: true})
		}
	}
}

// checkNetworkGroups requires the author's permission for new groups. Other aliases are new names in all groups.
func (c *checker) checkNetworkGroups() {
	joined, stored := routing.Joined(containerOf(c.Task)), routing.Joined(containerOf(c.Stored))
	had := stored.GetGroups()
	if labelOf(joined.GetLabels(), routing.AliasesLabel) != labelOf(stored.GetLabels(), routing.AliasesLabel) {
		had = nil
	}
	for _, group := range joined.GetGroups() {
		if err := c.Author.Require(rights.Deployer, group); err != nil && group != c.group && !slices.Contains(had, group) {
			err = errors.New("can't join the network group " + group + ": " + err.Error())
			c.violations = append(c.violations, Violation{Path: GroupsPath, Name: group, Err: err, Forbidden: true})
		}
	}
}

// containerOf returns the container of a task or of its executor; nil if there is none.
func containerOf(task *mesos.TaskInfo) *mesos.ContainerInfo {
	if container := task.GetContainer(); container != nil {
		return container
	}
	return task.GetExecutor().GetContainer()
}

func labelOf(labels *mesos.Labels, key string) string {
	for _, label := range labels.GetLabels() {
		if label.GetKey() == key {
			return label.GetValue()
		}
	}
	return ""
}

// withLabel returns a copy of labels with one more.
func withLabel(labels *mesos.Labels, key, value string) *mesos.Labels {
	return &mesos.Labels{Labels: append(slices.Clip(labels.GetLabels()), &mesos.Label{Key: &key, Value: &value})}
}
