package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// An export has all jobs that the user sees, confined or not.
func TestExportHasJobsOfGroups(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	if status, text := c.ask(t, "ann", "POST", c.chronos.address+"/v1/scheduler/iso8601", fmt.Sprintf(confinedJob, "dump", "/tools")); status != http.StatusNoContent {
		t.Fatal(status, text)
	}
	c.must(t, "ann", "job", "add", "check", "--group=/tools", "--after=dump", "--image=a", "--retries=0", "--command=true")
	for name, jobs := range map[string][]string{"ann": {"dump", "check"}, "ops": {"dump", "check", "shop-report"}} {
		folder := filepath.Join(c.dir, name+".export")
		c.must(t, name, "export", "--dir="+folder)
		for _, job := range jobs {
			if text, err := os.ReadFile(filepath.Join(folder, "jobs", job+".yaml")); err != nil || strings.Contains(string(text), "softError") {
				t.Errorf("export of %s as %s: %s %v", job, name, text, err)
			}
		}
		if plan := c.must(t, name, "plan", filepath.Join(folder, "jobs")); !strings.Contains(plan, "nothing to change") {
			t.Errorf("plan as %s: %s", name, plan)
		}
	}
}

// A job stays confined when an admin replaces it, so it needs a network, too.
func TestAdminReplacesConfinedJob(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := startShared(t)
	c.must(t, "ops", "access", "grant", "ann", "deployer", "/tools")
	for _, name := range []string{"ann", "ops"} {
		c.must(t, name, "job", "add", "dump", "--group=/tools", "--schedule=@yearly", "--image=a", "--command=echo "+name)
	}
}
