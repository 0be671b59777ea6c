package flags

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spf13/pflag"
)

// configured reads a file like a daemon, with one flag each from the command line and the environment.
func configured(t *testing.T, content string) (*Set, string, error) {
	t.Helper()
	set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
	set.Text("cluster", "", "")
	set.Text("roles", "", "")
	set.Uint16("port", 5050, "")
	set.JSONFunc("domain", "", func(string) error { return nil })
	set.Text("secret", "", "")
	set.Text("ip", "", "")
	set.Path("config", "", "")
	set.Text("work_dir", "", "")
	set.Secret("secret")
	set.Gather(func() error { return set.OneOf("cluster", "", "a") })
	path := filepath.Join(t.TempDir(), "master.yaml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := set.Parse([]string{"--ip=1.1.1.1"}); err != nil {
		t.Fatal(err)
	}
	_, err := set.Complete([]string{"MESOS_PORT=7"}, &path)
	return set, path, err
}

// The order of precedence is command line, environment, file, default. The source of each value is known.
func TestConfig(t *testing.T) {
	const written = "# ours\nip: 2.2.2.2\nport: 8\ncluster: a\nroles: [x, y]\ndomain:\n  region: {name: eu}\nsecret: s3cr3t\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(written, "\n", "\r\n"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for form, content := range map[string]string{
		"as written": written, "with a byte-order mark": "\ufeff" + written, "from Windows": strings.ReplaceAll(written, "\n", "\r\n"),
		"in UTF-16": string(wide), "without the last line's end": strings.TrimSpace(written), "with a document's marks": strings.Replace(written, "# ours", "---", 1) + "...\n",
	} {
		set, path, err := configured(t, content)
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		var shown []string
		set.Show(func(name, value, origin string) {
			shown = append(shown, name+"="+value+" "+strings.TrimPrefix(origin, path))
		})
		got := strings.Join(shown, "|")
		want := `cluster=a :4|domain={"region":{"name":"eu"}} :6|ip=1.1.1.1 command line|port=7 environment variable MESOS_PORT|roles=x,y :5|secret=*** :8`
		if got != want {
			t.Errorf("%s:\n%s\nwant\n%s", form, got, want)
		}
	}
}

// Every error contains its line, and no secrets.
func TestInvalidConfig(t *testing.T) {
	for content, want := range map[string]string{
		"cluster: a\nnope: 1":         ":2: unknown flag --nope",
		"cluster: a\nroles: {x: 1}":   ":2: flag --roles: expected one value or a list",
		"cluster: a\ncluster: a":      ":2: flag --cluster is already set in line 1",
		"clustre: a":                  ":1: unknown flag --clustre (did you mean cluster?)",
		"work-dir: a\nwork_dir: b":    ":2: flag --work_dir is already set in line 1",
		"roles: x\ncluster:":          ":2: flag --cluster: missing value",
		"roles: x\ncluster: b":        `:2: flag --cluster: invalid value "b": expected one of , a`,
		"roles: x\ndomain: {a: [":     ":2: invalid YAML",
		"roles: x\ncluster: [1\na: 1": ":2: invalid YAML",
		"roles: x\nsecret: *s3cr3t":   ": invalid YAML: a value that begins with * or & needs quotes",
		"roles: x\ndomain: s3cr3t":    ":2: flag --domain: expected JSON",
		"config: other.yaml":          ":1: flag --config can't be set in a configuration file",
		"cluster: a\n---\ncluster: a": ":3: flag --cluster is already set in line 1",
		"cluster: a\n---\ncluster":    ":3: expected one flag and value per line",
		"- cluster":                   ":1: expected one flag and value per line",
		"cluster":                     ":1: expected one flag and value per line",
		"cluster: \"half\nroles: x\n": ": invalid YAML",
		"cluster: caf\xe9":            "Windows-1252",
	} {
		_, path, err := configured(t, content)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}

// A line that is appended to any valid file either applies, or is refused with its number.
func TestAppendedLine(t *testing.T) {
	for beginning, refused := range map[string]string{
		"":                            "",
		"---\n":                       "",
		"---\ncluster: a\n---\n":      "",
		"\ufeffcluster: a\r\n---\r\n": "",
		"---\ncluster: a\n...\n":      ":4: invalid YAML: the settings end before this line",
		"cluster: a\n...\n\n# b\n":    ":5: invalid YAML: the settings end before this line",
		"  cluster: a\n":              ":2: invalid YAML",
		"{\"cluster\": \"a\"}\n":      ":2: invalid YAML",
		"{\n \"cluster\": \"a\"\n}\n": ":4: invalid YAML",
		"cluster: a":                  ":1: invalid YAML",
	} {
		set, path, err := configured(t, beginning+"work_dir: /a\n")
		if isApplied := err == nil && set.Lookup("work_dir").Value.String() == "/a"; refused == "" && !isApplied {
			t.Errorf("after %q, the line doesn't apply: %v", beginning, err)
		} else if refused != "" && (err == nil || !strings.Contains(err.Error(), path+refused)) {
			t.Errorf("after %q: got %v, want %q", beginning, err, refused)
		}
	}
}

// The operator's file overrides those that commands write, except for TLS and authentication. It needn't exist.
func TestConfigLayers(t *testing.T) {
	const conflict = "master.yaml:1: flag --authenticate_agents conflicts with the cluster's TLS and authentication"
	for own, want := range map[string]string{
		"":                             "shared true",
		"hostname: own":                "own true",
		"authenticate_agents: yes":     "shared true",
		"authenticate_agents: false":   conflict,
		"no-authenticate-agents: true": conflict,
		"authenticate_agents: true\nno_authenticate_agents: true": "master.yaml:2: flag --authenticate_agents is already set in line 1",
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{
			"master.yaml": own, "master.shared.yaml": "hostname: shared", "master.access.yaml": "hostname: access\nauthenticate_agents: true",
		} {
			if content == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		set := On(pflag.NewFlagSet("example", pflag.ContinueOnError))
		hostname, authenticates := set.Text("hostname", "", ""), set.Bool("authenticate_agents", false, "")
		_, err := set.Complete(nil, new(filepath.Join(dir, "master.yaml")))
		got := fmt.Sprint(*hostname, " ", *authenticates)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", own, got, want)
		}
	}
}
