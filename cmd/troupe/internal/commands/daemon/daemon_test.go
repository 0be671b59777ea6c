package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Everybody can read /flags, /state and recordings, and the ZooKeeper password gives full access to the registry.
func TestFlagsAreShownWithoutCredentials(t *testing.T) {
	const url, hidden = "zk://joe:p@ss@10.0.0.1:2181/mesos", "zk://***@10.0.0.1:2181/mesos"
	file := filepath.Join(t.TempDir(), "zk")
	if err := os.WriteFile(file, []byte(url+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, given := range []string{url, "file://" + file} {
		set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
		newMasterFlags(set)
		if err := set.Parse([]string{"--zk=" + given, "--cluster=joe@home"}); err != nil {
			t.Fatal(err)
		}
		if shown := api(set, "", unusedByMaster).Flags; shown["zk"] != hidden || shown["cluster"] != "joe@home" {
			t.Errorf("--zk=%s is shown as %q, and --cluster as %q", given, shown["zk"], shown["cluster"])
		}
	}
}
