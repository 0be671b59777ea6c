package writes

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/troupe-project/troupe/cmd/lint/internal/allowlist"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestWrites(t *testing.T) {
	hosttest.Long(t)
	listed := allowed
	defer func() { allowed = listed }()
	allowed = map[string]string{"cmd/node/listed.go": "a reason", "cmd/node/stale.go": "a reason"}
	files := map[string]string{}
	for name, code := range map[string]string{
		"write":     `os.WriteFile // want "WriteFile makes a change that a power cut can undo"`,
		"flag":      `os.O_CREATE // want "add cmd/node/flag.go with its reason"`,
		"method":    `(*os.Root).Rename // want "Rename makes"`,
		"stale":     `os.Open // want "writes no file by itself any more"`,
		"read":      "os.ReadFile",
		"listed":    "os.Create",
		"some_test": "os.Create",
	} {
		files[allowlist.Module+"cmd/node/"+name+".go"] = `package node; import "os"; var _ = ` + code
	}
	folder, cleanUp, err := analysistest.WriteFiles(files)
	if err != nil {
		t.Fatal(err)
	}
	defer cleanUp()
	analysistest.Run(t, folder, Analyzer, allowlist.Module+"cmd/node")
}
