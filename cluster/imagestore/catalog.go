package imagestore

import (
	"cmp"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/messages/headroom"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
)

// catalog contains the records of one master, and counts the references to each file.
type catalog struct {
	// reserve has space for the records of deletions. It exists from the first record on.
	reserve headroom.Reserve

	dir string
	// release removes a file without references. It is called with mu held.
	release func(digest string)
	// writing is held during changes on disk, for which readers don't wait.
	writing sync.Mutex

	mu      sync.RWMutex
	entries map[key]entry
	// sequence is the number of the latest change in this process.
	sequence uint64
	// references counts the records and the requests in progress that need a file, by digest.
	references map[string]int
	groups     map[string]*groupFiles
	// damaged contains the paths that couldn't be read.
	damaged map[string]error
}

type entry struct {
	*record
	sequence uint64
}

// groupFiles describes the repositories that are directly in a group.
type groupFiles struct {
	usage
	files map[string]groupFile // by digest
}

type groupFile struct {
	size    int64
	records int
}

// usage is what the limits of a group apply to. Each record is an item, and so is each file in it.
type usage struct {
	bytes int64
	items int
}

func openCatalog(dir string, release func(digest string)) *catalog {
	c := &catalog{dir: dir, release: release, entries: map[key]entry{}, references: map[string]int{}, groups: map[string]*groupFiles{}, damaged: map[string]error{}}
	names, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.damaged[dir] = err
	}
	for _, name := range names {
		path := filepath.Join(dir, name.Name())
		switch r, err := readRecord(path); {
		case name.Name() == stagedRecord:
		case err != nil:
			c.damaged[path] = err
		case name.Name() == r.fileName():
			c.set(r)
		}
	}
	if c.reserve.Dir = filepath.Join(filepath.Dir(dir), "reserve"); len(c.entries) > 0 {
		c.reserve.Fill(0)
	}
	return c
}

// merge durably stores the records that are newer than those of the catalog, and reports whether there were any.
func (c *catalog) merge(records []*record) (changed bool, err error) {
	if len(records) == 0 {
		return false, nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	newer := slices.DeleteFunc(c.keepTagged(records), func(r *record) bool { return !r.replaces(c.stored(r.key)) })
	if len(newer) == 0 {
		return false, nil
	}
	defer c.reserve.Fill(0)
	defer c.hold(filesOf(newer...))() // One record can release a file that a later one names.
	if err := c.reserve.Spend(func() error { return writeRecords(c.dir, newer...) }); err != nil {
		return false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range newer {
		c.set(r)
	}
	return true, nil
}

// keepTagged returns a copy of records in which each image that a tag will name, with its parts, has a later version than its
// deletion. A removal deletes all tags that it has seen, so such a tag is from a concurrent push, which must win.
func (c *catalog) keepTagged(records []*record) []*record {
	records = slices.Clone(records)
	if !slices.ContainsFunc(records, c.involvesDeletedImage) {
		return records
	}
	stored, _ := c.since(0)
	latest, undeleted := map[key]*record{}, map[key]*record{}
	for _, r := range slices.Concat(stored, records) {
		if r.replaces(latest[r.key]) {
			latest[r.key] = r
		}
		if !r.Deleted && r.replaces(undeleted[r.key]) {
			undeleted[r.key] = r
		}
	}
	kept := map[key]*record{}
	for _, tag := range latest {
		image := undeleted[key{imageKind, tag.Repository, tag.Target}]
		if image == nil {
			continue
		}
		for _, digest := range append(slices.Clip(image.Parts), image.Name) {
			if k := (key{imageKind, image.Repository, digest}); undeleted[k] != nil && latest[k].Deleted {
				kept[k] = new(*undeleted[k])
				kept[k].Version = latest[k].Version + 1
			}
		}
	}
	for i, r := range records {
		records[i] = cmp.Or(kept[r.key], r)
	}
	return records
}

// involvesDeletedImage reports whether a record deletes an image, or is that of an image that was deleted.
func (c *catalog) involvesDeletedImage(r *record) bool {
	stored := c.stored(r.key)
	return r.Kind == imageKind && (r.Deleted || stored != nil && stored.Deleted)
}

func (c *catalog) set(r *record) {
	c.count(r, 1)
	if former, exists := c.entries[r.key]; exists {
		c.count(former.record, -1)
	}
	c.sequence++
	c.entries[r.key] = entry{r, c.sequence}
	delete(c.damaged, filepath.Join(c.dir, r.fileName()))
}

// count adds a record to the references and to the usage of its group, or subtracts it if sign is -1.
func (c *catalog) count(r *record, sign int) {
	name := images.Group(r.Repository)
	if c.groups[name] == nil {
		c.groups[name] = &groupFiles{files: map[string]groupFile{}}
	}
	group := c.groups[name]
	for digest, size := range r.Files {
		before := group.files[digest].records
		group.files[digest] = groupFile{size, before + sign}
		if before == 0 {
			group.bytes += size
		} else if before+sign == 0 {
			group.bytes -= size
			delete(group.files, digest)
		}
		c.refer(digest, sign)
	}
	if group.items += sign * (1 + len(r.Files)); group.items == 0 {
		delete(c.groups, name)
	}
}

func (c *catalog) refer(digest string, sign int) {
	if c.references[digest] += sign; c.references[digest] > 0 {
		return
	}
	delete(c.references, digest)
	if len(c.damaged) == 0 { // A damaged record may name the file.
		c.release(digest)
	}
}

// hold keeps files until done is called. That removes those that no record names.
func (c *catalog) hold(files map[string]int64) (done func()) {
	refer := func(sign int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for digest := range files {
			c.refer(digest, sign)
		}
	}
	refer(1)
	return func() { refer(-1) }
}

// stored returns a record, also that of a deletion; nil if there is none.
func (c *catalog) stored(k key) *record {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries[k].record
}

// get returns nil if a record doesn't exist or was deleted.
func (c *catalog) get(kind, repository, name string) *record {
	if r := c.stored(key{kind, repository, name}); r != nil && !r.Deleted {
		return r
	}
	return nil
}

// image returns the image with a tag or a digest; nil if there is none.
func (c *catalog) image(repository, reference string) *record {
	if tag := c.get(tagKind, repository, reference); tag != nil {
		reference = tag.Target
	}
	return c.get(imageKind, repository, reference)
}

// sizeIn returns the size of a file, if the group of a repository has it.
func (c *catalog) sizeIn(repository, digest string) (size int64, found bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	group := c.groups[images.Group(repository)]
	if group == nil {
		return 0, false
	}
	file, found := group.files[digest]
	return file.size, found
}

// since returns the records that have changed after a sequence number, including deletions, and the current number.
func (c *catalog) since(sequence uint64) (records []*record, current uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if sequence == c.sequence {
		return nil, sequence
	}
	for _, e := range c.entries {
		if e.sequence > sequence {
			records = append(records, e.record)
		}
	}
	return records, c.sequence
}

// all returns the records that aren't deleted, in any order.
func (c *catalog) all() []*record {
	records, _ := c.since(0)
	return slices.DeleteFunc(records, func(r *record) bool { return r.Deleted })
}

func (c *catalog) isEmpty() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.groups) == 0
}

func (c *catalog) usageOf(share rights.Share) (sum usage) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for name, group := range c.groups {
		if share.Contains(name) {
			sum.bytes, sum.items = sum.bytes+group.bytes, sum.items+group.items
		}
	}
	return sum
}

// damage returns the unreadable paths that neither a master has replaced, nor an operator has removed.
func (c *catalog) damage() map[string]error {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.damaged, func(path string, _ error) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, fs.ErrNotExist)
	})
	return maps.Clone(c.damaged)
}

// tidy forgets a record if it is obsolete, and otherwise writes it again if its file is damaged.
func (c *catalog) tidy(k key, now time.Time) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	r, path := c.stored(k), filepath.Join(c.dir, k.fileName())
	if r == nil {
		return nil
	}
	if !r.isObsolete(now) {
		if _, err := readRecord(path); err != nil {
			return writeRecords(c.dir, r)
		}
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count(r, -1)
	delete(c.entries, k)
	return nil
}

// filesOf returns the sizes of the files of records, by digest.
func filesOf(records ...*record) map[string]int64 {
	files := map[string]int64{}
	for _, r := range records {
		maps.Copy(files, r.Files)
	}
	return files
}

// inOrder iterates over files in a fixed order, so that a seed of the model test repeats its transfers.
func inOrder(files map[string]int64) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for _, digest := range slices.Sorted(maps.Keys(files)) {
			if !yield(digest, files[digest]) {
				return
			}
		}
	}
}

func totalSize(files map[string]int64) (sum int64) {
	for _, size := range files {
		sum += size
	}
	return sum
}
