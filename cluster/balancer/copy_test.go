package balancer

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

func TestLargeRoutesAreSavedLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, routes, certificates := &Feed{Dir: t.TempDir()}, make(chan struct{}, 1), make(chan struct{}, 1)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go f.keepCopy(ctx, routes, certificates)
		scale := func(instances int) {
			domain := &pb.Domain{Name: shop, Backends: slices.Repeat([]string{"127.0.0.1:1"}, instances)}
			f.current.Store(&snapshot{routes: map[string]*pb.Route{"/shop": {AppId: "/shop", Domains: []*pb.Domain{domain}}}})
			notify(routes)
		}
		expect := func(event string, after time.Duration, want int) {
			t.Helper()
			hosttest.Advance(after)
			synctest.Wait()
			if got := f.load().countInstances(); got != want {
				t.Errorf("%s: the copy has %d instances, want %d", event, got, want)
			}
		}
		scale(200)
		expect("the first change", 0, 200)
		scale(201)
		expect("the next change", time.Second, 200)
		expect("the end of the pause", saveRetry, 201)
		scale(202)
		notify(certificates)
		expect("a new certificate", time.Second, 202)
		scale(203)
		stop()
		expect("the shutdown", 0, 203)
	})
}
