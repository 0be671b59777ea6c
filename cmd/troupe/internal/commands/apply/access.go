package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/grantapi"
	"github.com/troupe-project/troupe/messages/rights"
)

// groupAccess is the member of a group with its grants, and the kind of that definition. It lists all users and groups of
// the identity provider, so removing a line revokes a grant. Tokens that it doesn't list keep theirs.
const groupAccess = "access"

// readAccess reads the levels in a group by principal.
func (r *reader) readAccess(from document.Source, group string, node *yaml.Node) error {
	if node.Kind != yaml.MappingNode {
		return from.Errorf(node, "access: expected principals with their levels, such as {ann: admin, \"group:dev\": deployer}, or {} for none")
	}
	fields := map[string]any{}
	for principal, value := range document.Pairs(node) {
		level, err := r.value(from, document.Resolved(value), nil)
		if err != nil {
			return err
		}
		_, err = rights.ParseLevel(fmt.Sprint(level))
		if err := errors.Join(rights.CheckGrant(principal.Value, group), err); err != nil {
			return from.Errorf(principal, "access: %w", err)
		}
		fields[principal.Value] = level
	}
	r.found.all = append(r.found.all, definition{kind: groupAccess, id: group, fields: fields, source: from, node: node})
	return nil
}

// compareAccess returns the stored levels that a definition describes, and the changes that it needs.
func compareAccess(stored []access.Grant, one definition) (before map[string]any, changes []access.Grant) {
	before = map[string]any{}
	for _, grant := range stored {
		if grant.Group != one.id || access.IsToken(grant.Principal) && one.fields[grant.Principal] == nil {
			continue
		}
		if before[grant.Principal] = grant.Level.String(); one.fields[grant.Principal] == nil {
			changes = append(changes, access.Grant{Principal: grant.Principal, Level: rights.None, Group: one.id})
		}
	}
	for _, principal := range slices.Sorted(maps.Keys(one.fields)) {
		if level, _ := rights.ParseLevel(fmt.Sprint(one.fields[principal])); before[principal] != level.String() {
			changes = append(changes, access.Grant{Principal: principal, Level: level, Group: one.id})
		}
	}
	return before, changes
}

func (p planner) storedGrants(ctx context.Context) (leader cli.Endpoint, stored []access.Grant, err error) {
	if p.withoutCluster {
		return leader, nil, nil
	}
	if leader, err = p.leader(ctx); err == nil {
		stored, err = grantapi.List(ctx, leader)
	}
	return leader, stored, err
}

// planAccess compares the grants of groups, and lets the master check the changes.
func (p planner) planAccess(ctx context.Context, all []definition) (changes []change, err error) {
	leader, stored, err := p.storedGrants(ctx)
	if err != nil {
		return nil, err
	}
	var needed []access.Grant
	for _, one := range all {
		before, own := compareAccess(stored, one)
		if c, differs := compared(one, before, one.fields); differs {
			for i, field := range c.Fields { // A level is no secret, even if its principal is named like one.
				c.Fields[i].Before, c.Fields[i].After = before[field.Path], one.fields[field.Path]
			}
			changes, needed = append(changes, c), append(needed, own...)
		}
	}
	if p.withoutCluster || len(changes) == 0 {
		return changes, nil
	}
	switch report, err := grantapi.Change(ctx, leader, needed, true); {
	case err == nil:
		changes[0].Note = report.Warning
	case cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused: // A reviewer can see the plan without the permission.
		changes[0].Note = "you can't apply this: " + err.Error()
	default:
		return nil, fmt.Errorf("%s: access: %w", changes[0].definition.place(), err)
	}
	return changes, nil
}

// applyAccess changes the grants of all groups at once. They are compared again, because they may have changed since the
// plan was made.
func (p planner) applyAccess(ctx context.Context, out io.Writer, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	leader, stored, err := p.storedGrants(ctx)
	if err != nil {
		return err
	}
	var needed []access.Grant
	for _, c := range changes {
		_, own := compareAccess(stored, c.definition)
		needed = append(needed, own...)
	}
	_, err = grantapi.Change(ctx, leader, needed, false)
	for _, c := range changes {
		if err := p.report(out, c, err); err != nil {
			return err
		}
	}
	return nil
}

// existingAccess returns a document with the grants of all visible groups, except for those of tokens, which an export
// can't restore. It returns nothing if there are none.
func (p planner) existingAccess(ctx context.Context) ([]definition, error) {
	_, stored, err := p.storedGrants(ctx)
	if cli.IsNotFound(err) || cli.StatusOf(cli.ForScripts(err)) == cli.StatusRefused { // The user sees no group.
		return nil, nil
	}
	byGroup := map[string]map[string]any{}
	var groups []any
	for _, grant := range stored {
		if access.IsToken(grant.Principal) {
			continue
		}
		if byGroup[grant.Group] == nil {
			byGroup[grant.Group] = map[string]any{}
			groups = append(groups, map[string]any{"id": grant.Group, groupAccess: byGroup[grant.Group]})
		}
		byGroup[grant.Group][grant.Principal] = grant.Level.String()
	}
	if len(groups) == 0 {
		return nil, err
	}
	return []definition{{kind: groupAccess, id: groupAccess, fields: map[string]any{"groups": groups}}}, nil
}
