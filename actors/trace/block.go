package trace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// block is the current block. It consists of literals and copies of earlier data. Positions refer to the expanded
// block.
type block struct {
	literals []byte
	copies   []byte // triples of varints, see trace.proto
	copied   int    // number of literals before the last copy
	repeated int    // total length of the copies, including the open one
	open     span   // the latest copy, which following data may extend
	spliced  int    // number of literals that come from fragments
}

// span is a copy: its position, its size, and the number of preceding literals.
type span struct{ position, size, behind int }

const (
	// literalLimit is the number of literals at which a block is full. Larger blocks would lose more data if a file is
	// damaged. With smaller blocks, each agent of a large cluster would have to be written completely in every block.
	literalLimit = 1 << 20
	// expandedLimit is the maximum size of an expanded block, which a reader must keep in memory.
	expandedLimit = 128 << 20
)

// expanded returns the current length of the expanded block, which is the position of the next data.
func (b *block) expanded() int { return len(b.literals) + b.repeated }

// fresh returns the number of bytes that were not written before.
func (b *block) fresh() int64 { return int64(len(b.literals) - b.spliced) }

func (b *block) empty() bool { return b.expanded() == 0 }

func (b *block) full() bool {
	return len(b.literals)+len(b.copies) >= literalLimit || b.expanded() >= expandedLimit
}

func (b *block) reset() { *b = block{literals: b.literals[:0], copies: b.copies[:0]} }

// repeat copies data from an earlier position.
func (b *block) repeat(position, size int) {
	if b.open.size > 0 && b.open.behind == len(b.literals) && b.open.position+b.open.size == position {
		b.open.size += size
	} else {
		b.closeCopy()
		b.open = span{position: position, size: size, behind: len(b.literals)}
	}
	b.repeated += size
}

// closeCopy adds the open copy to the others.
func (b *block) closeCopy() {
	if b.open.size == 0 {
		return
	}
	from := b.open.behind + b.repeated - b.open.size
	b.copies = appendVarint(b.copies, uint64(b.open.behind-b.copied))
	b.copies = appendVarint(b.copies, uint64(from-b.open.position))
	b.copies = appendVarint(b.copies, uint64(b.open.size))
	b.copied = b.open.behind
	b.open.size = 0
}

// appendContent appends the encoded block, which must not change afterwards.
func (b *block) appendContent(dst []byte) []byte {
	b.closeCopy()
	dst = appendVarint(dst, uint64(len(b.copies)))
	dst = append(dst, b.copies...)
	return append(dst, b.literals...)
}

// beginsWithMagic is the first field of every header after the checksum.
const beginsWithMagic = "\x0a\x0c" + magic

// checksumSize is the size of the checksum field in bytes, in headers and blocks.
const checksumSize = 5

// appendChecksum appends the checksum field, which precedes the others.
func appendChecksum(dst, others []byte) []byte {
	return protowire.AppendFixed32(protowire.AppendVarint(dst, headerChecksum), crc32.Checksum(others, castagnoli))
}

// parseHeader decodes the first record of a file; err is the error from reading it. Errors describe the problem without
// the location.
func parseHeader(encoded []byte, err error) (*tracepb.Header, error) {
	foreign := errors.New("this is not a Troupe recording")
	switch {
	case err == io.EOF:
		return nil, errors.New("the file is empty")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("the file ends within its header")
	case err != nil:
		return nil, foreign
	}
	if len(encoded) >= checksumSize && encoded[0] == headerChecksum {
		written := binary.LittleEndian.Uint32(encoded[1:])
		encoded = encoded[checksumSize:]
		if sum := crc32.Checksum(encoded, castagnoli); sum != written {
			return nil, fmt.Errorf("the header is corrupted: its checksum is %08x, expected %08x", sum, written)
		}
	}
	// The magic value comes first in headers from versions without checksums. Otherwise the checksum field itself is
	// damaged.
	header := &tracepb.Header{}
	if err := proto.Unmarshal(encoded, header); err != nil || !bytes.HasPrefix(encoded, []byte(beginsWithMagic)) {
		return nil, foreign
	}
	return header, nil
}

// startedLayout is the time format at the beginning of generated recording names.
const startedLayout = "20060102-150405.000000"

// headerOfName reconstructs a damaged header from the file name: the recording to which the file belongs, its number,
// and its start time.
func headerOfName(path string) *tracepb.Header {
	recording := strings.TrimSuffix(filepath.Base(path), extension)
	header := &tracepb.Header{}
	if number := strings.LastIndexByte(recording, '-'); number >= 0 {
		header.File, _ = strconv.ParseUint(recording[number+1:], 10, 64)
		recording = recording[:number]
	}
	header.Recording = recording
	if started, err := time.Parse(startedLayout, recording[:min(len(recording), len(startedLayout))]); err == nil {
		header.StartedNanos = started.UnixNano()
	}
	return header
}

// lasting contains messages that rarely change and are very numerous in large clusters. Encoding them again for each
// block, several times a second, would take most of the recorder's time, so their encoded form is kept.
var lasting = map[string]bool{"troupe.local.OfferedAgents": true}

// fragment is a part of a block without references to other parts.
type fragment struct {
	literals, copies []byte
	copied, repeated int    // see block
	age              uint32 // number of the last block that contained it
}

// fragments creates fragments in a separate block.
type fragments struct {
	composer *blockEncoder
	kept     map[unsafe.Pointer]*fragment
}

// of returns the encoded fields of the message at that address.
func (f *fragments) of(p *plan, at unsafe.Pointer, mask *mask) *fragment {
	if kept := f.kept[at]; kept != nil {
		return kept
	}
	if f.composer == nil {
		f.composer, f.kept = newComposer(&block{}, mask), map[unsafe.Pointer]*fragment{}
	}
	c := f.composer
	c.block.reset()
	c.forget()
	own, _ := c.plans.of(reflect.NewAt(p.message, at).Interface().(actors.Message))
	c.body(own, at)
	b := c.block
	b.closeCopy()
	made := &fragment{literals: slices.Clone(b.literals), copies: slices.Clone(b.copies), copied: b.copied, repeated: b.repeated}
	f.kept[at] = made
	return made
}

// forget removes fragments that the last block didn't contain.
func (f *fragments) forget(age uint32) {
	maps.DeleteFunc(f.kept, func(_ unsafe.Pointer, kept *fragment) bool { return kept.age < age })
}

// splice appends a fragment. Copies contain relative positions, so they are valid anywhere.
func (b *block) splice(f *fragment) {
	b.closeCopy()
	if len(f.copies) > 0 {
		first, n := binary.Uvarint(f.copies)
		b.copies = appendVarint(b.copies, uint64(len(b.literals)-b.copied)+first)
		b.copies = append(b.copies, f.copies[n:]...)
		b.copied = len(b.literals) + f.copied
	}
	b.literals = append(b.literals, f.literals...)
	b.repeated += f.repeated
	b.spliced += len(f.literals)
}
