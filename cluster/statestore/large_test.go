package statestore

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/local"
)

// limited is a store with the size limit of ZooKeeper, which permanently fails after a number of writes.
type limited struct {
	*Memory
	writes int
}

var errCutOff = errors.New("cut off")

func (l *limited) Store(put []*local.Entry, remove []string) error {
	size := 0
	for _, entry := range put {
		size += len(entry.Key) + len(entry.Value)
	}
	if size > MaxChange {
		return ErrTooLarge
	}
	if l.writes--; l.writes < 0 {
		return errCutOff
	}
	return l.Memory.Store(put, remove)
}

// sizes returns the lengths of the values, each of which must repeat the first letter of its key.
func sizes(t *testing.T, store Store) map[string]int {
	t.Helper()
	entries, err := store.Fetch()
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for _, entry := range entries {
		if strings.Trim(string(entry.Value), entry.Key[:1]) != "" {
			t.Errorf("the value of %s has foreign bytes", entry.Key)
		}
		found[entry.Key] = len(entry.Value)
	}
	return found
}

func large(key string, size int) *local.Entry {
	return &local.Entry{Key: key, Value: []byte(strings.Repeat(key[:1], size))}
}

// The writer fails after every possible number of writes. The next one always finds either the whole change or nothing
// of it.
func TestLargeChangeIsAtomic(t *testing.T) {
	hosttest.Long(t)
	before := map[string]int{"a": 3 * partSize, "b": 10, "gone": 5, "large, gone": 2 * partSize}
	after := map[string]int{"a": 7, "b": 9 * partSize, "c": partSize + 1, "d": 4 * partSize}
	kept, made := 0, 0
	for writes := 0; made == 0; writes++ {
		disk := &limited{Memory: NewMemory(), writes: 1000}
		store := NewLarge(disk)
		sizes(t, store)
		for key, size := range before {
			if err := store.Store([]*local.Entry{large(key, size)}, nil); err != nil {
				t.Fatal(err)
			}
		}
		var put []*local.Entry
		for key, size := range after {
			put = append(put, large(key, size))
		}
		disk.writes = writes
		err := store.Store(put, []string{"gone", "large, gone"})
		if err != nil && !errors.Is(err, errCutOff) {
			t.Fatal(err)
		}
		disk.writes = 1000
		found := sizes(t, NewLarge(disk))
		switch {
		case err == nil && maps.Equal(found, after):
			made++
		case err != nil && maps.Equal(found, before):
			kept++
		case err != nil && maps.Equal(found, after):
		default:
			t.Fatalf("after %d writes and %v there is %v", writes, err, found)
		}
		if rest := len(disk.entries); made > 0 && rest != 1+1+9+2+4 {
			t.Errorf("%d entries are left in the store", rest)
		}
	}
	if kept == 0 {
		t.Error("no attempt was interrupted before the change was committed")
	}
}

// The same with a real ensemble, where another instance takes over.
func TestLargeChangeInZooKeeper(t *testing.T) {
	t.Parallel()
	servers := zktest.Start(t, 1)
	store := NewLarge(takeOver(t, servers, 1))
	sizes(t, store)
	want := map[string]int{"a": 5 << 20, "b": 1}
	if err := store.Store([]*local.Entry{large("a", want["a"]), large("b", want["b"])}, nil); err != nil {
		t.Fatal(err)
	}
	if found := sizes(t, NewLarge(takeOver(t, servers, 2))); !maps.Equal(found, want) {
		t.Errorf("the next instance finds %v, want %v", found, want)
	}
}

// Data that released builds wrote must always be readable: testdata contains a store with a split value and an
// unfinished change.
func TestLargeFormat(t *testing.T) {
	file, err := os.Open("testdata/large-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	disk := NewMemory()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		key, value, found := strings.Cut(lines.Text(), " = ")
		if !found {
			continue
		}
		if key, err = strconv.Unquote(key); err != nil {
			t.Fatal(err)
		}
		if value, err = strconv.Unquote(value); err != nil {
			t.Fatal(err)
		}
		disk.Store(put(key, value), nil)
	}
	if got, want := content(t, NewLarge(disk)), "framework_id=m-0001 marathon/app/sql=select marathon/app/web=new"; got != want {
		t.Errorf("the store contains %q, want %q", got, want)
	}
	disk.Store(put(keyFormat, "2"), nil)
	if _, err := NewLarge(disk).Fetch(); !errors.Is(err, ErrNewer) {
		t.Errorf("a newer format: %v, want ErrNewer", err)
	}
	disk.Store(put(keyFormat, largeFormat, keyDone, "3"), nil)
	if _, err := NewLarge(disk).Fetch(); !errors.Is(err, ErrDamaged) {
		t.Errorf("an incomplete change: %v, want ErrDamaged", err)
	}
}

// Shows the entries in ZooKeeper for the content of testdata.
func ExampleLarge() {
	disk := NewMemory()
	store := NewLarge(disk)
	store.Fetch()
	store.Store([]*local.Entry{{Key: "app", Value: make([]byte, 2*partSize)}}, nil)
	entries, _ := disk.Fetch()
	for _, entry := range entries {
		fmt.Printf("%q: %d bytes\n", entry.Key, len(entry.Value))
	}
	// Output:
	// "\x00format": 1 bytes
	// "app\x000000": 262128 bytes
	// "app\x000001": 262128 bytes
}
