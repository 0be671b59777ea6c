package volume

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// maxFrame has room for the extended attributes of a file.
const maxFrame = 16 << 20

var errFrame = errors.New("the source has sent invalid data")

// Receiver fills a new volume with the passes of a Sender. The files appear together, after the last pass is on disk. Calls must not
// overlap.
type Receiver struct {
	Volumes *Mounts
	// Completed is the ID of the previous pass, if it has succeeded.
	Completed string
	// Bytes counts the data in the present pass. TotalBytes is the size of all files. Both can be read at any time.
	Bytes, TotalBytes atomic.Int64

	mirror *mirror
	// open is the file of the last RESIZE, and openID its number.
	open   *os.File
	openID int64
}

// Receive reads a pass.
func (r *Receiver) Receive(ctx context.Context, pass *wire.VolumeTransfer, from io.Reader) error {
	r.Completed = ""
	r.Bytes.Store(0)
	return r.Volumes.alone(ctx, pass.Target, func(directory string, resource *resources.Resource, filled bool) error {
		if filled || !namedvolume.Reserved(resource) {
			return conflict("the new generation already has the files of an interrupted attempt, which are never overwritten")
		}
		parent, err := os.Open(directory)
		if err != nil {
			return err
		}
		defer parent.Close()
		hostnames, err := r.readPass(directory, bufio.NewReaderSize(from, transferBlock))
		var root string
		if err = cmp.Or(err, r.closeFile()); err == nil && pass.Last && len(r.mirror.entries) > 0 {
			if err = checkTree(r.mirror.entries); err == nil {
				root, _, err = r.mirror.build(ctx)
			}
			err = cmp.Or(err, restoreHostnames(directory, hostnames))
		}
		if err == nil { // Syncing each pass leaves less to write in the last one, during which the app is stopped.
			err = unix.Syncfs(int(parent.Fd()))
		}
		if err == nil && root != "" {
			err = cmp.Or(os.Rename(root, filepath.Join(directory, Data)), parent.Sync())
		}
		if err != nil || pass.Last {
			r.Discard()
		} else {
			r.Completed = pass.Id
		}
		return err
	})
}

// Discard removes the files of an unfinished transfer.
func (r *Receiver) Discard() {
	if r.mirror != nil {
		removeCopies(r.mirror.directory) // Otherwise they are removed with the volume.
	}
	r.mirror, r.Completed = nil, ""
}

// readPass applies all frames.
func (r *Receiver) readPass(directory string, from io.Reader) (hostnames []byte, err error) {
	checksum := crc32.New(transferChecksum)
	from = io.TeeReader(from, checksum)
	files, data := map[int64]*mirroredFile{}, make([]byte, transferBlock)
	for begun := false; ; {
		before := checksum.Sum32()
		frame, err := readFrame(from)
		switch kind := frame.GetKind(); {
		case err != nil, kind == wire.TransferFrame_WAIT:
		case kind == wire.TransferFrame_FAILURE:
			err = fmt.Errorf("at the source: %.1000s", frame.Error)
		case kind == wire.TransferFrame_BEGIN:
			begun, err = true, r.begin(directory, frame)
		case !begun, kind == wire.TransferFrame_END && frame.Checksum != before:
			err = errFrame
		case kind == wire.TransferFrame_END:
			return frame.Hostnames, nil
		case kind == wire.TransferFrame_ENTRY:
			err = r.addEntry(frame, files)
		default:
			err = r.changeContent(frame, from, data)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, errors.New("the source has closed the connection")
		} else if err != nil {
			return nil, err
		}
	}
}

func readFrame(from io.Reader) (*wire.TransferFrame, error) {
	var length uint32
	if err := binary.Read(from, binary.BigEndian, &length); err != nil || length > maxFrame {
		return nil, cmp.Or(err, errFrame)
	}
	encoded, frame := make([]byte, length), &wire.TransferFrame{}
	if _, err := io.ReadFull(from, encoded); err != nil {
		return nil, err
	}
	return frame, proto.Unmarshal(encoded, frame)
}

func (r *Receiver) begin(directory string, frame *wire.TransferFrame) (err error) {
	if !frame.Restart && r.mirror == nil {
		return errFrame
	} else if !frame.Restart {
		return nil
	}
	r.TotalBytes.Store(frame.Size)
	staging := filepath.Join(directory, partial)
	if err := cmp.Or(removeCopies(staging), checkRoom(directory, frame.Size, 0, "free some space, or choose another --host")); err != nil {
		return err
	}
	r.mirror, err = newMirror(staging, nil)
	return err
}

func (r *Receiver) changeContent(frame *wire.TransferFrame, from io.Reader, buffer []byte) (err error) {
	name := r.mirror.contentOf(&mirroredFile{id: int(frame.File)})
	switch frame.Kind {
	case wire.TransferFrame_REMOVE:
		return os.Remove(name)
	case wire.TransferFrame_RESIZE:
		if err := r.closeFile(); err != nil {
			return err
		}
		flags := os.O_WRONLY
		if frame.Restart { // Otherwise only changes follow, so the file must still exist.
			flags |= os.O_CREATE | os.O_EXCL
		}
		if r.open, err = os.OpenFile(name, flags, 0o600); err != nil {
			return err
		}
		r.openID = frame.File
		return r.open.Truncate(frame.Size)
	}
	if r.open == nil || r.openID != frame.File || frame.Size <= 0 || frame.Size > transferBlock {
		return errFrame
	}
	data := buffer[:frame.Size]
	switch frame.Kind {
	case wire.TransferFrame_WRITE:
		if _, err := io.ReadFull(from, data); err != nil {
			return err
		}
		r.Bytes.Add(frame.Size)
	case wire.TransferFrame_CLEAR:
		if unix.Fallocate(int(r.open.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, frame.Offset, frame.Size) == nil {
			return nil
		}
		clear(data)
	default:
		return errFrame
	}
	_, err = r.open.WriteAt(data, frame.Offset)
	return err
}

// closeFile closes the open file, and starts writing it to disk while the next files arrive.
func (r *Receiver) closeFile() error {
	file := r.open
	if r.open = nil; file == nil {
		return nil
	}
	unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // The sync after the pass reports errors.
	return file.Close()
}

func (r *Receiver) addEntry(frame *wire.TransferFrame, files map[int64]*mirroredFile) (err error) {
	e := entry{name: string(frame.Name), mode: frame.Mode, uid: frame.Uid, gid: frame.Gid, target: string(frame.LinkTarget)}
	if e.modified, err = unix.TimeToTimespec(time.Unix(frame.ModifiedSeconds, frame.ModifiedNanos)); err != nil {
		return fmt.Errorf("the time of %.200q: %w", e.name, err)
	}
	for i, name := range frame.AttributeNames {
		if i >= len(frame.AttributeValues) || !isPortableRecord(string(name)) {
			return errFrame
		}
		if i == 0 {
			e.attributes = map[string]string{}
		}
		e.attributes[string(name)] = string(frame.AttributeValues[i])
	}
	switch e.mode & unix.S_IFMT {
	case unix.S_IFREG:
		e.file = cmp.Or(files[frame.File], &mirroredFile{id: int(frame.File)})
		files[frame.File] = e.file
	case unix.S_IFDIR, unix.S_IFLNK, unix.S_IFIFO:
	default:
		return errFrame
	}
	if r.mirror.memory += entryMemory + proto.Size(frame); r.mirror.memory > 2*mirrorMemory {
		return errFrame
	}
	r.mirror.entries = append(r.mirror.entries, e)
	return nil
}

// checkTree returns an error unless each name occurs once, and its parent is a directory in the list. This ensures that no path leads
// through a symbolic link.
func checkTree(entries []entry) error {
	isDirectory := map[string]bool{}
	for i, e := range slices.Backward(entries) {
		_, isTaken := isDirectory[e.name]
		isRoot := i == len(entries)-1 && e.name == "." && e.mode&unix.S_IFMT == unix.S_IFDIR
		if !isRoot && (isTaken || !filepath.IsLocal(e.name) || path.Clean(e.name) != e.name || !isDirectory[path.Dir(e.name)]) {
			return fmt.Errorf("%w: the name %.200q", errFrame, e.name)
		}
		isDirectory[e.name] = e.mode&unix.S_IFMT == unix.S_IFDIR
	}
	return nil
}
