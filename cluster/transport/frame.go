package transport

import (
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/wire"
)

// This file encodes and decodes the frames of messages/wire/frames.proto by hand: messages are encoded directly into
// the peer's queue, and decoded without copying. A test compares both directions with the generated code.

// errMalformed is wrapped by all errors about invalid frames and items. It ends the stream.
var errMalformed = errors.New("malformed frame")

// Field numbers of wire.Frame, wire.Item and their messages.
const (
	frameHello, frameAcknowledged, frameItems, frameUrgent, frameEpoch, frameAuthentication, frameCluster, frameMasters = 1, 2, 3, 4, 5, 6, 7, 8

	itemLetter, itemWatch, itemUnwatch, itemEnded, itemContinuation = 1, 2, 3, 4, 5

	letterTo, letterFrom, letterType, letterMessage      = 1, 2, 3, 4
	watchTarget, watchWatcher, endedCrashed, endedReason = 1, 2, 3, 4
)

// frame is one message of the stream.
type frame struct {
	hello        []byte // an encoded wire.Hello; nil in all frames but the first
	acknowledged uint64
	items        []byte
	urgent       bool
	leadership
	masters uint64 // see Announce
	// authentication is set only in the second frame of each side, if they authenticate.
	authentication string
}

// appendFrameHead appends all of the frame except the items themselves, which must follow.
func appendFrameHead(b []byte, f frame) []byte {
	if f.hello != nil {
		b = protowire.AppendTag(b, frameHello, protowire.BytesType)
		b = protowire.AppendBytes(b, f.hello)
	}
	b = appendNumber(b, frameAcknowledged, f.acknowledged)
	b = appendNumber(b, frameUrgent, protowire.EncodeBool(f.urgent))
	b = appendNumber(b, frameEpoch, f.epoch)
	b = appendNumber(b, frameCluster, f.cluster)
	b = appendNumber(b, frameMasters, f.masters)
	if f.authentication != "" {
		b = appendString(b, frameAuthentication, f.authentication)
	}
	if len(f.items) > 0 {
		b = protowire.AppendTag(b, frameItems, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(len(f.items)))
	}
	return b
}

// appendNumber appends a field, unless it is zero.
func appendNumber(b []byte, number protowire.Number, value uint64) []byte {
	if value == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), value)
}

// parseFrame decodes a frame, whose fields alias b. It skips unknown fields, which later versions may send.
func parseFrame(b []byte) (frame, error) {
	var f frame
	err := eachField(b, func(number protowire.Number, value field) error {
		switch number {
		case frameHello:
			f.hello = value.bytes
		case frameAcknowledged:
			f.acknowledged = value.number
		case frameItems:
			f.items = value.bytes
		case frameUrgent:
			f.urgent = value.number != 0
		case frameEpoch:
			f.epoch = value.number
		case frameCluster:
			f.cluster = value.number
		case frameMasters:
			f.masters = value.number
		case frameAuthentication:
			f.authentication = string(value.bytes)
		}
		return nil
	})
	return f, err
}

// field is the value of one field: bytes if it is length-delimited, otherwise a number.
type field struct {
	bytes  []byte
	number uint64
}

func eachField(b []byte, visit func(protowire.Number, field) error) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("%w: %w", errMalformed, protowire.ParseError(n))
		}
		b = b[n:]
		var value field
		switch kind {
		case protowire.BytesType:
			value.bytes, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			value.number, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(number, kind, b)
		}
		if n < 0 {
			return fmt.Errorf("%w: field %d: %w", errMalformed, number, protowire.ParseError(n))
		}
		b = b[n:]
		if err := visit(number, value); err != nil {
			return err
		}
	}
	return nil
}

// item is one entry of the sequence that the frames carry. Its fields alias the frame. For letters, a is the receiver
// and b the sender; otherwise, a is the watched actor and b the watcher.
type item struct {
	kind    protowire.Number
	a, b    []byte
	name    []byte // of the message's type
	message []byte
	crashed bool
	reason  []byte
}

// next splits off the first item of b. If b ends before the item does, rest is nil and ok is false.
func (one *item) next(b []byte, limit int) (rest []byte, ok bool, err error) {
	size, n := protowire.ConsumeVarint(b)
	if n < 0 {
		if protowire.ParseError(n) == io.ErrUnexpectedEOF {
			return nil, false, nil
		}
		return nil, false, fmt.Errorf("%w: length of an item", errMalformed)
	}
	if size > uint64(limit) {
		return nil, false, fmt.Errorf("%w: an item of %d bytes, the limit is %d", errMalformed, size, limit)
	}
	if uint64(len(b)-n) < size {
		return nil, false, nil
	}
	end := n + int(size)
	err = one.parse(b[n:end])
	return b[end:], err == nil, err
}

func (one *item) parse(b []byte) error {
	number, kind, n := protowire.ConsumeTag(b)
	if n < 0 || kind != protowire.BytesType || number < itemLetter || number > itemContinuation {
		return fmt.Errorf("%w: unknown item", errMalformed)
	}
	body, m := protowire.ConsumeBytes(b[n:])
	if m < 0 || n+m != len(b) {
		return fmt.Errorf("%w: length of an item's content", errMalformed)
	}
	if *one = (item{kind: number}); number == itemContinuation {
		one.message = body
		return nil
	}
	err := eachField(body, func(number protowire.Number, value field) error {
		switch {
		case number == 1:
			one.a = value.bytes
		case number == 2:
			one.b = value.bytes
		case one.kind == itemLetter && number == letterType:
			one.name = value.bytes
		case one.kind == itemLetter && number == letterMessage:
			one.message = value.bytes
		case one.kind == itemEnded && number == endedCrashed:
			one.crashed = value.number != 0
		case one.kind == itemEnded && number == endedReason:
			one.reason = value.bytes
		}
		return nil
	})
	if err == nil && len(one.a) == 0 {
		err = fmt.Errorf("%w: item without a receiver", errMalformed)
	}
	return err
}

// bytesTag returns the tag of a field with a length. It has one byte, because all numbers are below 16.
func bytesTag(number protowire.Number) byte { return byte(number)<<3 | byte(protowire.BytesType) }

// appendLength is like protowire.AppendVarint, but can be inlined.
func appendLength(b []byte, length int) []byte {
	if length < 1<<7 {
		return append(b, byte(length))
	}
	return protowire.AppendVarint(b, uint64(length))
}

// header contains the names of an outgoing message's receiver, sender and type.
type header struct{ to, from, name string }

// queuedMessage is an outgoing message.
type queuedMessage struct {
	header
	message []byte // encoded
}

// bodySize returns the encoded size of the wire.Letter.
func (l queuedMessage) bodySize() int {
	n := sizeString(letterTo, l.to) + sizeString(letterType, l.name)
	if l.from != "" {
		n += sizeString(letterFrom, l.from)
	}
	return n + protowire.SizeTag(letterMessage) + protowire.SizeBytes(len(l.message))
}

// appendTo appends the letter as an item, preceded by its length.
func (l queuedMessage) appendTo(b []byte) []byte {
	b = appendItemHead(b, itemLetter, l.bodySize())
	b = appendString(b, letterTo, l.to)
	if l.from != "" {
		b = appendString(b, letterFrom, l.from)
	}
	b = appendString(b, letterType, l.name)
	return append(appendLength(append(b, bytesTag(letterMessage)), len(l.message)), l.message...)
}

// appendContinuation appends only the message as an item. This saves a seventh of the time for small messages.
func (l queuedMessage) appendContinuation(b []byte) []byte {
	return append(appendItemHead(b, itemContinuation, len(l.message)), l.message...)
}

// appendWatch appends a wire.Watch as an item of this kind, itemWatch or itemUnwatch.
func appendWatch(b []byte, kind protowire.Number, target, watcher string) []byte {
	b = appendItemHead(b, kind, sizeString(watchTarget, target)+sizeString(watchWatcher, watcher))
	b = appendString(b, watchTarget, target)
	return appendString(b, watchWatcher, watcher)
}

func appendEnded(b []byte, ended *wire.Ended) []byte {
	size := proto.Size(ended)
	b = appendItemHead(b, itemEnded, size)
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, ended)
	if err != nil {
		panic(fmt.Sprintf("transport: a wire.Ended can't be encoded: %v", err)) // it has no required field
	}
	return b
}

func appendItemHead(b []byte, kind protowire.Number, bodySize int) []byte {
	b = appendLength(b, protowire.SizeTag(kind)+protowire.SizeBytes(bodySize))
	return appendLength(append(b, bytesTag(kind)), bodySize)
}

func appendString(b []byte, number protowire.Number, s string) []byte {
	return append(appendLength(append(b, bytesTag(number)), len(s)), s...)
}

func sizeString(number protowire.Number, s string) int {
	return protowire.SizeTag(number) + protowire.SizeBytes(len(s))
}
