// Package volumedisk describes the named volumes on a simulated machine, for faults and checks.
package volumedisk

import (
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
)

// Volume is the directory of a named volume. Its record is replaced, never modified, and rows are only appended.
type Volume struct {
	Record   *wire.DiskRecord
	HasFiles bool
	// Rows are the numbers that writers have appended.
	Rows []int
	// LastWrite is the time of the last row by the machine's clock, in seconds since 1970.
	LastWrite int64
	// Origin is the persistence ID of the first generation with these rows, if a move has brought them. SentTo is the generation that
	// has last received them.
	Origin, SentTo string
}

// Volumes is the file system with the directories, by persistence ID.
type Volumes map[string]Volume

// Clone returns a copy to which other rows can be appended.
func (vs Volumes) Clone() Volumes {
	clone := Volumes{}
	for id, v := range vs { // any order: the result is a map
		v.Rows = slices.Clip(v.Rows)
		clone[id] = v
	}
	return clone
}

// Image is a copy of a machine's disks, without its tasks.
type Image struct {
	// Agent is nil if the agent must register as a new one.
	Agent     *mesos.AgentInfo
	Resources []*mesos.Resource
	Volumes   Volumes
}

// User is a running task that has mounted a volume.
type User struct{ Task, Volume string }

// Disk is the disk of a machine. Call Mount and Load only while the machine is off.
type Disk interface {
	// Volumes returns the mounted file system, which the caller may change.
	Volumes() Volumes
	Mount(Volumes)
	Save() Image
	Load(Image)
	Users() []User
	// Connect lets the agent fetch volumes from others. peer returns nil unless an agent runs at the address.
	Connect(peer func(address string) Disk)
}
