package batch

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// In a new PID namespace, the ID of the shell has fewer digits than that of its child, so the names in /proc have the wrong order.
func TestMarkedListsParentsFirst(t *testing.T) {
	hosttest.NeedRoot(t, "to choose process IDs")
	const script = MarkedFunction + `echo 98 > /proc/sys/kernel/ns_last_pid
MARK=yes sh -c 'sleep 100 & echo "$$ $!"; exec >&-; wait' > "$1" &
until [ -s "$1" ] && ids=$(marked MARK=yes) && [ "$(echo $ids | wc -w)" = 2 ]; do sleep 0.01; done
cat "$1"; echo $ids`
	output, err := exec.CommandContext(t.Context(), "unshare", "--pid", "--fork", "--mount-proc", "sh", "-c", script, "sh", t.TempDir()+"/started").CombinedOutput()
	if ids := strings.Fields(string(output)); err != nil || len(ids) != 4 || ids[0] != "99" || !slices.Equal(ids[:2], ids[2:]) {
		t.Errorf("expected the shell 99 and its child twice, got %q, %v", output, err)
	}
}
