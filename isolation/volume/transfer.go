package volume

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/isolation/internal/diskusage"
	"github.com/troupe-project/troupe/messages/wire"
)

// A transfer is a mirror whose contents are on another host. The source decides which files may have changed (mirrorfile.go), and
// sends the blocks of these files that differ from the previous pass. Names and attributes are sent only in the last pass, so
// renames, links and removals need no comparison. A pass is a sequence of wire.TransferFrame; transfertarget.go receives it.

const (
	// transferBlock is the unit in which differences are sent. A block of zeros becomes a hole.
	transferBlock = 64 << 10
	// TransferSilence is the longest time without a frame, after which the target gives up.
	TransferSilence = 30 * time.Second
	// idleTimeout is how long the last pass waits for a backup, and for the containers of ended tasks.
	idleTimeout = 20 * time.Second
)

var (
	transferChecksum = crc32.MakeTable(crc32.Castagnoli)
	zeroBlock        [transferBlock]byte
)

// blockSum identifies the content of a block that isn't zero.
type blockSum struct {
	offset int64
	hash   [2]uint64
}

// Sender remembers what the target of a move has received. Calls must not overlap.
type Sender struct {
	Volumes *Mounts

	mirror *mirror
	// completed is the ID of the previous pass, if it has succeeded.
	completed string
	seeds     [2]maphash.Seed
	out       *frameWriter
}

// Send writes a pass, or the reason for its failure. after is the ID of the last pass that the target has completed. If that isn't the
// pass that this Sender has last sent, all files are sent again.
func (s *Sender) Send(ctx context.Context, pass *wire.VolumeTransfer, after string, to io.Writer) error {
	restart := after == "" || after != s.completed
	s.completed, s.out = "", &frameWriter{to: bufio.NewWriterSize(to, 4*chunkSize)}
	stop := s.out.keepAlive()
	hostnames, err := s.sendFiles(ctx, pass, restart)
	stop()
	last := &wire.TransferFrame{Kind: wire.TransferFrame_END, Hostnames: hostnames, Checksum: s.out.checksum}
	if err != nil {
		last = &wire.TransferFrame{Kind: wire.TransferFrame_FAILURE, Error: strings.ToValidUTF8(err.Error(), "?")}
	}
	if err = cmp.Or(err, s.out.write(last, nil), s.out.to.Flush()); err == nil {
		s.completed = pass.Id
	}
	return err
}

func (s *Sender) sendFiles(ctx context.Context, pass *wire.VolumeTransfer, restart bool) (hostnames []byte, err error) {
	var idleSince time.Time
	if pass.Last {
		unlock, err := s.Volumes.lockMoving(ctx, pass)
		if err != nil {
			return nil, err
		}
		defer unlock()
		idleSince = time.Now()
	}
	moment, err := s.Volumes.findFiles(ctx, []string{pass.Source})
	if errors.Is(err, ErrNoFiles) {
		s.mirror = nil
		return nil, s.out.write(&wire.TransferFrame{Kind: wire.TransferFrame_BEGIN, Restart: true}, nil)
	} else if err != nil {
		return nil, err
	}
	volume, begin := moment.Volumes[0], &wire.TransferFrame{Kind: wire.TransferFrame_BEGIN, Restart: restart || s.mirror == nil}
	if begin.Restart {
		size, err := diskusage.Of(ctx, []string{volume.Files})
		if err != nil {
			return nil, err
		}
		begin.Size, s.seeds = int64(size), [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
		s.mirror = &mirror{directory: volume.Files, sender: s, files: map[inode]*mirroredFile{}, buffers: [2][]byte{make([]byte, chunkSize)}}
	}
	if err := s.out.write(begin, nil); err != nil {
		return nil, err
	}
	switch err := s.mirror.update(ctx, volume.Files, idleSince); {
	case errors.Is(err, errTooMany):
		return nil, errors.New("the volume has too many files; the limit is about a million. Use `troupe volume backup` and `troupe volume restore`")
	case errors.Is(err, errChanged):
		return nil, fmt.Errorf("%w; a process that doesn't mount the volume by its name writes to it", err)
	case err != nil:
		return nil, err
	}
	for _, e := range s.mirror.entries {
		if err := s.out.write(e.frame(), nil); err != nil {
			return nil, err
		}
	}
	return volume.Hostnames, nil
}

// lockMoving waits until no container uses the source of a last pass, and locks it. The volume's record keeps further containers from
// starting.
func (m *Mounts) lockMoving(ctx context.Context, pass *wire.VolumeTransfer) (unlock func(), err error) {
	directory, _, err := m.Find(ctx, pass.Source)
	if err != nil {
		return nil, err
	}
	if record, err := readRecord(directory, pass.Source); err != nil || record.GetMovingTo() != pass.Target {
		return nil, cmp.Or(err, errors.New("the volume's record allows further writes"))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, idleTimeout, errors.New("a container or a backup still uses the volume"))
	defer cancel()
	for {
		if unlock, err = m.lockAll(ctx, []string{pass.Source}); err != nil {
			return nil, err
		}
		users, err := m.users(pass.Source)
		if err == nil && len(users) == 0 {
			return unlock, nil
		}
		unlock()
		if err := cmp.Or(err, pause(ctx)); err != nil {
			return nil, err
		}
	}
}

// sendContent is the counterpart of mirror.copyContent.
func (s *Sender) sendContent(ctx context.Context, file *mirroredFile, source *os.File, size int64) error {
	isNew := file.id == 0
	if isNew {
		s.mirror.lastID++
		file.id = s.mirror.lastID
	}
	send := func(kind wire.TransferFrame_Kind, offset, size int64, data []byte) error {
		return s.out.write(&wire.TransferFrame{Kind: kind, File: int64(file.id), Offset: offset, Size: size}, data)
	}
	former, err := file.sums, s.out.write(&wire.TransferFrame{Kind: wire.TransferFrame_RESIZE, File: int64(file.id), Size: size, Restart: isNew}, nil)
	file.sums = nil
	clearBefore := func(end int64) {
		for ; err == nil && len(former) > 0 && former[0].offset < end; former = former[1:] {
			err = send(wire.TransferFrame_CLEAR, former[0].offset, min(transferBlock, size-former[0].offset), nil)
		}
	}
	for offset := nextData(source, 0); err == nil && offset < size; offset = nextData(source, offset) {
		offset -= offset % transferBlock
		chunk := s.mirror.buffers[0][:min(chunkSize, size-offset)]
		for err = cmp.Or(context.Cause(ctx), readChunk(source, chunk, offset, offset)); err == nil && len(chunk) > 0; offset += transferBlock {
			block := chunk[:min(transferBlock, len(chunk))]
			if chunk = chunk[len(block):]; bytes.Equal(block, zeroBlock[:len(block)]) {
				continue
			}
			sum := blockSum{offset, [2]uint64{maphash.Bytes(s.seeds[0], block), maphash.Bytes(s.seeds[1], block)}}
			file.sums = append(file.sums, sum)
			clearBefore(offset)
			isKnown := len(former) > 0 && former[0] == sum
			if len(former) > 0 && former[0].offset == offset {
				former = former[1:]
			}
			if !isKnown && err == nil {
				err = send(wire.TransferFrame_WRITE, offset, int64(len(block)), block)
			}
		}
	}
	clearBefore(size)
	return err
}

func (e entry) frame() *wire.TransferFrame {
	frame := &wire.TransferFrame{Kind: wire.TransferFrame_ENTRY, Name: []byte(e.name), Mode: e.mode, Uid: e.uid, Gid: e.gid, LinkTarget: []byte(e.target)}
	frame.ModifiedSeconds, frame.ModifiedNanos = e.modified.Unix()
	if e.mode&unix.S_IFMT == unix.S_IFREG {
		frame.File = int64(e.file.id)
	}
	for name, value := range e.attributes {
		frame.AttributeNames, frame.AttributeValues = append(frame.AttributeNames, []byte(name)), append(frame.AttributeValues, []byte(value))
	}
	return frame
}

// frameWriter writes frames and computes their checksum. After an error, all further writes return that error.
type frameWriter struct {
	mu       sync.Mutex
	to       *bufio.Writer
	checksum uint32
}

func (w *frameWriter) write(frame *wire.TransferFrame, data []byte) error {
	encoded, err := proto.Marshal(frame)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, part := range [][]byte{binary.BigEndian.AppendUint32(nil, uint32(len(encoded))), encoded, data} {
		w.checksum = crc32.Update(w.checksum, transferChecksum, part)
		_, err = w.to.Write(part)
	}
	return err
}

// keepAlive sends frames while the source reads files that haven't changed.
func (w *frameWriter) keepAlive() (stop func()) {
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(TransferSilence / 10); ; {
			select {
			case <-done:
				return
			case <-ticks:
			}
			w.write(&wire.TransferFrame{}, nil) // The next write returns the error.
			w.mu.Lock()
			w.to.Flush()
			w.mu.Unlock()
		}
	})
	return func() {
		close(done)
		running.Wait()
	}
}
