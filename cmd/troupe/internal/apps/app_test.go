package apps

import (
	"strings"
	"testing"
)

// The message about an exceeded memory limit continues with dozens of lines of statistics.
func TestShowPrintsFirstLineOfFailure(t *testing.T) {
	var app shownApp
	app.LastTaskFailure.State = "TASK_FAILED"
	app.LastTaskFailure.Message = "Memory limit exceeded: Requested: 64MB Maximum Used: 64MB\n\nMEMORY STATISTICS: \ncache 0\n"
	var out strings.Builder
	if err := app.print(&out, nil); err != nil || !strings.HasSuffix(out.String(), "Maximum Used: 64MB\n") {
		t.Errorf("got %q, %v", &out, err)
	}
}
