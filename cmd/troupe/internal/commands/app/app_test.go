package app

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The message about an exceeded memory limit continues with dozens of lines of statistics.
func TestShowPrintsFirstLineOfFailure(t *testing.T) {
	app := apps.ShownApp{App: marathonapi.AppOf(&pb.AppStatus{App: &pb.App{}})}
	app.LastFailure = &pb.TaskFailure{
		State: new("TASK_FAILED"), Message: new("Memory limit exceeded: Requested: 64MB Maximum Used: 64MB\n\nMEMORY STATISTICS: \ncache 0\n"),
	}
	var out strings.Builder
	if err := printApp(&out, app); err != nil || !strings.HasSuffix(out.String(), "Maximum Used: 64MB\n") {
		t.Errorf("got %q, %v", &out, err)
	}
}
