package snapshotjobs

import (
	"sync"

	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/isolation/volume"
)

// parents contains the last saved copy of each volume since the agent's start, so that restic can skip its unchanged files.
type parents struct {
	mu     sync.Mutex
	copies map[string]savedCopy // by the name of the volume
}

type savedCopy struct {
	snapshot string
	versions volume.Versions
}

// of returns the parent for a new copy. It has no ID if restic must read all files.
func (p *parents) of(name string, versions volume.Versions) restic.Parent {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := p.copies[name]; versions.ShowChangesSince(last.versions) {
		return restic.Parent{ID: last.snapshot, OtherInodes: true}
	}
	return restic.Parent{}
}

func (p *parents) set(name string, saved savedCopy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.copies == nil {
		p.copies = map[string]savedCopy{}
	}
	p.copies[name] = saved
}
