package volume

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The file "record" in the directory of a named volume contains its wire.DiskRecord twice. In format 1, each line is:
//
//	FORMAT CRC32 JSON
//
// Spaces fill it to recordLine bytes. The lines are overwritten and synced one after the other, and the first valid one counts.
// A crash therefore leaves the old or the new record, and a change needs no free disk space.
const (
	recordFile   = "record"
	recordFormat = 1
	recordLine   = 8192
)

func encodeRecord(r *wire.DiskRecord) ([]byte, error) {
	text, err := protojson.Marshal(r)
	line := fmt.Appendf(nil, "%d %08x %s", recordFormat, crc32.ChecksumIEEE(text), text)
	if err != nil || len(line) >= recordLine {
		return nil, cmp.Or(err, fmt.Errorf("the record has %d bytes, over the limit of %d", len(line), recordLine))
	}
	return append(append(line, bytes.Repeat([]byte(" "), recordLine-1-len(line))...), '\n'), nil
}

func decodeRecord(content []byte) (*wire.DiskRecord, error) {
	if string(content) == displacedRecord {
		return nil, errDisplaced
	}
	for line := range slices.Chunk(content, recordLine) {
		var format int
		var sum uint32
		parts := bytes.SplitN(bytes.TrimSpace(line), []byte(" "), 3)
		if _, err := fmt.Sscanf(string(line), "%d %x", &format, &sum); err != nil || len(parts) < 3 || crc32.ChecksumIEEE(parts[2]) != sum {
			continue
		}
		if format != recordFormat {
			return nil, fmt.Errorf("it has format %d, but this version supports format %d; upgrade the agent", format, recordFormat)
		}
		r := &wire.DiskRecord{}
		return r, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(parts[2], r)
	}
	return nil, errors.New("it is damaged")
}

// openRecord opens a regular file. A task that holds the volume as a resource can put anything there.
func openRecord(name string, flag int) (*os.File, error) {
	file, err := os.OpenFile(name, flag|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(cmp.Or(err, fmt.Errorf("%s is not a regular file", name)), file.Close())
	}
	return file, nil
}

// readRecord returns the record of the volume with a persistence ID; nil if there is none.
func readRecord(directory, id string) (*wire.DiskRecord, error) {
	name := filepath.Join(directory, recordFile)
	file, err := openRecord(name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, 2*recordLine))
	if err != nil {
		return nil, err
	}
	r, err := decodeRecord(content)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", name, err)
	case r.Id != id:
		return nil, fmt.Errorf("%s belongs to another volume, %s; the wrong disk may be mounted", name, r.Id)
	}
	return r, nil
}

// writeRecord returns after the record is on disk. A first one appears completely or not at all.
func writeRecord(directory string, r *wire.DiskRecord, isFirst bool) error {
	line, err := encodeRecord(r)
	if err != nil {
		return err
	}
	final := filepath.Join(directory, recordFile)
	name, flag := final, os.O_WRONLY
	if isFirst {
		name, flag = final+".new", os.O_WRONLY|os.O_CREATE|os.O_EXCL
		os.Remove(name) // If one remains, its creation fails.
	}
	file, err := openRecord(name, flag)
	if err != nil {
		return err
	}
	defer file.Close()
	for range 2 {
		if _, err := file.Write(line); err != nil {
			return err
		}
		if err := unix.Fdatasync(int(file.Fd())); err != nil {
			return fmt.Errorf("sync %s: %w", name, err)
		}
	}
	if !isFirst {
		return nil
	}
	return durable.Rename(name, final)
}

// SyncRecords applies changes to the records of the named volumes among those of an agent, and returns what is on disk
// afterwards. It skips a change if the record is not the expected one.
func SyncRecords(byDirectory map[string]*resources.Resource, changes []*wire.RecordChange) (all []*wire.FoundVolume) {
	for directory, r := range byDirectory {
		if !namedvolume.Reserved(r) {
			continue
		}
		found := &wire.FoundVolume{Id: r.PersistenceID()}
		record, err := readRecord(directory, found.Id)
		counter := record.GetCounter()
		for _, change := range changes {
			if err == nil && change.Record.GetId() == found.Id && proto.Equal(change.Expected, record) {
				if change.Record.Counter > counter {
					refusesUse(directory, record, change.Record.LastUse) // Afterwards, the new task would seem to have removed the files.
				}
				if err = writeRecord(directory, change.Record, record == nil); err == nil {
					record = change.Record
				}
			}
		}
		filled, unreadable := isFilled(directory)
		if filled && record != nil {
			filled = !wasEmptied(directory, record.Counter > counter)
		}
		found.Record, found.HasFiles = record, filled
		if err := cmp.Or(err, unreadable); err != nil {
			found.Error = string(bytes.ToValidUTF8([]byte(err.Error()), nil))
		}
		all = append(all, found)
	}
	slices.SortFunc(all, func(a, b *wire.FoundVolume) int { return cmp.Compare(a.Id, b.Id) })
	return all
}
