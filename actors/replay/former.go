package replay

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// The messages of the framework SDK have changed since its first release, in their names, fields and texts. This file
// converts them for the comparison with earlier recordings.

// currentName returns the name that the type of a recorded message has in this build.
func currentName(payload *tracepb.Payload) string {
	if current, err := local.FindMessage(protoreflect.FullName(payload.GetType())); err == nil {
		return string(current.Descriptor().FullName())
	}
	return payload.GetType()
}

// asRecorded decodes a message of this build, with the fields and texts of the build that made the recording.
func (c *cast) asRecorded(payload *tracepb.Payload) (actors.Message, error) {
	msg, err := trace.Unmarshal(&tracepb.Payload{Type: payload.GetType(), Content: c.formerTexts(payload.GetContent())})
	if msg != nil {
		c.leaveOutAdded(msg.ProtoReflect())
	}
	return msg, err
}

// addedFields contains fields that were added to messages of the framework SDK after their first release, with the
// behavior since which frameworks set them. Replays of earlier recordings ignore them.
var addedFields = map[protoreflect.FullName]actors.Behaviour{
	"troupe.local.FrameworkFinished.interrupted": actors.PersistBeforeSend,
	"troupe.wire.ReportTroubles.revision":        actors.NumberReports,
	"troupe.wire.ReportTroubles.only_store":      actors.ReportStalledStore,
}

// leaveOutAdded removes fields from a message and its submessages that did not exist when the recording was created.
func (c *cast) leaveOutAdded(message protoreflect.Message) {
	message.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		since, added := addedFields[f.FullName()]
		switch {
		case added && !c.behaves(since):
			message.Clear(f)
		case f.IsMap():
			if f.MapValue().Message() != nil {
				value.Map().Range(func(_ protoreflect.MapKey, value protoreflect.Value) bool {
					c.leaveOutAdded(value.Message())
					return true
				})
			}
		case f.Message() == nil:
		case f.IsList():
			for i := range value.List().Len() {
				c.leaveOutAdded(value.List().Get(i).Message())
			}
		default:
			c.leaveOutAdded(value.Message())
		}
		return true
	})
}

// rewordedTexts contains the texts that the SDK passes to schedulers or sends, and whose wording has changed. Recordings
// without the behavior `since` contain the former text. The latest changes come first.
var rewordedTexts = []struct {
	since           actors.Behaviour
	current, former string
}{
	{actors.DropOutdatedEvents, "another master is leading", "another master leads"},
	{actors.DropOutdatedEvents, "no message from the master for five heartbeat intervals", "nothing heard from the master for five heartbeats"},
	{actors.DropOutdatedEvents, "the master has subscribed the framework again", "the master has subscribed the framework anew"},
	{actors.DropOutdatedEvents, "can't read the framework's store: ", "the framework's store can't be read: "},
	{actors.DropOutdatedEvents, "can't store the framework's ID: ", "the framework's id can't be stored: "},
	{actors.DropOutdatedEvents, "can't store the framework's state: ", "the framework's state can't be stored: "},
	{actors.DropOutdatedEvents, "can't use the framework's stored state: ", "the framework can't use what it has stored: "},
	{actors.DropOutdatedEvents, "this framework doesn't answer requests", "this framework answers no requests"},
	{actors.DropOutdatedEvents, "can't encode the answer as JSON: ", "the answer has no form in JSON: "},
	{actors.DropOutdatedEvents, "the request has no body; expected JSON", "the request has no body, which must be JSON"},
	{actors.DropOutdatedEvents, "unexpected data after the JSON value", "there is more behind it"},
	{actors.DropOutdatedEvents, "invalid JSON in the request body: ", "the body of the request is not the JSON that is expected: "},
	{actors.DropOutdatedEvents, "can't decode the stored value of %s: ", "what is kept of %s can't be read: "},
	{actors.DropOutdatedEvents, "journal: can't encode %s as JSON: ", "journal: %s has no form in JSON: "},
}

// formerTexts returns a text or an encoded message with the wording of the build that made the recording.
func (c *cast) formerTexts(data []byte) []byte {
	for _, text := range rewordedTexts {
		if !c.behaves(text.since) {
			data = reword(data, []byte(text.current), []byte(text.former))
		}
	}
	return data
}

// reword replaces a text, in which %s stands for any value. A scheduler can put the text anywhere, even into an encoded
// message within a message, so reword corrects the lengths of all enclosing fields.
func reword(data, current, former []byte) []byte {
	start, end, hasValue := bytes.Cut(current, []byte("%s"))
	if !bytes.Contains(data, start) {
		return data
	}
	if message, ok := mapFields(data, func(field []byte) []byte { return reword(field, current, former) }); ok && !bytes.Equal(message, data) {
		return message
	}
	before, rest, _ := bytes.Cut(data, start)
	if hasValue {
		value, after, found := bytes.Cut(rest, end)
		if !found {
			return data
		}
		return slices.Concat(before, bytes.Replace(former, []byte("%s"), value, 1), reword(after, current, former))
	}
	return bytes.ReplaceAll(data, current, former)
}

// mapFields applies change to the length-delimited fields of an encoded message. It returns false if data is not one.
func mapFields(data []byte, change func([]byte) []byte) (message []byte, ok bool) {
	for len(data) > 0 {
		number, kind, length := protowire.ConsumeField(data)
		if length < 0 {
			return nil, false
		}
		if kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(data)
			value, _ := protowire.ConsumeBytes(data[tag:])
			message = protowire.AppendBytes(protowire.AppendTag(message, number, kind), change(value))
		} else {
			message = append(message, data[:length]...)
		}
		data = data[length:]
	}
	return message, true
}
