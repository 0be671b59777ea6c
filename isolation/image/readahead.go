package image

import "io"

// A layer passes through three stages that run at the same time, each in its own goroutine: the download (blob.go),
// decompression, and unpacking with verification (layer.go). Each stage is at most this many chunks ahead of the next.
const (
	chunksAhead = 4
	chunkSize   = 256 << 10
)

// aheadReader returns the data that another goroutine has read from a source.
type aheadReader struct {
	filled chan chunk
	free   chan []byte
	closed chan struct{}
	// current is the chunk that Read is returning, and unread the rest of its data.
	current chunk
	unread  []byte
}

// chunk is a part of the source, and the error that follows it.
type chunk struct {
	data []byte
	err  error
}

// readAhead starts a stage. Its goroutine closes the source after an error, at the end, or after Close. Close doesn't
// wait for that, because the source may be blocked.
func readAhead(source io.ReadCloser) io.ReadCloser {
	r := &aheadReader{filled: make(chan chunk, chunksAhead), free: make(chan []byte, chunksAhead), closed: make(chan struct{})}
	for range chunksAhead {
		r.free <- nil // Small layers need only one buffer.
	}
	go r.fill(source)
	return r
}

func (r *aheadReader) fill(source io.ReadCloser) {
	defer source.Close()
	for err := error(nil); err == nil; {
		var buffer []byte
		select {
		case buffer = <-r.free:
		case <-r.closed:
			return
		}
		if buffer == nil {
			buffer = make([]byte, chunkSize)
		}
		length := 0
		for length < chunkSize && err == nil { // io.ReadFull would hide whether the source has ended early.
			var n int
			n, err = source.Read(buffer[length:chunkSize])
			length += n
		}
		r.filled <- chunk{buffer[:length], err}
	}
}

func (r *aheadReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.current.err != nil {
			return 0, r.current.err
		}
		if r.current.data != nil {
			r.free <- r.current.data
		}
		r.current = <-r.filled
		r.unread = r.current.data
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *aheadReader) Close() error {
	close(r.closed)
	return nil
}
