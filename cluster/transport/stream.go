package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// stream carries frames, each preceded by its length.
type stream struct {
	in  *bufio.Reader
	out io.Writer
	// request converts the first written frame into a request for frames, or into the response to one. Nil if not
	// required.
	request func(frame []byte) []byte
	// answer reads the data that precedes the peer's first frame. Nil if there is none.
	answer func(in *bufio.Reader) error
}

const (
	// inAdvance is the size of the read buffer. It fits a small frame with its length. Longer frames are read
	// directly into their own buffer.
	inAdvance = 512
	// lengthSize is the number of bytes of a frame's length.
	lengthSize = 4
	// refusal is a flag in the length. It marks data that isn't a frame, but the reason for rejecting the peer.
	refusal = 1 << 31
)

// incoming is a received frame. Its fields alias buffer, and are valid until free is called.
type incoming struct {
	frame
	buffer *[]byte
}

func (in *incoming) free() {
	if in.buffer != nil {
		buffers.put(in.buffer)
	}
	*in = incoming{}
}

// send writes a frame, consisting of its head and the items that follow it.
func (s *stream) send(head, items []byte) error { return s.write(0, head, items) }

// refuse sends the peer the reason for closing the stream.
func (s *stream) refuse(cause error) {
	text := cause.Error()
	_ = s.write(refusal, []byte(text[:min(len(text), frameSize)]), nil) // a disconnected peer doesn't need the reason
}

// write sends everything in a single call, because each write results in a packet or TLS record.
func (s *stream) write(kind uint32, head, rest []byte) error {
	size := len(head) + len(rest)
	buffer := buffers.get(lengthSize + size)
	defer buffers.put(buffer)
	b := binary.BigEndian.AppendUint32((*buffer)[:0], kind|uint32(size))
	b = append(append(b, head...), rest...)
	if s.request != nil {
		b = s.request(b)
		s.request = nil
	}
	_, err := s.out.Write(b)
	return err
}

// await returns when the beginning of a frame has arrived.
func (s *stream) await() error {
	_, err := s.in.Peek(lengthSize)
	return err
}

// receive reads a frame. If it is too long or malformed, the error is errMalformed.
func (s *stream) receive() (incoming, error) {
	if s.answer != nil {
		if err := s.answer(s.in); err != nil {
			return incoming{}, err
		}
		s.answer = nil
	}
	announced, err := s.in.Peek(lengthSize)
	if err != nil {
		return incoming{}, err
	}
	length := binary.BigEndian.Uint32(announced)
	size := length &^ refusal
	if size > maxFrame {
		return incoming{}, fmt.Errorf("%w: %d bytes exceed the limit of %d", errMalformed, size, maxFrame)
	}
	_, _ = s.in.Discard(len(announced)) // can't fail after Peek
	in := incoming{buffer: buffers.get(int(size))}
	if _, err = io.ReadFull(s.in, *in.buffer); err == nil {
		if length == size {
			in.frame, err = parseFrame(*in.buffer)
		} else {
			err = errors.New(string(*in.buffer))
		}
	}
	if err != nil {
		in.free()
	}
	return in, err
}
