// Package snapshotjobs runs the jobs of the snapshotter on an agent.
//
// The leading master sends only the ID of a job, which needs no authentication. The agent claims the job from its leader with the
// token of its registration, and keeps renewing its lease. It stops the job when the lease ends.
package snapshotjobs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/volume"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Worker runs jobs until Stop. All fields are required.
type Worker struct {
	Masters rest.Client
	// Identity returns the agent's ID and token.
	Identity func() (id, token string)
	Volumes  *volume.Mounts
	// Cache is the directory for restic's cache.
	Cache string
	// Images sends the requests for pushed images to the masters.
	Images http.RoundTripper
	// ImageCopy is the directory for the copy of these images. It must be outside Cache, which restic never saves.
	ImageCopy string

	parents     parents
	savingState sync.Mutex

	mu      sync.Mutex
	stopped bool
	cancels map[string]context.CancelCauseFunc // by job
	running sync.WaitGroup
}

// MaxOrder limits the size of a job in bytes. It can contain the state of the masters.
const MaxOrder = 2<<30 - 1

const reportTimeout = 10 * time.Second

var errStopped = errors.New("the agent is stopping")

func (w *Worker) report(ctx context.Context, report *snapshots.JobReport) (response []byte, err error) {
	report.AgentId, report.Token = w.Identity()
	body, err := proto.Marshal(report)
	if err == nil {
		_, err = w.Masters.Call(ctx, http.MethodPost, snapshots.JobsPath, body, &response)
	}
	return response, err
}

// Start claims a job, and runs it in the background.
func (w *Worker) Start(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, snapshots.AgentLease/2)
	defer cancel()
	order, began := &snapshots.Order{}, time.Now()
	response, err := w.report(ctx, &snapshots.JobReport{Id: id, Claim: true})
	if refused := rest.Refusal(err); refused != nil {
		return errors.New(refused.Text())
	}
	if err == nil {
		err = proto.Unmarshal(response, order)
	}
	if err != nil {
		return fmt.Errorf("get the job from the leading master: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return errStopped
	}
	if w.cancels == nil {
		w.cancels = map[string]context.CancelCauseFunc{}
	}
	job, stop := context.WithCancelCause(context.Background())
	w.cancels[id] = stop
	w.running.Go(func() {
		w.run(job, stop, order, began)
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.cancels, id)
	})
	return nil
}

// Stop ends all jobs.
func (w *Worker) Stop() error {
	w.mu.Lock()
	w.stopped = true
	for _, cancel := range w.cancels {
		cancel(errStopped)
	}
	w.mu.Unlock()
	w.running.Wait()
	return nil
}

// confirm sends a report until the master accepts it. It fails if the master has ended the job, or when the context ends.
func (w *Worker) confirm(ctx context.Context, report *snapshots.JobReport) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, reportTimeout)
		_, err := w.report(attempt, report)
		cancel()
		switch {
		case err == nil:
			return nil
		case rest.StatusOf(err) == http.StatusGone:
			return errors.New("the leading master has ended the job")
		case !sleep.For(ctx, snapshots.RenewalInterval):
			return context.Cause(ctx)
		}
	}
}

func (w *Worker) run(ctx context.Context, stop context.CancelCauseFunc, order *snapshots.Order, began time.Time) {
	id := order.GetJob().GetId()
	expiry := time.AfterFunc(snapshots.AgentLease-time.Since(began), func() { stop(errors.New("the agent has lost contact with the leading master")) })
	defer expiry.Stop()
	renew := func() error { return w.confirm(ctx, &snapshots.JobReport{Id: id}) }
	w.running.Go(func() {
		for sleep.For(ctx, snapshots.RenewalInterval) {
			if err := renew(); err != nil {
				stop(err)
			}
			expiry.Reset(snapshots.AgentLease)
		}
	})
	result := w.execute(ctx, order, began, renew)
	stop(nil)
	result.Error = strings.ToValidUTF8(result.Error, "?")
	// Without this report, the master waits for the end of the lease, and finds the snapshots with its next list.
	last, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	_ = w.confirm(last, &snapshots.JobReport{Id: id, Finished: result})
}
