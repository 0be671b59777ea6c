package recovery

import (
	"fmt"
	"io"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
)

// WarnOfReceivers prints the receivers of notifications that were deleted or replaced after a backup. They get messages again after its restore.
func WarnOfReceivers(out io.Writer, restored, present []*local.Entry) {
	exists := map[[2]string]bool{}
	var names []string
	identity := func(receiver *alerts.Receiver) [2]string { return [2]string{receiver.Name, receiver.Secret} }
	// A restore must be able to replace a damaged registry.
	_ = each(&present, keyAlert, func(record *alerts.Record) bool {
		if record.Receiver != nil {
			exists[identity(record.Receiver)] = true
		}
		return false
	})
	_ = each(&restored, keyAlert, func(record *alerts.Record) bool {
		if record.Receiver != nil && !exists[identity(record.Receiver)] {
			names = append(names, record.Receiver.Name)
		}
		return false
	})
	if len(names) > 0 {
		fmt.Fprintf(out, "warning: the backup brings back receivers of notifications that the cluster doesn't have now: %s\n"+
			"After the restore, check them with `troupe alert list`\n", cli.Printable(strings.Join(names, ", ")))
	}
}
