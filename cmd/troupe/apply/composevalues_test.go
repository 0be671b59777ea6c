package apply

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/apps"
)

func TestComposeVariables(t *testing.T) {
	c := &compose{variables: map[string]string{"A": "a", "EMPTY": ""}, unset: map[string]bool{}}
	for given, want := range map[string]string{
		"x$A-${A}y": "xa-ay", "$$A ${EMPTY:-b} ${EMPTY-b}": "$A b ", "${N:-b c}": "b c", "${N:-${A}/${M:-d}}e": "a/de", "${A:-${M}}e": "ae", "${A:+set}${N:+set}": "set", "${A:?}": "a", "{}": "{}",
	} {
		if got, err := c.interpolate(given); got != want || err != nil {
			t.Errorf("%s: %q, %v; want %q", given, got, err, want)
		}
	}
	for _, given := range []string{"echo $1", "${A", "${1}", "${N:?missing}", "100$", "${}"} {
		if got, err := c.interpolate(given); err == nil {
			t.Errorf("%s: %q, want an error", given, got)
		}
	}
	if len(c.unset) > 0 {
		t.Errorf("unset variables: %v", c.unset)
	}
}

func TestComposeCommands(t *testing.T) {
	for line, want := range map[string][]string{
		`a  b`: {"a", "b"}, `a 'b "c' "d\"e"`: {"a", `b "c`, `d"e`}, `a\ b ""`: {"a b", ""}, ``: nil, `"\n"`: {`\n`},
	} {
		if got, err := words(line); !slices.Equal(got, want) || err != nil {
			t.Errorf("%s: %q, %v; want %q", line, got, err, want)
		}
	}
	if got, err := words(`a 'b`); err == nil {
		t.Errorf("unfinished quotation: %q", got)
	}
}

func TestEnvFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "env")
	content := "# comment\nexport A=1\nB = two words # comment\nC='$A # x'\nD=\"x\\n$A \\$A\" # y\nHOST\nNONE\nE=\n"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &compose{variables: map[string]string{"A": "a", "HOST": "h"}, unset: map[string]bool{}}
	want := map[string]string{"A": "1", "B": "two words", "C": "$A # x", "D": "x\na $A", "HOST": "h", "E": ""}
	if got, err := c.readEnvFile(path); !maps.Equal(got, want) || err != nil {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
}

func TestComposeServices(t *testing.T) {
	read := func(services string) (*compose, error) {
		c := &compose{folder: t.TempDir(), group: "/shop"}
		return c, c.read("compose.yaml", []byte("services:\n"+services), nil)
	}
	c, err := read("  web: {image: web, network_mode: host, expose: [80], healthcheck: {test: 'true', interval: 1500ms}}\n")
	if err != nil {
		t.Fatal(err)
	}
	web := c.apps[0].fields
	if container := web["container"].(map[string]any); container["portMappings"] != nil {
		t.Errorf("port mappings on the network of the host: %v", container)
	}
	if interval := web["healthChecks"].([]any)[0].(map[string]any)["intervalSeconds"]; interval != 2.0 {
		t.Errorf("interval of 1.5 seconds: %v", interval)
	}
	for healthcheck, want := range map[string]string{
		"":                              "[map[maxConsecutiveFailures:0 protocol:IMAGE]]",
		"healthcheck: {interval: 5s}":   "[map[intervalSeconds:5 maxConsecutiveFailures:0 protocol:IMAGE]]",
		"healthcheck: {disable: true}":  "<nil>",
		"healthcheck: {test: ['NONE']}": "<nil>",
	} {
		c, err := read("  web: {image: web, " + healthcheck + "}\n")
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.apps[0].fields["healthChecks"]); got != want {
			t.Errorf("%q: health checks %s, want %s", healthcheck, got, want)
		}
		if removeImageChecks(c.apps, []apps.Invalid{{Path: "/healthChecks(0)/protocol"}}); c.apps[0].fields["healthChecks"] != nil {
			t.Errorf("%q: the check remains although Marathon has refused it", healthcheck)
		}
	}
	if _, err := read("  a_b: {image: a}\n  a-b: {image: b}\n"); err == nil || !strings.Contains(err.Error(), "becomes the app /shop/a-b") {
		t.Errorf("two services with the same app: %v", err)
	}
}
