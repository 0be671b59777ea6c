package balancer

import (
	"net"
	"runtime"
	"sync"
	"time"
)

const (
	// maxBatch is less than a full TLS record, so large bodies aren't copied.
	maxBatch = 16 << 10
	// lastBatchTimeout is the time that package tls also gives its last record.
	lastBatchTimeout = 5 * time.Second
)

var batchPool = sync.Pool{New: func() any { return new([maxBatch]byte) }}

// batchWriter combines small writes to a connection with HTTP/2. Package http flushes after nearly each frame, which takes two packets for
// each response, although the responses of other streams are ready too. A batch waits only for the goroutines that can already run.
// This saves nearly a fifth of the CPU time of small requests.
type batchWriter struct {
	mu sync.Mutex
	// unsent is a part of buffer; both are nil while there is no batch.
	buffer *[maxBatch]byte
	unsent []byte
	failed error
}

// write returns the error of an earlier batch.
func (b *batchWriter) write(to net.Conn, data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed == nil && len(b.unsent)+len(data) > maxBatch {
		b.flush(to)
	}
	switch {
	case b.failed != nil:
		return 0, b.failed
	case len(data) > maxBatch:
		return to.Write(data)
	case b.buffer == nil:
		b.buffer = batchPool.Get().(*[maxBatch]byte)
		b.unsent = b.buffer[:0]
		go func() {
			runtime.Gosched()
			b.mu.Lock()
			defer b.mu.Unlock()
			b.flush(to)
		}()
	}
	b.unsent = append(b.unsent, data...)
	return len(data), nil
}

// flush keeps what it can't send, because package tls sets an expired deadline just before it closes the connection.
func (b *batchWriter) flush(to net.Conn) {
	if b.buffer == nil {
		return
	}
	sent, err := to.Write(b.unsent)
	if b.unsent = b.unsent[sent:]; err != nil {
		b.failed = err
		return
	}
	batchPool.Put(b.buffer)
	b.buffer, b.unsent = nil, nil
}

// finish sends the last batch.
func (b *batchWriter) finish(to net.Conn) {
	to.SetWriteDeadline(time.Now().Add(lastBatchTimeout)) // It also limits a flush in progress.
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flush(to)
}
