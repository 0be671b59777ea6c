package batchjobs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// ChangeEach changes the jobs or items with the IDs, and prints their states. It continues after an error.
func (c Client) ChangeEach(ctx context.Context, out io.Writer, ids []string, action pb.ChangeJob_Action) (all error) {
	if action == pb.ChangeJob_RETRY { // A job can only be retried after the earlier ones on which it depends.
		ids = slices.SortedStableFunc(slices.Values(ids), cli.Natural)
	}
	for _, id := range ids {
		selection, err := ParseSelection(id)
		if err == nil {
			var status *pb.Status
			if status, err = c.Change(ctx, selection, action); err == nil {
				_, err = fmt.Fprintf(out, "job %d: %s\n", status.Id, Summary(status))
			}
		}
		all = errors.Join(all, err)
	}
	return all
}

// FirstFailure returns the first failed item of a job; nil if there is none.
func FirstFailure(status *pb.Status) *pb.Item {
	return ordered.First(status.Items, func(item *pb.Item) bool { return item.State == pb.State_FAILED })
}

// Explain returns the answer of `troupe why` for a name such as batch-7; nil for other names and unknown jobs.
func Explain(ctx context.Context, leader cli.Endpoint, name string) *explain.Explanation {
	digits, isJob := strings.CutPrefix(name, "batch-")
	id, err := ParseID(digits)
	status := &pb.Status{}
	if !isJob || err != nil || (Client{leader}).callOnce(ctx, http.MethodGet, fmt.Sprintf("/%d?items=true", id), nil, status) != nil {
		return nil
	}
	e := &explain.Explanation{About: "job", ID: name, Name: status.Job.GetName(), Summary: Summary(status), Reasons: []*explain.Reason{}}
	e.Add(status.Reasons...)
	return e
}

// StateName formats the state of a job or an item.
func StateName(state pb.State) string { return strings.ToLower(state.String()) }

// Summary returns the numbers of a job's items, as in "2 running, 5 succeeded".
func Summary(status *pb.Status) string {
	var parts []string
	for state, count := range []uint32{status.Waiting, status.Running, status.Succeeded, status.Failed, status.Canceled} {
		if name := StateName(pb.State(state)); count > 0 {
			parts = append(parts, fmt.Sprint(count, " ", name))
		}
	}
	return strings.Join(parts, ", ")
}
