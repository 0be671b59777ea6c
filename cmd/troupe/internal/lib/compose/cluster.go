package compose

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/messages/routing"
)

// This file defines what a translation knows about a cluster.

// Existing is what a cluster already has. The zero value stands for an empty cluster, or for none.
type Existing struct {
	// Apps contains the definitions in their JSON form, by ID.
	Apps map[string]map[string]any
	// Jobs contains the definitions of jobs, by name.
	Jobs map[string]map[string]any
	// AppliedInstances contains the number of instances that each app had in the file that was applied last, by ID.
	AppliedInstances map[string]int
	// ConfiguredAt contains the version of each app's last change other than scaling, by ID.
	ConfiguredAt map[string]string
	Volumes      []Volume
	// Images contains the images that new services of the project get, as NAME@DIGEST. It is nil if Marathon doesn't record digests.
	Images []string
	// Builds contains the results of the project's builds, by their names in the file without the tag latest.
	Builds map[string]string
	// Confined means that the user's apps in the project's group are confined.
	Confined bool
	// LacksContent means that the cluster can't use content images.
	LacksContent bool
	// SecretObstacle is why the cluster can't keep variables in secrets; empty if it can.
	SecretObstacle string
	// Logins contains the registries for which each secret has a login, by the name of the secret; nil if they are unknown.
	Logins map[string][]string
	// Unpublished contains the results of Project.BuildableImages that neither a registry nor an agent provides.
	Unpublished []string
}

// hasVolume reports whether a volume with this full name exists.
func (e Existing) hasVolume(name string) bool {
	return slices.ContainsFunc(e.Volumes, func(v Volume) bool { return v.Name == name && !v.Deleting })
}

// Volume is one generation of a named volume.
type Volume struct {
	ID, Name   string // equal for the latest generation
	Generation int
	// Current means that tasks use this generation. Restored means that it was filled from an archive.
	Current, Deleting, Restored bool
	Host, AgentID               string
	Apps                        []string
	CreatedAt, LastUsedAt       string // in RFC 3339
	// SourceDigest is that of the project's file that has filled it; empty if it is unknown.
	SourceDigest string
}

// Agents describes the active agents. A zero value in a field means that it is unknown.
type Agents struct {
	Hosts int
	GPUs  map[string]int // by agent ID
}

// Cluster answers the questions that depend on the apps of a project. Its methods change nothing, and are called concurrently.
type Cluster interface {
	// Volumes returns all generations of the named volumes.
	Volumes(ctx context.Context) ([]Volume, error)
	// ReadFile describes the only file in a volume.
	ReadFile(ctx context.Context, volume string) (StoredFile, error)
	// Hosts returns the hosts of an app's instances, by agent ID.
	Hosts(ctx context.Context, id string) (map[string]string, error)
	// OutdatedDefinition returns the definition of an instance that an update of an app hasn't replaced yet; nil if there is none.
	OutdatedDefinition(ctx context.Context, id string) (map[string]any, error)
	// MissingNetwork returns the reason why the cluster has no network for service names; nil if it has one, or that is unknown.
	MissingNetwork(ctx context.Context) error

	// ServicePorts returns the ports of the troupe-* services, by host. A host that doesn't respond has none.
	ServicePorts(ctx context.Context) map[string][]routing.ServicePort

	// ImagesOf returns the images that an app runs. Like the next two methods, it names them as NAME@DIGEST.
	ImagesOf(ctx context.Context, id string) ([]string, error)
	// PulledImages returns the images that the registries have for those tags of the project that the command pulls.
	PulledImages(ctx context.Context) ([]string, error)
	// FirstImage returns the image for apps that all name the same new tag; empty if their tasks have to resolve the tag themselves.
	FirstImage(ctx context.Context, users []App) string
	// ImageVolumes returns the paths that an image declares with VOLUME. The agents with these IDs probably have the image.
	ImageVolumes(ctx context.Context, image string, agents []string) ([]string, error)
}

// Refusal is an error for valid files that this cluster can't run, or only by losing data.
type Refusal struct{ error }

func (r Refusal) Unwrap() error { return r.error }
