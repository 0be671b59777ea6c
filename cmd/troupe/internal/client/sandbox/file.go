package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

// pageSize is the number of bytes read at once.
const pageSize = 64 << 10

// ReadPage uses the v1 API, which returns the exact bytes. /files/read only supports text and loses other data.
func ReadPage(ctx context.Context, agent cli.Endpoint, file string, offset, length int64) (data []byte, size int64, err error) {
	answer := &agentv1.Response{}
	err = agent.Call(ctx, &agentv1.Call{
		Type:     agentv1.Call_READ_FILE.Enum(),
		ReadFile: &agentv1.Call_ReadFile{Path: &file, Offset: new(uint64(offset)), Length: new(uint64(length))},
	}, answer)
	return answer.GetReadFile().GetData(), int64(answer.GetReadFile().GetSize()), OrNoFile(err, file)
}

// OrNoFile replaces an error about a missing file by one that contains its name.
func OrNoFile(err error, file string) error {
	if refused, is := errors.AsType[*cli.HTTPError](err); is && refused.Status == http.StatusNotFound {
		return cli.NotFound(fmt.Errorf("%s: no such file or directory", file))
	}
	return err
}

// copyFrom writes the file starting at an offset, and returns the offset of its end.
func copyFrom(ctx context.Context, out io.Writer, agent cli.Endpoint, file string, offset int64) (int64, error) {
	for {
		data, size, err := ReadPage(ctx, agent, file, offset, pageSize)
		if err == nil && size < offset {
			offset = 0 // The file was replaced, as in log rotation.
			continue
		}
		if err != nil || len(data) == 0 {
			return offset, err
		}
		n, err := out.Write(data)
		offset += int64(n)
		if err != nil {
			return offset, err
		}
	}
}

// lineOffset returns the offset of the last n lines of a file; -1 means all lines.
func lineOffset(ctx context.Context, agent cli.Endpoint, file string, n int) (int64, error) {
	if n < 0 {
		return 0, nil
	}
	_, size, err := ReadPage(ctx, agent, file, 0, 0)
	if err != nil || n == 0 {
		return size, err
	}
	for end := size; end > 0; {
		begin := max(0, end-pageSize)
		data, _, err := ReadPage(ctx, agent, file, begin, end-begin)
		if err != nil {
			return 0, err
		}
		for i := len(data) - 1; i >= 0; i-- {
			after := begin + int64(i) + 1
			if data[i] != '\n' || after == size { // A newline at the end of the file doesn't start another line.
				continue
			}
			if n--; n == 0 {
				return after, nil
			}
		}
		end = begin
	}
	return 0, nil
}
