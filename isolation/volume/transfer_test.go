package volume_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/wire"
)

// move takes the volume "a" of one agent to the volume "b" of another.
type move struct {
	t        *testing.T
	from, to *agent
	data     string
	sender   *volume.Sender
	receiver *volume.Receiver
	// damage changes the bytes of a pass.
	damage func([]byte) []byte
}

func newMove(t *testing.T, script string) *move {
	m := &move{t: t, to: newAgent(t), damage: func(pass []byte) []byte { return pass }}
	m.from, m.data = newCapturingAgent(t, nil)
	m.sender, m.receiver = &volume.Sender{Volumes: m.from.Mounts}, &volume.Receiver{Volumes: m.to.Mounts}
	shell(t, m.data, script)
	return m
}

func (m *move) pass(ctx context.Context, id string, last bool) error {
	var sent bytes.Buffer
	pass := &wire.VolumeTransfer{Id: id, Source: "a", Target: "b", Last: last}
	m.sender.Send(ctx, pass, m.receiver.Completed, &sent)
	return m.receiver.Receive(m.t.Context(), pass, bytes.NewReader(m.damage(sent.Bytes())))
}

// close does what Marathon and the agent do before the last pass.
func (m *move) close() {
	all, err := m.from.Volumes()
	must(m.t, err)
	former := volume.SyncRecords(all, nil)[0].Record
	volume.SyncRecords(all, []*wire.RecordChange{{Expected: former, Record: &wire.DiskRecord{Id: "a", Used: true, MovingTo: "b"}}})
}

// finish makes the last pass, and compares the archives of both volumes without their names and checksums.
func (m *move) finish() {
	m.t.Helper()
	m.close()
	m.from.running.Clear()
	must(m.t, m.pass(m.t.Context(), "last", true))
	var archives [2]bytes.Buffer
	for i, directory := range []string{m.data, filepath.Join(m.to.directory, "b", volume.Data)} {
		root, err := os.OpenRoot(directory)
		must(m.t, err)
		must(m.t, errors.Join(volume.Pack(&archives[i], root), root.Close()))
	}
	if !bytes.Equal(archives[0].Bytes(), archives[1].Bytes()) {
		m.t.Error("the copy differs from the volume")
	}
	if _, err := os.Stat(filepath.Join(m.to.directory, "b", "partial")); !errors.Is(err, fs.ErrNotExist) {
		m.t.Errorf("the folder of the passes remains: %v", err)
	}
}

func TestLastPassHasAllChanges(t *testing.T) {
	hosttest.Long(t)
	m := newMove(t, `mkdir folder; seq 1000000 > large; seq 1000000 > constant; printf 'x\377y' > "$(printf 'not\377text')"
		for f in folder/file removed kind linked unlinked shrunk grown punched zeroed mapped same swapped owned marked; do seq 100000 > $f; done
		ln unlinked other; echo 1 > replaced; truncate -s 10M sparse; echo end >> sparse; mkfifo pipe; ln -s missing symlink; chmod 4750 linked`)
	file, err := os.OpenFile(filepath.Join(m.data, "mapped"), os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	mapped, err := unix.Mmap(int(file.Fd()), 0, 4096, unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer unix.Munmap(mapped)
	mapped[0] = 1
	created := time.Now()
	hosttest.Eventually(t, "the times of the files are trusted", func() error {
		return map[bool]error{false: errors.New("not yet")}[time.Since(created) > 1100*time.Millisecond]
	})
	must(t, m.pass(t.Context(), "first", false))

	mapped[1] = 2
	shell(t, m.data, `edit() { touch -r $1 times; printf XX | dd of=$1 bs=1 seek=70000 conv=notrunc status=none; touch -r times $1; }
		edit same; edit large; echo 2 > new; touch -r replaced new; mv new replaced; mv swapped temporary; mv times swapped; mv temporary times
		mv folder renamed; rm removed kind other; mkdir kind; ln linked kind/link; truncate -s 5 shrunk; echo more >> grown
		fallocate --punch-hole --length=300K punched; dd if=/dev/zero of=zeroed bs=100K count=1 conv=notrunc status=none; ln -sfn /etc symlink; chmod 700 pipe
		[ $(id -u) != 0 ] || chown -h 1234:5678 owned symlink`)
	if err := unix.Setxattr(filepath.Join(m.data, "marked"), "user.mark", []byte{0, 255}, 0); err != unix.ENOTSUP {
		must(t, err)
	}
	m.finish()
	if sent := m.receiver.Bytes.Load(); sent > 2<<20 {
		t.Errorf("the last pass has %d bytes, so it repeats unchanged blocks", sent)
	}
	if info, err := os.Stat(filepath.Join(m.to.directory, "b", volume.Data, "sparse")); err != nil || info.Sys().(*syscall.Stat_t).Blocks > 1024 {
		t.Errorf("the holes were filled: %v", err)
	}
}

func TestPassAfterRestartHasAllFiles(t *testing.T) {
	for name, restart := range map[string]func(*move){
		"source": func(m *move) { m.sender = &volume.Sender{Volumes: m.from.Mounts} },
		"target": func(m *move) { m.receiver = &volume.Receiver{Volumes: m.to.Mounts} },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMove(t, "seq 1000 > first; seq 100000 > second")
			must(t, m.pass(t.Context(), "first", false))
			restart(m)
			shell(t, m.data, "rm first; truncate -s 0 second; truncate -s 1M second")
			m.finish()
		})
	}
}

// After each failure, the target has no files, and the next pass is complete.
func TestFailedLastPassLeavesNoFiles(t *testing.T) {
	m := newMove(t, "seq 1000 > rows")
	fails := func(ctx context.Context, want string) {
		t.Helper()
		err := m.pass(ctx, "last", true)
		if left, _ := filepath.Glob(filepath.Join(m.to.directory, "b", "*")); !strings.Contains(cmp.Or(err, io.EOF).Error(), want) || len(left) > 1 {
			t.Errorf("got %v and the files %v, want %q", err, left, want)
		}
	}
	fails(t.Context(), "allows further writes")
	m.close()
	brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	fails(brief, "deadline exceeded") // A container still uses the source.
	m.from.running.Clear()
	intact := m.damage
	for want, damage := range map[string]func([]byte) []byte{
		"closed the connection": func(pass []byte) []byte { return pass[:len(pass)-1] },
		"invalid data":          func(pass []byte) []byte { return bytes.Replace(pass, []byte("999"), []byte("998"), 1) },
	} {
		m.damage = damage
		fails(t.Context(), want)
	}
	m.damage = intact
	m.finish()
}
