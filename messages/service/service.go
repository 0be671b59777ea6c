// Package service identifies Marathon, Chronos and the batch queue among the frameworks.
//
//	service.Declare(info, service.Marathon) // in the scheduler
//	kind := service.ClaimedKind(info)       // in a master or a client
//
// Any framework can claim a kind. A master trusts the claim only for its --service_principals.
package service

import (
	"slices"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Kinds of services. They are also the default names of their frameworks.
const (
	Marathon = "marathon"
	Chronos  = "chronos"
	Batch    = "troupe-batch"
)

var kinds = []string{Marathon, Chronos, Batch}

// kindLabel contains the kind of a service. The kind is a label instead of a field, so that masters of all versions store it, and
// backups contain it.
const kindLabel = "troupe.kind"

// Declare sets the kind of a framework. Such a framework must publish its references.
func Declare(info *mesos.FrameworkInfo, kind string) {
	others := slices.DeleteFunc(slices.Clone(info.GetLabels().GetLabels()), isKindLabel)
	info.Labels = &mesos.Labels{Labels: append(others, &mesos.Label{Key: new(kindLabel), Value: &kind})}
}

func isKindLabel(label *mesos.Label) bool { return label.GetKey() == kindLabel }

// ClaimedKind returns the kind that a framework claims; empty if it claims none, or belongs to a group.
func ClaimedKind(info *mesos.FrameworkInfo) string {
	labels := info.GetLabels().GetLabels()
	switch at := slices.IndexFunc(labels, isKindLabel); {
	case secrets.FrameworkGroup(info) != "":
		return ""
	case at < 0:
		return FormerKind(info.GetName())
	case slices.Contains(kinds, labels[at].GetValue()):
		return labels[at].GetValue()
	}
	return ""
}

// StatePath returns the path at which a service of a kind returns its stored state.
func StatePath(kind string) string {
	return map[string]string{Marathon: "/v2/backup", Chronos: "/v1/scheduler/backup", Batch: "/v1/backup"}[kind]
}
