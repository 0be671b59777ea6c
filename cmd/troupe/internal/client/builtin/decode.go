package builtin

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"reflect"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Decode is like json.Unmarshal, but the value can also be or contain a message without a oneof. It ignores unknown fields and values of
// enums. It fills the structs of messages directly, because protojson is too slow for a list of thousands of apps.
func Decode(text []byte, into any) error { return json.Unmarshal(text, into, decoding) }

// wellKnownTime is a Duration or a Timestamp.
type wellKnownTime interface {
	proto.Message
	CheckValid() error
}

var decoding = json.JoinOptions(
	jsonv1.DefaultOptionsV1(),
	jsonv1.MatchCaseSensitiveDelimiter(false), // The member appId has the tag app_id.
	json.WithUnmarshalers(json.JoinUnmarshalers(
		json.UnmarshalFunc(func(text []byte, into wellKnownTime) error { return protojson.Unmarshal(text, into) }),
		json.UnmarshalFunc(func(text []byte, into protoreflect.Enum) error {
			if value := into.Descriptor().Values().ByName(protoreflect.Name(unquoted(text))); value != nil {
				reflect.ValueOf(into).Elem().SetInt(int64(value.Number()))
			}
			return nil
		}),
		// Numbers of 64 bits can be in quotes.
		json.UnmarshalFunc(func(text []byte, into *int64) error { return json.Unmarshal(unquoted(text), into) }),
		json.UnmarshalFunc(func(text []byte, into *uint64) error { return json.Unmarshal(unquoted(text), into) }),
	)),
)

func unquoted(text []byte) []byte { return bytes.Trim(text, `"`) }
