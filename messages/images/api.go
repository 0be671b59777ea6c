package images

import (
	"strings"
	"time"
)

// Paths of the masters' endpoints.
const (
	// DistributionPath is the OCI distribution API.
	DistributionPath = "/v2"
	// Path returns a List. DELETE of Path/NAME returns a Removal.
	Path = "/images"
	// PrunePath accepts a Prune, and returns a Removal.
	PrunePath = "/prune-images"
	// PlatformPath returns Platforms.
	PlatformPath = "/image-platforms"
)

// List contains the images in the caller's groups, by repository, newest first.
type List struct {
	Images []Image `json:"images"`
	// Bytes is the size of their files on each master. Shared layers count once.
	Bytes int64 `json:"bytes"`
	// UsersUnknown is the reason why users may be missing. No image is removed meanwhile.
	UsersUnknown string `json:"users_unknown,omitempty"`
}

// Image is a manifest, or an index with its manifests.
type Image struct {
	Repository string   `json:"repository"`
	Digest     string   `json:"digest"`
	Tags       []string `json:"tags,omitempty"`
	// Bytes is the compressed size.
	Bytes  int64     `json:"bytes"`
	Pushed time.Time `json:"pushed"`
	Pusher string    `json:"pusher,omitempty"`
	Users  []User    `json:"users,omitempty"`
	// Expires is the earliest removal of an image without tags and users.
	Expires time.Time `json:"expires,omitzero"`
	// Incomplete means that no reachable master has all of its files.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Kinds of users.
const (
	App     = "app"     // a current definition of an app or a pod
	Version = "version" // an earlier definition, which only a rollback needs
	Job     = "job"
	Task    = "task"
	// Revision is a revision of the project with the ID of the user.
	Revision = "revision"
)

// User is a definition or a task that names an image.
type User struct {
	Kind string `json:"kind"`
	// ID is that of the app, pod or job. Tasks have that of their definition, if there is one.
	ID string `json:"id"`
	// Version is set for the kind Version.
	Version string `json:"version,omitempty"`
}

// Prune removes all but the newest images of each repository, with their tags and the earlier versions that name them. The
// images of current definitions and of tasks stay. Agents then remove the pulled images that are neither in use nor needed.
type Prune struct {
	// Below is a repository or a group; empty: all groups in which the caller is a deployer.
	Below string `json:"below,omitempty"`
	// Keep is the number of images that stay in each repository; nil: only images without tags and users are removed.
	Keep   *int `json:"keep,omitempty"`
	DryRun bool `json:"dry_run,omitempty"`
}

// Scope returns Below as a path, such as /shop.
func (p Prune) Scope() string { return "/" + strings.Trim(strings.TrimPrefix(p.Below, Host+"/"), "/") }

// Removal is the result of a deletion or of Prune.
type Removal struct {
	// Images are the removed images. Their users are the versions to which no rollback is possible any more.
	Images []Image `json:"images"`
	// Untagged is the REPOSITORY:TAG that was deleted, if its image stays.
	Untagged string `json:"untagged,omitempty"`
	// Bytes is the space that becomes free on each master.
	Bytes int64 `json:"bytes"`
	// Hosts are those on which Prune has removed pulled images, or has failed.
	Hosts []HostRemoval `json:"hosts,omitempty"`
}

// HostRemoval is the result of Prune on an agent.
type HostRemoval struct {
	Hostname string `json:"hostname"`
	// Images is the number of removed images.
	Images int    `json:"images"`
	Error  string `json:"error,omitempty"`
}

// Platforms describes the agents that can run images.
type Platforms struct {
	// Usual is the platform of most agents, such as linux/amd64. Without agents, it is that of the master.
	Usual string `json:"usual"`
	// Agents contains their number by platform.
	Agents map[string]int `json:"agents"`
	// Content means that all nodes support content images.
	Content bool `json:"content,omitempty"`
}
