package version

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

// Levels never decrease, and each field exists in an app's definition.
func TestFeatures(t *testing.T) {
	level := 1
	for _, feature := range Features {
		if feature.Level != level && feature.Level != level+1 {
			t.Errorf("%s: level %d follows %d", feature.Name, feature.Level, level)
		}
		level = feature.Level
		if feature.Needs == 0 {
			t.Errorf("%s need no upgrade", feature.Name)
		}
		path, _, _ := strings.Cut(feature.Field, "=")
		message := (&marathon.App{}).ProtoReflect().Descriptor()
		for name := range strings.FieldsFuncSeq(strings.TrimSuffix(path, "!"), func(c rune) bool { return c == '.' }) {
			if message != nil && message.IsMapEntry() { // The name is a key, and must be the last one.
				message = nil
				continue
			}
			if message == nil || message.Fields().ByJSONName(name) == nil {
				t.Fatalf("%s: %s in %s is not a field", feature.Name, name, feature.Field)
			}
			message = message.Fields().ByJSONName(name).Message()
		}
	}
	if got := Level(Reported()); got != level {
		t.Errorf("this build reports level %d, want %d", got, level)
	}
}

func TestFind(t *testing.T) {
	app := &marathon.App{}
	const definition = `{"cmd": "a", "healthChecks": [{"protocol": "TCP"}, {"protocol": "IMAGE"}], "container": {"docker": {"image": "b"}}}`
	if err := protojson.Unmarshal([]byte(definition), app); err != nil {
		t.Fatal(err)
	}
	for field, want := range map[string]string{
		"":                            "",
		"cmd":                         "/cmd",
		"user":                        "",
		"container.docker":            "/container/docker",
		"container.docker.image=c":    "",
		"container.linuxInfo.ipcInfo": "",
		"healthChecks":                "/healthChecks(0)",
		"healthChecks.protocol=IMAGE": "/healthChecks(1)/protocol",
		"healthChecks.protocol!=TCP":  "/healthChecks(1)/protocol",
	} {
		if got := (Feature{Field: field}).Find(app); got != want {
			t.Errorf("%s: got %q, want %q", field, got, want)
		}
		if got := (Feature{Field: field}).Find((*marathon.App)(nil)); got != "" {
			t.Errorf("%s in a deleted app: %q", field, got)
		}
	}
}

// Jobs pass the same gate as apps. All their new fields are one feature, so a job that uses one can get another.
func TestJobGate(t *testing.T) {
	job := func(definition string) *chronos.Job {
		parsed := &chronos.Job{}
		if err := protojson.Unmarshal([]byte(definition), parsed); err != nil {
			t.Fatal(err)
		}
		return parsed
	}
	outdated := &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "chronos", Version: "0.1.0+1"}}}
	for definition, want := range map[string]string{
		`{"confined": false, "environmentVariables": [{"value": "a"}]}`: "",
		`{"confined": true}`: "/confined",
		`{"environmentVariables": [{"value": "a"}, {"secret": "a"}]}`: "/environmentVariables(1)/secret",
		`{"container": {"pullConfig": {}}}`:                           "/container/pullConfig",
		`{"container": {"volumes": [{"content": ""}]}}`:               "/container/volumes(0)/content",
		`{"container": {"volumes": [{"persistent": {"name": "a"}}]}}`: "/container/volumes(0)/persistent/name",
	} {
		got := ""
		Job.Check(outdated, (*chronos.Job)(nil), job(definition), func(place string, _ error) { got = place })
		Job.Check(outdated, job(`{"confined": true}`), job(definition), func(_ string, err error) { t.Errorf("change to %s: %v", definition, err) })
		var body any
		if err := json.Unmarshal([]byte(definition), &body); err != nil {
			t.Fatal(err)
		}
		_, inJSON := Job.NewestField(body)
		if level := Job.Level(job(definition), Servers); got != want || level != inJSON || (level > 0) != (want != "") {
			t.Errorf("%s: refused at %q, want %q; level %d, and %d in JSON", definition, got, want, level, inJSON)
		}
	}
}

// Earlier versions run an app with a public port correctly, so that app doesn't prevent a downgrade.
func TestOnlyPrivatePortsNeedUpgrade(t *testing.T) {
	for private, want := range map[string]int{"true": 3, "false": 0} {
		definition := []byte(`{"container": {"portMappings": [{"hostPort": 0}, {"private": ` + private + `}]}}`)
		app, body := &marathon.App{}, any(nil)
		if err := errors.Join(protojson.Unmarshal(definition, app), json.Unmarshal(definition, &body)); err != nil {
			t.Fatal(err)
		}
		if _, inJSON := App.NewestField(body); App.Level(app, Servers) != want || inJSON != want {
			t.Errorf("private: %s: level %d, and %d in JSON; want %d", private, App.Level(app, Servers), inJSON, want)
		}
	}
}

func TestPushedImagesNeedUpgrade(t *testing.T) {
	for image, want := range map[string]int{"troupe.internal/shop/web": pushedImages.Level, "troupe.internal.example/web": 0} {
		app, pod, job := &marathon.App{}, &marathon.App{}, &chronos.Job{}
		err := errors.Join(
			protojson.Unmarshal([]byte(`{"container": {"docker": {"image": "`+image+`"}}}`), app),
			protojson.Unmarshal([]byte(`{"pod": {"containers": [{"image": {"id": "`+image+`"}}]}}`), pod),
			protojson.Unmarshal([]byte(`{"container": {"image": "`+image+`"}}`), job))
		if got := [3]int{App.Level(app, Agents), App.Level(pod, Agents), Job.Level(job, Agents)}; err != nil || got != [3]int{want, want, want} {
			t.Errorf("%s: got the levels %v, %v; want %d", image, got, err, want)
		}
	}
}
