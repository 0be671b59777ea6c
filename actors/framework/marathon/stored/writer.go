package stored

import (
	"crypto/sha256"
	"maps"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// migrationStep is the number of bytes after which a write of the migration ends. Its last part can exceed that.
const migrationStep = 512 << 10

// Journal receives the entries of a turn, and stores them atomically.
type Journal interface {
	Keep(key string, value proto.Message)
	Forget(key string)
}

// Writer is a part of Marathon's state. The zero value writes format 1.
type Writer struct {
	// Splits means that it writes format 2. Once it is set, it must stay set.
	Splits bool

	changed ordered.Map[string, proto.Message] // the records of this turn; nil if they are deleted
	whole   ordered.Map[string, proto.Message] // the records that are stored in format 1
	// written contains the entries of format 2, by the key of the record and the name of the part.
	written map[string]map[string]*entry
	files   fileTable
}

// entry describes a stored part.
type entry struct {
	sum   [sha256.Size]byte
	files []*file
	// version is that of the part. It saves encoding all versions of an app for each change of its record.
	version *pb.App `image:"-"`
}

// Keep stores a record as it is at the end of the turn.
func (w *Writer) Keep(key string, record proto.Message) { w.changed.Set(key, record) }

// Forget deletes a record.
func (w *Writer) Forget(key string) { w.changed.Set(key, nil) }

// Write passes the changes of a turn to the journal.
func (w *Writer) Write(j Journal) {
	for key, record := range w.changed.All() {
		w.changed.Delete(key)
		switch {
		case record == nil:
			w.finish(j, key, nil)
		case w.Splits:
			w.write(j, key, record, math.MaxInt)
		default:
			w.whole.Set(key, record)
			j.Keep(key, record)
		}
	}
	w.files.sweep(j)
}

// Migrate converts some records to format 2, and reports whether it has written anything. It must follow Write.
func (w *Writer) Migrate(j Journal) bool {
	if !w.Splits || w.whole.Len() == 0 {
		return false
	}
	budget := migrationStep
	for key, record := range w.whole.All() {
		if budget = w.write(j, key, record, budget); budget <= 0 {
			break
		}
	}
	return true
}

// write stores the changed parts of a record until a budget of bytes is used up, and returns the rest of the budget.
func (w *Writer) write(j Journal, key string, record proto.Message, budget int) int {
	if w.written == nil {
		w.written = map[string]map[string]*entry{}
	}
	if w.written[key] == nil {
		w.written[key] = map[string]*entry{}
	}
	parts := split(record)
	for _, p := range parts {
		if budget <= 0 {
			return 0
		}
		budget -= w.writePart(j, key, p)
	}
	w.finish(j, key, parts)
	return budget
}

// writePart stores a part if it has changed, and returns the number of bytes that this writes.
func (w *Writer) writePart(j Journal, key string, p part) (size int) {
	former := w.written[key][p.name]
	if former != nil && p.version != nil && former.version == p.version {
		return 0
	}
	next, message := &entry{version: p.version}, p.message
	if len(contentsIn(message)) > 0 {
		message = proto.Clone(message) // The copy shares the strings.
		for _, field := range contentsIn(message) {
			f := w.files.get(**field)
			size += f.use(j)
			next.files, *field = append(next.files, f), new(f.digest)
		}
	}
	value, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(message) // The journal reports an error.
	next.sum, w.written[key][p.name] = sha256.Sum256(value), next
	if former != nil {
		if w.files.release(former.files); former.sum == next.sum {
			return size
		}
	}
	entryKey := headKey(key) + p.name
	j.Keep(entryKey, message)
	return size + len(entryKey) + len(value)
}

// finish deletes all entries of a record except for these parts.
func (w *Writer) finish(j Journal, key string, parts []part) {
	if w.whole.Has(key) {
		w.whole.Delete(key)
		j.Forget(key)
	}
	written := w.written[key]
	if len(written) == len(parts) {
		return
	}
	stale := maps.Clone(written)
	for _, p := range parts {
		delete(stale, p.name)
	}
	for _, name := range slices.Sorted(maps.Keys(stale)) {
		w.files.release(stale[name].files)
		delete(written, name)
		j.Forget(headKey(key) + name)
	}
	if len(parts) == 0 {
		delete(w.written, key)
	}
}

// Loader reads the records with which a Writer starts.
type Loader struct {
	writer *Writer
	state  *State
	used   keySet // the entries of format 2 that belong to the records so far
}

// keySet is a Journal that only collects keys.
type keySet map[string]bool

func (s keySet) Keep(key string, _ proto.Message) { s[key] = true }

func (keySet) Forget(string) {}

// Load begins to load a state into an empty Writer.
func (w *Writer) Load(state *State) Loader { return Loader{w, state, keySet{}} }

// Read decodes a record. The Writer retains it, so later changes must go through Keep.
func (l Loader) Read(key string, into proto.Message) error {
	if err := l.state.Read(key, into); err != nil {
		return err
	}
	if l.state.Entry(headKey(key)) == nil {
		l.writer.whole.Set(key, into)
		l.writer.Share(into)
	} else {
		l.writer.write(l.used, key, into, math.MaxInt)
	}
	return nil
}

// Finish is called after all records were read. It deletes the entries that none of them needs: the parts of an interrupted migration, and
// the files of records that a restore has dropped.
func (l Loader) Finish(j Journal) {
	for _, entry := range l.state.entries {
		if strings.HasPrefix(entry.Key, splitPrefix) {
			if l.writer.Splits = true; !l.used[entry.Key] {
				j.Forget(entry.Key)
			}
		}
	}
}

// Share makes the definitions in a message use the same memory as other ones for equal files.
func (w *Writer) Share(message proto.Message) {
	for _, field := range contentsIn(message) {
		*field = new(w.files.get(**field).content)
	}
}

// Size estimates the bytes of a write that changes these records, and adds these definitions.
func (w *Writer) Size(keys []string, added []*pb.App) (size int) {
	added = slices.Clip(added)
	for _, key := range keys {
		added = append(added, definitionsIn(w.whole.Get(key))...)
	}
	counted := map[string]bool{}
	for _, definition := range added {
		size += proto.Size(definition)
		for _, field := range contentsIn(definition) {
			if content := **field; w.Splits && (counted[content] || w.files.isStored(content)) {
				size -= len(content)
			} else {
				counted[content] = true
			}
		}
	}
	return size
}
