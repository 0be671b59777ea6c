package container

import (
	"runtime"
	"sync"
	"time"
)

// launchSlots limits how many launches proceed at once. Without it, hundreds of launches would finish each step together,
// and the first command would start only after the last container was prepared. Each start would also copy the mounts of
// all prepared containers, and find fewer shims to reuse.
var launchSlots = make(chan struct{}, 4*runtime.NumCPU())

// maxSlotTime frees the slot of a launch that waits for something else, such as an image. Even if all launches wait, they
// begin about as fast as the processors could complete them.
const maxSlotTime = 150 * time.Millisecond

// awaitSlot waits until the launch may begin, or the container is destroyed. Nested containers don't wait, because checks
// have a timeout. Neither do containers with URIs, whose launch mostly waits for downloads.
func (ct *container) awaitSlot() (release func()) {
	if ct.id.GetParent() != nil || len(ct.order.GetCommand().GetUris()) > 0 {
		return func() {}
	}
	select {
	case launchSlots <- struct{}{}:
	case <-ct.ctx.Done():
		return func() {}
	}
	free := sync.OnceFunc(func() { <-launchSlots })
	timer := time.AfterFunc(maxSlotTime, free)
	return func() {
		timer.Stop()
		free()
	}
}
