package e2e

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// A master without a connection to ZooKeeper doesn't claim that there is no leader, since others may know one.
func TestMasterLogsLostZooKeeper(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--zk=zk://127.0.0.1:1/mesos", "--quorum=1", "--work_dir="+processtest.TempDir(t))
	eventually(t, "the log reports that the leader is unknown", func() error {
		if said := master.log.String(); !strings.Contains(said, "can't determine the leading master: this master has no session with ZooKeeper at zk://127.0.0.1:1/mesos") ||
			strings.Contains(said, "no leading master") {
			return errors.New(said)
		}
		return nil
	})
}

// A single master with --quorum=2 reports what it is waiting for, in its log and in responses.
func TestMasterLogsMissingQuorum(t *testing.T) {
	t.Parallel()
	url := zktest.Start(t, 1).URL("/mesos")
	master := start(t, "master", "--zk="+url, "--quorum=2", "--work_dir="+processtest.TempDir(t))
	eventually(t, "the log contains the reason for the missing leader", func() error {
		if said := master.log.String(); !strings.Contains(said, "no leading master: --quorum=2 masters are required, but at zk://") {
			return errors.New(said)
		}
		return nil
	})
	for _, args := range [][]string{{"ps", "--master=" + master.address}, {"ps", "--master=" + url}} {
		if got := troupe(t, nil, args...); got.status == 0 || !strings.Contains(got.stderr, "No leader elected: --quorum=2 masters are required") {
			t.Errorf("troupe %v: %v", args, got)
		}
	}
}

// Without --masters, a former quorum member would start another cluster.
func TestMasterWithoutMastersFlag(t *testing.T) {
	t.Parallel()
	workDir := processtest.TempDir(t)
	if err := quorum.Restore(workDir, statestore.Backup{}, false); err != nil {
		t.Fatal(err)
	}
	got := troupe(t, nil, "master", "--ip=127.0.0.1", "--port=0", "--work_dir="+workDir)
	if got.status != 1 || !strings.Contains(got.stderr, "started without --masters") {
		t.Errorf("%v", got)
	}
}
