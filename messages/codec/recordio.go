package codec

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
)

// RecordIO is the framing of all streams in the v1 APIs: each record consists of its length in decimal digits, a
// newline, and that many bytes. Records can be empty. Leading zeros are accepted. Signs, spaces and hexadecimal
// numbers, which Mesos accepts unintentionally, are not.

var (
	// ErrTooLarge is returned for a record that exceeds the reader's limit. The stream can't be continued.
	ErrTooLarge = errors.New("record is too large")
	// ErrMalformed is returned if a stream is not RecordIO. It can't be continued.
	ErrMalformed = errors.New("not a RecordIO stream")
)

// headerLimit is the maximum number of digits, which is sufficient for any 64-bit number.
const headerLimit = 20

// AppendRecord appends payload to dst as a record.
func AppendRecord(dst, payload []byte) []byte {
	dst = AppendRecordHeader(dst, len(payload))
	return append(dst, payload...)
}

// AppendRecordHeader appends the header for a payload of that many bytes, for writers that send the payload without
// copying it.
func AppendRecordHeader(dst []byte, size int) []byte {
	dst = strconv.AppendInt(dst, int64(size), 10)
	return append(dst, '\n')
}

// recordHeader collects a record's length byte by byte, since a stream can be divided anywhere.
type recordHeader struct {
	digits int
	size   int64
}

// add processes the next byte of the header, and reports whether it was the last one.
func (h *recordHeader) add(c byte, limit int) (done bool, err error) {
	switch {
	case c == '\n' && h.digits > 0:
		if h.size > int64(limit) {
			return false, fmt.Errorf("%w: %d bytes, at most %d are allowed", ErrTooLarge, h.size, limit)
		}
		return true, nil
	case c < '0' || c > '9':
		return false, fmt.Errorf("%w: expected the length of a record and a newline, found %q", ErrMalformed, c)
	case h.digits == headerLimit:
		return false, fmt.Errorf("%w: length of a record has more than %d digits", ErrMalformed, headerLimit)
	}
	h.digits++
	if h.size > (math.MaxInt64-9)/10 {
		h.size = math.MaxInt64
	} else {
		h.size = h.size*10 + int64(c-'0')
	}
	return false, nil
}

// RecordReader reads records from a byte stream.
type RecordReader struct {
	source *bufio.Reader
	limit  int
	record []byte
	failed error
}

// NewRecordReader returns a reader that rejects records longer than limit bytes. It may read ahead.
func NewRecordReader(source io.Reader, limit int) *RecordReader {
	return &RecordReader{source: bufio.NewReader(source), limit: limit}
}

// Next returns the next record, which is valid until the next call. At the end of the stream, it returns io.EOF, or
// io.ErrUnexpectedEOF within a record. It also returns ErrTooLarge and ErrMalformed. After an error, it always returns
// the same error.
func (r *RecordReader) Next() ([]byte, error) {
	if r.failed != nil {
		return nil, r.failed
	}
	record, err := r.next()
	if err != nil {
		r.failed = err
		return nil, err
	}
	return record, nil
}

func (r *RecordReader) next() ([]byte, error) {
	var header recordHeader
	for {
		c, err := r.source.ReadByte()
		if err == io.EOF && header.digits > 0 {
			return nil, fmt.Errorf("read the length of a record: %w", io.ErrUnexpectedEOF)
		}
		if err != nil {
			return nil, err
		}
		done, err := header.add(c, r.limit)
		if err != nil {
			return nil, err
		}
		if done {
			return r.payload(int(header.size))
		}
	}
}

// growth is the amount of memory allocated at a time for an announced payload, so that a client can't cause large
// allocations by sending only a length.
const growth = 64 << 10

func (r *RecordReader) payload(size int) ([]byte, error) {
	r.record = r.record[:0]
	for len(r.record) < size {
		have := len(r.record)
		step := min(size-have, max(growth, have))
		r.record = append(r.record, make([]byte, step)...)
		if _, err := io.ReadFull(r.source, r.record[have:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("read a record of %d bytes: %w", size, err)
		}
	}
	return r.record, nil
}
