package trace

import (
	"io"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
)

// The image of a large leader exceeds the queue. It must neither fill the queue, nor count as the size of a usual entry.
func TestTurnsFollowLargeImage(t *testing.T) {
	const queueSize, turns = 1 << 20, 100
	var dropped int64
	encoded, resume := make(chan struct{}, 1), make(chan struct{})
	r, err := NewStream(io.Discard, Options{
		QueueSize: queueSize,
		Image: func(actors.Actor, func(actors.Message) actors.Message) ([]byte, error) {
			return make([]byte, 2*queueSize), nil
		},
		Count: func(name string, n int64) {
			if name == "recorder/turns_dropped" {
				dropped += n
			}
			signal(encoded)
			<-resume
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	takeTurn(r.Tap(life("first"), true, nil), wrapperspb.String("hello"), 1)
	<-encoded // The recorder has written an image, and now leaves everything in its queue.
	second := r.Tap(life("second"), true, nil)
	for range turns {
		takeTurn(second, wrapperspb.String("hello"), 1)
	}
	close(resume)
	if err := r.Close(); err != nil || dropped != 0 {
		t.Errorf("%d turns were dropped, error %v", dropped, err)
	}
}
