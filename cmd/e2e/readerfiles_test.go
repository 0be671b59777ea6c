package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// The credential that all users of a host share opens only the files that a viewer may read, also in a cluster without grants. This
// also applies to requests without a credential, where reads don't require one.
func TestReaderOpensFilesOfViewers(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	for name, flags := range map[string][]string{"own copy": {"--authenticate_http_readonly"}, "open reads": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := processtest.TempDir(t)
			write(t, dir+"/ops", "ops secret\n")
			write(t, dir+"/reader", "reader secret\n")
			run := func(name string, args ...string) *daemon {
				args = append(args, "--work_dir="+filepath.Join(dir, name), "--readonly_credentials="+dir+"/reader", "--authenticate_http_readwrite")
				return startAt(t, "http", &http.Client{Transport: user{"ops", "secret"}}, name, append(args, flags...)...)
			}
			c := &shared{team: team{dir: dir}, secrets: map[string]string{}}
			c.master = run("master", "--credentials="+dir+"/ops", "--admins=ops", "--allocation_interval=10ms")
			c.agent = run("agent", "--master="+c.master.address, "--http_credentials="+dir+"/ops", "--resources=cpus:1;mem:256;disk:64", "--registration_backoff_factor=10ms")
			c.must(t, "ops", "execute", "--name=task", "--command=echo private > data")
			var state struct {
				Tasks []struct {
					ID          string
					FrameworkID string `json:"framework_id"`
				}
			}
			if err := c.master.get("/tasks", &state); err != nil || len(state.Tasks) != 1 {
				t.Fatal(state, err)
			}
			sandbox := sharedTask{id: state.Tasks[0].ID, framework: state.Tasks[0].FrameworkID}.sandbox()
			reads := func(name, file string, want int) error {
				download, _ := c.ask(t, name, "GET", c.agent.address+"/files/download?path="+sandbox+file, "")
				read, _ := c.ask(t, name, "GET", c.agent.address+"/files/read?offset=0&path="+sandbox+file, "")
				call := want
				if name != "unknown" {
					call, _ = c.ask(t, name, "POST", c.agent.address+"/api/v1", `{"type": "READ_FILE", "read_file": {"offset": 0, "path": "`+sandbox+file+`"}}`)
				}
				if download != want || read != want || call != want {
					return fmt.Errorf("%s receives %d, %d and %d for %s, want %d", name, download, read, call, file, want)
				}
				return nil
			}
			readers := []string{"reader"}
			if flags == nil {
				readers = append(readers, "unknown")
			}
			for _, name := range readers {
				eventually(t, "the data is closed", func() error { return reads(name, "/data", http.StatusForbidden) })
				if err := reads(name, "/stdout", http.StatusOK); err != nil {
					t.Error(err)
				}
			}
			if err := reads("ops", "/data", http.StatusOK); err != nil {
				t.Error(err)
			}
		})
	}
}
