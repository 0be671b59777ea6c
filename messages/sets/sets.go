// Package sets describes sets of tasks, of which only a limited number may be unavailable. A framework declares a set among its
// references, and marks each task as one of its members:
//
//	s.PublishReferences("/lab", &references.Definition{Kind: "database", Id: "db", Set: &references.Set{Size: 3, MaxUnavailable: 1}})
//	task := framework.Task{ID: "db-1.7", Set: "db", Member: 1, …}.Info()
//
// Drains and Session.StopMember then wait until enough other members are available.
package sets

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Labels of a task that is a member of a set.
const (
	// NameLabel is the ID of the definition that declares the set.
	NameLabel = "troupe.set"
	// MemberLabel is the number of the member, from 0.
	MemberLabel = "troupe.member"
)

const (
	// StableTime is how long the health check of a member must pass until the member is available.
	StableTime = 10 * time.Second
	// DrainTimeout is how long a drain waits without progress until it fails.
	DrainTimeout = 10 * time.Minute
	// MaxNotice limits the time from a grant to its kill.
	MaxNotice = 5 * time.Minute
	// MaxSize limits the members of a set, and MaxConfinedSize those of a confined framework's set.
	MaxSize, MaxConfinedSize = 1000, 100
	// MaxNameLength limits the name of a set, in bytes.
	MaxNameLength = 1024
)

// WithMember returns a copy of a task's labels that names a member of a set.
func WithMember(labels *mesos.Labels, set string, member int) *mesos.Labels {
	others := slices.DeleteFunc(slices.Clone(labels.GetLabels()), IsLabel)
	return &mesos.Labels{Labels: append(others,
		&mesos.Label{Key: new(NameLabel), Value: &set}, &mesos.Label{Key: new(MemberLabel), Value: new(strconv.Itoa(member))})}
}

// IsLabel reports whether a label is one of those of WithMember.
func IsLabel(label *mesos.Label) bool {
	return label.GetKey() == NameLabel || label.GetKey() == MemberLabel
}

// MemberOf returns the set and the number in the labels of a task. ok is false if they are missing or invalid.
func MemberOf(labels *mesos.Labels) (set string, member int, ok bool) {
	number := ""
	for _, label := range labels.GetLabels() {
		switch label.GetKey() {
		case NameLabel:
			set = label.GetValue()
		case MemberLabel:
			number = label.GetValue()
		}
	}
	if set == "" || len(set) > MaxNameLength {
		return "", 0, false
	}
	member, err := strconv.Atoi(number)
	if err != nil || member < 0 || member >= MaxSize {
		return "", 0, false
	}
	return set, member, true
}

// Describe returns a phrase that can follow "waits for", such as "member 1 of /shop/etcd on node2, whose health check doesn't pass".
func (o *Obstacle) Describe() string {
	member := fmt.Sprintf("member %d of %s", o.GetMember(), o.GetSet())
	if o.GetHostname() != "" {
		member += " on " + o.GetHostname()
	}
	switch o.GetReason() {
	case Obstacle_MISSING:
		return member + ", which has no task on a reachable host"
	case Obstacle_STOPPING:
		return member + ", which is being stopped"
	case Obstacle_UNHEALTHY:
		return member + ", whose health check doesn't pass"
	case Obstacle_STARTING:
		return member + ", whose health check hasn't passed for ten seconds yet"
	case Obstacle_TOGETHER:
		return fmt.Sprintf("%s, which can't stop together with the other members there (at most %d may be unavailable)", member, o.GetMaxUnavailable())
	case Obstacle_UNDECLARED:
		return member + ", whose framework hasn't declared the set"
	}
	return member + ", whose health is unknown because its agent or framework is disconnected, or has just returned"
}
