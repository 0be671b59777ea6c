// Package codec converts messages to the formats used by Mesos clients and people.
//
//   - Mesos' JSON, which differs from protojson: proto field names, 64-bit integers as numbers, declared defaults are
//     printed, and numbers and booleans are accepted as strings (AppendJSON, MarshalJSON, UnmarshalJSON).
//   - Events for schedulers, with an optimization for repeated offers (AppendSent, AppendSentJSON, EventDecoder,
//     JSONEventDecoder).
//   - Frequent messages in protobuf's binary format, with generated code (AppendSent, UnmarshalTaskMessage). The list of
//     these messages is in messages/generate/codec.go.
//   - RecordIO, the framing of all Mesos streams (AppendRecord, RecordReader, RecordDecoder).
//   - One line of text for any message, which is the same in logs, tests and traces (Describe).
//
// No input causes a panic or endless recursion, or is accepted partially: a decoder returns a complete message, or an error with the position and the reason. The same message always results in the same bytes. Unknown enum values are treated as absent, but are preserved when the message is forwarded (SettleEnums).
//
// For proto2 messages generated with the open struct API (those of Mesos and messages/wire), JSON is converted by accessing the struct's fields directly, according to a plan that is created once per type (plan.go). All other messages, including those in messages/local, are handled with protoreflect (general.go). Both have the same result, which the tests verify.
package codec
