package terminal

import (
	"strings"
	"testing"
)

func TestSplitProgram(t *testing.T) {
	for line, want := range map[string]string{
		`notepad`:                           `notepad|`,
		`code --wait  -n`:                   `code|--wait,-n`,
		`"C:\Program Files\Vim\vim.exe" -f`: `C:\Program Files\Vim\vim.exe|-f`,
	} {
		if program, options := splitProgram(line); program+"|"+strings.Join(options, ",") != want {
			t.Errorf("%s: got %q and %q, want %s", line, program, options, want)
		}
	}
}
