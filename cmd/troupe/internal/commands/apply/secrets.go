package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/preflight"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/secretapi"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
)

// checkSecrets reports references to secrets that the masters wouldn't provide. Marathon and Chronos accept them, because
// an agent's resolver can know any name. provided contains the secrets that apply stores itself.
func (p planner) checkSecrets(ctx context.Context, all []definition, provided map[string][]byte) error {
	usesSecrets := func(one definition) bool { _, uses := one.secretUses(); return len(uses) > 0 }
	if p.withoutCluster || !slices.ContainsFunc(all, usesSecrets) {
		return nil
	}
	list, err := p.listSecrets(ctx)
	if list == nil {
		return err
	}
	stored := map[string]bool{}
	for _, one := range list.Secrets {
		stored[one.Name] = true
	}
	var wrong []error
	for _, one := range all {
		group, uses := one.secretUses()
		for _, use := range uses {
			name := secrets.Name(use.Source)
			if _, isProvided := provided[name]; isProvided || !stored[name] && list.Resolvers {
				continue
			}
			// Marathon and Chronos check the stricter rules for confined definitions, and for the secrets of a service.
			err := secrets.User{Group: group, Service: secrets.ServiceOf(name)}.Check(name)
			// An app can use the secrets of the groups above it, which the list omits unless the user may view them.
			if err == nil && !stored[name] && !preflight.Hides(ctx, p.marathon.Service, secrets.Owner(name)) {
				err = fmt.Errorf("the secret %s doesn't exist; create it with: troupe secret set %[1]s", name)
			}
			if err != nil {
				wrong = append(wrong, one.source.Errorf(document.Find(one.node, use.Path), "%s %s: %s", one.kind, one.id, cli.Printable(err.Error())))
			}
		}
	}
	return errors.Join(wrong...)
}

// listSecrets returns nil if the secrets of the cluster are unknown.
func (p planner) listSecrets(ctx context.Context) (*local.SecretList, error) {
	leader, err := p.marathon.Cluster.Leader(ctx)
	if leader == nil || err != nil {
		return nil, nil // The user has named only Marathon or Chronos.
	}
	list, err := secretapi.List(ctx, *leader)
	if status := cli.StatusOf(cli.ForScripts(err)); status == cli.StatusNotFound || status == cli.StatusRefused {
		return nil, nil // The masters store no secrets, or the user has only credentials for Marathon or Chronos.
	} else if err != nil {
		return nil, fmt.Errorf("list secrets: %w", err)
	}
	return list, nil
}

// usesAny reports whether a definition refers to one of the changed secrets.
func (d definition) usesAny(changed []change) bool {
	return slices.ContainsFunc(changed, func(c change) bool { return slices.Contains(d.secretNames(), secrets.Name(c.ID)) })
}

// secretUses returns the group of a definition and its references to secrets. It skips invalid ones, which Marathon and
// Chronos report.
func (d definition) secretUses() (group string, uses []chronos.SecretUse) {
	if d.kind == job {
		parsed := &chronos.Job{}
		text, _ := json.Marshal(map[string]any{"environmentVariables": d.fields["environmentVariables"], "container": d.fields["container"]})
		_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, parsed)
		return parsed.Group(), slices.DeleteFunc(parsed.Secrets(), func(use chronos.SecretUse) bool { return use.Source == "" })
	}
	declared, _ := d.fields["secrets"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		fields, _ := declared[name].(map[string]any)
		if source, _ := fields["source"].(string); source != "" {
			uses = append(uses, chronos.SecretUse{Path: "/secrets/" + name + "/source", Source: source})
		}
	}
	return appid.Parent(d.id), uses
}
