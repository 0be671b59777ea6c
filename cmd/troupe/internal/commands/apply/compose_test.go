package apply

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
)

// Mistakes that only the builds and Marathon find name the lines of their services.
func TestMistakesInTranslatedApps(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("api", 0o755); err != nil {
		t.Fatal(err)
	}
	for services, want := range map[string][]string{
		"  web: {build: {context: api, dockerfile: Dockerfile.web}}\n  api: {build: missing}": {
			"compose.yaml:3: app /shop/api: build: ", "missing is not a folder; name the one with the Dockerfile",
			"compose.yaml:2: app /shop/web: build: ", "api has no Dockerfile.web",
		},
		"  a: {image: a}\n  b: {image: a, dns: dns.example.com}": {"compose.yaml:3: app /shop/b: networks(0).labels.dns: invalid name server"},
	} {
		if err := os.WriteFile("compose.yaml", []byte("services:\n"+services), 0o644); err != nil {
			t.Fatal(err)
		}
		command := newPlanCommand()
		command.SetArgs([]string{"--offline", "--group=shop", "compose.yaml"})
		command.SetOut(io.Discard)
		command.SetErr(io.Discard)
		got := fmt.Sprint(command.Execute())
		for _, part := range want {
			if !strings.Contains(got, part) {
				t.Errorf("got %s, want %s", got, part)
			}
		}
	}
}
