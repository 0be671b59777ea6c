package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/cmd/troupe/flags"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/resources"
)

// TestComposeScripts runs testdata/compose/*.txt in the folder shop:
//
//	file NAME [size=N]     writes the input to a file, and extends it with zeros
//	link NAME              creates a link to the path in the input
//	convert [skip] [env=(NAME=VALUE,…)] [only=(FIELD,…)] [former] [stored] [import] [confined] [hosts=N] [build]
//	                       converts the input as compose.yaml, checks the result by Marathon's rules, and prints the notes
//	                       and the apps. With former, the apps exist as in the file former.json. With confined, they are
//	                       adapted to agents with the ports from 31000 to 32000. With stored, the cluster has the apps in
//	                       stored.json, by ID. With import, the notes are those of `troupe import compose`. With hosts, the
//	                       replicas must fit on so many hosts.
func TestComposeScripts(t *testing.T) {
	hosttest.Long(t)
	datadriven.Walk(t, "testdata/compose", func(t *testing.T, path string) {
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
	var out strings.Builder
	command := &cobra.Command{}
	command.SetErr(&out)
	documents, err := readComposeFiles([]string{path}, nil)
	if err != nil {
		return out.String(), err
	}
	c := &compose{documents: documents, folder: filepath.Dir(path), skip: d.HasArg("skip"), importing: d.HasArg("import")}
	c.confines = func() bool { return d.HasArg("confined") }
	c.buildAll = d.HasArg("build")
	c.volumes = map[string]bool{}
	for _, name := range values("volumes") {
		c.volumes[name] = true
	}
	if d.HasArg("stored") {
		content, _ := os.ReadFile(filepath.Join(c.folder, "stored.json"))
		if err := json.Unmarshal(content, &c.stored); err != nil {
			t.Fatal(err)
		}
	}
	err = c.read(t.Context(), values("env"))
	for i := 0; d.HasArg("confined") && i < len(c.apps); i++ {
		err = errors.Join(err, c.confine(c.apps[i], resources.Ranges{{Begin: 31000, End: 32000}}))
	}
	if hosts := 0; d.MaybeScanArgs(t, "hosts", &hosts) {
		err = errors.Join(err, c.checkReplicas(hosts))
	}
	c.noteFormerRules()
	if c.printNotes(&out); err != nil {
		return out.String(), err
	}
	if d.HasArg("former") {
		var before object
		content, _ := os.ReadFile(filepath.Join(c.folder, "former.json"))
		if err := json.Unmarshal(content, &before); err != nil {
			t.Fatal(err)
		}
		keepFormer(c.apps[0].fields, before)
	}
	found, err := readDefinitions(nil, variables{}, c)
	if err != nil {
		return out.String(), err
	}
	for _, one := range c.apps {
		for _, name := range values("only") {
			if value := field(one.fields, strings.Split(name, ".")...); value != nil {
				text, _ := json.Marshal(value)
				fmt.Fprintf(&out, "%s %s: %s\n", one.id, name, text)
			}
		}
	}
	for _, name := range sortedKeys(c.values) {
		fmt.Fprintf(&out, "secret %s: %s\n", name, c.values[name])
	}
	if _, err := new(builder).take(found.all); err != nil {
		return out.String(), err
	}
	checker, stop, err := definePlanner(flags.On(command.Flags())).offline()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	_, err = checker.plan(t.Context(), found, false)
	return out.String(), err
}

// No key is dropped silently: each one is converted, refused by its name, or documented as having no effect.
func TestEveryComposeKeyIsClassified(t *testing.T) {
	page, err := os.ReadFile("../../../docs/compose.md")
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
			t.Errorf("%s is in %d lists of composekeys.go", key, len(classes))
		}
	}
	for _, entry := range strings.Fields(ineffectiveKeys) {
		parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(entry, "~"), ".**"), ".")
		if !strings.Contains(ineffective, "`"+parts[len(parts)-1]+"`") {
			t.Errorf("docs/compose.md doesn't say that %s has no effect", entry)
		}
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
		{1, 1, []int{0, 0}, "isolation: auto,gpu/nvidia"},
		{2, 2, []int{1, 1}, "no agent has more than 1"},
		{2, 1, []int{1}, "can't share one"},
	} {
		if err := checkGPUs([]string{"/a", "/b"}, test.total, test.largest, test.agents); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestSocketInFolder(t *testing.T) {
	folder := t.TempDir()
	listener, err := net.Listen("unix", filepath.Join(folder, "db.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if err := checkReadable(folder); err == nil || !strings.Contains(err.Error(), "db.sock is a socket") {
		t.Errorf("error %v", err)
	}
}

func TestEnvFilesVariable(t *testing.T) {
	c := &compose{folder: t.TempDir()}
	for name, content := range map[string]string{".env": "TAG=usual", "prod.env": "TAG=prod"} {
		if err := os.WriteFile(filepath.Join(c.folder, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if found, err := c.environment([]string{"COMPOSE_ENV_FILES=" + filepath.Join(c.folder, "prod.env")}); err != nil || found["TAG"] != "prod" {
		t.Errorf("got %v, %v", found, err)
	}
	if _, err := c.environment([]string{"COMPOSE_ENV_FILES=" + filepath.Join(c.folder, "missing.env")}); err == nil {
		t.Error("a missing file is accepted")
	}
}

func TestMainFileOf(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "docker-compose.yml"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"docker-compose.override.yaml": "docker-compose.yml", "compose.override.yaml": "compose.override.yaml"} {
		if got := mainFileOf(filepath.Join(folder, name)); got != filepath.Join(folder, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

// A renamed service shares its other names with its former app.
func TestNamesOfOrphan(t *testing.T) {
	named := func(id, aliases string) object {
		return object{"id": id, "networks": []any{object{"labels": object{"aliases": aliases}}}}
	}
	c := &compose{group: "/shop", apps: []definition{{id: "/shop/pg", fields: named("/shop/pg", "Store,db")}}, stored: map[string]object{
		"/shop/db": named("/shop/db", "store"), "/shop/other": named("/shop/other", "cache"),
	}}
	if got := c.describeSharedNames("/shop/db") + c.describeSharedNames("/shop/other"); got != "; until then, clients of db and store may reach it instead of /shop/pg" {
		t.Errorf("got %q", got)
	}
}

// A saved plan deploys the same services together, so their release step runs once, and its failure stops all of them.
func TestSavedPlanKeepsOrder(t *testing.T) {
	changes := []change{
		{ID: "/web", steps: []string{"/migrate"}, newImages: []string{"app@1"}}, {ID: "/worker", steps: []string{"/migrate"}},
		{ID: "/beat", newImages: []string{"app@1"}}, {ID: "/front", indirect: []any{"/web"}, awaited: []string{"/db"}},
	}
	for i := range changes {
		changes[i].Kind, changes[i].Action, changes[i].definition.fromCompose = app, modify, true
	}
	path := filepath.Join(t.TempDir(), "plan")
	if err := save(path, changes, false); err != nil {
		t.Fatal(err)
	}
	saved, err := openPlan(path)
	if err != nil {
		t.Fatal(err)
	}
	if groups := connect(saved.changes()); len(groups) != 1 || groups[0][3].awaited == nil {
		t.Errorf("got the deployments %+v", groups)
	}
}
