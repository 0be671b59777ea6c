package handler

import (
	"context"
	"net/http"

	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

// Versions returns the versions of the masters, of the instances of services, and of the instances of the named framework. If the
// function is nil, all features are available.
type Versions func(ctx context.Context, framework string) *local.ClusterVersions

// Check returns an error if a server lacks a feature.
func (v Versions) Check(ctx context.Context, feature version.Feature) error {
	if v == nil {
		return nil
	}
	return feature.Check(v(ctx, ""))
}

// Require is like Check, but returns a *web.Refusal. Call it before storing entries with which an earlier master couldn't lead.
func (v Versions) Require(ctx context.Context, feature version.Feature) error {
	if err := v.Check(ctx, feature); err != nil {
		return web.Refuse(http.StatusConflict, err.Error())
	}
	return nil
}
