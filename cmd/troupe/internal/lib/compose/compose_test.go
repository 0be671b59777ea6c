package compose

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/live"
	marathonapi "github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/routing"
)

// TestComposeScripts runs testdata/*.txt in the folder shop:
//
//	file NAME [size=N]     writes the input to a file, and extends it with zeros
//	link NAME              creates a link to the path in the input
//	convert [skip] [env=(NAME=VALUE,…)] [only=(FIELD,…)] [former] [stored] [import] [confined] [hosts=N] [build]
//	                       converts the input as compose.yaml, checks the result by Marathon's rules, and prints the notes
//	                       and the apps. With former, the apps exist as in the file former.json. With confined, the
//	                       user is a deployer. With stored, the cluster has the apps in
//	                       stored.json, by ID. With import, the notes are those of `troupe import compose`. With hosts, the
//	                       replicas must fit on so many hosts. With existing, the cluster is as in existing.json. With ports, its hosts have
//	                       the services in ports.json. With deploy, the apps are written to stored.json. content is --content.
//	                       with names further Compose files.
//	remove NAME            deletes a file or folder
func TestComposeScripts(t *testing.T) {
	hosttest.Long(t)
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		folder := filepath.Join(t.TempDir(), "shop")
		write := func(name, content string) string {
			name = filepath.Join(folder, name)
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
			return name
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "link" {
				if err := os.Symlink(d.Input, filepath.Join(folder, d.CmdArgs[0].Key)); err != nil {
					t.Fatal(err)
				}
				return ""
			}
			if d.Cmd == "remove" {
				if err := os.RemoveAll(filepath.Join(folder, d.CmdArgs[0].Key)); err != nil {
					t.Fatal(err)
				}
				return ""
			}
			if d.Cmd == "file" {
				size := int64(len(d.Input))
				d.MaybeScanArgs(t, "size", &size)
				if err := os.Truncate(write(d.CmdArgs[0].Key, d.Input), size); err != nil {
					t.Fatal(err)
				}
				return ""
			}
			output, err := convertScript(t, d, write("compose.yaml", d.Input))
			if err != nil {
				output += err.Error() + "\n"
			}
			return strings.ReplaceAll(output, folder+"/", "")
		})
	})
}

func convertScript(t *testing.T, d *datadriven.TestData, path string) (string, error) {
	values := func(name string) []string {
		argument, _ := d.Arg(name)
		return argument.Vals
	}
	readJSON := func(name string, into any) {
		content, _ := os.ReadFile(filepath.Join(filepath.Dir(path), name))
		if err := json.Unmarshal(content, into); err != nil {
			t.Fatal(err)
		}
	}
	paths := []string{path}
	for _, name := range values("with") {
		paths = append(paths, filepath.Join(filepath.Dir(path), name))
	}
	documents, err := ReadFiles(paths, nil)
	if err != nil {
		return "", err
	}
	existing := Existing{Confined: d.HasArg("confined")}
	for _, name := range values("volumes") {
		existing.Volumes = append(existing.Volumes, Volume{ID: name, Name: name})
	}
	if d.HasArg("existing") {
		readJSON("existing.json", &existing)
	}
	if d.HasArg("stored") {
		readJSON("stored.json", &existing.Apps)
	}
	p, err := Load(t.Context(), documents, Options{Environ: values("env"), Skip: d.HasArg("skip"), Importing: d.HasArg("import"), BuildAll: d.HasArg("build"),
		Content: values("content")})
	if err == nil {
		missing := existing.Unpublished
		existing.Unpublished = nil
		existing.Unpublished = slices.DeleteFunc(p.BuildableImages(existing), func(image string) bool { return !slices.Contains(missing, image) })
		err = p.Translate(existing)
	}
	if cluster := (withPorts{}); d.HasArg("ports") {
		readJSON("ports.json", &cluster.ports)
		err = errors.Join(err, p.checkServicePorts(t.Context(), cluster))
	}
	if hosts := 0; d.MaybeScanArgs(t, "hosts", &hosts) {
		err = errors.Join(err, p.checkReplicas(hosts))
		for _, one := range p.Apps {
			err = errors.Join(err, p.checkSpreadVolume(one))
		}
	}
	p.noteFormerRules()
	var out strings.Builder
	for _, note := range p.Notes {
		fmt.Fprintln(&out, "note:", note)
	}
	for _, warning := range p.Warnings {
		fmt.Fprintln(&out, "warning:", warning)
	}
	if err != nil {
		return out.String(), err
	}
	if d.HasArg("former") {
		var before object
		readJSON("former.json", &before)
		keepFormer(p.Apps[0].Fields, before)
	}
	for _, one := range slices.Concat(p.Apps, p.Jobs) {
		container, _ := one.Fields["container"].(object)
		if _, err := one.Source.InlineFiles(container, false); err != nil {
			return out.String(), err
		}
		for _, name := range values("only") {
			if value := field(one.Fields, strings.Split(name, ".")...); value != nil {
				text, _ := json.Marshal(value)
				fmt.Fprintf(&out, "%s %s: %s\n", one.ID, name, text)
			}
		}
	}
	for _, name := range sortedKeys(p.SecretValues) {
		fmt.Fprintf(&out, "secret %s: %s\n", name, p.SecretValues[name])
	}
	if d.HasArg("deploy") {
		byID := map[string]object{}
		for _, one := range p.Apps {
			byID[one.ID] = one.Fields
		}
		stored, _ := json.Marshal(byID)
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), "stored.json"), stored, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return out.String(), checkWithMarathon(t, p.Apps)
}

// withPorts is a cluster that is only asked for the ports of its services.
type withPorts struct {
	Cluster
	ports map[string][]routing.ServicePort
}

func (w withPorts) ServicePorts(context.Context) map[string][]routing.ServicePort { return w.ports }

// translated returns the project of a valid file.
func translated(t *testing.T, file string, existing Existing) *Project {
	t.Helper()
	documents, err := ReadFiles([]string{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Load(t.Context(), documents, Options{})
	if err == nil {
		err = p.Translate(existing)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// checkWithMarathon returns the response of an empty Marathon to a plan, if it refuses the apps.
func checkWithMarathon(t *testing.T, all []App) error {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()}) // It doesn't listen.
	defer node.Stop(t.Context())
	options := driver.Options{Info: &mesos.FrameworkInfo{Name: new("marathon"), User: new("")}, Log: zerolog.Nop()}
	if _, _, err := driver.Spawn(node, "marathon", actors.PID{}, options, marathon.New(marathon.Config{})); err != nil {
		t.Fatal(err)
	}
	definitions := []object{}
	for _, one := range all {
		if docker, _ := field(one.Fields, "container", "docker").(object); docker["build"] != nil {
			delete(docker, "build")
			docker["image"] = "built"
		}
		definitions = append(definitions, one.Fields)
	}
	body, err := json.Marshal(definitions)
	if err != nil {
		t.Fatal(err)
	}
	request, response := httptest.NewRequest("POST", "/v2/plan", bytes.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	if marathonapi.New(marathonapi.Config{}, node.Messenger(), node.PID("marathon")).ServeHTTP(response, request); response.Code == http.StatusOK {
		return nil
	}
	var refusal struct {
		Details []struct {
			Path   string
			Errors []string
		}
	}
	if json.Unmarshal(response.Body.Bytes(), &refusal) != nil || refusal.Details == nil {
		t.Fatalf("status %d: %s", response.Code, response.Body)
	}
	for _, mistake := range refusal.Details {
		err = errors.Join(err, fmt.Errorf("Marathon refuses %s: %s", mistake.Path, strings.Join(mistake.Errors, "; ")))
	}
	return err
}

// No key is dropped silently: each one is converted, refused by its name, or documented as having no effect.
func TestEveryComposeKeyIsClassified(t *testing.T) {
	page, err := os.ReadFile("../../../../../docs/reference/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	_, ineffective, _ := strings.Cut(string(page), "## Keys without an effect")
	for _, key := range schema.AttributePaths() {
		var classes []string
		for _, list := range append(sortedKeys(refusedKeys), mappedKeys, ineffectiveKeys) {
			if lists(list, string(key)) {
				classes = append(classes, list)
			}
		}
		if len(classes) != 1 {
			t.Errorf("%s is in %d lists of keys.go", key, len(classes))
		}
	}
	for _, entry := range strings.Fields(ineffectiveKeys) {
		parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(entry, "~"), ".**"), ".")
		if !strings.Contains(ineffective, "`"+parts[len(parts)-1]+"`") {
			t.Errorf("docs/reference/compose.md doesn't say that %s has no effect", entry)
		}
	}
}

// Editors offer the fields that the translation accepts.
func TestSchemaOfExtension(t *testing.T) {
	var found struct {
		Definitions map[string]struct {
			Then, Else struct{ Properties map[string]any }
		}
	}
	content, err := os.ReadFile("../../commands/apply/schema.json")
	if err := errors.Join(err, json.Unmarshal(content, &found)); err != nil {
		t.Fatal(err)
	}
	extension := found.Definitions["x-troupe"]
	if got, want := sortedKeys(extension.Then.Properties), distinct(append([]string{"env", "secrets"}, jobFields...)); !slices.Equal(got, want) {
		t.Errorf("the schema gives a job the fields %q, want %q", got, want)
	}
	if missing := without([]string{"domain", "release", "canaries", "members", "schedule", "autoscale"}, sortedKeys(extension.Else.Properties)); len(missing) > 0 {
		t.Errorf("the schema lacks %q", missing)
	}
}

func TestCheckGPUs(t *testing.T) {
	for _, test := range []struct {
		total, largest int
		agents         []int
		want           string
	}{
		{1, 1, nil, "<nil>"},
		{3, 2, []int{0, 1, 2}, "<nil>"},
		{1, 1, []int{0, 0}, "no agent has one"},
		{2, 2, []int{1, 1}, "no agent has more than 1"},
		{2, 1, []int{1}, "can't share one"},
	} {
		if err := checkGPUs([]string{"/a", "/b"}, test.total, test.largest, test.agents); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestEnvFilesVariable(t *testing.T) {
	p := &Project{folder: t.TempDir()}
	for name, content := range map[string]string{".env": "TAG=usual", "prod.env": "TAG=prod"} {
		if err := os.WriteFile(filepath.Join(p.folder, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if found, err := p.environment([]string{"COMPOSE_ENV_FILES=" + filepath.Join(p.folder, "prod.env")}); err != nil || found["TAG"] != "prod" {
		t.Errorf("got %v, %v", found, err)
	}
	if _, err := p.environment([]string{"COMPOSE_ENV_FILES=" + filepath.Join(p.folder, "missing.env")}); err == nil {
		t.Error("a missing file is accepted")
	}
}

func TestMainFileOf(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "docker-compose.yml"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"docker-compose.override.yaml": "docker-compose.yml", "compose.override.yaml": "compose.override.yaml"} {
		if got := MainFileOf(filepath.Join(folder, name)); got != filepath.Join(folder, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

// A renamed service shares its other names with its former app.
func TestNamesOfOrphan(t *testing.T) {
	named := func(id, aliases string) object {
		return object{"id": id, "networks": []any{object{"labels": object{"aliases": aliases}}}}
	}
	p := &Project{Group: "/shop", Apps: []App{{ID: "/shop/pg", Fields: named("/shop/pg", "Store,db")}}, existing: Existing{Apps: map[string]object{
		"/shop/db": named("/shop/db", "store"), "/shop/other": named("/shop/other", "cache"),
	}}}
	if got := p.DescribeSharedNames("/shop/db") + p.DescribeSharedNames("/shop/other"); got != "; until then, clients of db and store may reach it instead of /shop/pg" {
		t.Errorf("got %q", got)
	}
}
