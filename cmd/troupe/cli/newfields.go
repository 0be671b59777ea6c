package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/troupe-project/troupe/messages/version"
)

// checkFields returns an error if the body of a request has a field that the leading instance of the service doesn't know.
// Marathon and Chronos ignore unknown fields, so an earlier version would skip a migration or replace a secret with an
// empty value. It queries the service only if the body has a field of version.Features.
func (s Service) checkFields(ctx context.Context, body any) error {
	field, level := s.newestField(body)
	if level == 0 || s.Sign == "" {
		return nil
	}
	s.reported = new(string)
	_, err := s.Send(ctx, http.MethodGet, s.Sign, nil)
	if refused, is := errors.AsType[*ServiceError](err); is && refused.StatusCode == http.StatusForbidden && *s.reported != "" {
		err = nil // A user who is limited to groups may not read the path, but the refusal has the version.
	}
	if err == nil && version.Level(*s.reported) < level {
		err = fmt.Errorf("%s would ignore the field %s: it isn't Troupe's %s, or the cluster has an older version; upgrade the masters and all instances of %[3]s", s.Name(), field, s.kind())
	}
	return err
}

// newestField returns the field with the highest level in a definition or a list of definitions; 0 if all versions know them.
func (s Service) newestField(body any) (field string, level int) {
	check := func(path string, needed int) {
		if needed > level && hasField(reflect.ValueOf(body), path) {
			field, level = path, needed
		}
	}
	for _, feature := range version.Features {
		// Earlier versions refuse unknown values of their fields by themselves.
		if feature.Field != "" && feature.Needs&version.Servers != 0 && !strings.Contains(feature.Field, "=") {
			check(strings.TrimPrefix(feature.Field, "pod."), feature.Level)
		}
	}
	if s.Flag != "marathon" {
		for _, path := range version.JobPaths {
			check(path, version.JobFields.Level)
		}
	}
	return field, level
}

// hasField reports whether nested maps and slices have a value other than false or 0 at a path such as container.volumes.content.
func hasField(value reflect.Value, path string) bool {
	switch kind := value.Kind(); {
	case kind == reflect.Interface:
		return hasField(value.Elem(), path)
	case !value.IsValid():
		return false
	case path == "":
		return (kind == reflect.String || !value.IsZero()) && value.Interface() != json.Number("0")
	case kind == reflect.Map && value.Type().Key() == reflect.TypeFor[string]():
		name, rest, _ := strings.Cut(path, ".")
		return hasField(value.MapIndex(reflect.ValueOf(name)), rest)
	case kind == reflect.Slice && value.Type().Elem().Kind() != reflect.Uint8:
		for i := range value.Len() {
			if hasField(value.Index(i), path) {
				return true
			}
		}
	}
	return false
}
