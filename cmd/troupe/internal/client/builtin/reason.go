package builtin

import (
	"strings"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// WithReasonOnly removes the address, the status and the path from the text of a master's refusal.
func WithReasonOnly(err error, path string) error {
	if rest.Refusal(err) != nil {
		plain, _, _ := strings.Cut(path, "?")
		if _, reason, _ := strings.Cut(err.Error(), plain+": "); reason != "" {
			return WithReason(err, reason)
		}
	}
	return err
}

// WithReason replaces the text of an error.
func WithReason(err error, reason string) error { return shortened{err, cli.Printable(reason)} }

// shortened is an error with a shorter text, whose cause still determines the exit status.
type shortened struct {
	cause  error
	reason string
}

func (r shortened) Error() string { return r.reason }
func (r shortened) Unwrap() error { return r.cause }
