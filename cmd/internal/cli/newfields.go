package cli

import (
	"context"
	"fmt"
	"net/http"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/version"
)

// checkFields returns an error if the body of a request has a field that the leading instance of the service doesn't know.
// Marathon and Chronos ignore unknown fields, so an earlier version would skip a migration or replace a secret with an
// empty value. It queries the service only if the body has a field of version.Features.
func (s Service) checkFields(ctx context.Context, body any) error {
	kind := version.Job
	if s.Flag == "marathon" {
		kind = version.App
	}
	field, level := kind.NewestField(body)
	if level == 0 || s.Sign == "" {
		return nil
	}
	s.reported = new(string)
	_, err := s.Send(ctx, http.MethodGet, s.Sign, nil)
	if rest.StatusOf(err) == http.StatusForbidden && *s.reported != "" {
		err = nil // A user who is limited to groups may not read the path, but the refusal has the version.
	}
	if err == nil && version.Level(*s.reported) < level {
		err = fmt.Errorf("%s would ignore the field %s: it isn't Troupe's %s, or the cluster has an older version; upgrade the masters and all instances of %[3]s", s.Name(), field, s.kind())
		return ignoredFieldError{err, field}
	}
	return err
}

// ignoredFieldError means that a service is too old for a field of a request.
type ignoredFieldError struct {
	error
	field string
}

// Field returns the path of the field, as in version.Features.
func (e ignoredFieldError) Field() string { return e.field }
