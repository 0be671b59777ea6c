package compose

import (
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

// This file turns the change of a secret into a change of the services that use it. Each service gets the time of the change in a label.
// Marathon then deploys it like any other update: it follows the dependencies, and runs release steps and finished services again.

// Secret is the state of a secret in the cluster.
type Secret struct {
	// ChangedAt is the time of its last change in the format of versions, or Pending.
	ChangedAt string
	// IsOutdated contains the apps whose tasks have the secret, by ID. It is true if a task has an earlier value.
	IsOutdated map[string]bool
	// Revisions compares the value of a pending change with those of uncommitted revisions. It can be nil.
	Revisions *local.SecretRevisions
}

// reaches reports whether the services with a label already get the value of a pending change.
func (s Secret) reaches(label string) bool {
	if slices.Contains(s.Revisions.GetPrepared(), label) {
		return slices.Contains(s.Revisions.Equal, label)
	}
	return s.Revisions.GetEqualsCurrent()
}

// Pending is the time of a change that isn't stored yet. It sorts after all times.
const Pending = "now"

// UsesSecrets reports whether the tasks of a service get a secret.
func (p *Project) UsesSecrets() bool {
	return slices.ContainsFunc(p.Apps, func(one App) bool { return document.TaskSecrets(one.Fields) != nil })
}

// LabelSecretUsers changes the label of each existing service that lacks the value of a secret, and sets NewSecrets. The other services
// keep their labels.
func (p *Project) LabelSecretUsers(byName map[string]Secret) {
	p.NewSecrets = map[string][]string{}
	for _, one := range p.Apps {
		before := p.existing.Apps[one.ID]
		labels, hasLabels := one.Fields["labels"].(object)
		if before == nil || !hasLabels {
			continue
		}
		last, _ := field(before, "labels", marathon.SecretsLabel).(string)
		next := last
		for _, name := range document.TaskSecrets(one.Fields) {
			secret := byName[name]
			if secret.reaches(last) {
				continue
			}
			isOutdated, hasTasks := secret.IsOutdated[one.ID]
			if !hasTasks {
				isOutdated = p.existing.ConfiguredAt[one.ID] < secret.ChangedAt
			}
			if secret.ChangedAt == Pending || isOutdated && secret.ChangedAt > last {
				next, p.NewSecrets[one.ID] = max(next, secret.ChangedAt), append(p.NewSecrets[one.ID], name)
			}
		}
		if next != "" {
			labels[marathon.SecretsLabel] = next
		}
	}
}

// SecretStored replaces Pending by the time at which a secret was stored.
func (p *Project) SecretStored(name, changedAt string) {
	for _, one := range p.Apps {
		if slices.Contains(p.NewSecrets[one.ID], name) {
			one.Fields["labels"].(object)[marathon.SecretsLabel] = changedAt
		}
	}
}

// SecretsPrepared labels the new and the relabeled users of prepared secrets with the key of their revision, by which they get the values.
func (p *Project) SecretsPrepared(names []string, key string) {
	for _, one := range p.Apps {
		labels, hasLabels := one.Fields["labels"].(object)
		usesOne := slices.ContainsFunc(document.TaskSecrets(one.Fields), func(name string) bool { return slices.Contains(names, name) })
		if hasLabels && usesOne && (p.existing.Apps[one.ID] == nil || p.NewSecrets[one.ID] != nil) {
			labels[marathon.SecretsLabel] = key
		}
	}
}
