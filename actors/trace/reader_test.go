package trace_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/codec"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// written returns a recording of one actor with three blocks of one turn each, at fixed times.
func written(t testing.TB) []byte {
	t.Helper()
	var out bytes.Buffer
	f, err := trace.NewFile(&out, &tracepb.Header{Build: "test", Recording: "r"})
	if err != nil {
		t.Fatal(err)
	}
	records := []*tracepb.Record{{Record: &tracepb.Record_LifeBegun{LifeBegun: &tracepb.LifeBegun{Actor: 1, Kind: "worker"}}}}
	for n := range uint64(3) {
		records = append(records, &tracepb.Record{Record: &tracepb.Record_Turn{Turn: &tracepb.Turn{
			Actor: 1, Number: n + 1, Message: trace.Marshal(wrapperspb.String(strings.Repeat("word ", 20))),
		}}})
	}
	for _, record := range records {
		if err := errors.Join(f.Write(record), f.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// summary reads a recording and returns one word per record, followed by the final error.
func summary(data []byte) string {
	r, err := trace.NewReader("a.trace", bytes.NewReader(data))
	if err != nil {
		return err.Error()
	}
	return tell(r)
}

func tell(r *trace.Reader) string {
	var words []string
	for {
		record, err := r.Next()
		if err == io.EOF {
			return strings.Join(append(words, "end"), " ")
		}
		if err != nil {
			return strings.Join(append(words, err.Error()), " ")
		}
		switch {
		case record.GetLifeBegun() != nil:
			words = append(words, "life")
		case record.GetGap() != nil:
			words = append(words, "gap")
		case record.GetTurn() != nil:
			words = append(words, fmt.Sprint("turn", record.GetTurn().GetNumber()))
		}
	}
}

// header returns a file that contains only a header.
func header(h *tracepb.Header) []byte {
	encoded, _ := proto.Marshal(h)
	return codec.AppendRecord(nil, encoded)
}

func TestReaderReportsDamage(t *testing.T) {
	whole := written(t)
	// The positions of the outer RecordIO records: the header and four blocks.
	var offsets []int
	for at := 0; at < len(whole); {
		offsets = append(offsets, at)
		var size int
		fmt.Sscanf(string(whole[at:]), "%d\n", &size)
		at += len(fmt.Sprint(size)) + 1 + size
	}
	changed := func(at int) []byte {
		data := bytes.Clone(whole)
		data[at] ^= 0x55
		return data
	}
	const foreign = "a.trace, at byte 0: this is not a Troupe recording"
	for _, tc := range []struct {
		name string
		data []byte
		want string
	}{
		{"whole", whole, "life turn1 turn2 turn3 end"},
		{"torn in the last block", whole[:len(whole)-5],
			fmt.Sprintf("life turn1 turn2 gap a.trace, at byte %d: the file ends within a block; the recording process did not exit normally", offsets[4])},
		{"torn in the length of a block", whole[:offsets[3]+1],
			fmt.Sprintf("life turn1 gap a.trace, at byte %d: the file ends within a block; the recording process did not exit normally", offsets[3])},
		{"zeros instead of the last block", append(bytes.Clone(whole[:offsets[4]]), make([]byte, 300)...),
			fmt.Sprintf("life turn1 turn2 gap a.trace, at byte %d: the file ends within a block", offsets[4])},
		{"zeros from within the last block", append(bytes.Clone(whole[:len(whole)-9]), make([]byte, 300)...),
			fmt.Sprintf("life turn1 turn2 gap a.trace, at byte %d: the file ends within a block", offsets[4])},
		{"torn in the header", whole[:10], "a.trace, at byte 0: the file ends within its header"},
		{"empty", nil, "a.trace, at byte 0: the file is empty"},
		{"a block is corrupted", changed(offsets[2] + 30),
			fmt.Sprintf("life gap turn2 turn3 a.trace, at byte %d: the block is corrupted: its checksum is ", offsets[2])},
		{"the length of a block is corrupted", changed(offsets[3]),
			fmt.Sprintf("life turn1 gap turn3 a.trace, at byte %d: expected the next block here: not a RecordIO stream", offsets[3])},
		{"a text", []byte("Lorem ipsum"), foreign},
		{"JSON", []byte(`{"magic":"troupe trace"}`), foreign},
		{"another RecordIO", codec.AppendRecord(nil, []byte("{}")), foreign},
		{"a newer format", header(&tracepb.Header{Magic: "troupe trace", Format: 7, Build: "9.0"}),
			"a.trace, at byte 0: the recording has format 7, but this version supports at most 2: read it with the build that wrote it (9.0) or a newer one"},
		{"a header alone, corrupted", changed(20)[:offsets[1]], "a.trace, at byte 0: the header is corrupted: its checksum is "},
		{"a header alone", header(&tracepb.Header{Magic: "troupe trace", Format: 1}), "end"},
		{"something between the blocks", codec.AppendRecord(bytes.Clone(whole[:offsets[1]]), []byte("\xff\xff")),
			fmt.Sprintf("a.trace, at byte %d: expected a block of records, found other data", offsets[1])},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := summary(tc.data); !strings.HasPrefix(got, tc.want) {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}

// If the length of a block is damaged, the following blocks can still be read.
func TestBlocksAfterDamagedLength(t *testing.T) {
	whole := written(t)
	first := headerSize(t, whole)
	for _, length := range []string{"", "1\n", "99\n", "150\n", "5000\n", "99999999999999999999999\n", "\x00\x00\n", "1x"} {
		end := first + bytes.IndexByte(whole[first:], '\n') + 1
		data := slices.Concat(whole[:first], []byte(length), whole[end:])
		want := fmt.Sprintf("turn1 turn2 turn3 a.trace, at byte %d: ", first)
		if got := summary(data); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got  %s\nwant %s", length, got, want)
		}
	}
}

// headerSize returns the size of a file's header in bytes, including its framing.
func headerSize(t *testing.T, data []byte) int {
	t.Helper()
	encoded, err := codec.NewRecordReader(bytes.NewReader(data), len(data)).Next()
	if err != nil {
		t.Fatal(err)
	}
	return len(codec.AppendRecord(nil, encoded))
}

// Any change, loss or overwriting of bytes in the header is detected, and all following blocks can be read.
func TestBlocksAfterDamagedHeader(t *testing.T) {
	whole := written(t)
	size := headerSize(t, whole)
	const want = "life turn1 turn2 turn3 a.trace, at byte 0: the header is corrupted: "
	check := func(what string, data []byte) {
		if got := summary(data); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got  %s\nwant %s", what, got, want)
		}
	}
	for at := range size {
		for bits := 1; bits < 256; bits++ {
			data := bytes.Clone(whole)
			data[at] ^= byte(bits)
			check(fmt.Sprintf("byte %d is %#x", at, data[at]), data)
		}
		check(fmt.Sprintf("%d bytes are missing", at+1), whole[at+1:])
		check(fmt.Sprintf("%d bytes are zero", at+1), append(make([]byte, at+1), whole[at+1:]...))
	}
	// The damaged length of the header refers to a position within or after the data.
	check("a long header", append([]byte("900000"), whole...))
	check("a short header", append([]byte("4\nabcd"), whole...))
}

// Files from versions without checksums in the header remain readable. If their header is damaged, their blocks can be
// read.
func TestDamagedHeaderWithoutChecksum(t *testing.T) {
	data, err := os.ReadFile("testdata/format-1.trace")
	if err != nil {
		t.Fatal(err)
	}
	whole, _, _ := strings.Cut(summary(data), " end")
	for at := range headerSize(t, data) {
		for bit := range 8 {
			changed := bytes.Clone(data)
			changed[at] ^= 1 << bit
			got := summary(changed)
			if !strings.HasPrefix(got, whole) && !strings.HasPrefix(got, "a.trace, at byte 0: the recording has format ") {
				t.Errorf("byte %d is %#x: got %.200s", at, changed[at], got)
			}
		}
	}
}

// A file with a damaged header is still assigned to its recording, by its name.
func TestFolderWithDamagedHeader(t *testing.T) {
	const recording = "20261120-165355.326162-6b69223b"
	dir := t.TempDir()
	for file := range uint64(3) {
		var out bytes.Buffer
		f, err := trace.NewFile(&out, &tracepb.Header{Recording: recording, File: file, StartedNanos: 1795193635326162000})
		if err != nil {
			t.Fatal(err)
		}
		f.Write(&tracepb.Record{Record: &tracepb.Record_LifeBegun{LifeBegun: &tracepb.LifeBegun{Actor: 4}}})
		f.Write(&tracepb.Record{Record: &tracepb.Record_Turn{Turn: &tracepb.Turn{Actor: 4, Number: file + 1}}})
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if file < 2 {
			out.Bytes()[10] ^= 1
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%06d.trace", recording, file)), out.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, err := trace.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var turns []string
	for {
		record, err := r.Next()
		if err != nil {
			var damage *trace.DamageError
			if !errors.As(err, &damage) || damage.Offset != 0 || !strings.HasSuffix(damage.File, "-000000.trace") {
				t.Errorf("ended with %v, want damage of the first file", err)
			}
			break
		}
		if turn := record.GetTurn(); turn != nil {
			turns = append(turns, fmt.Sprintf("turn %d of actor %d", turn.GetNumber(), turn.GetActor()))
		}
		if h := r.Header(); h.GetRecording() != recording || h.GetStartedNanos() != 1795193635326162000 {
			t.Errorf("the header is %v", h)
		}
	}
	if got, want := strings.Join(turns, ", "), "turn 1 of actor 4, turn 2 of actor 4, turn 3 of actor 4"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// If a file is missing or unreadable, its actors have a gap, to distinguish this from inactivity.
func TestFolderWithMissingFile(t *testing.T) {
	for _, tc := range []struct {
		name string
		lose func(path string) error
		end  string
	}{
		{"missing", os.Remove, "end"},
		{"empty", func(path string) error { return os.Truncate(path, 0) }, "r-000001.trace, at byte 0: the file is empty"},
	} {
		dir := t.TempDir()
		for file := range uint64(3) {
			var out bytes.Buffer
			f, err := trace.NewFile(&out, &tracepb.Header{Recording: "r", File: file})
			if err != nil {
				t.Fatal(err)
			}
			f.Write(&tracepb.Record{Record: &tracepb.Record_LifeBegun{LifeBegun: &tracepb.LifeBegun{Actor: 4, HasImage: file > 0}}})
			f.Write(&tracepb.Record{Record: &tracepb.Record_Turn{Turn: &tracepb.Turn{Actor: 4, Number: file + 1}}})
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("r-%06d.trace", file)), out.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := tc.lose(filepath.Join(dir, "r-000001.trace")); err != nil {
			t.Fatal(err)
		}
		r, err := trace.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := strings.ReplaceAll(tell(r), dir+"/", ""), "life turn1 gap life turn3 "+tc.end; got != want {
			t.Errorf("%s: got %s, want %s", tc.name, got, want)
		}
		r.Close()
	}
}

// A directory with a damaged file and recordings of two runs of the node can be read to the end.
func TestFolderWithSeveralRecordings(t *testing.T) {
	dir := t.TempDir()
	for i, name := range []string{"1-first", "2-second"} {
		var out bytes.Buffer
		w, err := trace.NewWriter(&out, trace.Options{Recording: name, Started: time.Unix(int64(i), 0)})
		if err != nil {
			t.Fatal(err)
		}
		tape := w.Record(actors.Life{Self: masterPID, Kind: "master"})
		tape.Received(actors.PID{}, 0, time.Unix(1, 0), wrapperspb.String(name))
		tape.TurnEnded("boom")
		tape.Ended()
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name+".trace"), out.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	broken := filepath.Join(dir, "0-broken.trace")
	if err := os.WriteFile(broken, []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := trace.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var got []string
	for {
		record, err := r.Next()
		if err != nil {
			var damage *trace.DamageError
			if !errors.As(err, &damage) || damage.File != broken {
				t.Errorf("ended with %v, want damage in %s", err, broken)
			}
			break
		}
		if turn := record.GetTurn(); turn != nil {
			got = append(got, fmt.Sprintf("%s: turn %d of actor %d %s", r.Header().GetRecording(), turn.GetNumber(), turn.GetActor(), turn.GetPanicked()))
		}
	}
	want := []string{"1-first: turn 1 of actor 1 boom", "2-second: turn 2 of actor 2 boom"}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if _, err := trace.OpenDir(t.TempDir()); err == nil || !strings.Contains(err.Error(), "the directory contains no *.trace files") {
		t.Errorf("an empty folder: %v", err)
	}
}

// all returns the records of an undamaged recording.
func all(t *testing.T, name string, data []byte) (records []*tracepb.Record) {
	r, err := trace.NewReader(name, bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for {
		record, err := r.Next()
		if err == io.EOF {
			return records
		}
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, record)
	}
}

// Recordings in format 1, in which the length precedes each message within a block, can still be read. format-1.records
// contains the expected result.
func TestFormat1IsRead(t *testing.T) {
	const path, then = "testdata/format-1.trace", "testdata/format-1.records"
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := os.ReadFile(then)
	if err != nil {
		t.Fatal(err)
	}
	var wanted tracepb.Records
	if err := proto.Unmarshal(encoded, &wanted); err != nil {
		t.Fatal(err)
	}
	if read := (&tracepb.Records{Records: all(t, path, data)}); !proto.Equal(read, &wanted) {
		t.Errorf("%s was decoded as\n%v\nwant\n%v", path, read, &wanted)
	}
}

func TestPayloads(t *testing.T) {
	payload := trace.Marshal(&mesos.AgentID{Value: proto.String("a")})
	msg, err := trace.Unmarshal(payload)
	if id, ok := msg.(*mesos.AgentID); err != nil || !ok || id.GetValue() != "a" {
		t.Errorf("got %v, %v", msg, err)
	}
	if msg, err := trace.Unmarshal(trace.Marshal(nil)); msg != nil || err != nil {
		t.Errorf("no message: %v, %v", msg, err)
	}
	if _, err := trace.Unmarshal(&tracepb.Payload{Type: "mesos.v1.Unheard"}); err == nil || !strings.Contains(err.Error(), `"mesos.v1.Unheard"`) {
		t.Errorf("an unknown type: %v", err)
	}
	if _, err := trace.Unmarshal(&tracepb.Payload{Type: "mesos.v1.AgentID", Content: []byte{0xff}}); err == nil {
		t.Error("invalid content was decoded")
	}
}

// For any input, a reader terminates with a valid result.
func FuzzReader(f *testing.F) {
	whole := written(f)
	f.Add(whole)
	f.Add(whole[:len(whole)/2])
	f.Add(whole[:len(whole)-3])
	f.Add(header(&tracepb.Header{Magic: "troupe trace", Format: 2}))
	plain, _ := proto.Marshal(&tracepb.Block{Content: []byte("\x03\x01\x01\x02ab"), Checksum: 0xda6e7ead})
	f.Add(codec.AppendRecord(header(&tracepb.Header{Magic: "troupe trace", Format: 1}), plain))
	marked, _ := proto.Marshal(&tracepb.Block{Content: []byte("\x00\x0b\x13\x08\x01\x32\x02ab\x14\x0c"), Checksum: 0xe853debd})
	f.Add(codec.AppendRecord(header(&tracepb.Header{Magic: "troupe trace", Format: 2}), marked))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := trace.NewReader("fuzz", bytes.NewReader(data))
		for err == nil {
			var record *tracepb.Record
			if record, err = r.Next(); err == nil && record.GetRecord() == nil {
				continue // possibly from a newer version
			}
			if turn := record.GetTurn(); turn != nil {
				trace.Unmarshal(turn.GetMessage())
			}
		}
		var damage *trace.DamageError
		if err != io.EOF && (!errors.As(err, &damage) || damage.Reason == "" || damage.Offset > int64(len(data))) {
			t.Errorf("ended with %v", err)
		}
	})
}
