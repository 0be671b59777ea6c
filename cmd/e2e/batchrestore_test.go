package e2e

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A restored array keeps its results, and the item that was running returns to the queue. It starts only after three minutes, which
// TestRestoreWaitsForAbsentHost simulates. New jobs start at once.
func TestKitRestoresBatchJobs(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	needProgram(t, "restic")
	c := newSecretCluster(t)
	startQueue := func(flags ...string) *daemon {
		queue := start(t, "batch-queue", append(flags, "--master="+c.masters, "--mesos_authentication_principal=ops")...)
		c.await("batch list", "")
		return queue
	}
	c.startSingleMaster()
	former := []*daemon{startQueue("--work_dir=" + t.TempDir()), c.master, c.startHost("old")}
	c.master.awaitAgents(1)
	c.write("job", "#!/bin/sh\nuntil test $TROUPE_BATCH_INDEX = 1 -o -e go; do sleep 0.1; done")
	c.run(0, "", "batch submit --array=1-3%1 --script=job")
	c.awaitMatch("batch list", "1 waiting, 1 running, 1 succeeded")
	c.run(0, "", "snapshot setup --kit=recovery.kit --to="+filepath.Join(c.dir, "repository"), "of state")
	for _, d := range former {
		d.kill(syscall.SIGKILL)
	}
	c.write("go", "")

	c.write("masters.key", strings.Repeat("random", 8))
	e := startQuorumWith(t, c.dir, "--service_principals=ops", "--secrets_key="+filepath.Join(c.files, "masters.key"))
	c.masters = e.zk
	c.startHost("new")
	startQueue()
	e.awaitAgents(1)
	c.run(0, "", "restore --kit=recovery.kit", "jobs: 1")
	c.awaitMatch("batch show 1", `1_1 +succeeded +1 .* old.*\n1_2 +(waiting +1|succeeded +2) `)
	c.run(0, "", "batch submit true") // It skips the IDs that the lost cluster may have used.
	c.awaitMatch("batch list", `\n\d{5} +true .*succeeded`)
}
