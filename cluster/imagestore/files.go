package imagestore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/messages/durable"
)

// files contains the layers, configurations and manifests of one master.
type files struct {
	dir string
	now func() time.Time
	log zerolog.Logger

	verified  sync.Map // verification by digest
	verifying singleflight.Group
}

// verification says when a file had the right content.
type verification struct {
	at, modified time.Time
	size         int64
}

// The maximum ages of a verification.
const (
	// beforeDownload lets all agents of a deployment share one verification.
	beforeDownload = 10 * time.Minute
	// beforePush is longer than scrubInterval, so that a push doesn't wait for the layers that it doesn't send.
	beforePush = 2 * scrubInterval
)

const digestPrefix = "sha256:"

func digestOf(content []byte) string { return fmt.Sprintf(digestPrefix+"%x", sha256.Sum256(content)) }

func digestIn(sum hash.Hash) string { return fmt.Sprintf(digestPrefix+"%x", sum.Sum(nil)) }

func (f *files) path(digest string) string {
	return filepath.Join(f.dir, strings.TrimPrefix(digest, digestPrefix))
}

// verify returns an error unless a file exists and has its digest. It removes a damaged one.
func (f *files) verify(digest string, maxAge time.Duration) error {
	info, err := os.Stat(f.path(digest))
	if err != nil {
		return err
	}
	known, _ := f.verified.Load(digest)
	if last, _ := known.(verification); f.now().Sub(last.at) < maxAge && last.modified.Equal(info.ModTime()) && last.size == info.Size() {
		return nil
	}
	_, err, _ = f.verifying.Do(digest, func() (any, error) {
		sum, err := hashFile(f.path(digest))
		if err == nil && digestIn(sum) == digest {
			f.verified.Store(digest, verification{f.now(), info.ModTime(), info.Size()})
			return nil, nil
		}
		if err != nil { // The content may still be right. A fetch or a push replaces the file.
			f.verified.Delete(digest)
			return nil, err
		}
		if current, err := os.Stat(f.path(digest)); err == nil && os.SameFile(info, current) {
			f.log.Warn().Str("path", f.path(digest)).Msg("removing a damaged file of an image")
			f.remove(digest)
		}
		return nil, fmt.Errorf("%s was damaged", f.path(digest))
	})
	return err
}

func hashFile(path string) (hash.Hash, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return sum, err
}

// adopt durably moves a file with this digest into the store.
func (f *files) adopt(staged, digest string) error {
	info, err := os.Stat(staged)
	if err := errors.Join(err, syncFile(staged), durable.MkdirAll(f.dir, 0o700)); err != nil {
		return err
	}
	if err := durable.Rename(staged, f.path(digest)); err != nil {
		return err
	}
	f.verified.Store(digest, verification{f.now(), info.ModTime(), info.Size()})
	return nil
}

func (f *files) remove(digest string) {
	f.verified.Delete(digest)
	if err := os.Remove(f.path(digest)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.log.Warn().Err(err).Msg("failed to remove a file of an image")
	}
}

// flushInterval limits the bytes of a file that wait to be written. A sync of the quorum's log can wait for all of them.
const flushInterval = 4 << 20

// copyBuffer is the size of one read or write.
const copyBuffer = 256 << 10

// appendTo adds content to a file and to its hash. It calls admit before each write.
func appendTo(file *os.File, sum hash.Hash, content io.Reader, admit func(bytes int64) error) error {
	buffer, unflushed := make([]byte, copyBuffer), 0
	for {
		n, readErr := fill(buffer, content)
		if err := admit(int64(n)); err != nil {
			return err
		}
		if _, err := file.Write(buffer[:n]); err != nil {
			return err
		}
		sum.Write(buffer[:n])
		if unflushed += n; unflushed >= flushInterval {
			unflushed = 0
			// This waits for the previous part, and starts to write the new one.
			if err := unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WRITE); err != nil && !errors.Is(err, errors.ErrUnsupported) {
				return fmt.Errorf("write %s: %w", file.Name(), err)
			}
		}
		if readErr == io.EOF {
			return nil
		} else if readErr != nil {
			return fmt.Errorf("%w: %w", errInterrupted, readErr)
		}
	}
}

// errInterrupted means that the source of appendTo has failed. The file and the hash have all that arrived.
var errInterrupted = errors.New("the transfer was interrupted")

// fill is like io.ReadFull, but returns the error of the reader unchanged.
func fill(buffer []byte, reader io.Reader) (filled int, err error) {
	for filled < len(buffer) && err == nil {
		var n int
		n, err = reader.Read(buffer[filled:])
		filled += n
	}
	return filled, err
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}
