package codec

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

func TestAppendRecord(t *testing.T) {
	stream := AppendRecord(AppendRecord(AppendRecord(nil, []byte("hello")), nil), []byte("world!"))
	if want := "5\nhello0\n6\nworld!"; string(stream) != want {
		t.Errorf("got %q, want %q", stream, want)
	}
}

// Streams with their records and their final errors. Records of more than 20 bytes are rejected.
func TestRecords(t *testing.T) {
	for _, test := range []struct {
		stream  string
		records []string
		err     error
	}{
		{"", nil, nil},
		{"5\nhello", []string{"hello"}, nil},
		{"5\nhello0\n1\n\n", []string{"hello", "", "\n"}, nil},
		{"005\nhello", []string{"hello"}, nil},
		{"20\n" + strings.Repeat("x", 20), []string{strings.Repeat("x", 20)}, nil},
		{"5\nhello5\nwor", []string{"hello"}, io.ErrUnexpectedEOF},
		{"5", nil, io.ErrUnexpectedEOF},
		{"5\n", nil, io.ErrUnexpectedEOF},
		{"2\nok21\n", []string{"ok"}, ErrTooLarge},
		{"99999999999999999999\n", nil, ErrTooLarge},
		{"000000000000000000001\nx", nil, ErrMalformed},
		{"\n", nil, ErrMalformed},
		{"2\nok\n", []string{"ok"}, ErrMalformed},
		{"-1\n", nil, ErrMalformed},
		{"+1\nx", nil, ErrMalformed},
		{" 1\nx", nil, ErrMalformed},
		{"0x1\nx", nil, ErrMalformed},
		{"1\r\nx", nil, ErrMalformed},
		{`{"type":"HEARTBEAT"}`, nil, ErrMalformed},
	} {
		// The result doesn't depend on the division of the stream.
		for name, source := range map[string]io.Reader{
			"whole":         strings.NewReader(test.stream),
			"byte by byte":  iotest.OneByteReader(strings.NewReader(test.stream)),
			"data with EOF": iotest.DataErrReader(strings.NewReader(test.stream)),
		} {
			records, err := drainRecords(NewRecordReader(source, 20))
			if fmt.Sprint(records) != fmt.Sprint(test.records) || !errors.Is(err, test.err) {
				t.Errorf("%q %s: reader gives %q, %v", test.stream, name, records, err)
			}
		}
	}
}

// An error of the underlying stream is returned permanently.
func TestRecordReaderKeepsItsError(t *testing.T) {
	broken := errors.New("connection reset")
	reader := NewRecordReader(io.MultiReader(strings.NewReader("2\nok5\nhe"), iotest.ErrReader(broken)), 20)
	if _, err := reader.Next(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := reader.Next(); !errors.Is(err, broken) {
			t.Errorf("got %v, want %v", err, broken)
		}
	}
}

// An announced large record with little data doesn't cause a large allocation.
func TestRecordReaderTrustsNoLength(t *testing.T) {
	const gigabyte = 1 << 30
	reader := NewRecordReader(strings.NewReader(fmt.Sprintf("%d\nlittle", gigabyte)), gigabyte)
	if _, err := reader.Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatal(err)
	}
	if got := cap(reader.record); got > 4*growth {
		t.Errorf("%d bytes are set aside", got)
	}
}

func TestRecordRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		records := rapid.SliceOf(rapid.SliceOfN(rapid.Byte(), 0, 20)).Draw(t, "records")
		var stream []byte
		for _, record := range records {
			stream = AppendRecord(stream, record)
		}
		got, err := drainRecords(NewRecordReader(bytes.NewReader(stream), 20))
		if err != nil || len(got) != len(records) {
			t.Fatalf("%d records and %v, want %d", len(got), err, len(records))
		}
		for i := range got {
			if got[i] != string(records[i]) {
				t.Fatalf("record %d: got %q, want %q", i, got[i], records[i])
			}
		}
	})
}

func drainRecords(reader *RecordReader) (records []string, err error) {
	for {
		record, err := reader.Next()
		if err == io.EOF {
			return records, nil
		}
		if err != nil {
			return records, err
		}
		records = append(records, string(record))
	}
}

// FuzzRecordIO checks that the division of a stream doesn't matter, and that the accepted records can be encoded again.
func FuzzRecordIO(f *testing.F) {
	f.Add([]byte("5\nhello0\n6\nworld!"))
	f.Add([]byte("007\n{\"a\":1}21\n"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		whole, wholeErr := drainRecords(NewRecordReader(bytes.NewReader(stream), 20))
		divided, err := drainRecords(NewRecordReader(iotest.OneByteReader(bytes.NewReader(stream)), 20))
		if !slices.Equal(whole, divided) || fmt.Sprint(wholeErr) != fmt.Sprint(err) {
			t.Fatalf("whole: %q, %v\nbyte by byte: %q, %v", whole, wholeErr, divided, err)
		}
		var framed []byte
		for _, record := range whole {
			framed = AppendRecord(framed, []byte(record))
		}
		if again, err := drainRecords(NewRecordReader(bytes.NewReader(framed), 20)); err != nil || !slices.Equal(again, whole) {
			t.Fatalf("encoded again: %q, %v, want %q", again, err, whole)
		}
	})
}

func BenchmarkRecords(b *testing.B) {
	record := bytes.Repeat([]byte("x"), 700)
	stream := bytes.Repeat(AppendRecord(nil, record), 1000)
	b.Run("reader", func(b *testing.B) {
		b.SetBytes(int64(len(stream)))
		b.ReportAllocs()
		for b.Loop() {
			reader := NewRecordReader(bytes.NewReader(stream), 1<<20)
			for {
				if _, err := reader.Next(); err == io.EOF {
					break
				} else if err != nil {
					b.Fatal(err)
				}
			}
		}
	})
}
