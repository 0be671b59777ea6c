package statestore

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-zookeeper/zk"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
)

// Large stores entries and changes of any size in a store with a size limit, such as ZooKeeper. Changes remain atomic.
//
// Its own entries have keys with a zero byte, which other keys must not contain:
//
//	\0format             number of this format, as text; written with the first large entry, so that older builds can read a store without any
//	KEY \0 0000, 0001 …  parts of a value that is too large for one entry
//	\0change \0 0000, …  parts of a change that is too large for one write
//	\0changed            number of these parts; after it is written, the change will be applied, even if the writer fails
type Large struct {
	store Store
	// parts is the number of entries for each value that has more than one.
	parts map[string]int
	// marked means that the store contains the number of the format.
	marked bool
}

const (
	separator = "\x00"
	keyFormat = separator + "format"
	keyChange = separator + "change"
	keyDone   = separator + "changed"

	// largeFormat is the number of the format above. Unknown numbers are from newer builds.
	largeFormat = "1"
	// partSize is small enough for two parts per write.
	partSize = MaxChange / 4
)

// ErrNewer means that a newer build wrote the data.
var ErrNewer = errors.New("written by a newer build in an unknown format")

// NewLarge returns a store without a size limit. The underlying store must return ErrTooLarge above its limit.
func NewLarge(store Store) *Large { return &Large{store: store, parts: map[string]int{}} }

// Fetch implements Store. If a change was interrupted, it is completed if all its parts were written, and otherwise
// discarded.
func (l *Large) Fetch() ([]*local.Entry, error) {
	entries, err := l.store.Fetch()
	if err != nil {
		return nil, err
	}
	format, whole, change := "", "", []*local.Entry(nil)
	for _, entry := range entries {
		switch {
		case entry.Key == keyFormat:
			format = string(entry.Value)
		case entry.Key == keyDone:
			whole = string(entry.Value)
		case strings.HasPrefix(entry.Key, keyChange):
			change = append(change, entry)
		}
	}
	if format != "" && format != largeFormat {
		return nil, fmt.Errorf("%w: format %.20q, expected %s", ErrNewer, format, largeFormat)
	}
	l.marked = format != ""
	if whole != "" {
		if whole != fmt.Sprint(len(change)) {
			return nil, fmt.Errorf("%w: %d parts of a change exist, expected %s", ErrDamaged, len(change), whole)
		}
		if err := l.complete(change); err != nil {
			return nil, err
		}
		return l.Fetch()
	}
	if err := l.clear(change); err != nil {
		return nil, err
	}
	return l.join(entries), nil
}

// join combines the parts of values, which are adjacent because entries are sorted by key.
func (l *Large) join(entries []*local.Entry) []*local.Entry {
	l.parts = map[string]int{}
	var whole []*local.Entry
	for _, entry := range entries {
		key, _, isPart := strings.Cut(entry.Key, separator)
		switch {
		case key == "": // internal entries
		case !isPart:
			whole = append(whole, entry)
		case l.parts[key] == 0:
			l.parts[key] = 1
			whole = append(whole, &local.Entry{Key: key, Value: entry.Value})
		default:
			l.parts[key]++
			last := whole[len(whole)-1]
			last.Value = append(last.Value, entry.Value...)
		}
	}
	return whole
}

// Store implements Store. It requires a previous Fetch.
func (l *Large) Store(put []*local.Entry, remove []string) error {
	parts := map[string]int{}
	change := &local.StoreEntries{}
	gone := func(key string) {
		if l.parts[key] == 0 {
			change.Delete = append(change.Delete, key)
		}
		for i := range l.parts[key] {
			change.Delete = append(change.Delete, part(key, i))
		}
		parts[key] = 0
	}
	for _, key := range remove {
		gone(key)
	}
	for _, entry := range put {
		if len(entry.Value) <= partSize {
			if l.parts[entry.Key] > 0 {
				gone(entry.Key)
			}
			change.Put = append(change.Put, entry)
			continue
		}
		if err := l.mark(); err != nil {
			return err
		}
		gone(entry.Key) // unless it is put again
		cut := split(entry.Key, entry.Value)
		change.Put = append(change.Put, cut...)
		parts[entry.Key] = len(cut)
	}
	err := l.store.Store(change.Put, change.Delete)
	if errors.Is(err, ErrTooLarge) {
		err = l.storeInParts(change)
	}
	if err != nil {
		return err
	}
	for key, n := range parts {
		if l.parts[key] = n; n == 0 {
			delete(l.parts, key)
		}
	}
	return nil
}

func (l *Large) mark() error {
	if l.marked {
		return nil
	}
	err := l.store.Store([]*local.Entry{{Key: keyFormat, Value: []byte(largeFormat)}}, nil)
	l.marked = err == nil
	return err
}

func part(key string, i int) string { return fmt.Sprintf("%s%s%04x", key, separator, i) }

// split divides a value into entries below the size limit.
func split(key string, value []byte) []*local.Entry {
	var entries []*local.Entry
	for i := 0; len(value) > 0; i++ {
		size := min(len(value), partSize)
		entries = append(entries, &local.Entry{Key: part(key, i), Value: value[:size]})
		value = value[size:]
	}
	return entries
}

// storeInParts first writes the description of the change, and then applies it.
func (l *Large) storeInParts(change *local.StoreEntries) error {
	if err := l.mark(); err != nil {
		return err
	}
	text, err := proto.Marshal(change)
	if err != nil {
		return err
	}
	parts := split(keyChange, text)
	for _, entry := range parts {
		if err := l.store.Store([]*local.Entry{entry}, nil); err != nil {
			return err
		}
	}
	if err := l.store.Store([]*local.Entry{{Key: keyDone, Value: fmt.Append(nil, len(parts))}}, nil); err != nil {
		return err
	}
	return l.complete(parts)
}

// complete applies a written change. It can be repeated from the beginning until it succeeds.
func (l *Large) complete(parts []*local.Entry) error {
	var text []byte
	for _, entry := range parts {
		text = append(text, entry.Value...)
	}
	change := &local.StoreEntries{}
	if err := proto.Unmarshal(text, change); err != nil {
		return fmt.Errorf("%w: invalid unfinished change: %w", ErrDamaged, err)
	}
	put := map[string]bool{}
	w := &pieces{store: l.store}
	for _, entry := range change.Put {
		put[entry.Key] = true
		if err := w.put(entry); err != nil {
			return err
		}
	}
	for _, key := range change.Delete {
		if put[key] {
			continue
		}
		if err := w.remove(key); err != nil {
			return err
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	if err := l.store.Store(nil, []string{keyDone}); err != nil {
		return err
	}
	return l.clear(parts)
}

// clear removes the parts of a change that was applied or is incomplete.
func (l *Large) clear(parts []*local.Entry) error {
	w := &pieces{store: l.store}
	for _, entry := range parts {
		if err := w.remove(entry.Key); err != nil {
			return err
		}
	}
	if len(w.deletes) == 0 {
		return nil
	}
	return w.flush()
}

// MaxChange is the maximum size of the changes of one Store call in a ZooKeeper request. ZooKeeper closes the
// connection for requests of 1 MB or more (jute.maxbuffer). The difference is reserved for headers.
const MaxChange = 1<<20 - 64

// Size of the fields around a change: its type and length prefixes.
const (
	headerSize = 4 + 1 + 4 // type, end marker, error
	lengthSize = 4
	numberSize = 4
)

// authScheme represents the creator of a node. The servers expand it to a name and password hash before they forward
// the request, and the same size limit applies there.
const (
	authScheme = "auth"
	ownerSize  = 64
)

// requestSize returns the size of a request within a combined one.
func requestSize(request any) int {
	switch r := request.(type) {
	case *zk.CheckVersionRequest:
		return headerSize + lengthSize + len(r.Path) + numberSize
	case *zk.DeleteRequest:
		return headerSize + lengthSize + len(r.Path) + numberSize
	case *zk.SetDataRequest:
		return headerSize + lengthSize + len(r.Path) + lengthSize + len(r.Data) + numberSize
	case *zk.CreateRequest:
		size := headerSize + lengthSize + len(r.Path) + lengthSize + len(r.Data) + lengthSize + numberSize
		for _, acl := range r.Acl {
			size += numberSize + lengthSize + len(acl.Scheme) + lengthSize + len(acl.ID)
			if acl.Scheme == authScheme {
				size += ownerSize
			}
		}
		return size
	}
	panic("registry: a kind of request that no Store makes")
}
