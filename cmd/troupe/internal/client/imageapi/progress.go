package imageapi

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/troupe-project/troupe/messages/units"
)

// progress counts the bytes of the uploads of a command.
type progress struct {
	// compressing is the number of layers whose size is not known yet.
	compressing atomic.Int32

	mu     sync.Mutex
	meters []*meter
}

// meter is a blob that counts what is read from it.
type meter struct {
	content        *io.SectionReader
	position, sent atomic.Int64
}

func (m *meter) ReadAt(p []byte, offset int64) (int, error) {
	n, err := m.content.ReadAt(p, offset)
	m.position.Store(offset + int64(n))
	m.sent.Add(int64(n))
	return n, err
}

func (p *progress) add(content *io.SectionReader) *meter {
	p.mu.Lock()
	defer p.mu.Unlock()
	added := &meter{content: content}
	p.meters = append(p.meters, added)
	return added
}

// sums returns the sums for all blobs. done includes what an earlier command has sent.
func (p *progress) sums() (sent, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.meters {
		sent, done, total = sent+m.sent.Load(), done+m.position.Load(), total+m.content.Size()
	}
	return sent, done, total
}

func (p *progress) String() string {
	_, done, total := p.sums()
	status := fmt.Sprintf("%s of %s sent", units.FormatSize(done), units.FormatSize(total))
	switch n := int(p.compressing.Load()); {
	case n > 0:
		return status + ", " + Count(n, "more layer") + " to compress"
	case total == 0:
		return "reading"
	}
	return status
}

// Count formats a number with its noun.
func Count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
