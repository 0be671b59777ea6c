package sandbox

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

// Output is an output file of a task. If its agent rotates the file, reading continues in the next one.
type Output struct {
	Agent cli.Endpoint
	File  string
	// Lines is the number of lines to begin with; -1: all. If Start is set, reading begins at this offset instead.
	Lines int
	Start *int64
	// Since omits what was written earlier; the zero value: nothing.
	Since    time.Time
	Warnings Warnings
	// cursor is the position in the output. Agents without support for rotation don't return one; offset is the
	// position with such an agent.
	cursor string
	offset *int64
}

// CopyTo writes everything that was added since the last call.
func (o *Output) CopyTo(ctx context.Context, out io.Writer) error {
	for o.offset == nil {
		data, isLast, err := o.next(ctx)
		if err != nil {
			return err
		}
		if _, err := out.Write(data); err != nil {
			return err
		}
		if isLast {
			return nil
		}
	}
	var err error
	*o.offset, err = copyFrom(ctx, out, o.Agent, o.File, *o.offset)
	return err
}

// next reads the next part. It sets offset if the agent returns no cursor.
func (o *Output) next(ctx context.Context) (_ []byte, isLast bool, _ error) {
	query := url.Values{"path": {o.File}, "cursor": {o.cursor}, "encoding": {"base64"}}
	if o.Start != nil {
		query.Set("offset", strconv.FormatInt(*o.Start, 10))
	} else {
		query.Set("lines", strconv.Itoa(o.Lines))
	}
	if !o.Since.IsZero() && o.cursor == "" {
		query.Set("since", strconv.FormatInt(o.Since.Unix(), 10))
	}
	var part struct {
		Data, Cursor         string
		Lost, Truncated, End bool
		Since                int64
	}
	if err := o.Agent.Get(ctx, "/files/read?"+query.Encode(), &part); err != nil {
		return nil, false, OrNoFile(err, o.File)
	}
	if query.Has("since") && part.Since == 0 {
		return nil, false, fmt.Errorf("agent %s doesn't support --since; upgrade it", o.Agent.Address)
	}
	if part.Cursor == "" {
		offset, err := int64(0), error(nil)
		if o.Start != nil {
			offset = *o.Start
		} else {
			offset, err = lineOffset(ctx, o.Agent, o.File, o.Lines)
		}
		if err == nil {
			o.offset = &offset
		}
		return nil, false, err
	}
	if part.Truncated {
		o.Warnings.beginningRemoved(o.File)
	}
	if part.Lost {
		fmt.Fprintln(os.Stderr, "output is missing here: the task writes faster than it can be read, and the agent has removed the oldest file")
	}
	o.cursor = part.Cursor
	data, err := base64.StdEncoding.DecodeString(part.Data)
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", o.File, err)
	}
	return data, part.End || len(data) == 0, nil
}

// tailInterval is the interval between checks of a followed file.
const tailInterval = 500 * time.Millisecond

// Print prints the output. With follow, it continues until the task has ended. An interrupt while following is not an
// error.
func (o *Output) Print(ctx context.Context, out io.Writer, follow bool, ended <-chan struct{}) error {
	ticker := time.NewTicker(tailInterval)
	defer ticker.Stop()
	for over := false; ; {
		err := o.CopyTo(ctx, out)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil || !follow || over {
			return err
		}
		select {
		case <-ticker.C:
		case <-ended:
			over = true // The last output may not have been read yet.
		case <-ctx.Done():
			return nil
		}
	}
}

// LastLines returns the last lines of each of a task's files, as far as they are still available.
func LastLines(ctx context.Context, leader cli.Endpoint, framework, id string, lines int, files ...string) (last []string) {
	ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
	defer cancel()
	box, err := Find(ctx, leader, framework, id)
	if err != nil {
		return nil
	}
	for _, name := range files {
		var words strings.Builder
		log := Output{Agent: box.Agent, File: path.Join(box.Directory, name), Lines: lines}
		if log.CopyTo(ctx, &words) == nil && ctx.Err() == nil && words.Len() > 0 {
			last = append(last, strings.Split(strings.TrimSuffix(words.String(), "\n"), "\n")...)
		}
	}
	return last
}
