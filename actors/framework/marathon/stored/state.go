package stored

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// State reads the records in the entries of a store, in either format.
type State struct {
	entries []*local.Entry // sorted by key
	// contents contains the files that were read, by digest. All records share these strings.
	contents map[string]string
}

// NewState doesn't modify the entries.
func NewState(entries []*local.Entry) *State {
	byKey := func(a, b *local.Entry) int { return strings.Compare(a.Key, b.Key) }
	return &State{slices.SortedFunc(slices.Values(entries), byKey), map[string]string{}}
}

func (s *State) find(key string) (at int, exists bool) {
	return slices.BinarySearchFunc(s.entries, key, func(entry *local.Entry, key string) int { return strings.Compare(entry.Key, key) })
}

// Entry returns the entry with a key; nil if there is none.
func (s *State) Entry(key string) *local.Entry {
	if at, exists := s.find(key); exists {
		return s.entries[at]
	}
	return nil
}

// Keys returns the sorted keys of the records with a prefix.
func (s *State) Keys(prefix string) (keys []string) {
	for _, entry := range s.entries {
		if key := RecordKey(entry.Key); strings.HasPrefix(key, prefix) && key != "" && (key == entry.Key || headKey(key) == entry.Key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Read decodes a record. If there is none with this key, it leaves the message empty.
func (s *State) Read(key string, into proto.Message) error {
	head := s.Entry(headKey(key))
	if head == nil {
		return codec.UnmarshalWire(s.Entry(key).GetValue(), into)
	}
	whole, prefix := slices.Clip(head.Value), head.Key+partMark
	for at, _ := s.find(prefix); at < len(s.entries) && strings.HasPrefix(s.entries[at].Key, prefix); at++ {
		whole = append(whole, s.entries[at].Value...) // Concatenated messages are merged.
	}
	if err := codec.UnmarshalWire(whole, into); err != nil {
		return err
	}
	for _, field := range contentsIn(into) {
		content, err := s.content(**field)
		if err != nil {
			return err
		}
		*field = &content
	}
	return nil
}

func (s *State) content(digest string) (string, error) {
	if content, wasRead := s.contents[digest]; wasRead {
		return content, nil
	}
	entry, content := s.Entry(filePrefix+digest), &wrapperspb.StringValue{}
	if entry == nil {
		return "", fmt.Errorf("its file %.64s is missing; restore a backup", digest)
	}
	if err := codec.UnmarshalWire(entry.Value, content); err != nil {
		return "", fmt.Errorf("its file %s: %w", digest, err)
	}
	s.contents[digest] = content.Value
	return content.Value, nil
}

// Apply changes the entries as a store does, and returns the sorted keys of the affected records.
func (s *State) Apply(change *local.StoreEntries) (keys []string) {
	for _, key := range change.Delete {
		if at, exists := s.find(key); exists {
			s.entries = slices.Delete(s.entries, at, at+1)
		}
		keys = append(keys, RecordKey(key))
	}
	for _, entry := range change.Put {
		if at, exists := s.find(entry.Key); exists {
			s.entries[at] = entry
		} else {
			s.entries = slices.Insert(s.entries, at, entry)
		}
		keys = append(keys, RecordKey(entry.Key))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
