package master

import (
	"io"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/trace"
	"github.com/troupe-project/troupe/messages/local"
)

// State with functions, channels or pointers into other values couldn't be recorded.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(New(&local.MasterConfig{})); err != nil {
		t.Error(err)
	}
}

// Creating an image at the start of a recording blocks the master for this time.
func BenchmarkImage(b *testing.B) {
	const agents, tasksOfAgent = 10_000, 20
	m, s, allocated := newCluster(b, agents)
	runTasks(b, m, s, allocated, tasksOfAgent)
	var (
		data []byte
		err  error
	)
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if data, err = image.Encode(m); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric(float64(len(data))/1e6, "MB")
	})
	b.Run("record", func(b *testing.B) { // with masked secrets
		b.ReportAllocs()
		for b.Loop() {
			recorder, err := trace.NewStream(io.Discard, trace.Options{Image: image.EncodeMasked})
			if err != nil {
				b.Fatal(err)
			}
			recorder.Tap(actors.Life{Actor: m}, true, nil).Received(actors.PID{}, 0, s.now, allocated)
			b.StopTimer() // The master doesn't wait for the compression.
			recorder.Close()
			b.StartTimer()
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := image.Decode(data, New(m.config)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
