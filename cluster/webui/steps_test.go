package webui

import (
	"bytes"
	"io/fs"
	"testing"

	"github.com/troupe-project/troupe/messages/reason"
)

// Each step that a server can name leads to a page.
func TestEveryActionHasPage(t *testing.T) {
	script, err := fs.ReadFile(embedded, "static/steps.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, action := range reason.Actions() {
		if !bytes.Contains(script, []byte("'"+action+"': ")) {
			t.Errorf("steps.js has no target for the action %s", action)
		}
	}
}
