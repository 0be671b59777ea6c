package daemon

import (
	"bufio"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A log file whose disk hangs doesn't hold up its daemon, and gets messages again when the disk answers.
func TestLogOnHangingDisk(t *testing.T) {
	hosttest.Long(t)
	read, file := io.Pipe() // Writes return when they are read.
	log := &detachedLog{file: file}
	begun := time.Now()
	for i := range 100 {
		fmt.Fprintln(log, "message", i)
	}
	if took := time.Since(begun); took > 5*logTimeout {
		t.Errorf("100 messages took %v", took)
	}
	lines := bufio.NewScanner(read)
	if lines.Scan(); lines.Text() != "message 0" {
		t.Errorf("the log begins with %q", lines.Text())
	}
	next := make(chan string)
	go func() {
		lines.Scan()
		next <- lines.Text()
	}()
	for {
		fmt.Fprintln(log, "again")
		select {
		case text := <-next:
			if text != "again" {
				t.Errorf("the log continues with %q", text)
			}
			return
		default:
		}
	}
}
