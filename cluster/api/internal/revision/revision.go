// Package revision relates tasks to the revisions of their Compose projects.
package revision

import (
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// KeyOf returns the key of the revision whose prepared secrets a task with these labels gets, if there are any.
func KeyOf(labels *mesos.Labels) string {
	return ordered.First(labels.GetLabels(), func(label *mesos.Label) bool { return label.GetKey() == marathon.SecretsLabel }).GetValue()
}
