package typed_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

func pack(t *testing.T, msg proto.Message) []byte {
	t.Helper()
	data, err := typed.Pack(msg)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Frameworks store this format, so it must not change. The entries of the map are sorted.
func TestFormat(t *testing.T) {
	const sample = "\n troupe.v1/google.protobuf.Struct\x12\x15\n\x05\n\x01a\x12\x00\n\x05\n\x01b\x12\x00\n\x05\n\x01c\x12\x00"
	msg := &structpb.Struct{Fields: map[string]*structpb.Value{"c": {}, "b": {}, "a": {}}}
	if data := pack(t, msg); string(data) != sample {
		t.Errorf("packed as %q", data)
	}
	if got, err := typed.Unpack[*structpb.Struct]([]byte(sample)); err != nil || !proto.Equal(got, msg) {
		t.Errorf("unpacked %v, %v", got, err)
	}
}

func TestOtherData(t *testing.T) {
	valid := string(pack(t, wrapperspb.String("text")))
	for _, test := range []struct{ data, err, described string }{
		{"", "not a typed message", "{}"},
		{"42", "not a typed message", "value:(2 bytes)"},
		{"\n/type.googleapis.com/google.protobuf.StringValue", "not a typed message", "value:(49 bytes)"},
		{"\n\x0dtroupe.v1/a.B", "doesn't contain the type", "value:a.B(15 bytes)"},
		{valid[:len(valid)-1], "invalid wire-format", "value:google.protobuf.StringValue(46 bytes)"},
		{string(pack(t, wrapperspb.Bool(true))), "expected *wrapperspb.StringValue", "value:google.protobuf.BoolValue{value:true}"},
	} {
		if _, err := typed.Unpack[*wrapperspb.StringValue]([]byte(test.data)); err == nil || !strings.Contains(err.Error(), test.err) {
			t.Errorf("%q: got %v, want %s", test.data, err, test.err)
		}
		if got := codec.Describe(wrapperspb.Bytes([]byte(test.data))); !strings.Contains(got, test.described) {
			t.Errorf("%q is described as %s, want %s", test.data, got, test.described)
		}
	}
	for _, invalid := range []proto.Message{nil, wrapperspb.String("\xff"), &mesos.TaskID{}} {
		if _, err := typed.Pack(invalid); err == nil {
			t.Errorf("%v was packed", invalid)
		}
	}
}
