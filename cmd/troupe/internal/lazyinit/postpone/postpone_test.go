//go:build gc && !go1.27

package postpone_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	_ "github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/schema"

	"github.com/troupe-project/troupe/cmd/troupe/internal/lazyinit"
	_ "github.com/troupe-project/troupe/cmd/troupe/internal/lazyinit/postpone"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// libraries matches the packages whose initialization is postponed.
const libraries = `(github.com/compose-spec/|github.com/santhosh-tekuri/|go.yaml.in/yaml/v4)`

// A package that a new version of the libraries initializes at the start could use one that is not initialized yet.
func TestLoaderIsInitializedOnDemand(t *testing.T) {
	if os.Getenv("TEST_POSTPONE") != "" {
		lazyinit.Postponed()
		if err := schema.Validate(map[string]any{"services": 1}); err == nil || err.Error() != "services must be a mapping" {
			t.Errorf("got %v", err)
		}
		return
	}
	command := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), "TEST_POSTPONE=1", "GODEBUG=inittrace=1")
	output, err := command.CombinedOutput()
	if err != nil || !strings.Contains(string(output), "init os ") {
		t.Fatalf("%v\n%s", err, output)
	}
	for _, line := range regexp.MustCompile(`init `+libraries+`\S*`).FindAll(output, -1) {
		t.Errorf("%s runs at the start; add the package to postpone.go", line)
	}
}

// Only the package apply calls lazyinit.Postponed.
func TestOnlyApplyUsesTheLibraries(t *testing.T) {
	hosttest.Long(t)
	output, err := exec.Command("go", "list", "-deps", "-f", "{{.ImportPath}} {{.Imports}}", "../../..").Output()
	if err != nil {
		t.Fatal(err)
	}
	library := regexp.MustCompile(libraries)
	var users []string
	for line := range strings.Lines(string(output)) {
		if name, imports, _ := strings.Cut(line, " "); !library.MatchString(name) && library.MatchString(imports) {
			users = append(users, name)
		}
	}
	if len(users) != 1 || !strings.HasSuffix(users[0], "/cmd/troupe/apply") {
		t.Errorf("the libraries are imported by %v", users)
	}
}
