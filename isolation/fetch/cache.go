package fetch

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/troupe-project/troupe/isolation/internal/download"
)

// errCacheFull means that the cache has no space for a file, because the file is too large or other entries are in use.
var errCacheFull = errors.New("the fetcher's cache is full")

// cache stores downloads by user and URI. Users don't share files, because another user may lack the permission to read
// them.
type cache struct {
	directory string
	capacity  int64

	mu      sync.Mutex
	used    int64
	next    int
	entries map[string]*entry
	// recent contains the complete entries, most recently used first.
	recent *list.List
}

// entry is a download. It is complete when ready is closed and err is nil.
type entry struct {
	key    string
	path   string
	ready  chan struct{}
	err    error // valid after ready is closed
	cancel context.CancelFunc

	// Guarded by the cache's lock:
	size    int64
	users   int
	element *list.Element // nil until complete
}

// cacheMode is the mode of the cache's directory. Hadoop clients write to their own directories in it as other users.
const cacheMode = 0o711

func newCache(directory string, capacity int64) (*cache, error) {
	if capacity > 0 {
		if err := os.RemoveAll(directory); err != nil {
			return nil, fmt.Errorf("clear the fetcher's cache: %w", err)
		}
		if err := os.MkdirAll(directory, cacheMode); err != nil {
			return nil, fmt.Errorf("create the fetcher's cache: %w", err)
		}
	}
	return &cache{directory: directory, capacity: capacity, entries: map[string]*entry{}, recent: list.New()}, nil
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used
}

// acquire returns a complete entry, which stays in the cache until it is released. The first call starts the download,
// and others wait for it. If all of them are canceled, the download is canceled too.
func (c *cache) acquire(ctx context.Context, key string, from source) (*entry, error) {
	c.mu.Lock()
	e := c.entries[key]
	if e == nil {
		var download context.Context
		c.next++
		e = &entry{key: key, path: filepath.Join(c.directory, strconv.Itoa(c.next)), ready: make(chan struct{})}
		download, e.cancel = context.WithCancel(context.WithoutCancel(ctx))
		c.entries[key] = e
		go c.download(download, e, from)
	}
	e.users++
	if e.element != nil {
		c.recent.MoveToFront(e.element)
	}
	c.mu.Unlock()

	var err error
	select {
	case <-e.ready:
		err = e.err
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.release(e)
		return nil, err
	}
	return e, nil
}

// release marks the entry as unused. It stays in the cache until the space is needed.
func (c *cache) release(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.users--; e.users == 0 && e.element == nil {
		e.cancel()
	}
}

func (c *cache) download(ctx context.Context, e *entry, from source) {
	defer e.cancel()
	err := c.fill(ctx, e, from)
	c.mu.Lock()
	if err == nil {
		e.element = c.recent.PushFront(e)
	} else {
		os.Remove(e.path)
		c.used -= e.size
		delete(c.entries, e.key)
	}
	c.mu.Unlock()
	e.err = err
	close(e.ready)
}

func (c *cache) fill(ctx context.Context, e *entry, from source) error {
	if remote, ok := from.(hadoopSource); ok {
		if size, err := remote.size(ctx); err != nil {
			return err
		} else if size > c.capacity {
			return errCacheFull
		}
	}
	content, size, err := from.open(ctx)
	if err != nil {
		return err
	}
	defer content.Close()
	if size > c.capacity {
		return errCacheFull
	}
	file, err := os.OpenFile(e.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(&reservingWriter{c, e, file}, download.Reader{Context: ctx, Reader: content})
	return errors.Join(err, file.Close())
}

// reservingWriter reserves space in the cache during the download, because the length that servers report can be wrong
// or missing.
type reservingWriter struct {
	cache *cache
	entry *entry
	file  *os.File
}

func (g *reservingWriter) Write(p []byte) (int, error) {
	if err := g.cache.grow(g.entry, int64(len(p))); err != nil {
		return 0, err
	}
	return g.file.Write(p)
}

// grow reserves n more bytes for an entry. If necessary, it removes the least recently used entries.
func (c *cache) grow(e *entry, n int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for oldest := c.recent.Back(); oldest != nil && c.used+n > c.capacity; {
		candidate, newer := oldest.Value.(*entry), oldest.Prev()
		if candidate.users == 0 {
			os.Remove(candidate.path)
			c.used -= candidate.size
			c.recent.Remove(oldest)
			delete(c.entries, candidate.key)
		}
		oldest = newer
	}
	if c.used+n > c.capacity {
		return errCacheFull
	}
	c.used += n
	e.size += n
	return nil
}
