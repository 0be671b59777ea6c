package access_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// TestRateLimits limits one framework to ten calls per second with a queue of three, and all frameworks without their
// own limit to one call per second in total. It uses the virtual clock of synctest.
func TestRateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits, err := access.NewRateLimits(&mesos.RateLimits{
			Limits: []*mesos.RateLimit{
				{Principal: proto.String("busy"), Qps: proto.Float64(10), Capacity: proto.Uint64(3)}, {Principal: proto.String("free")},
			},
			AggregateDefaultQps: proto.Float64(1),
		})
		if err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		var order []int
		var last time.Duration
		for i := range 6 {
			err := limits.Do("busy", func() { order, last = append(order, i), time.Since(begin) })
			if full := i > 3; full != errors.Is(err, access.ErrTooManyCalls) {
				t.Errorf("call %d: %v", i, err)
			}
		}
		for range 1000 {
			if err := limits.Wait(t.Context(), "free"); err != nil || time.Since(begin) != 0 {
				t.Fatalf("a framework without a limit waits %v: %v", time.Since(begin), err)
			}
		}
		for _, name := range []string{"", "eve", "bob"} {
			if err := limits.Wait(t.Context(), name); err != nil {
				t.Error(err)
			}
		}
		if took := time.Since(begin); took != 2*time.Second {
			t.Errorf("three frameworks that share one call per second took %v", took)
		}
		synctest.Wait() // for the goroutine of the last call
		if !slices.Equal(order, []int{0, 1, 2, 3}) || last != 300*time.Millisecond {
			t.Errorf("calls %v were forwarded, the last one after %v", order, last)
		}
		limits.Each(func(name string, received, processed int) {
			if name == "busy" && (received != 6 || processed != 4) {
				t.Errorf("%s: %d received, %d processed", name, received, processed)
			}
		})
		gone, leave := context.WithCancel(t.Context())
		leave()
		if err := limits.Wait(gone, "eve"); !errors.Is(err, context.Canceled) {
			t.Errorf("calls of a disconnected framework still wait: %v", err)
		}
		hosttest.Advance(time.Minute) // No more calls may follow
	})
}

// Calls whose senders have given up, for example after a timeout, don't delay later ones. Otherwise, a framework that
// repeats its calls could never make progress again.
func TestAbandonedCallsLeaveQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits, err := access.NewRateLimits(&mesos.RateLimits{AggregateDefaultQps: proto.Float64(1), AggregateDefaultCapacity: proto.Uint64(100)})
		if err != nil {
			t.Fatal(err)
		}
		impatient, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		for range 101 {
			go limits.Wait(impatient, "a")
		}
		<-impatient.Done()
		synctest.Wait()
		begin := time.Now()
		for range 2 {
			if err := limits.Wait(t.Context(), "a"); err != nil {
				t.Error(err)
			}
		}
		if took := time.Since(begin); took > 2*time.Second {
			t.Errorf("two calls waited %v", took)
		}
	})
}

func TestInvalidRateLimits(t *testing.T) {
	limit := func(name string, qps float64) *mesos.RateLimit { return &mesos.RateLimit{Principal: &name, Qps: &qps} }
	for want, limits := range map[string]*mesos.RateLimits{
		`limits[1]: expected a principal without another limit, not "a"`: {Limits: []*mesos.RateLimit{limit("a", 1), limit("a", 2)}},
		`limits[0] of "a": invalid qps 0: expected more than 0`:          {Limits: []*mesos.RateLimit{limit("a", 0)}},
		`aggregate_default: capacity requires qps`:                       {AggregateDefaultCapacity: proto.Uint64(5)},
	} {
		if _, err := access.NewRateLimits(limits); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
