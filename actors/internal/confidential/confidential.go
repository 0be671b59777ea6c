// Package confidential lists the fields of messages that recordings mask.
//
// A replayed actor receives a replacement for each of these values. The replacement has the same length, contains a null
// byte if the value does, and equals the replacements of equal values. An actor may decide by these properties, and pass
// the value on in a confidential field. To put a message into a text, it calls Without:
//
//	text := codec.AppendJSON(nil, confidential.Without(executor))
package confidential

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// Field reports whether a field always contains secrets. The reference to a secret is not confidential: definitions and
// labels contain its name, and the master decides by it.
func Field(field protoreflect.FieldDescriptor) bool {
	switch field.FullName() {
	case "mesos.v1.Credential.secret", "mesos.v1.Secret.Value.data",
		"mesos.v1.Volume.Source.CSIVolume.VolumeCapability.MountVolume.mount_flags":
		return true
	}
	return false
}

// FieldOf is like Field, but also reports the value of an environment variable of the type SECRET.
func FieldOf(parent protoreflect.Message, field protoreflect.FieldDescriptor) bool {
	if variable, ok := parent.Interface().(*mesos.Environment_Variable); ok {
		return field.Name() == "value" && variable.GetType() == mesos.Environment_Variable_SECRET
	}
	return Field(field)
}

// Without returns a copy of a message without its confidential fields.
func Without[M proto.Message](message M) M {
	message = proto.CloneOf(message)
	_ = protorange.Range(message.ProtoReflect(), func(at protopath.Values) error { // The function returns no error.
		if field := at.Index(-1).Step.FieldDescriptor(); field != nil {
			if parent := at.Index(-2).Value.Message(); FieldOf(parent, field) {
				parent.Clear(field)
			}
		}
		return nil
	})
	return message
}
