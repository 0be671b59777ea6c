package live

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// TestMeasure checks that the runtime measures only the messages selected by a kind.
func TestMeasure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := NewNode(Config{Address: "127.0.0.1:0"})
		defer n.Stop(t.Context())
		took := make(chan time.Duration, 2)
		n.Register("slow", actors.Spec{
			New: func(actors.Message) actors.Actor { return sleeper{} },
			Measure: func(msg actors.Message) func(time.Duration) {
				if d, ok := msg.(*wrapperspb.Int64Value); ok && d.Value > 0 {
					return func(d time.Duration) { took <- d }
				}
				return nil
			},
		})
		pid, err := n.Spawn("slow", "slow", nil)
		if err != nil {
			t.Fatal(err)
		}
		n.Messenger().Send(pid, wrapperspb.Int64(0))
		n.Messenger().Send(pid, wrapperspb.Int64(int64(20*time.Millisecond)))
		if got := <-took; got != 20*time.Millisecond {
			t.Errorf("took %v", got)
		}
		if len(took) > 0 {
			t.Error("an unselected turn was measured, too")
		}
	})
}

type sleeper struct{}

func (sleeper) Receive(_ actors.Context, msg actors.Message) {
	if d, ok := msg.(*wrapperspb.Int64Value); ok {
		hosttest.Advance(time.Duration(d.Value))
	}
}
