package tasklogs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// Host is an agent that can have output.
type Host struct {
	ID   string `json:"id"`
	Name string `json:"hostname"`
	// PID is empty if the agent is not registered.
	PID string `json:"pid"`
}

// Get requests a path of an agent. The error is ErrUnsupported if the agent doesn't know it.
type Get func(ctx context.Context, host *Host, path string) (io.ReadCloser, error)

// ErrUnsupported is the error of an agent of Apache Mesos.
var ErrUnsupported = errors.New("its agent can't search logs; upgrade it")

// Failure is the reason why output of a host is missing.
type Failure struct {
	Host string
	Err  error
}

func (f Failure) Error() string { return fmt.Sprintf("host %s: %v", f.Host, f.Err) }
func (f Failure) Unwrap() error { return f.Err }

// Found contains the tasks that a query selects.
type Found struct {
	// Tasks are sorted by their start. They include those outside of the query's period.
	Tasks []*Task
	// Failures grows during Search.
	Failures []error
	query    Query
	get      Get
}

// parallelHosts limits the requests for lists of tasks.
const parallelHosts = 64

// Find lists the tasks of a query on all hosts.
func Find(ctx context.Context, hosts []*Host, get Get, q Query) *Found {
	found := &Found{query: q, get: get}
	lists, errs := make([][]*Task, len(hosts)), make([]error, len(hosts))
	var all errgroup.Group
	all.SetLimit(parallelHosts)
	for i, host := range hosts {
		all.Go(func() error {
			errs[i] = found.ask(ctx, host, "&list=true", func(lines Lines) bool {
				lists[i] = append(lists[i], lines.Task)
				return true
			})
			return nil
		})
	}
	all.Wait()
	found.Tasks = slices.Concat(lists...)
	slices.SortStableFunc(found.Tasks, func(a, b *Task) int { return cmp.Compare(a.Started, b.Started) })
	found.Failures = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	return found
}

// Search iterates over the matching lines of the hosts that have Tasks, in the order of time. Lines of other tasks than
// those in Tasks are omitted, so callers can remove some.
func (f *Found) Search(ctx context.Context) iter.Seq[Lines] {
	type key struct {
		host      *Host
		directory string
	}
	var sources []source
	wanted, asked := map[key]bool{}, map[*Host]bool{}
	for _, task := range f.Tasks {
		host := task.Host
		if wanted[key{host, task.Directory}] = true; asked[host] || !f.query.Covers(*task) {
			continue
		}
		asked[host] = true
		received := make(chan Lines, 16)
		var err error
		ctx, cancel := context.WithCancel(ctx)
		go func() { // All hosts search at the same time.
			defer close(received)
			err = f.ask(ctx, host, "", func(lines Lines) bool {
				select {
				case received <- lines:
				case <-ctx.Done():
				}
				return ctx.Err() == nil
			})
		}()
		sources = append(sources, source{lines: func(yield func(Lines) bool) {
			defer cancel()
			for lines := range received {
				if wanted[key{host, lines.Task.Directory}] && !yield(lines) {
					return
				}
			}
			if err != nil {
				f.Failures = append(f.Failures, err)
			}
		}})
	}
	return func(yield func(Lines) bool) {
		for lines := range tail(f.query.Last, merge(sources)) {
			if t := lines.Task; lines.Problem != "" {
				f.Failures = append(f.Failures, Failure{t.Host.Name, fmt.Errorf("%s of task %s: %s", lines.Stream, t.ID, lines.Problem)})
			} else if !yield(lines) {
				return
			}
		}
	}
}

// silence is how long an agent may send nothing, not even a heartbeat.
const silence = 10 * time.Second

var errSilence = errors.New("no response for " + silence.String())

// ask passes the response of a host to yield. Its error is a Failure.
func (f *Found) ask(ctx context.Context, host *Host, more string, yield func(Lines) bool) error {
	if host.PID == "" {
		return Failure{host.Name, errors.New("its agent is not connected to the master")}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(silence, func() { cancel(errSilence) })
	defer timer.Stop()
	body, err := f.get(ctx, host, Path+"?"+f.query.values().Encode()+more)
	if err == nil {
		defer body.Close()
		err = read(watched{body, timer}, host, yield)
	}
	if err != nil {
		return Failure{host.Name, cmp.Or(context.Cause(ctx), err)}
	}
	return nil
}

// watched runs a timer while it waits for data. The time that the consumer needs, such as a pager, doesn't count.
type watched struct {
	io.Reader
	timer *time.Timer
}

func (w watched) Read(p []byte) (int, error) {
	w.timer.Reset(silence)
	defer w.timer.Stop()
	return w.Reader.Read(p)
}
