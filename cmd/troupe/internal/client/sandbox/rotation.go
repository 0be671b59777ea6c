package sandbox

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Warnings reports output that is incomplete because of rotation. All fields are optional.
type Warnings struct {
	Out    io.Writer // default: standard error
	Task   string
	Advice string // how to keep all output
}

func (w Warnings) printf(format string, args ...any) {
	prefix := "warning: "
	if w.Task != "" {
		prefix += cli.Printable(w.Task) + ": "
	}
	fmt.Fprintln(cmp.Or[io.Writer](w.Out, os.Stderr), prefix+fmt.Sprintf(format, args...))
}

func (w Warnings) beginningRemoved(file string) {
	w.printf("the beginning of %s is missing, because the agent keeps only the end of large output; %s",
		cli.Printable(path.Base(file)), cmp.Or(w.Advice, "to keep everything, write it to a file"))
}

func isOutput(file string) bool { return path.Base(file) == "stdout" || path.Base(file) == "stderr" }

// warnOfRotation warns if the copy of a single file isn't the whole output that its name suggests.
func (f Fetching) warnOfRotation(ctx context.Context, file string, siblings []*mesos.FileInfo) {
	if !isOutput(file) {
		return
	}
	name := path.Base(file)
	if slices.ContainsFunc(siblings, func(other *mesos.FileInfo) bool { return path.Base(other.GetPath()) == name+".1" }) {
		f.Warnings.printf("the file %s has only the latest output; earlier output is in %[1]s.1 and the files with higher numbers", name)
	}
	var part struct{ Truncated bool }
	query := url.Values{"path": {file}, "cursor": {""}, "length": {"0"}}
	if err := f.Agent.Get(ctx, "/files/read?"+query.Encode(), &part); err != nil {
		f.Warnings.printf("can't check whether %s is complete: %v", name, err)
	} else if part.Truncated {
		f.Warnings.beginningRemoved(file)
	}
}
