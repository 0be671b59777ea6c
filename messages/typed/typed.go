// Package typed puts a framework's own protobuf messages into fields of bytes, such as the data of a task, the data of a
// status update, or a stored value. Recordings show such data as a message.
//
//	task.Data, err = typed.Pack(&Split{Path: path})
//	counts, err := typed.Unpack[*Counts](status.GetData())
//
// The data is a google.protobuf.Any with the type URL "troupe.v1/" and the full name of the message, so programs in other
// languages can read it.
package typed

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"
)

// prefix has the number of the format. It distinguishes typed data from an Any that a framework has encoded itself.
const prefix = "troupe.v1/"

// Pack encodes a message with its type. Unlike proto.Marshal, it gives equal bytes for equal maps, which a replay requires.
// It fails if a string is not valid UTF-8, or a required field is missing.
func Pack(msg proto.Message) ([]byte, error) {
	if msg == nil {
		return nil, errors.New("encode a message: it is nil")
	}
	name, encoder := proto.MessageName(msg), proto.MarshalOptions{Deterministic: true}
	value, err := encoder.Marshal(msg)
	if err != nil {
		return nil, failure("encode", name, err)
	}
	return encoder.Marshal(&anypb.Any{TypeUrl: prefix + string(name), Value: value})
}

// Unpack decodes the result of Pack. It fails for other or empty data, and for a message that is not an M. Use
// proto.Message to accept all types that the program contains.
func Unpack[M proto.Message](data []byte) (M, error) {
	var none M
	name := Name(data)
	if name == "" {
		return none, fmt.Errorf("decode %d bytes: not a typed message", len(data))
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(name)
	if err != nil {
		return none, fmt.Errorf("decode %s: this program doesn't contain the type", name)
	}
	msg, ok := kind.New().Interface().(M)
	if !ok {
		return none, fmt.Errorf("decode %s: expected %T", name, none)
	}
	packed := &anypb.Any{}
	if err = proto.Unmarshal(data, packed); err == nil {
		err = proto.Unmarshal(packed.GetValue(), msg)
	}
	if err != nil {
		return none, failure("decode", name, err)
	}
	return msg, nil
}

// Name returns the type of a packed message, even if the program doesn't contain it. It is empty for other data.
func Name(data []byte) protoreflect.FullName {
	number, kind, length := protowire.ConsumeTag(data)
	if number != 1 || kind != protowire.BytesType {
		return ""
	}
	url, _ := protowire.ConsumeBytes(data[length:])
	if name, found := bytes.CutPrefix(url, []byte(prefix)); found && protoreflect.FullName(name).IsValid() {
		return protoreflect.FullName(name)
	}
	return ""
}

// failure has the same text in all builds, since it can be part of a recording. Package proto varies its spaces.
func failure(action string, name protoreflect.FullName, cause error) error {
	return fmt.Errorf("%s %s: %s", action, name, strings.ReplaceAll(cause.Error(), "\u00a0", " "))
}
