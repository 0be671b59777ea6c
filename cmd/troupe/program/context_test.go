package program

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/target"
)

func TestAdviceKeepsContext(t *testing.T) {
	target.Commands = sync.OnceValue(advisedCommands)
	target.SetContext("stg")
	defer target.SetContext("")
	for _, marked := range []string{ // The flag belongs at each star.
		"run `troupe host remove* --lost node`, and add it again",
		"troupe app stop* web && tar -c . | troupe volume restore* data -",
		"troupe exec* web -- ls\ntroupe masters* shows them, and troupe masters add* adds one",
		"see troupe trouble* or troupe agents --context=other",
		"`sudo troupe revoke ci`, `troupe context use stg`, `troupe apply --help`, `troupe host add --new a`",
		"troupe restore: the network troupe has no troupe marathon in /usr/bin/troupe tasks",
	} {
		want := strings.ReplaceAll(marked, "*", " --context=stg")
		if got := target.Advise(strings.ReplaceAll(marked, "*", "")); got != want || target.Advise(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Each step runs a command with a server that refuses all requests.
func TestSelectedContext(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	defer target.SetContext("")
	defer func(former *os.File) { os.Stderr = former }(os.Stderr)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "see `troupe trouble`", http.StatusConflict)
	}))
	defer server.Close()
	master := " --master=" + server.Listener.Addr().String()
	for _, step := range [][2]string{
		{"context set production" + master, ""},
		{"token revoke ci --context=", "`troupe trouble`"},
		{"context set staging" + master, ""},
		{"token revoke ci --context=staging", "`troupe trouble --context=staging`"},
		{"token revoke ci --context=production", "`troupe trouble`"},
		{"secret set x --file=context.go --context=", "flag --context is empty"},
		{"host remove node --context=", "flag --context is empty"},
		{"token list --context=", "`troupe trouble`"},
		{"host remove node", "cluster: production\n"},
		{"host remove node --context=staging", "cluster: staging\n"},
	} {
		file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		os.Stderr = file
		run(strings.Fields("troupe " + step[0]))
		file.Close()
		if got, _ := os.ReadFile(file.Name()); !strings.Contains(string(got), step[1]) {
			t.Errorf("troupe %s: got %q, want %q", step[0], got, step[1])
		}
	}
}
