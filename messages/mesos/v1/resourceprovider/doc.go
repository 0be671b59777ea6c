// Package resourceproviderv1 contains the resource provider API, POST /api/v1/resource_provider on the agent. See
// resource_provider.proto.
package resourceproviderv1
