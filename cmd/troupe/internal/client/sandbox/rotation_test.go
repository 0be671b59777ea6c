package sandbox

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/isolation/rotate"
)

// A reader of the whole output is warned once, and only if the first file was removed.
func TestWarningOfRemovedBeginning(t *testing.T) {
	for _, kept := range []int{1, 3} {
		folder := t.TempDir()
		server := httptest.NewServer(http.HandlerFunc(files.NewTree(sandboxFiles{files.Fixed{"/task": folder}}).ReadPiece))
		defer server.Close()
		agent := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
		directory, err := syscall.Open(folder, syscall.O_RDONLY|syscall.O_DIRECTORY, 0)
		if err != nil {
			t.Fatal(err)
		}
		stdout, err := syscall.Open(filepath.Join(folder, "stdout"), syscall.O_WRONLY|syscall.O_APPEND|syscall.O_CREAT, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		file := rotate.New(directory, stdout, "stdout", rotate.Limits{Size: 8, Files: kept})
		defer file.Close()
		warnings := func(lines int) int {
			var text strings.Builder
			output := Output{Agent: agent, File: "/task/stdout", Lines: lines, Warnings: Warnings{Out: &text}}
			if err := output.CopyTo(t.Context(), io.Discard); err != nil {
				t.Fatal(err)
			}
			return strings.Count(text.String(), "the beginning of stdout is missing")
		}
		// The times of creation must differ when an inode is used again, and their resolution is a tick of the kernel.
		awaitTick(t)
		for written := range 12 { // Each line fills a file.
			if all, last, want := warnings(-1), warnings(1), min(max(written-kept, 0), 1); all != want || last != 0 {
				t.Errorf("%d files, %d kept: %d warnings for all lines, %d for the last; want %d and 0", written, kept, all, last, want)
			}
			file.Write(fmt.Appendf(nil, "line %d\n", written))
		}
	}
}

// awaitTick waits until new files get a later time than existing ones.
func awaitTick(t *testing.T) {
	name := filepath.Join(t.TempDir(), "clock")
	now := func() time.Time {
		err := os.WriteFile(name, []byte("x"), 0o600)
		info, statErr := os.Stat(name)
		if err != nil || statErr != nil {
			t.Fatal(err, statErr)
		}
		return info.ModTime()
	}
	for start := now(); now().Equal(start); {
	}
}
