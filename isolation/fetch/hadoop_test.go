package fetch

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// client simulates the Hadoop client. hdfs://host/PATH is the file PATH next to its folder bin. It logs its arguments.
const client = `#!/bin/sh
home=$(dirname "$(dirname "$0")"); echo "$2" >> "$home/log"
echo "WARN util.NativeCodeLoader: Unable to load native-hadoop library" >&2
file=$home/${3#hdfs://host/}
case $2 in
-du) echo "WARN: something"; echo "$(stat -c %s "$file")  30  $3" ;;
-copyToLocal) [ -z "$MESOS_SECRET" ] || exit 7; [ "$3" != hdfs://host/hang ] || { sleep 1000 & echo $! > "$home/pid"; wait; }
	cp "$file" "$4" 2>&1 || { echo "copyToLocal: no such file" >&2; exit 1; } ;;
esac
`

func withHadoop(t *testing.T) (f *Fetcher, home string) {
	t.Helper()
	home = t.TempDir()
	hosttest.LetOthersIn(t, home)
	if err := os.Mkdir(filepath.Join(home, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"bin/hadoop": client, "data.txt": "from HDFS\n"} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("MESOS_SECRET", "of the agent")
	return newFetcher(t, func(o *Options) { o.HadoopHome = home }), home
}

// Tasks that request the same cached file share one download.
func TestHadoop(t *testing.T) {
	f, home := withHadoop(t)
	cached := func() *mesos.CommandInfo_URI {
		wanted := uri("hdfs://host/data.txt")
		wanted.Cache = new(true)
		return wanted
	}
	for range 2 {
		k := newTask(t, cached())
		k.fetch(f)
		k.wantFile("data.txt", "from HDFS\n", 0o644)
	}
	if log, err := os.ReadFile(filepath.Join(home, "log")); err != nil || string(log) != "-du\n-copyToLocal\n" {
		t.Errorf("calls of the client: %q, %v", log, err)
	}
	missing := newTask(t, uri("hdfs://host/missing"))
	err := f.Fetch(t.Context(), missing.order)
	if err == nil || !strings.Contains(err.Error(), "hadoop fs -copyToLocal: exit status 1: WARN") || !strings.Contains(err.Error(), "copyToLocal: no such file") {
		t.Errorf("error %v", err)
	}
	if said, err := os.ReadFile(missing.path("stderr")); err != nil || !strings.Contains(string(said), "copyToLocal: no such file") {
		t.Errorf("stderr of the task: %q, %v", said, err)
	}
	if left, _ := filepath.Glob(filepath.Join(f.options.CacheDir, "hadoop-*")); len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}

// If the task is killed, the client and its child processes are killed, too.
func TestKilledHadoop(t *testing.T) {
	f, home := withHadoop(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := make(chan error, 1)
	go func() { failed <- f.Fetch(ctx, newTask(t, uri("hdfs://host/hang")).order) }()
	var child []byte
	hosttest.Eventually(t, "the client runs", func() error {
		if child, _ = os.ReadFile(filepath.Join(home, "pid")); len(child) == 0 {
			return errors.New("it has not written its process ID")
		}
		return nil
	})
	cancel()
	if err := <-failed; err == nil {
		t.Error("the download succeeded")
	}
	stat := filepath.Join("/proc", strings.TrimSpace(string(child)), "stat")
	hosttest.Eventually(t, "the child process exits", func() error {
		if state, err := os.ReadFile(stat); err == nil && !strings.Contains(string(state), ") Z ") {
			return errors.New(string(state))
		}
		return nil
	})
}
