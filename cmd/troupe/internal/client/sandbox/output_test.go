package sandbox

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/rotate"
	"github.com/troupe-project/troupe/messages/rights"
)

// sandboxFiles serves a directory to everybody.
type sandboxFiles struct{ files.Fixed }

func (sandboxFiles) Shows(rights.Set, string) bool { return true }

// counted counts the received bytes.
type counted struct {
	bytes.Buffer
	received atomic.Int64
}

func (c *counted) Write(p []byte) (int, error) {
	c.received.Add(int64(len(p)))
	return c.Buffer.Write(p)
}

// A task writes 64 times as much as is kept. Its output is followed without a gap, as long as the reader is never
// further behind than the rotated files reach.
func TestFollowRotatedOutput(t *testing.T) {
	hosttest.Long(t)
	folder := t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(files.NewTree(sandboxFiles{files.Fixed{"/task": folder}}).ReadPiece))
	defer server.Close()
	agent, err := cli.Access{Scheme: "http", Client: server.Client()}.Endpoint(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	directory, err := syscall.Open(folder, syscall.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := syscall.Open(filepath.Join(folder, "stdout"), syscall.O_WRONLY|syscall.O_APPEND|syscall.O_CREAT, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	const size, kept = 16 << 10, 5
	file := rotate.New(directory, stdout, "stdout", rotate.Limits{Size: size, Files: kept})
	defer file.Close()

	got, want := &counted{}, &bytes.Buffer{}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n := 0; want.Len() < 64*size*kept; n++ {
			line := fmt.Appendf(nil, "line %d\n", n)
			want.Write(line)
			file.Write(line)
			for int64(want.Len())-got.received.Load() > size*(kept-2) && t.Context().Err() == nil {
				runtime.Gosched()
			}
		}
	}()
	log := Output{Agent: agent, File: "/task/stdout", Lines: -1}
	for over := false; !over; {
		select {
		case <-ended:
			over = true
		default:
		}
		if err := log.CopyTo(t.Context(), got); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got.Bytes(), want.Bytes()) {
		t.Errorf("received %d bytes, want %d", got.Len(), want.Len())
	}
	if entries, err := os.ReadDir(folder); len(entries) != kept+1 { // and the times of the output
		t.Errorf("files %v, %v", entries, err)
	}
}
