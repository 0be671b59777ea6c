// Package haproxytest finds HAProxy for tests.
package haproxytest

import (
	"os/exec"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Program returns the path of HAProxy, installed or unpacked.
func Program(t testing.TB) string {
	hosttest.Long(t)
	t.Helper()
	for _, name := range []string{"haproxy", "/usr/local/lib/troupe-haproxy/usr/sbin/haproxy"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	hosttest.Need(t, "haproxy (`task setup`)")
	return ""
}
