package variables

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

const (
	service = `id: "/shop/db" labels {key: "TROUPE_COMPOSE" value: "2"} args: ["--requirepass", "hush"] release {cmd: "hush"}
		health_checks {command {value: "hush"}} health_checks {command {argv: "hush"}} check {exec {command {shell: "hush"}}}
		container {docker {parameters {key: "entrypoint" value: "hush"}}}`
	serviceLabels = `labels {labels {key: "TROUPE_COMPOSE"}} container {docker {parameters {key: "entrypoint" value: "hush"}}}`
)

func parse[M proto.Message](t *testing.T, message M, text string) M {
	t.Helper()
	if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), message); err != nil {
		t.Fatal(err)
	}
	return message
}

func reveals(message proto.Message) bool { return strings.Contains(prototext.Format(message), "hush") }

func TestCommandsOfServicesAreHidden(t *testing.T) {
	viewer := rights.Levels(map[string]rights.Level{"/": rights.Viewer, "/blog": rights.Deployer})
	deployer := rights.Levels(map[string]rights.Level{"/shop": rights.Deployer})
	for _, message := range []proto.Message{
		parse(t, &marathon.AppsFound{}, `apps {app {`+service+`} rollout {releases {app_id: "/shop/db" cmd: "hush"}}}`),
		parse(t, &marathon.VersionsFound{}, `versions {`+service+`}`),
		parse(t, &marathon.RunsFound{}, `runs {app_id: "/shop/db" args: "hush"}`),
		parse(t, &marathon.Event{}, `app_id: "/shop/db" health_check {command {value: "hush"}}`),
		parse(t, &chronos.Job{}, `arguments: "hush" container {parameters {key: "entrypoint" value: "hush"}}
			environment_variables {name: "TROUPE_GROUP" value: "/shop"} environment_variables {name: "TROUPE_SERVICE"}`),
	} {
		if hidden := HideFrom(viewer, message); reveals(hidden) || !AreHidden(hidden) {
			t.Errorf("a viewer sees %v", hidden)
		}
		if seen := HideFrom(deployer, message); !reveals(seen) || AreHidden(seen) {
			t.Errorf("a deployer sees %v", seen)
		}
	}
	for _, message := range []proto.Message{
		parse(t, &local.LocalTaskChanged{}, `command: "hush" task {health_check {command {arguments: "hush"}} `+serviceLabels+`}`),
		parse(t, &local.LocalExecutorChanged{}, `executor {name: "sh -c 'hush'" command {value: "hush"} `+serviceLabels+`}`),
	} {
		if hidden := Hide(message); reveals(hidden) || !reveals(message) {
			t.Errorf("%v became %v", message, hidden)
		}
	}
	if plain := parse(t, &marathon.App{}, `cmd: "hush"`); Hide(plain) != plain {
		t.Error("the command of another app is hidden")
	}
}

// A plan doesn't reveal whether a viewer has guessed the arguments.
func TestCopyValuesReplacesCommands(t *testing.T) {
	stored, guess := parse(t, &marathon.App{}, service), parse(t, &marathon.App{}, strings.ReplaceAll(service, "hush", "guess"))
	guess.Args = append(guess.Args, "more")
	if CopyValues(guess, stored); !proto.Equal(guess, stored) {
		t.Errorf("got %v", guess)
	}
}
