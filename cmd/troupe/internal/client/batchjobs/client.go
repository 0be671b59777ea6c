// Package batchjobs is the client of the batch queue, for `troupe batch` and the commands of Slurm.
package batchjobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/batch"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
)

// Client sends requests to the queue through the leading master.
type Client struct{ Leader cli.Endpoint }

const (
	// absenceTimeout is how long a command waits for a queue that isn't registered. It may be starting.
	absenceTimeout = 5 * time.Second
	// outageTimeout is how long a command that waits for a job tolerates an absent queue or master.
	outageTimeout = 10 * time.Minute
	repeatPause   = 200 * time.Millisecond
)

// errAbsent means that the request has not reached the queue.
var errAbsent = errors.New("the batch queue isn't running; start it with `troupe host add --batch`, " +
	"or on a laptop with `troupe local --batch`")

// refusal is an error with the queue's own message.
type refusal struct {
	Message string
	cause   error
}

func (r refusal) Error() string { return cli.Printable(r.Message) }
func (r refusal) Unwrap() error { return r.cause }

// isOutage reports whether a request may succeed after a failover.
func isOutage(err error) bool {
	return errors.Is(err, errAbsent) || rest.StatusOf(err) >= http.StatusBadGateway || cli.StatusOf(cli.ForScripts(err)) == cli.StatusUnreachable
}

// call sends a request, and repeats it during a failover if that is safe.
func (c Client) call(ctx context.Context, method, below string, body []byte, repeatable bool, into proto.Message) error {
	for began, timeout := time.Now(), absenceTimeout; ; {
		err := c.callOnce(ctx, method, below, body, into)
		if !isOutage(err) || !repeatable && !errors.Is(err, errAbsent) {
			return err
		}
		if !errors.Is(err, errAbsent) || timeout == absenceTimeout && time.Since(began) > timeout && c.queueIsKnown(ctx) {
			timeout = cli.FailoverTime
		}
		if time.Since(began) > timeout || !sleep.For(ctx, repeatPause) {
			return err
		}
	}
}

// queueIsKnown reports whether the queue has registered before. If its host has failed with the leading master, a standby needs
// more than absenceTimeout to take over.
func (c Client) queueIsKnown(ctx context.Context) bool {
	answer, _ := c.Leader.MasterCall(ctx, masterv1.Call_GET_FRAMEWORKS) // After an error, it counts as unknown.
	return slices.ContainsFunc(answer.GetGetFrameworks().GetFrameworks(), func(f *masterv1.Response_GetFrameworks_Framework) bool {
		return f.GetFrameworkInfo().GetName() == pb.Service
	})
}

func (c Client) callOnce(ctx context.Context, method, below string, body []byte, into proto.Message) error {
	var answer json.RawMessage
	err := c.Leader.Exchange(ctx, method, "/services/"+pb.Service+"/v1/jobs"+below, bytes.NewReader(body), &answer)
	switch refused, own := rest.Refusal(err), (refusal{cause: err}); {
	case err == nil:
		return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, into)
	case refused == nil:
	case json.Unmarshal(refused.Body, &own) == nil && own.Message != "":
		return own
	case refused.StatusCode == http.StatusNotFound:
		return errAbsent
	}
	return err
}

// Submit adds a job once, even if the request must be repeated.
func (c Client) Submit(ctx context.Context, job *pb.Job) (*pb.Status, error) {
	for name, value := range job.Env {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return nil, fmt.Errorf("the variable %q is not text in UTF-8; unset or convert it", name)
		}
	}
	if strings.HasPrefix(job.Script, "\xff\xfe") || strings.HasPrefix(job.Script, "\xfe\xff") {
		return nil, errors.New("the script begins with the byte order mark (BOM) of UTF-16; save it as UTF-8 without one")
	}
	number := 0
	for line := range strings.Lines(job.Script) {
		if number++; !utf8.ValidString(line) {
			return nil, fmt.Errorf("line %d of the script is not text in UTF-8; convert the file, for example with iconv", number)
		}
	}
	body, err := protojson.Marshal(job)
	if err != nil { // Its text names internal fields.
		return nil, errors.New("the command, the paths and the other options of a job must be text in UTF-8")
	}
	// The jobs of Slurm's commands need numbers for their items.
	status, query := &pb.Status{}, fmt.Sprintf("?key=%s&numbered=%t", rand.Text(), job.FirstOnly)
	if err = c.call(ctx, http.MethodPost, query, body, true, status); isOutage(err) && !errors.Is(err, errAbsent) {
		err = fmt.Errorf("%w; `troupe batch list` shows whether the job was stored", err)
	}
	return status, err
}

// Job returns a job.
func (c Client) Job(ctx context.Context, id uint32, withItems bool) (*pb.Status, error) {
	status := &pb.Status{}
	return status, c.call(ctx, http.MethodGet, fmt.Sprintf("/%d?items=%t", id, withItems), nil, true, status)
}

// Jobs returns the jobs that the user may view.
func (c Client) Jobs(ctx context.Context, onlyActive, withItems bool) ([]*pb.Status, error) {
	all, _, err := c.Find(ctx, fmt.Sprintf("active=%t&items=%t", onlyActive, withItems))
	return all, err
}

// Find reads all pages of a query.
func (c Client) Find(ctx context.Context, query string) (all []*pb.Status, omitted uint32, err error) {
	for after := uint32(0); ; after = all[len(all)-1].Id {
		page := &pb.JobsFound{}
		err := c.call(ctx, http.MethodGet, fmt.Sprintf("?%s&after=%d", query, after), nil, true, page)
		if all = append(all, page.Jobs...); err != nil || !page.More || len(page.Jobs) == 0 {
			return all, page.Omitted, err
		}
	}
}

// Change cancels, retries or requeues items.
func (c Client) Change(ctx context.Context, selection Selection, action pb.ChangeJob_Action) (*pb.Status, error) {
	status, below := &pb.Status{}, fmt.Sprintf("/%d/%s?items=%s", selection.ID, strings.ToLower(action.String()), url.QueryEscape(selection.Text))
	return status, c.call(ctx, http.MethodPost, below, nil, action == pb.ChangeJob_CANCEL, status)
}

// Wait returns a job with its items when it has ended.
func (c Client) Wait(ctx context.Context, id uint32) (*pb.Status, error) {
	var answered time.Time
	for began := time.Now(); ; {
		switch status, err := c.Job(ctx, id, false); {
		case err == nil && status.State.Ended():
			return c.Job(ctx, id, true)
		case err == nil:
			answered = time.Now()
		case !isOutage(err) || time.Since(answered) > outageTimeout:
			return nil, err
		}
		if !sleep.For(ctx, min(max(time.Since(began)/10, 20*time.Millisecond), 2*time.Second)) {
			return nil, fmt.Errorf("interrupted; job %d continues", id)
		}
	}
}

// Selection is a job, or some of its items. ID can also be the number of an item; the queue then returns the job with only that item.
type Selection struct {
	ID    uint32
	Text  string
	Items pb.Array
}

// ParseSelection parses 7, 7_3 or 7_[1-4,9].
func ParseSelection(word string) (Selection, error) {
	digits, indexes, hasItems := strings.Cut(word, "_")
	indexes = strings.Trim(indexes, "[]")
	id, err := strconv.ParseUint(digits, 10, 32)
	items, itemsErr := pb.ParseArray(indexes)
	if err != nil || itemsErr != nil || hasItems && indexes == "" {
		return Selection{}, cli.UsageError{Err: fmt.Errorf("invalid job ID %q: expected a job such as 7, or items such as 7_3 or 7_1-4", word)}
	}
	return Selection{uint32(id), indexes, items}, nil
}

// Contains reports whether an item of the job is selected.
func (s Selection) Contains(item *pb.Item) bool { return s.Text == "" || s.Items.Contains(item.Index) }

// Selects reports whether an item is selected, by its index or by its number. Unlike Contains, it also compares the job.
func (s Selection) Selects(status *pb.Status, item *pb.Item) bool {
	isNumberOfItem := s.Text == "" && status.FirstNumber != 0 && s.ID == status.Number(item)
	return s.ID == status.Id && s.Contains(item) || isNumberOfItem
}

// Matches reports whether a job has a selected item.
func (s Selection) Matches(status *pb.Status) bool {
	if s.ID != status.Id && (status.FirstNumber == 0 || s.ID < status.FirstNumber) {
		return false
	}
	for item := range status.AllItems() {
		if s.Selects(status, item) {
			return true
		}
	}
	return false
}

// ItemName returns the ID by which users select an item.
func ItemName(status *pb.Status, item *pb.Item) string {
	if status.Job.GetArray() == "" {
		return fmt.Sprint(status.Id)
	}
	return fmt.Sprintf("%d_%d", status.Id, item.Index)
}

// Hosts returns the hosts of an item's latest attempt, separated by commas.
func Hosts(item *pb.Item) string {
	var hosts []string
	for _, task := range item.Tasks {
		hosts = append(hosts, task.Host)
	}
	return strings.Join(slices.Compact(hosts), ",")
}

// Elapsed returns the duration of an item's latest attempt.
func Elapsed(item *pb.Item) time.Duration {
	if item.Started == 0 {
		return 0
	}
	return max(0, time.Duration(cmp.Or(item.Ended, float64(time.Now().Unix()))-item.Started)*time.Second)
}
