package daemon

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/detector"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/version"
)

const (
	// versionsInterval is the pause between two requests for the versions in the cluster. Without changes, the master
	// delays its response.
	versionsInterval = 2 * time.Second
	// firstVersionsWait is how long after the start of a scheduler changes wait for the first answer.
	firstVersionsWait = 3 * time.Second
	// freshVersionsWait is how long a request waits for the current quotas, which are a part of the versions.
	freshVersionsWait = 500 * time.Millisecond
)

// followVersions sends the versions in the cluster to a scheduler whenever they change, until ctx ends. The last answer
// stays valid while no master responds. The returned handler delays changes until the scheduler has the first one.
func (s *service) followVersions(ctx context.Context, messenger actors.Messenger, scheduler actors.PID, api http.Handler) http.Handler {
	known := &local.ClusterVersions{}
	messenger.Send(scheduler, known)
	first, answered := context.WithTimeout(ctx, firstVersionsWait)
	config := *s.options.HTTP
	config.Masters, _ = election.Listed(s.options.Leader)
	masters := client.NewInstances(config, s.options.Info.GetName(), nil)
	context.AfterFunc(ctx, masters.Close)
	var mu sync.Mutex // for known
	fetch := func(digest string) (next string, isComplete bool) {
		versions, next, err := masters.Versions(digest)
		if _, isTooOld := errors.AsType[*version.TooOldError](err); isTooOld {
			s.fail(err)
		}
		if err != nil || len(versions.GetServers()) == 0 {
			return "", false
		}
		mu.Lock()
		defer mu.Unlock()
		if !proto.Equal(versions, known) {
			known = versions
			messenger.Send(scheduler, known)
		}
		answered()
		return next, true
	}
	go func() {
		defer answered()
		defer detector.Watch(s.options.Leader, zerolog.Nop(), func(_ context.Context, now election.Status, _ bool) {
			if now.Leader != nil {
				masters.Follow(client.MasterAddress(now.Leader))
			}
		})()
		for began, digest := time.Now(), ""; ; {
			next, isComplete := fetch(digest)
			pause := actors.StartPause(time.Since(began), versionsInterval)
			if digest = ""; isComplete && pause == versionsInterval { // The master wouldn't notice changes any sooner.
				digest = next
			}
			if !sleep.For(ctx, pause) {
				return
			}
		}
	}()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			<-first.Done()
		}
		if s.needsQuotas != nil && s.needsQuotas(r) {
			fresh, fetched := context.WithTimeout(r.Context(), freshVersionsWait)
			go func() {
				defer fetched()
				fetch("")
			}()
			<-fresh.Done()
		}
		api.ServeHTTP(w, r)
	})
}
