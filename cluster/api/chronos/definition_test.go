package chronos

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/chronos"
)

// Values with other types are converted as in Chronos.
func TestValueTypes(t *testing.T) {
	for given, want := range map[string]string{
		`{"shell": "false", "disabled": "True", "concurrent": 1, "softError": null}`:                    `{"shell": false, "disabled": true, "concurrent": true}`,
		`{"retries": "3", "cpus": "0.5", "mem": " 64 ", "disk": "", "maxCompletionTime": 5.9}`:          `{"retries": 3, "cpus": 0.5, "mem": 64, "maxCompletionTime": 5}`,
		`{"environmentVariables": [{"name": "PORT", "value": 8080}, {"name": "DEBUG", "value": true}]}`: `{"environmentVariables": [{"name": "PORT", "value": "8080"}, {"name": "DEBUG", "value": "true"}]}`,
		`{"arguments": [1, 2.5, "x"], "uris": "", "constraints": [["rack", "EQUALS", 7]]}`:              `{"arguments": ["1", "2.5", "x"], "constraints": [["rack", "EQUALS", "7"]]}`,
		`{"fetch": [{"uri": "http://a/b", "extract": "false", "output_file": "c"}]}`:                    `{"fetch": [{"uri": "http://a/b", "extract": false, "output_file": "c"}]}`,
		`{"container": {"image": "busybox", "forcePullImage": "true"}, "name": "a", "name": "b"}`:       `{"container": {"image": "busybox", "forcePullImage": true}, "name": "b"}`,
	} {
		got, expected := &pb.Job{}, &pb.Job{}
		if err := protojson.Unmarshal([]byte(want), expected); err != nil {
			t.Fatal(err)
		}
		if unknown, err := read([]byte(given), got); err != nil || unknown != nil || !proto.Equal(got, expected) {
			t.Errorf("%s: %v, %v, %v", given, got, unknown, err)
		}
	}
}

// A misspelled field is rejected, because the job would run without it. Other unknown fields are ignored with a log
// message.
func TestUnknownFields(t *testing.T) {
	for given, want := range map[string]string{
		`{"scheduleTimezone": "Europe/Berlin"}`:                "There is no field 'scheduleTimezone'; did you mean 'scheduleTimeZone'?",
		`{"environmentVariables": [{"name": "a", "valu": 1}]}`: "There is no field 'environmentVariables.valu'; did you mean 'environmentVariables.value'?",
		`{"retry": 0}`:         "There is no field 'retry'; did you mean 'retries'?",
		`{"shell": "perhaps"}`: "Invalid job definition",
		`{"name": `:            "Invalid job definition",
		`[]`:                   "Invalid job definition",
	} {
		if _, err := read([]byte(given), &pb.Job{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", given, err, want)
		}
	}
	unknown, err := read([]byte(`{"team": "web", "container": {"privileged": true}, "epsilon": "PT60S", "async": false, "_command": "x", "successCount": 1}`), &pb.Job{})
	if err != nil || !slices.Equal(unknown, []string{"container.privileged", "team"}) {
		t.Errorf("the unknown fields are %v, %v", unknown, err)
	}
}
