// Package trace writes and reads recordings of the messages and effects of actors.
//
// A Recorder records all actors of a live node. During a turn, it only stores pointers to the messages, which are never
// modified, and a separate goroutine encodes, compresses and writes them later. The actor's turn therefore needs only
// some tens of nanoseconds more per message. A recording is a directory of files, of which the oldest are deleted. Each
// file can be read separately: when an actor first appears in a file, the file contains its configuration and, in the
// middle of its life, an image of its state. A Writer writes synchronously to one stream, so that simulations with the
// same seed write identical recordings. NewStream records a node that is already running.
//
// Guarantees:
//   - A file contains all turns of an actor between its LifeBegun and its LifeEnded, a Gap or the end of the file, in
//     order. Turns of different actors are numbered in the order in which they ended.
//   - Recording never blocks an actor and never stops the node. If the recorder is overloaded, it omits complete
//     turns, and continues with an image of the actor. If the disk fails, recording stops with a log message.
//   - Files contain no secrets (see mask.go). Masking changes no decision, because a replacement has all properties by
//     which actors may decide (see actors/internal/confidential).
//   - For any input, a Reader returns the readable parts, and a DamageError for the rest.
//
// # Encoding of messages
//
// Most received messages contain data that was recorded shortly before: a framework's description is part of every
// message about it, and each sent message is also received. Within a node, these are the same objects in memory, and
// messages are never modified. The encoder therefore doesn't need to compare them. If an address was already written in
// the current block (encode.go), it writes a reference of a few bytes (block.go).
//
// For this purpose, the encoder needs the pointers in a message, which neither proto.Marshal nor protoreflect provides.
// protoreflect would also be several times slower. Therefore the encoder accesses the struct directly, according to a
// plan with the location and encoding of each field (plan.go). A plan is created once for each type, by reflection, and
// only for structs whose layout protoc-gen-go documents. Other messages are encoded by proto.Marshal.
package trace
