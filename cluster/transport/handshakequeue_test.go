package transport

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// OccupyHandshakes takes all turns for handshakes. release returns one of them.
func (t *Transport) OccupyHandshakes() (waiting func() int, release func()) {
	q := t.port.handshakes
	for range newHandshakeQueue().free {
		q.acquire(t.ctx)
	}
	return func() int {
		q.mu.Lock()
		defer q.mu.Unlock()
		return q.waiting.Len()
	}, q.release
}

func TestNewestHandshakeIsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &handshakeQueue{free: 2}
		var served []int
		for i := range 6 {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				if q.acquire(ctx) {
					served = append(served, i)
				}
			}()
			if i == 4 {
				cancel()
			}
			synctest.Wait()
		}
		for range 5 {
			q.release()
			synctest.Wait()
		}
		if want := []int{0, 1, 5, 3, 2}; !slices.Equal(served, want) || q.free != 2 {
			t.Errorf("served %v with %d free turns, want %v with 2", served, q.free, want)
		}
	})
}
