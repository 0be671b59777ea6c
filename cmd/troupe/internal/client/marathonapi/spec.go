package marathonapi

import (
	"encoding/json"
	"slices"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/routing"
)

// Spec contains the fields of an app's definition that the commands read. A definition that a command sends stays a map, so
// that the fields of later versions pass through.
type Spec struct {
	ID, Role        string
	CPUs, Mem, Disk float64
	Instances       int
	Members         int
	Primary         string
	EveryAgent      bool
	Autoscale       *struct{}
	Constraints     [][]string
	Dependencies    []string
	Env             map[string]any // texts, or references to secrets
	Labels          map[string]string
	Secrets         map[string]struct{ Source string }
	Container       Container
	Containers      []struct{ Image struct{ ID string } } // of a pod
	Networks        []struct{ Name string }
	RequirePorts    bool
	PortDefinitions []struct{ Port int }
	HealthChecks    []HealthCheck
	Release         *struct{ Cmd, Args any }
}

// Container is the container of an app.
type Container struct {
	Type   string
	Docker struct {
		Image          string
		ForcePullImage bool
		PullConfig     *struct{}
		Parameters     []struct{ Key, Value string }
	}
	Volumes      []Mount
	PortMappings []PortMapping
}

// Mount is a volume in the definition of an app.
type Mount struct {
	ContainerPath, HostPath, Mode string
	Persistent                    *struct{ Name string }
}

// PortMapping leads from a port of the host to one in the container.
type PortMapping struct {
	ContainerPort, HostPort int
	HostIP                  string
	Private                 bool
}

// HealthCheck is a health check in the definition of an app.
type HealthCheck struct{ Protocol string }

// SpecOf reads a definition in its JSON form. Invalid fields stay zero, because Marathon reports them.
func SpecOf(definition map[string]any) (spec Spec) {
	encoded, _ := json.Marshal(definition)
	json.Unmarshal(encoded, &spec)
	return spec
}

// IsComputed reports whether Marathon determines the number of instances.
func (s Spec) IsComputed() bool { return s.EveryAgent || s.Autoscale != nil }

// HasOnlyRelease reports whether the app has a release without a command. Marathon then runs the app's own command as the release.
func (s Spec) HasOnlyRelease() bool {
	return s.Release != nil && s.Release.Cmd == nil && s.Release.Args == nil
}

// IsReleaseStep reports whether an app has no instances, and runs only as a release.
func (s Spec) IsReleaseStep() bool { return s.Instances == 0 && s.HasOnlyRelease() }

// IsChecked reports whether an app certainly has a health check. The protocol IMAGE doesn't count: if the image defines no check, a task is
// healthy as soon as it runs.
func (s Spec) IsChecked() bool {
	return slices.ContainsFunc(s.HealthChecks, func(check HealthCheck) bool { return check.Protocol != "IMAGE" })
}

// IsProtected reports whether the app's domains need a password, or allow only some clients.
func (s Spec) IsProtected() bool { return s.Labels[pb.PasswordLabel]+s.Labels[pb.AllowLabel] != "" }

// HasPersistentVolume reports whether the app's instances can only run on the hosts of their volumes.
func (s Spec) HasPersistentVolume() bool {
	return slices.ContainsFunc(s.Container.Volumes, func(m Mount) bool { return m.Persistent != nil })
}

// HasWritableMount reports whether the app can write to a volume or a path of its host.
func (s Spec) HasWritableMount() bool {
	return slices.ContainsFunc(s.Container.Volumes, func(m Mount) bool { return m.Mode == "RW" })
}

// Tags returns the names of the images that have no digest.
func (s Spec) Tags() (tags []string) {
	names := []string{s.Container.Docker.Image}
	for _, container := range s.Containers {
		names = append(names, container.Image.ID)
	}
	for _, name := range names {
		if name != "" && !strings.Contains(name, "@") {
			tags = append(tags, name)
		}
	}
	return tags
}

// NetworkOwner returns the app whose network this one uses; empty if there is none.
func (s Spec) NetworkOwner() string {
	for _, network := range s.Networks {
		if id, isShared := strings.CutPrefix(network.Name, routing.SharedPrefix); isShared {
			return id
		}
	}
	return ""
}
