// Package resourceproviderv1 contains the resource provider API, POST /api/v1/resource_provider on the agent. See
// resource_provider.proto. It is not meant for use outside Troupe.
package resourceproviderv1
