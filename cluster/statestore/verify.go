package statestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"go.etcd.io/bbolt"
)

// bbolt has checksums only for its two meta pages. It returns damaged entries as they are, and can loop forever or
// overwrite entries if other pages are damaged. Therefore a file is verified when it is opened: first its pages, then its
// entries. If the latest meta page is damaged, bbolt uses the other one, as after an interrupted write.

// checksumBucket contains one entry under the same name: the sum of all entries, and the ID of the transaction that wrote
// it. Earlier versions don't update it, so it is valid only if that transaction is the last one.
var checksumBucket = []byte("checksum")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sumOf returns the share of an entry in the sum of all entries.
func sumOf(key, value []byte) uint64 {
	return uint64(len(key))<<32 + uint64(crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value))
}

// encodeSum returns the value in checksumBucket. It has its own checksum, so that it can't look outdated by accident.
func encodeSum(sum, transaction uint64) []byte {
	value := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, sum), transaction)
	return binary.LittleEndian.AppendUint32(value, crc32.Checksum(value, castagnoli))
}

func putSum(tx *bbolt.Tx, sum uint64) error {
	sums, err := tx.CreateBucketIfNotExists(checksumBucket)
	if err != nil {
		return err
	}
	return sums.Put(checksumBucket, encodeSum(sum, uint64(tx.ID())))
}

// storedSum returns the sum of all entries, unless an earlier version made the last change.
func storedSum(tx *bbolt.Tx, last int) (sum uint64, valid bool) {
	sums := tx.Bucket(checksumBucket)
	if sums == nil {
		return 0, false
	}
	value := sums.Get(checksumBucket)
	sum, transaction := binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint64(value[8:])
	if !bytes.Equal(value, encodeSum(sum, transaction)) {
		panic("invalid checksum")
	}
	return sum, transaction == uint64(last)
}

// sumOfAll computes the sum of all entries.
func sumOfAll(entries *bbolt.Bucket) (sum uint64) {
	cursor := entries.Cursor()
	for key, value := cursor.First(); key != nil; key, value = cursor.Next() {
		sum += sumOf(key, value)
	}
	return sum
}

// verify returns an error if the file is damaged. Like bbolt, it panics on some damage, so it must run guarded.
func verify(tx *bbolt.Tx, disk *os.File) error {
	info, err := disk.Stat()
	if err != nil {
		return err
	}
	if info.Size() < tx.Size() {
		return fmt.Errorf("truncated: %d of %d bytes", info.Size(), tx.Size())
	}
	size := tx.DB().Info().PageSize
	p := &pages{disk: disk, size: size, used: make([]bool, tx.Size()/int64(size))}
	p.check(p.read(uint64(tx.Cursor().Bucket().Root())))
	p.checkFree(tx)
	err = tx.ForEach(func(name []byte, content *bbolt.Bucket) error {
		if content == nil || !bytes.Equal(name, bucket) && !bytes.Equal(name, checksumBucket) {
			return errors.New("unknown content")
		}
		return nil
	})
	if err != nil || tx.ID() <= 1 { // bbolt has created the file, and nothing was written.
		return err
	}
	computed := sumOfAll(tx.Bucket(bucket))
	if stored, valid := storedSum(tx, tx.ID()); valid && stored != computed {
		return errors.New("wrong checksum of the entries")
	}
	return nil
}

// The format of bbolt's pages. A header contains the page's ID (8 bytes), its type (2), the number of its elements (2)
// and the number of following pages that belong to it (4). The elements contain offsets and sizes.
const (
	pageHeader, elementSize, bucketHeader = 16, 16, 16
	branchPage, leafPage                  = 1, 2
	bucketElement                         = 1
)

// pages checks that the pages of a file form a tree, and that the list of free pages contains none of them.
type pages struct {
	disk *os.File
	size int
	used []bool // by ID
}

// read returns a page with its following pages, and marks them as used.
func (p *pages) read(id uint64) []byte {
	page := make([]byte, p.size)
	p.readInto(page, id)
	if id < 2 || binary.NativeEndian.Uint64(page) != id {
		panic(fmt.Sprintf("invalid page %d", id))
	}
	count := 1 + uint64(binary.NativeEndian.Uint32(page[12:]))
	for n := range count {
		if p.used[id+n] {
			panic(fmt.Sprintf("page %d is used twice", id+n))
		}
		p.used[id+n] = true
	}
	if count > 1 {
		page = make([]byte, int(count)*p.size)
		p.readInto(page, id)
	}
	return page
}

func (p *pages) readInto(page []byte, id uint64) {
	if _, err := p.disk.ReadAt(page, int64(id)*int64(p.size)); err != nil {
		panic(err)
	}
}

// check checks a page and all pages below it, and returns its first key.
func (p *pages) check(page []byte) (first []byte) {
	kind, count := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	if kind != leafPage && (kind != branchPage || count == 0) {
		panic("invalid type of a page")
	}
	for i := range count {
		element := page[pageHeader+i*elementSize:]
		number := func(n int) uint32 { return binary.NativeEndian.Uint32(element[4*n:]) }
		var key []byte
		if kind == branchPage {
			key = element[number(0):][:number(1)]
			if !bytes.Equal(key, p.check(p.read(binary.NativeEndian.Uint64(element[8:])))) {
				panic("invalid key of a page")
			}
		} else {
			key = element[number(1):][:number(2)]
			if value := element[number(1):][number(2):][:number(3)]; number(0)&bucketElement != 0 {
				p.checkBucket(value)
			}
		}
		if i == 0 {
			first = key
		}
	}
	return first
}

// checkBucket checks the root page of a bucket. A small one follows the bucket's header.
func (p *pages) checkBucket(value []byte) {
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		p.check(p.read(root))
		return
	}
	if binary.NativeEndian.Uint16(value[bucketHeader+8:]) != leafPage {
		panic("invalid type of a page")
	}
	p.check(value[bucketHeader:len(value):len(value)])
}

// checkFree checks that the next write can't overwrite a page that is in use.
func (p *pages) checkFree(tx *bbolt.Tx) {
	free := 0
	for id := range p.used {
		switch page, err := tx.Page(id); {
		case err != nil:
			panic(err)
		case page.Type == "free" && id >= 2 && !p.used[id]:
			free++
		case page.Type == "freelist" && id >= 2 && !p.used[id]:
			p.read(uint64(id))
		}
	}
	if free != tx.DB().Stats().FreePageN {
		panic("invalid list of free pages")
	}
}
