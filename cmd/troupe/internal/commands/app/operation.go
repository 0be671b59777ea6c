package app

import (
	"context"
	"errors"
	"net/url"
	"os"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/operation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// requestFor returns the request for an app, or for all apps of a group.
func requestFor(kind, id string, isGroup bool) apps.Request {
	if isGroup {
		return apps.Request{Kind: kind, Group: appid.Absolute(id), Profiles: activeProfiles()}
	}
	return apps.Request{Kind: kind, Apps: []string{appid.Absolute(id)}}
}

func activeProfiles() []string { return cli.SplitList(os.Getenv("COMPOSE_PROFILES")) }

// cancelOperations cancels the operations in progress that contain an app. It reports whether there were any.
func cancelOperations(ctx context.Context, client marathonapi.Client, id string) (canceled bool, err error) {
	found := &pb.OperationsFound{}
	if client.Get(ctx, "/v2/operations", found) != nil {
		return false, nil // The original Marathon has none.
	}
	for _, op := range found.Operations {
		if op.EndedAt == "" && slices.Contains(operation.Apps(op), id) {
			canceled, err = true, errors.Join(err, client.Call(ctx, "DELETE", "/v2/operations/"+url.PathEscape(op.Id), nil, nil))
		}
	}
	return canceled, err
}
