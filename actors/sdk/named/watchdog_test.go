package named

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

func TestWatchdogFindsOnlyAStuckTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var watch watchdog
		kinds := watch.wrap(map[string]Kind{"sleeper": InMemory(func(_ *Context, _ *durationpb.Duration, msg actors.Message) {
			hosttest.Advance(msg.(*durationpb.Duration).AsDuration())
		})})
		found := make(chan *Context, 1)
		go func() { found <- watch.awaitStuck(nil) }()
		sleep := func(name string, d time.Duration) {
			request, _ := NewRequest(Address{"sleeper", name}, durationpb.New(d), time.Now())
			if _, _, err := kinds["sleeper"].Apply(nil, request); err != nil {
				t.Error(err)
			}
		}
		for range 3 {
			sleep("slow", LeaseTime-time.Second)
		}
		hosttest.Advance(time.Minute)
		sleep("stuck", LeaseTime+2*time.Second)
		if turn := <-found; turn.Self().Name != "stuck" {
			t.Error("found", turn.Self())
		}
	})
}
