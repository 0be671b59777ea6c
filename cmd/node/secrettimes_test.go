package node

import (
	"fmt"
	"os"
	"testing"

	"github.com/rs/zerolog"
)

// A restored value must not replace the record of the later one, which other tasks still have.
func TestSecretTimesOnlyGrow(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/secrettimes/format1")); err != nil {
		t.Fatal(err)
	}
	times := openSecretTimes(dir, zerolog.Nop())
	times.add("shop/db", 1)
	times.add("shop/key", 2)
	if got := fmt.Sprint(openSecretTimes(dir, zerolog.Nop()).all()); got != "map[shop/db:1798488000000000001 shop/key:2]" {
		t.Errorf("got %s", got)
	}
}
