package version

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/chronos"
)

// An earlier Chronos would run a job without a secret whose field is missing from JobPaths.
func TestJobPathsCoverSecrets(t *testing.T) {
	var covered []string
	var walk func(string, protoreflect.FieldDescriptors)
	walk = func(prefix string, fields protoreflect.FieldDescriptors) {
		for i := range fields.Len() {
			field := fields.Get(i)
			switch path := prefix + field.JSONName(); {
			case slices.Contains(JobPaths, path):
				covered = append(covered, path)
			case strings.HasSuffix(path, "secret"):
				t.Errorf("JobPaths lacks %s", path)
			case field.Message() != nil && field.Message().ParentFile().Package() != "google.protobuf": // Its values are recursive.
				walk(path+".", field.Message().Fields())
			}
		}
	}
	walk("", (&chronos.Job{}).ProtoReflect().Descriptor().Fields())
	if len(covered) != len(JobPaths) {
		t.Errorf("of the paths %q, jobs have only %q", JobPaths, covered)
	}
}
