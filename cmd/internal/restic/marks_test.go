package restic

import (
	"cmp"
	"encoding/json"
	"os"
	"testing"
)

// The sample has the output of `restic snapshots --json` for a snapshot that version 0.3.0 took of an unhealthy member, and for its mark.
func TestStoredMark(t *testing.T) {
	var all []stored
	content, err := os.ReadFile("testdata/marks-0.3.0.json")
	if err := cmp.Or(err, json.Unmarshal(content, &all)); err != nil {
		t.Fatal(err)
	}
	if list, incomplete := marked(all); len(list) != 1 || list[0].Id != "780d6e49" || list[0].Volume != "/shop/db-2" || !list[0].Behind || incomplete != "" {
		t.Errorf("got %v, %q", list, incomplete)
	}
	all[0].Tree = "rewritten"
	if list, _ := marked(all); len(list) > 0 {
		t.Errorf("the mark confirms other files: %v", list)
	}
}
