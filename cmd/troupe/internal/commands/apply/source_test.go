package apply

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// definitionsIn reads the definitions in the content of a file.
func definitionsIn(name, content string, values variables) (definitions, error) {
	sources, err := document.Parse(name, []byte(content))
	if err != nil {
		return definitions{}, err
	}
	return readDefinitions(sources, values, nil)
}

// Definitions behind links are read once. A broken link is an error, because --prune would remove what it stands for.
func TestLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, err := range []error{
		os.Mkdir("cluster", 0o700), os.Mkdir("common", 0o700), os.WriteFile("cluster/a.yaml", []byte("a"), 0o600), os.WriteFile("common/b.yaml", []byte("b"), 0o600),
		os.Symlink("../common", "cluster/more"), os.Symlink("../common", "cluster/twice"), os.Symlink("../cluster", "common/loop"),
		os.Symlink("a.yaml", "cluster/same.yaml"), os.Symlink("nothing", "cluster/.hidden"), os.Symlink("cluster", "current"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, folder := range []string{"cluster", "current"} {
		sources, err := readSources([]string{folder, "common"}, nil)
		var got []string
		for _, one := range sources {
			got = append(got, one.Path)
		}
		if want := []string{folder + "/a.yaml", folder + "/more/b.yaml"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
	if err := os.RemoveAll("common"); err != nil {
		t.Fatal(err)
	}
	if _, err := readSources([]string{"cluster"}, nil); err == nil || !strings.Contains(err.Error(), "cluster/more is a link to ../common, which doesn't exist") {
		t.Errorf("with a broken link: %v", err)
	}
}

// multiplied returns a list whose last anchor expands to 10^11 copies of a value.
func multiplied(value, format string) string {
	text := "- &a0 " + value + "\n"
	for i := 1; i < 12; i++ {
		text += fmt.Sprintf("- &a%d "+format+"\n", i, strings.Repeat(fmt.Sprintf("*a%d,", i-1), 10))
	}
	return text
}

// Input beyond the limits is refused before it is expanded.
func TestLimits(t *testing.T) {
	hosttest.Long(t)
	nested := func(levels int, inner string) string {
		return strings.Repeat("[", levels) + inner + strings.Repeat("]", levels)
	}
	large := strings.Repeat("x", 1<<20)
	for i, test := range []struct{ name, content, want string }{
		{"a.yaml", multiplied("[]", "[%s]"), "a.yaml:8: aliases expand to more than"},
		{"a.yaml", multiplied("{a: b}", "{<<: [%s]}"), "aliases expand to more than"},
		{"a.yaml", multiplied(large, "[%s]"), "a.yaml:3: aliases expand to more than"},
		{"a.json", nested(3_000_000, ""), "a.json: values are nested more than 1000 levels"},
		{"a.yaml", nested(3_000_000, ""), "exceeded max depth"},
		{"a.yaml", "- " + nested(2000, ""), "a.yaml:1: values are nested more than 1000 levels"},
		{"a.yaml", "- &a " + nested(600, "") + "\n- " + nested(600, "*a"), "a.yaml:2: values are nested more than 1000 levels"},
		{"a.yaml", "id: a\ncmd: " + strings.Repeat("${var.large}", 10_000), "a.yaml:2: variable large expands to more than 64 MB"},
	} {
		if _, err := definitionsIn(test.name, test.content, variables{"large": {value: large}}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("case %d: got %.200v, want %s", i, err, test.want)
		}
	}
	huge := filepath.Join(t.TempDir(), "huge.yaml")
	if err := os.WriteFile(huge, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(huge, 3<<30); err != nil { // It uses no space.
		t.Fatal(err)
	}
	endless, err := os.Open(huge)
	if err != nil {
		t.Fatal(err)
	}
	defer endless.Close()
	_, inFile := readSources([]string{huge}, nil)
	_, inInput := readSources([]string{"-"}, endless)
	_, inVariables := readVariables(nil, []string{huge}, nil)
	for _, err := range []error{inFile, inInput, inVariables} {
		if err == nil || !strings.Contains(err.Error(), "larger than 32 MB") {
			t.Errorf("3 GB: %v", err)
		}
	}
	if read, _ := endless.Seek(0, io.SeekCurrent); read > 33<<20 {
		t.Errorf("%d bytes were read", read)
	}
}

// The fields of the last definition in a file, or its error with the place.
func TestReadDefinitions(t *testing.T) {
	offline, stop, err := planner{}.offline()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for content, want := range map[string]string{
		`{id: a, args: [x, "${var.empty}"], env: {A: "${var.empty}", B: "${var.none:-}", C: "${var.null}"}, labels: {a: "${var.empty}"}}`: `{"args":["x",""],"env":{"A":"","B":"","C":"null"},"id":"/a","labels":{"a":""}}`,

		`{id: a, cmd: x, mem: "${var.empty}", role: "${var.empty}"}`:                                  `{"cmd":"x","id":"/a","mem":null,"role":null}`,
		"- &a {id: a, cmd: x, mem: 64}\n- &b {<<: *a, id: b}\n- {id: c, <<: [*b, {mem: 1, disk: 2}]}": `{"cmd":"x","disk":2,"id":"/c","mem":64}`,
		"- &a {id: a, apps: [{id: web, cmd: x}]}\n- {<<: *a, id: b}":                                  `{"cmd":"x","id":"/b/web"}`,
		"id: a\ncmd: x\n<<: text":                                  "a.yaml:3: invalid YAML: << expects a mapping",
		"quotas:\n  shop: {limits: 'cpus:1'}":                      "a.yaml:2: quota shop: unknown field limits (did you mean",
		"quotas:\n  shop: {limit: {cpus: 1}}":                      "a.yaml:2: quota shop: limit: expected resources as a text",
		"[\n{\"id\": \"a\", \"cmd\": \"x\"},\n\n{\"cmd\": \"x\"}]": "a.yaml:4: app without id",
	} {
		found, err := definitionsIn("a.yaml", content, variables{"empty": {}, "null": {value: "null"}})
		if err == nil {
			_, err = offline.plan(t.Context(), found, false)
		}
		got := fmt.Sprint(err)
		if err == nil {
			text, _ := json.Marshal(found.all[len(found.all)-1].fields)
			got = string(text)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", content, got, want)
		}
	}
}

// Standard input has no extension that names its format. Broken JSON must not pass as YAML.
func TestFormatOfStandardInput(t *testing.T) {
	for content, want := range map[string]string{
		`{id: /shop, apps: []}`:         "<nil>",
		`[{id: a, cmd: x}]`:             "<nil>",
		`{"id": "a", "cmd": "\/"}`:      "<nil>",
		`{id: a, cmd: x`:                "invalid YAML",
		"[ {\n\"id\": \"a\", \"cmd\"}]": "standard input:2:17: invalid character",
	} {
		if _, err := definitionsIn(document.NameOf("-"), content, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", content, err, want)
		}
	}
}

// A document with only the settings of a group is valid, but gives --prune no apps to remove.
func TestGroupsThatPruneCovers(t *testing.T) {
	for fields, want := range map[string]bool{
		"enforceRole: true":              false,
		"access: {}":                     false,
		"access: {}, weights: {}":        false,
		"enforceRole: true, apps: []":    true,
		"enforceRole: true, weights: {}": true,
	} {
		found, err := definitionsIn("a.yaml", "{id: /shop, "+fields+"}", nil)
		if err != nil || found.covers("/shop/web") != want || len(found.all) != 1 {
			t.Errorf("%s: groups %v, %d definitions, %v", fields, found.groups, len(found.all), err)
		}
	}
}

// No file ends the program, and every error names it.
func FuzzDefinitions(f *testing.F) {
	for _, seed := range []string{
		"id: /shop\napps:\n- &a {id: a, cmd: '${var.a:-b}', env: {A: 1}}\n- {<<: *a, id: b}\nquotas: {a: {limit: 'cpus:1'}}\nreservations: {a: {b: c}}",
		`[{"name": "a", "schedule": "@daily"}, {"id": "p", "containers": [{}]}] {"groups": [{"id": "a", "apps": []}]}`, `{"id": [`, multiplied("[]", "[%s]"),
	} {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, content string, asJSON bool) {
		name := map[bool]string{false: "a.yaml", true: "a.json"}[asJSON]
		if _, err := definitionsIn(name, content, variables{}); err != nil && (!strings.HasPrefix(err.Error(), name+":") || strings.Contains(err.Error(), "%!w(")) {
			t.Errorf("%q: %v", content, err)
		}
	})
}
