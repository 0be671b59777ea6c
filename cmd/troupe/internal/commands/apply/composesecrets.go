package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/compose"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/secrets"
)

// This file plans and stores the secrets of a Compose project. Changed values belong to its revision, if it has one; see revision.go.

func (p planner) planSecrets(ctx context.Context) (changes []change, err error) {
	if p.project == nil || p.withoutCluster {
		return nil, nil
	}
	if err := errors.Join(p.project.UnreadableSecrets...); err != nil || len(p.project.SecretValues) == 0 {
		return nil, err
	}
	leader, err := p.leader(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range sortedKeys(p.project.SecretValues) {
		info, err := secretapi.Compare(ctx, leader, name, p.project.SecretValues[name])
		if rest.StatusOf(err) == http.StatusForbidden && secrets.ServiceOf(name) != "" { // A viewer can plan the rest.
			changes = append(changes, change{Kind: storedSecret, ID: name, Action: keep, Note: notCompared, hidden: true})
			continue
		} else if err != nil {
			return nil, fmt.Errorf("secret %s: %w", name, err)
		}
		if isUntried(info) || secretapi.IsRejected(ctx, p.marathon, info) {
			p.project.rejected = append(p.project.rejected, name)
		}
		c := change{Kind: storedSecret, ID: name, Action: modify, Note: "changed", newValue: !info.Unchanged, revisions: info.Revisions}
		switch {
		case info.Unchanged && len(outdatedApps(info)) == 0:
			continue
		case info.Unchanged:
			c.Note = "instances still have an earlier value"
		case info.Revisions.GetEqualsCurrent():
			c.Note = "instances have the value of an uncommitted revision"
		case info.Changed == 0:
			c.Action, c.Note = create, ""
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// outdatedApps returns the apps with tasks that have an earlier value of a secret.
func outdatedApps(info *local.SecretInfo) (ids []string) {
	for _, user := range info.GetUsers() {
		if user.Outdated > 0 && user.Kind == app {
			ids = append(ids, user.Id)
		}
	}
	return ids
}

// hasNewTasks reports whether some tasks of an app or a job have the stored value of a secret.
func hasNewTasks(user *local.SecretUser) bool { return user.Tasks > user.Outdated }

// isUntried reports whether an interrupted command has stored the value of a secret, and all tasks still have the previous one.
func isUntried(info *local.SecretInfo) bool {
	return info.Unchanged && info.HasPrevious && len(outdatedApps(info)) > 0 && !slices.ContainsFunc(info.Users, hasNewTasks)
}

// describeSecrets passes the state of the secrets to the translation. data contains their planned changes.
func (p planner) describeSecrets(ctx context.Context, data []change) error {
	if p.withoutCluster || p.project == nil {
		return nil
	}
	byName := map[string]compose.Secret{}
	if p.project.UsesSecrets() {
		list, err := p.listSecrets(ctx)
		if err != nil {
			return err
		}
		for _, info := range list.GetSecrets() {
			isOutdated := map[string]bool{}
			for _, user := range info.Users {
				if user.Kind == app {
					isOutdated[user.Id] = user.Outdated > 0
				}
			}
			byName[info.Name] = compose.Secret{ChangedAt: secretapi.ChangeTime(info), IsOutdated: isOutdated}
		}
	}
	for _, c := range data {
		if c.newValue {
			byName[c.ID] = compose.Secret{ChangedAt: compose.Pending, Revisions: c.revisions}
		}
	}
	p.project.LabelSecretUsers(byName)
	return nil
}

// checkUnlocked refuses to store secrets while a deployment keeps the services from being updated. Only some of their
// instances would get the new values.
func (p planner) checkUnlocked(ctx context.Context, services, stored []change) error {
	if !slices.ContainsFunc(services, func(c change) bool { return c.definition.usesAny(stored) }) {
		return nil
	}
	marathon, writers := p.marathonFor(services)
	if err := marathon.CheckBegin(ctx, toApply(services), p.force, writers); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// storeSecret sets the value of a secret, and puts the time of this change into the labels of the services that use it.
func (p planner) storeSecret(ctx context.Context, name string) error {
	leader, err := p.leader(ctx)
	if err != nil {
		return err
	}
	info, err := secretapi.Set(ctx, leader, name, p.project.SecretValues[name], slices.Contains(p.project.rejected, name))
	if err != nil {
		return err
	}
	p.project.SecretStored(name, secretapi.ChangeTime(info))
	return nil
}

// secretNames returns the secrets that a definition refers to.
func (d definition) secretNames() (names []string) {
	_, uses := d.secretUses()
	for _, use := range uses {
		names = append(names, secrets.Name(use.Source))
	}
	return names
}

// replacedSecrets returns the secrets whose previous values this command replaces.
func replacedSecrets(stored []change) (names []string) {
	for _, one := range stored {
		if one.newValue && one.Action == modify {
			names = append(names, one.ID)
		}
	}
	return names
}

// checkRevocable refuses --rollback if secrets are replaced outside of a revision, because only a revision keeps their previous values.
func (p planner) checkRevocable(stored []change) error {
	names := replacedSecrets(stored)
	if names == nil || !p.marathon.RollsBack() {
		return nil
	}
	return cli.Refused(fmt.Errorf("--rollback can't restore the secret %s, because the group %s can't have a revision; "+
		"omit --rollback, or change the secret first: troupe secret set %[1]s", names[0], p.project.Group))
}

// withStoredSecrets extends the error of a deployment that hasn't begun. It names the secrets of these services that already have their new
// values.
func withStoredSecrets(failure error, services, stored []change) error {
	for _, name := range replacedSecrets(stored) {
		if !slices.ContainsFunc(services, func(c change) bool { return slices.Contains(c.definition.secretNames(), name) }) {
			continue
		}
		failure = fmt.Errorf("%w\nThe secret %s is stored, and only new instances get its value. Run the command again, or restore the previous one: "+
			"troupe secret rollback %[2]s", failure, name)
	}
	return failure
}

// withSecretAdvice extends the error of failed services whose secrets have changed. It names the command that restores a secret, because
// the rollback of an app keeps the new value.
func (p planner) withSecretAdvice(ctx context.Context, failure error, services []change) error {
	if cli.StatusOf(cli.ForScripts(failure)) != cli.StatusNotRunning || !slices.ContainsFunc(services, func(c change) bool { return len(c.secrets) > 0 }) {
		return failure
	}
	list, _ := p.listSecrets(ctx) // The failure matters more.
	for _, info := range list.GetSecrets() {
		if info.HasPrevious && info.Revisions.GetPrepared() == nil && slices.ContainsFunc(services, func(c change) bool {
			return slices.Contains(c.secrets, info.Name) && field(c.definition.fields, "labels", pb.SecretsLabel) != nil
		}) {
			failure = fmt.Errorf("%w\nThe secret %s keeps its new value. If that is the cause, correct it and run the command again, "+
				"or restore the previous one: troupe secret rollback %[2]s", failure, info.Name)
		}
	}
	return failure
}

// restartOutdated restarts the apps that still have earlier values of the stored secrets. It skips the services of the project whose update
// already gives them the new values.
func (p planner) restartOutdated(ctx context.Context, out io.Writer, stored []change) error {
	for _, c := range stored {
		leader, err := p.leader(ctx)
		if err != nil {
			return err
		}
		info, err := secretapi.Compare(ctx, leader, c.ID, p.project.SecretValues[c.ID])
		if err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
		err = p.restartApps(ctx, out, c.ID, slices.DeleteFunc(outdatedApps(info), func(id string) bool { return p.project.NewSecrets[id] != nil }))
		if cli.StatusOf(cli.ForScripts(err)) == cli.StatusNotRunning {
			err = fmt.Errorf("%w\nCorrect the value and run the command again, or restore the previous one: troupe secret rollback %s", err, c.ID)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.title(), err)
		}
	}
	return nil
}

// restartApps gives the instances of apps the stored value of a secret.
func (p planner) restartApps(ctx context.Context, out io.Writer, secretName string, ids []string) error {
	all := make([]apps.Definition, len(ids))
	for i, id := range ids {
		all[i].ID = id
	}
	return apps.Restart(ctx, p.marathon, out, secretName, all, func(one apps.Definition) { fmt.Fprintln(out, "app "+cli.Printable(one.ID)+": restarted") })
}
