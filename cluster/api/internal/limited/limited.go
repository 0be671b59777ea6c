// Package limited contains the sizes of requests from users who are limited to groups.
package limited

import (
	"cmp"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/rights"
)

// Limits in bytes. A decoded message can need a hundred times its size.
const (
	// Call is for calls to a master or an agent. The largest ones start a command in a task.
	Call = 256 << 10
	// SchedulerCall is for the calls of a framework, which contain the configuration files of tasks.
	SchedulerCall = 1 << 20
)

// Applies reports whether the limits apply to the sender of a request.
func Applies(r *http.Request) bool {
	who := access.Of(r)
	return who.IsLimited() && who.Grants()["/"] < rights.Admin
}

// BodyLimit returns the configured limit of a request's body, or a lower one if it applies to the sender.
func BodyLimit(r *http.Request, configured, limit int64) int64 {
	if Applies(r) {
		return min(limit, cmp.Or(configured, limit))
	}
	return configured
}
