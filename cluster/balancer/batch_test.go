package balancer

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// Small and large writes arrive in their order.
func TestBatchOrder(t *testing.T) {
	near, far := net.Pipe()
	sent := make([]byte, 1<<20)
	rand.Read(sent)
	go func() {
		var batch batchWriter
		for rest, n := sent, 0; len(rest) > 0; n++ {
			size := min(len(rest), []int{9, 1000, maxBatch - 1009, 1, maxBatch, 3 * maxBatch, 70}[n%7])
			must(batch.write(near, rest[:size]))
			rest = rest[size:]
		}
		batch.finish(near)
		near.Close()
	}()
	if got := must(io.ReadAll(far)); !bytes.Equal(got, sent) {
		t.Errorf("got %d different bytes", len(got))
	}
}

// A batch that has met an expired deadline fails the next write, and is still sent before the connection closes.
func TestLastBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		var batch batchWriter
		near.SetWriteDeadline(time.Now())
		must(batch.write(near, []byte("last")))
		synctest.Wait()
		if _, err := batch.write(near, []byte("late")); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v, want the error of the batch", err)
		}
		go func() { batch.finish(near); near.Close() }()
		if got := must(io.ReadAll(far)); string(got) != "last" {
			t.Errorf("got %q", got)
		}
	})
}
