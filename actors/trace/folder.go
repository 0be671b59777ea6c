package trace

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
	tracepb "github.com/troupe-project/troupe/messages/trace"
)

// extension is the extension of recording files.
const extension = ".trace"

// filesKept is the number of files that share the size limit of a directory.
const filesKept = 4

// folder is the directory of a Recorder. It contains the current file, and the previous one until no more turns can
// belong to it.
type folder struct {
	options         *Options
	mask            *mask
	present, before *openFile
	fresh           int64 // size of the written records, without images and repeated data
	stream          bool  // There is no directory, and only one file.
}

// openFile is a file that is being written.
type openFile struct {
	disk    io.Closer
	number  uint64
	encoder encoder
}

// begin opens the file with that number, and deletes old files to make space for it.
func (f *folder) begin(number uint64) error {
	path := filepath.Join(f.options.Dir, fmt.Sprintf("%s-%06d%s", f.options.Recording, number, extension))
	if err := f.deleteOldest(); err != nil {
		return fmt.Errorf("delete old recording files: %w", err)
	}
	// Only the owner may read it, since recordings contain details about the cluster's tasks.
	disk, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("create a recording file: %w", err)
	}
	out, err := NewFile(disk, f.options.header(number, f.mask))
	if err != nil {
		return errors.Join(fmt.Errorf("create a recording file: %w", err), disk.Close())
	}
	err = f.before.close()
	f.before = f.present
	f.present = &openFile{disk: disk, number: number, encoder: newEncoder(out, f.mask)}
	return err
}

// deleteOldest deletes the oldest files until the limit allows another one.
func (f *folder) deleteOldest() error {
	paths := filesIn(f.options.Dir)
	sizes := make([]int64, len(paths))
	total := f.fileSize()
	for i, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sizes[i] = info.Size()
			total += sizes[i]
		}
	}
	for i, path := range paths {
		if total <= f.options.MaxSize {
			return nil
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		total -= sizes[i]
	}
	return nil
}

// filesIn returns the paths of the recording files in a directory, oldest first. Unlike filepath.Glob, it accepts special
// characters in the name of the directory.
func filesIn(dir string) []string {
	paths, _ := fs.Glob(os.DirFS(dir), "*"+extension) // The pattern is valid.
	slices.Sort(paths)
	for i, name := range paths {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

// fileSize returns the size at which a file is full.
func (f *folder) fileSize() int64 { return f.options.MaxSize / filesKept }

func (f *folder) full() bool { return !f.stream && f.present.encoder.file.Size() >= f.fileSize() }

// write encodes an item into its file.
func (f *folder) write(i *item) error {
	file := f.present
	if i.place != file.number {
		file = f.before
	}
	if file == nil || i.place != file.number {
		if i.event != turnTaken {
			return nil
		}
		// The turn lasted longer than a whole file. The actor is added to the current file with its next turn.
		i, file = &item{event: gapBegun, tape: i.tape}, f.present
	}
	before := file.encoder.file.fresh()
	err := file.encoder.item(i)
	f.fresh += file.encoder.file.fresh() - before - int64(len(i.image))
	return err
}

// pending reports whether there is an incomplete block.
func (f *folder) pending() bool {
	return f.present.pending() || f.before.pending()
}

func (f *folder) flush() error {
	return errors.Join(f.before.flush(), f.present.flush())
}

func (f *folder) close() error {
	err := errors.Join(f.before.close(), f.present.close())
	f.before, f.present = nil, nil
	return err
}

// abandon closes the files without writing the remaining data.
func (f *folder) abandon() {
	for _, file := range []*openFile{f.before, f.present} {
		if file != nil {
			file.disk.Close()
		}
	}
	f.before, f.present = nil, nil
}

func (f *openFile) pending() bool { return f != nil && !f.encoder.file.block.empty() }

func (f *openFile) flush() error {
	if f == nil {
		return nil
	}
	return f.encoder.file.Flush()
}

func (f *openFile) close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.encoder.file.Close(), f.disk.Close())
}

const (
	magic = "troupe trace"
	// format is the version of the file format that this package writes, and the newest one that it reads.
	format = 2
	// maxExpanded is the maximum size that a reader accepts. It exceeds expandedLimit because a large record forms a
	// block by itself.
	maxExpanded = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File writes one file of a recording: the header and then blocks of records. It buffers data until Close. It is not
// safe for concurrent use.
type File struct {
	out     io.Writer
	block   block
	zstd    *zstd.Encoder
	content []byte // uncompressed block that is being written
	packed  []byte // compressed block
	framed  []byte
	written int64 // bytes written to out
	blocks  int   // number of written blocks
	sealed  int64 // size of the written blocks, as counted by fresh
	failed  error
}

// NewFile writes the header with additional fields from this package, and returns the file.
func NewFile(out io.Writer, header *tracepb.Header) (*File, error) {
	// Without concurrency, the same input always results in the same bytes.
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, fmt.Errorf("create a compressor: %w", err)
	}
	f := &File{out: out, zstd: encoder}
	header = proto.CloneOf(header)
	header.Magic, header.Format = magic, format
	encoded, err := deterministic.Marshal(header)
	if err != nil {
		return nil, fmt.Errorf("encode the header: %w", err)
	}
	f.write(append(appendChecksum(nil, encoded), encoded...))
	return f, f.failed
}

// Write appends a record. After an error, it always fails.
func (f *File) Write(record *tracepb.Record) error {
	encoded, err := deterministic.Marshal(record)
	if err != nil {
		return fmt.Errorf("encode a record: %w", err)
	}
	f.block.literals = protowire.AppendVarint(f.block.literals, uint64(recordsKey))
	f.block.literals = protowire.AppendBytes(f.block.literals, encoded)
	return f.endRecord()
}

// endRecord writes the block if it is full.
func (f *File) endRecord() error {
	if f.block.full() {
		return f.Flush()
	}
	return f.failed
}

// Flush writes the current block.
func (f *File) Flush() error {
	if f.block.empty() || f.failed != nil {
		return f.failed
	}
	f.content = f.block.appendContent(f.content[:0])
	f.sealed += f.block.fresh()
	f.block.reset()
	f.blocks++
	f.packed = f.zstd.EncodeAll(f.content, f.packed[:0])
	encoded, err := deterministic.Marshal(&tracepb.Block{
		Compression: tracepb.Block_ZSTD, Content: f.packed, Checksum: crc32.Checksum(f.packed, castagnoli),
	})
	if err != nil {
		f.failed = fmt.Errorf("encode a block: %w", err)
		return f.failed
	}
	f.write(encoded)
	return f.failed
}

// write writes one RecordIO record with a single call.
func (f *File) write(encoded []byte) {
	f.framed = codec.AppendRecord(f.framed[:0], encoded)
	n, err := f.out.Write(f.framed)
	f.written += int64(n)
	if err != nil {
		f.failed = err
	}
}

// Size returns the current size of the file in bytes.
func (f *File) Size() int64 { return f.written }

// fresh returns the size of the records written so far, without repeated data.
func (f *File) fresh() int64 { return f.sealed + f.block.fresh() }

// Close writes the remaining data. It doesn't close the underlying writer.
func (f *File) Close() error {
	err := f.Flush()
	f.zstd.Close()
	return err
}
