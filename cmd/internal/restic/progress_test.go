package restic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Each kind of job ends with the cause if the target closes its connections or stays silent. That is neither damage nor a full target.
func TestUnreachableTarget(t *testing.T) {
	withEachVersion(t, func(t *testing.T, f *fixture) {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		f.must(err)
		defer silent.Close()
		closing := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
		defer closing.Close()
		impatient := *f.limits
		impatient.contact = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
		defer cancel()
		done, started := make(chan struct{}), 0
		for _, target := range []struct {
			address, want string
			limits        *limits
		}{
			{closing.URL, "EOF", f.limits},
			{"http://" + silent.Addr().String(), "the target doesn't respond", &impatient},
		} {
			r := Repository{Target: &snapshots.Target{Repository: "rest:" + target.address, Password: "secret"}, program: f.program, limits: target.limits}
			for _, job := range []func() error{
				func() error { _, _, err := r.List(ctx); return err },
				func() error { return r.SaveState(ctx, &snapshots.Snapshot{}, []byte("state")) },
				func() error { return r.Restore(ctx, &snapshots.Snapshot{Id: "1a2b3c4d"}, f.folder) },
				func() error { return r.Check(ctx, 1, 1) },
			} {
				started++
				go func() {
					err := job()
					if text := fmt.Sprint(err); !strings.Contains(text, target.want) || strings.Contains(text, "message_type") || errors.Is(err, ErrDamaged) || LeftUnusedData(err) {
						t.Errorf("got %v, want %q", err, target.want)
					}
					done <- struct{}{}
				}()
			}
		}
		for range started {
			<-done
		}
	})
}

// A restic works for some time, and then behaves in one of these ways.
func TestStalls(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		worked time.Duration
		// Every interval, it transfers some bytes, and prints a warning if it retries.
		interval             time.Duration
		retries, unreachable bool
		call                 call
		want                 time.Duration
	}{
		"unreachable from the start":  {interval: time.Second, retries: true, unreachable: true, want: 7 * time.Second},
		"silent target":               {interval: never, unreachable: true, want: 7 * time.Second},
		"unreachable after much work": {worked: 10 * time.Minute, interval: time.Second, retries: true, unreachable: true, want: 90 * time.Second},
		"hung restic":                 {interval: never, want: 90 * time.Second},
		"rejected uploads":            {worked: 5 * time.Second, interval: time.Second, retries: true, want: 15 * time.Second},
		"list with an unreadable one": {interval: time.Second, retries: true, call: call{skipsUnreadable: true}, want: 90 * time.Second},
		"slow target":                 {interval: time.Minute, want: never},
		"silent contact":              {interval: never, call: call{isContact: true}, want: 15 * time.Second},
		"refused contact":             {interval: time.Second, retries: true, call: call{isContact: true}, want: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.worked+never)
				defer cancel()
				test.call.args = []string{"backup"}
				w := &watch{limits: defaultLimits, call: test.call}
				w.responds = func(ctx context.Context) bool { return !test.unreachable || !sleep.For(ctx, 4*time.Second) }
				changed := time.Now().Add(test.worked)
				done, last := work{}, changed
				err := w.run(ctx, func() (work, error) {
					if time.Now().Before(changed) {
						done.processor += sampleInterval
					} else if time.Since(last) >= test.interval {
						if done.bytes, last = done.bytes+1<<20, time.Now(); test.retries {
							fmt.Fprintln(&w.warnings, "Save(<data/1a2b>) returned error, retrying after 1s: refused")
						}
					}
					return done, nil
				})
				if got := time.Since(changed); (got - test.want).Abs() > time.Second {
					t.Errorf("it has ended after %v, want %v: %v", got, test.want, err)
				}
				if test.retries && !strings.HasSuffix(fmt.Sprint(err), "Save(<data/1a2b>): refused") {
					t.Errorf("the error lacks the cause: %v", err)
				}
			})
		})
	}
}
