// Package text reads and writes recordings as text, which can be committed with tests, reviewed, and edited. The format
// contains all data of the binary one.
//
//	troupe trace as text, format 1
//	header {magic:"troupe trace" format:1 build:"1.12.0" node:"10.0.0.1:5050" recording:"…"}
//
//	life 3 allocator@10.0.0.1:5050#18a allocator
//	config troupe.local.AllocatorConfig{master_pid:"master@10.0.0.1:5050#18a"}
//
//	turn 1 allocator/3 2026-01-01T00:00:00.000000001Z
//	< troupe.local.Started{}
//	> id 5c8e6f0c-…
//	> after 1s timer 1 troupe.local.AllocationDue{}
//
//	turn 2 allocator/3 2026-01-01T00:00:01.000000001Z
//	< timer 1 troupe.local.AllocationDue{}
//	> send master@10.0.0.1:5050#18a troupe.local.ResourcesAllocated{…}
//
// An entry begins at the start of a line. Indented lines continue it, and lines that begin with # are comments.
// Messages have the text format of protobuf after the full name of their type. Long messages have one field per line.
// Messages whose type was unknown to the writing program are in base64. The name before the slash is only for readers,
// because the number identifies the actor.
//
// The same recording always results in the same text.
package text
