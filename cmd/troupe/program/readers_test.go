package program

import (
	"strings"
	"testing"
)

func TestReadersExist(t *testing.T) {
	root := newRootCommand(nil)
	for _, path := range readers {
		if command, rest, err := root.Find(strings.Fields(path)); err != nil || len(rest) > 0 || !onlyReads(command) {
			t.Errorf("troupe %s isn't a command", path)
		}
	}
}
