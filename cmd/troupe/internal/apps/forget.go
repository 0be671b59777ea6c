package apps

import (
	"context"
	"net/http"
	"net/url"
)

// ForgetBalancers ends the problems of the load balancers on a host.
func ForgetBalancers(ctx context.Context, m Marathons, host string) error {
	return clientOf(m.service).Call(ctx, http.MethodDelete, "/v2/balancers/"+url.PathEscape(host), nil, nil)
}
