// Package grantapi lists and changes grants and tokens.
package grantapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
)

// List returns the grants in the user's groups, sorted by group and principal.
func List(ctx context.Context, leader cli.Endpoint) ([]access.Grant, error) {
	return ListAt(ctx, leader, "/access")
}

// ListAt is like List for a path with a query.
func ListAt(ctx context.Context, leader cli.Endpoint, path string) ([]access.Grant, error) {
	var answer struct{ Grants []access.Grant }
	err := leader.Get(ctx, path, &answer)
	slices.SortFunc(answer.Grants, func(a, b access.Grant) int {
		return cmp.Or(cli.Natural(a.Group, b.Group), cli.Natural(a.Principal, b.Principal))
	})
	return answer.Grants, Unsupported(err)
}

// Change makes all changes or none. With dryRun, the master only checks them.
func Change(ctx context.Context, leader cli.Endpoint, changes []access.Grant, dryRun bool) (report access.ChangeReport, err error) {
	err = post(ctx, leader, fmt.Sprintf("/access?dry_run=%t", dryRun), changes, &report)
	return report, err
}

func post(ctx context.Context, leader cli.Endpoint, path string, body, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return Unsupported(leader.Exchange(ctx, http.MethodPost, path, bytes.NewReader(text), into))
}

// Unsupported explains the response of a master that doesn't have the endpoint.
func Unsupported(err error) error {
	if answer, is := errors.AsType[*cli.HTTPError](err); is && answer.Status == http.StatusNotFound {
		return cli.NotFound(errors.New("this cluster doesn't support grants and tokens; upgrade its masters"))
	}
	return err
}

// CheckGrant doesn't take an empty group for /, because an unset variable in a script must not open the whole cluster. The same
// holds for a path that leads up.
func CheckGrant(principal, group string) error {
	if slices.Contains(strings.Split(group, "/"), "..") {
		return fmt.Errorf("invalid group %q: write it without .. in its path", group)
	}
	if group != "" {
		group = appid.Absolute(group)
	}
	return rights.CheckGrant(principal, group)
}
