package codec

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/offers"
)

// This file contains the JSON representation of each kind of value. Both encoders use it.

const hexDigits = "0123456789ABCDEF"

// plain marks the bytes that don't need escaping in a JSON string.
var plain = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// AppendText appends text as a JSON string, for AppendJSON and for responses without a corresponding message. Like
// Mesos, it only escapes quotes, backslashes and control characters. Invalid UTF-8 is replaced by U+FFFD.
func AppendText(dst []byte, text string) []byte {
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(text); {
		c := text[i]
		if plain[c] {
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			char, size := utf8.DecodeRuneInString(text[i:])
			if char == utf8.RuneError && size == 1 {
				dst = append(dst, text[start:i]...)
				dst = utf8.AppendRune(dst, utf8.RuneError)
				start = i + 1
			}
			i += size
			continue
		}
		dst = append(dst, text[start:i]...)
		dst = appendEscape(dst, c)
		i++
		start = i
	}
	dst = append(dst, text[start:]...)
	return append(dst, '"')
}

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\b':
		return append(dst, '\\', 'b')
	case '\f':
		return append(dst, '\\', 'f')
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	}
	return append(dst, '\\', 'u', '0', '0', hexDigits[c>>4], hexDigits[c&15])
}

func appendBytes(dst, value []byte) []byte {
	dst = append(dst, '"')
	dst = base64.StdEncoding.AppendEncode(dst, value)
	return append(dst, '"')
}

func appendEnum(dst []byte, enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) []byte {
	value := enum.Values().ByNumber(number)
	if value == nil {
		return strconv.AppendInt(dst, int64(number), 10)
	}
	return AppendText(dst, string(value.Name()))
}

// AppendDouble appends value as a JSON number, for AppendJSON and for responses without a corresponding message. It
// uses the shortest representation in Mesos' format: always with a fraction (15.0, not 15), and with an exponent
// without sign or leading zeros only if the plain form would exceed 21 digits (1e21, 1.5e-7). Other values are the
// strings "Infinity", "-Infinity" and "NaN".
//
// Mesos' output sometimes differs in the 17th digit (0.15000000000000003 for 0.15000000000000002). Both represent the same double.
func AppendDouble(dst []byte, value float64) []byte {
	switch {
	case math.IsInf(value, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(value, -1):
		return append(dst, `"-Infinity"`...)
	case math.IsNaN(value):
		return append(dst, `"NaN"`...)
	case math.Abs(value) < 1<<53 && value == math.Trunc(value):
		if math.Signbit(value) {
			dst = append(dst, '-')
		}
		dst = strconv.AppendUint(dst, uint64(math.Abs(value)), 10)
		return append(dst, '.', '0')
	}
	magnitude := math.Abs(value)
	if magnitude >= 1e-6 && magnitude < 1e21 {
		start := len(dst)
		dst = strconv.AppendFloat(dst, value, 'f', -1, 64)
		for _, c := range dst[start:] {
			if c == '.' {
				return dst
			}
		}
		return append(dst, '.', '0')
	}
	return trimExponent(strconv.AppendFloat(dst, value, 'e', -1, 64))
}

// trimExponent converts an exponent at the end of dst from Go's format (e+21, e-07) to that of Mesos (e21, e-7).
func trimExponent(dst []byte) []byte {
	e := len(dst) - 1
	for dst[e] != 'e' {
		e--
	}
	from, to := e+2, e+1
	if dst[e+1] == '-' {
		to++
	}
	for from < len(dst)-1 && dst[from] == '0' {
		from++
	}
	return append(dst[:to], dst[from:]...)
}

// stock is protobuf's own encoder.
var stock = proto.MarshalOptions{Deterministic: true}

// AppendSent appends the same output as proto.Marshal with sorted map keys, and fails in the same cases. For frequent
// messages it uses generated code, which takes less than half the time.
//
// A batch of offers is encoded as the corresponding event.
func AppendSent(dst []byte, m proto.Message) ([]byte, error) {
	if batch, isBatch := m.(*offers.Batch); isBatch {
		return appendOffers(dst, batch)
	}
	if out, ok := appendFrequent(dst, m); ok {
		return out, nil
	}
	return stock.MarshalAppend(dst, m) // which also returns the reason of an error
}

// MarshalSent is like AppendSent, but returns a new slice. It allocates memory once, although the size isn't computed in
// advance.
func MarshalSent(m proto.Message) ([]byte, error) {
	buffer := sentBuffers.Get().(*[]byte)
	defer sentBuffers.Put(buffer)
	encoded, err := AppendSent((*buffer)[:0], m)
	if err != nil {
		return nil, err
	}
	if cap(encoded) > largestSentBuffer {
		return encoded, nil
	}
	*buffer = encoded
	return bytes.Clone(encoded), nil
}

var sentBuffers = sync.Pool{New: func() any { return new([]byte) }}

// largestSentBuffer is the maximum size in bytes of a buffer that is reused.
const largestSentBuffer = 1 << 20

// appendOther encodes a message without generated code; false if it is invalid.
func appendOther(dst []byte, m proto.Message) ([]byte, bool) {
	if !m.ProtoReflect().IsValid() {
		return dst, false
	}
	dst, err := stock.MarshalAppend(dst, m)
	return dst, err == nil
}

// AppendSentJSON is like AppendJSON, but encodes a batch of offers as the corresponding event.
func AppendSentJSON(dst []byte, m proto.Message) []byte {
	if batch, isBatch := m.(*offers.Batch); isBatch {
		return appendOffersJSON(dst, batch)
	}
	return AppendJSON(dst, m)
}

// UnmarshalWire is like proto.Unmarshal with errors that are the same in every build. protobuf's own errors contain
// normal or no-break spaces depending on a hash of the program, so recordings of actors that use them could not be
// replayed. Unknown enum values are treated as absent (SettleEnums).
func UnmarshalWire(data []byte, msg proto.Message) error {
	err := proto.Unmarshal(data, msg)
	if err == nil {
		SettleEnums(msg)
		return nil
	}
	return errors.New(strings.ReplaceAll(err.Error(), "\u00a0", " "))
}

// WireTypes contains the wire type of each kind, except for groups.
var WireTypes = map[protoreflect.Kind]protowire.Type{
	protoreflect.BoolKind: protowire.VarintType, protoreflect.EnumKind: protowire.VarintType,
	protoreflect.Int32Kind: protowire.VarintType, protoreflect.Sint32Kind: protowire.VarintType, protoreflect.Uint32Kind: protowire.VarintType,
	protoreflect.Int64Kind: protowire.VarintType, protoreflect.Sint64Kind: protowire.VarintType, protoreflect.Uint64Kind: protowire.VarintType,
	protoreflect.Sfixed32Kind: protowire.Fixed32Type, protoreflect.Fixed32Kind: protowire.Fixed32Type, protoreflect.FloatKind: protowire.Fixed32Type,
	protoreflect.Sfixed64Kind: protowire.Fixed64Type, protoreflect.Fixed64Kind: protowire.Fixed64Type, protoreflect.DoubleKind: protowire.Fixed64Type,
	protoreflect.StringKind: protowire.BytesType, protoreflect.BytesKind: protowire.BytesType, protoreflect.MessageKind: protowire.BytesType,
}

// PutLength inserts the length before a message at the end of dst. The caller must have left one byte free for it. This
// is usually sufficient; longer messages are moved.
func PutLength(dst []byte, begin int) []byte {
	if length := len(dst) - begin; length < 1<<7 {
		dst[begin-1] = byte(length)
		return dst
	}
	return putLongLength(dst, begin)
}

func putLongLength(dst []byte, begin int) []byte {
	length := len(dst) - begin
	var room [binary.MaxVarintLen64]byte
	more := binary.PutUvarint(room[:], uint64(length)) - 1
	dst = append(dst, room[:more]...)
	copy(dst[begin+more:], dst[begin:begin+length])
	copy(dst[begin-1:], room[:more+1])
	return dst
}
