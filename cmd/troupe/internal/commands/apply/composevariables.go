package apply

import (
	"context"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/consequence"
)

// This file decides when the confidential variables of a Compose project become secrets. They are then planned like its other secrets.

// secretObstacle returns why the cluster can't keep variables in secrets. It is empty after an error, so that an outage of the masters
// makes the plan of the secrets fail, and stores nothing in plain text.
func (p planner) secretObstacle(ctx context.Context) string {
	leader, err := p.marathon.Cluster.Leader(ctx)
	if err != nil {
		return ""
	} else if leader == nil {
		return "the command knows no master that could store secrets; set --master or --context"
	}
	switch storage, err := secretapi.Storage(ctx, *leader); {
	case cli.IsNotFound(err):
		return err.Error()
	case err == nil && storage == nil:
		return "the leading master isn't upgraded yet"
	default:
		return storage.GetObstacle()
	}
}

// serviceOf returns the service whose app or job a change creates or modifies. c can be nil.
func (c *composeProject) serviceOf(one change) (service compose.App, found bool) {
	if c == nil || !one.definition.fromCompose || !one.isOne() {
		return service, false
	}
	at, found := c.positions[[2]string{one.Kind, one.ID}]
	switch {
	case !found:
		return service, false
	case at < len(c.Apps):
		return c.Apps[at], true
	}
	return c.Jobs[at-len(c.Apps)], true
}

// adoptSecretVariables moves the variables of the services that are replaced anyway to secrets. It reports whether the changes are
// outdated. c can be nil.
func (c *composeProject) adoptSecretVariables(changes []change) (changed bool) {
	for _, one := range changes {
		if service, found := c.serviceOf(one); found && (one.Kind == job || one.replaces) {
			changed = c.AdoptSecretVariables(service) || changed
		}
	}
	return changed
}

// warnOfPlainVariables makes each new confidential value in a definition a consequence, and notes the unchanged ones. c can be nil.
func (c *composeProject) warnOfPlainVariables(changes []change) {
	for i := range changes {
		if service, found := c.serviceOf(changes[i]); found && c.Exposed[service.ID] != nil {
			changes[i].warn(consequence.ExposeSecret, c.Group, c.DescribeExposure(service.ID))
		}
	}
	if c != nil {
		c.NotePlainVariables()
	}
}
