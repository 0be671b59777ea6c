package builtin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func TestAfterStart(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	_, missingApp := cli.Service{Flag: "marathon", Address: server.URL}.Send(t.Context(), http.MethodGet, "/v2/apps/web", nil)
	server.Close()
	absent := cli.NotFound(errors.New("the cluster has no active framework named marathon"))
	for _, test := range []struct {
		name     string
		failure  error
		failures int
		want     error
	}{
		{"a service that starts", absent, 3, nil},
		{"a service that never starts", absent, 1000, absent},
		{"a refusal of the service", missingApp, 1, missingApp},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := AfterStart(t.Context(), func(context.Context) (any, error) {
				if test.failures--; test.failures >= 0 {
					return nil, test.failure
				}
				return nil, nil
			})
			if !errors.Is(err, test.want) {
				t.Errorf("%s: %v, want %v", test.name, err, test.want)
			}
		})
	}
}
