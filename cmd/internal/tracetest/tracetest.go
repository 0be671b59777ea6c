// Package tracetest checks the replay of recordings that the nodes of a test have written.
package tracetest

import (
	"testing"

	"github.com/troupe-project/troupe/messages/pattern"
)

var (
	// unreplayed matches a difference, and actors that were left out.
	unreplayed = pattern.Of(`(?m)^again |skipped, since`)
	// interrupted matches the errors for the recording of a node that was killed, or whose disk was full.
	interrupted = pattern.Of(`nothing to replay|the file is empty|the file ends within`)
)

// CheckReplay fails the test unless the result of `troupe trace replay` shows that all that a node has written is identical.
func CheckReplay(t testing.TB, node string, status int, output string) {
	t.Helper()
	if unreplayed().MatchString(output) || status != 0 && !interrupted().MatchString(output) {
		t.Errorf("the recording of %s doesn't replay: status %d\n%.20000s", node, status, output)
	}
}
