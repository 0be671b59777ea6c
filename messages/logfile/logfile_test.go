package logfile

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/wire"
)

// sample is a file with random writes.
type sample struct {
	file []byte
	// log contains all writes. previous and previousFile are the log and the file before the last one.
	log, previous *local.QuorumLogRead
	previousFile  []byte
}

// newSample returns a file with a snapshot and some more writes. Some of them contain zeros, or span several sectors.
func newSample(t *testing.T, seed uint64, writes int) sample {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	data := func(limit int) []byte {
		data := make([]byte, random.IntN(limit))
		for i := range random.IntN(len(data) + 1) {
			data[i] = byte(random.Uint32())
		}
		return data
	}
	first := &local.WriteQuorumLog{Anew: true, Term: 1, Snapshot: &wire.LogSnapshot{Data: data(2 * sector)}}
	s := sample{log: &local.QuorumLogRead{}}
	s.log.Add(first)
	var err error
	if s.file, err = Begin(first); err != nil {
		t.Fatal(err)
	}
	s.previous = s.log // A first write can't be interrupted.
	for index := range uint64(writes) {
		write := &local.WriteQuorumLog{Term: index + 1, Entries: []*wire.LogEntry{{Index: new(index + 1), Data: data([]int{40, 40, 3 * sector}[random.IntN(3)])}}}
		start, record, err := Append(int64(len(s.file)), write)
		if err != nil {
			t.Fatal(err)
		}
		s.previous, s.previousFile = proto.CloneOf(s.log), slices.Clone(s.file)
		s.log.Add(write)
		copy(s.file, start)
		s.file = append(s.file, record...)
	}
	return s
}

// damages change a file at a position.
var damages = map[string]func(file []byte, at int) []byte{
	"flipped bit":       func(file []byte, at int) []byte { file[at] ^= 1 << (at % 8); return file },
	"zeroed byte":       func(file []byte, at int) []byte { file[at] = 0; return file },
	"zeroed sector end": func(file []byte, at int) []byte { clear(file[at:min(len(file), at-at%sector+sector)]); return file },
	"zeroed sectors":    func(file []byte, at int) []byte { clear(file[at:min(len(file), at+2*sector)]); return file },
	"zeroed rest":       func(file []byte, at int) []byte { clear(file[at:]); return file },
	"cut":               func(file []byte, at int) []byte { return file[:at] },
}

// Wherever a file is damaged, Parse fails or returns all writes. Only the last record can be lost like an interrupted
// write, and only if the damage is limited to it.
func TestDamageIsNeverAnIncompleteWrite(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(6) {
				s := newSample(t, seed, int(2*seed))
				file := append(slices.Clone(s.file), make([]byte, seed%2*sector)...)
				for at := range file {
					damaged := damage(slices.Clone(file), at)
					log, _, err := Parse(damaged)
					onlyLast := bytes.HasPrefix(damaged, file[:len(s.previousFile)])
					if err == nil && !proto.Equal(log, s.log) && !(onlyLast && proto.Equal(log, s.previous)) {
						t.Fatalf("seed %d, byte %d of %d: read %d of %d entries", seed, at, len(s.file), len(log.Entries), len(s.log.Entries))
					}
				}
			}
		})
	}
}

// An interrupted write is never reported as damage. Any of its sectors may be missing, including the new head, and so
// may the end of the file.
func TestIncompleteWriteIsNoDamage(t *testing.T) {
	for seed := range uint64(200) {
		s := newSample(t, seed, 1+int(seed%5))
		check := func(how string, file []byte) {
			t.Helper()
			if log, _, err := Parse(file); err != nil || !proto.Equal(log, s.previous) && !proto.Equal(log, s.log) {
				t.Fatalf("seed %d, %s: %v, read %v", seed, how, err, log)
			}
		}
		last := len(s.previousFile)
		for _, start := range [][]byte{s.previousFile, s.file[:last]} {
			whole := slices.Concat(start, s.file[last:], make([]byte, sector))
			for end := last; end < len(s.file); end += 1 + (end-last)/headerSize {
				check(fmt.Sprint("cut at ", end), whole[:end])
			}
			first, after := last/sector, (len(s.file)-1)/sector+1
			for missing := range 1 << (after - first) {
				torn := slices.Clone(whole)
				for n := range after - first {
					if missing&(1<<n) != 0 {
						clear(torn[max(last, (first+n)*sector) : (first+n+1)*sector])
					}
				}
				check(fmt.Sprintf("without the sectors %b", missing), torn)
			}
		}
	}
}

// Files of earlier versions have no head. Damage is detected in their first record, and wherever a record follows it.
func TestFileWithoutHead(t *testing.T) {
	for seed := range uint64(4) {
		s := newSample(t, seed, 8)
		file := append([]byte(Magic), s.file[headEnd:]...)
		if log, _, err := Parse(file); err != nil || !proto.Equal(log, s.log) {
			t.Fatalf("seed %d: %v, read %v", seed, err, log)
		}
		first, _ := recordAt(file, len(Magic))
		for at := range len(Magic) + headerSize + len(first) {
			if _, _, err := Parse(file[:at]); err == nil {
				t.Fatalf("seed %d: a file of %d bytes is accepted", seed, at)
			}
		}
		last := len(s.previousFile) - headEnd + len(Magic)
		for at := range last - last%sector {
			damaged := damages["zeroed sector end"](slices.Clone(file), at)
			if _, _, err := Parse(damaged); err == nil && !bytes.Equal(damaged, file) {
				t.Fatalf("seed %d: zeros from byte %d on are accepted", seed, at)
			}
		}
	}
}

// The sample has a head and two writes. Later versions must read it, and notice if it is cut off.
func TestSampleFile(t *testing.T) {
	file, err := os.ReadFile("testdata/with-head.log")
	if err != nil {
		t.Fatal(err)
	}
	if log, torn, err := Parse(file); err != nil || torn > 0 || !proto.Equal(log, &local.QuorumLogRead{Term: 2, Vote: 7}) {
		t.Errorf("%v, %d bytes torn, read %v", err, torn, log)
	}
	if _, _, err := Parse(file[:headEnd]); err == nil {
		t.Error("the file is accepted without its writes")
	}
}

// Earlier versions apply the head like any other record, so it must leave an empty log empty.
func TestHeadIsAnEmptyWrite(t *testing.T) {
	content, err := recordAt(head(1<<40), len(Magic))
	write := &local.WriteQuorumLog{}
	if err == nil {
		err = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(content, write)
	}
	if err != nil || !proto.Equal(write, &local.WriteQuorumLog{Blank: true}) {
		t.Errorf("%v, the head is %v", err, write)
	}
}
