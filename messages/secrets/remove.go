// Package secrets contains the rules for secrets and configuration files that frameworks, masters and agents share: names,
// scope and labels. It also removes values from messages that are stored or shown.
package secrets

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Without returns the message without the values of its secrets: a copy, or the message itself if it contains none.
func Without[M proto.Message](message M) M {
	if !strip(message, false) {
		return message
	}
	copied := proto.CloneOf(message)
	strip(copied, true)
	return copied
}

// strip reports whether there are any values, and optionally removes them.
func strip(message proto.Message, remove bool) (found bool) {
	Each(message, func(secret *mesos.Secret) error {
		found = found || secret.Value != nil
		if remove {
			secret.Value = nil
		}
		return nil
	})
	return found
}

// Each calls a function for each secret in a message until it returns an error.
func Each(message proto.Message, do func(*mesos.Secret) error) error {
	if !message.ProtoReflect().IsValid() {
		return nil // most tasks have no container, and traversing a message takes time
	}
	return protorange.Range(message.ProtoReflect(), func(at protopath.Values) error {
		if step, ok := at.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if secret, ok := step.Interface().(*mesos.Secret); ok {
				return do(secret)
			}
		}
		return nil
	})
}
