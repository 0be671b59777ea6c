package batch

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

// HTTP statuses of refusals.
const (
	statusForbidden   = 403
	statusNotFound    = 404
	statusConflict    = 409
	statusInvalid     = 422
	statusUnavailable = 503
)

func refuse(status int32, format string, args ...any) *pb.Refused {
	return &pb.Refused{Status: status, Message: fmt.Sprintf(format, args...)}
}

// request returns the response to a client. The framework sends it when the changes of the turn are durable.
func (q *queue) request(s *framework.Session, msg actors.Message) actors.Message {
	if !q.restored {
		return refuse(statusUnavailable, "the batch queue is still loading its jobs; try again in a moment")
	}
	var (
		who       = rights.Set(rights.CallerOf(msg).GetRights())
		j         *job
		refused   *pb.Refused
		withItems bool
		id        uint32
	)
	switch msg := msg.(type) {
	case *pb.FindMetrics: // The gateway requires a level in /.
		return q.metrics()
	case *pb.FindJobs:
		return q.findJobs(s, who, msg)
	case *pb.FindJob:
		j, refused = q.lookUp(who, rights.Viewer, msg.Id)
		withItems, id = msg.WithItems, msg.Id
	case *pb.Submit:
		j, refused = q.submit(s, who, msg)
		withItems = true // for the reasons; a new job lists no items
	case *pb.ChangeJob:
		id = msg.Id
		if j, refused = q.lookUp(who, rights.Deployer, id); refused == nil {
			refused = q.change(s, who, j, msg)
		}
	}
	if refused != nil {
		return refused
	}
	q.reviewJobs(s)
	index, isItem := j.indexOf(id)
	status := q.status(s, j, withItems && !isItem)
	if isItem {
		j.narrow(status, index)
	}
	return status
}

// lookUp finds a job by its ID, or by the number of an item. It treats one that the caller may not view like one that doesn't exist.
func (q *queue) lookUp(who rights.Set, level rights.Level, id uint32) (*job, *pb.Refused) {
	j := q.jobs.Get(id)
	if j == nil {
		j = q.findNumbered(who, id)
	}
	if j == nil || who.Level(j.spec().Group) < rights.Viewer {
		return nil, refuse(statusNotFound, "no batch job %d; `troupe batch list` shows the stored jobs", id)
	}
	if err := who.Require(level, j.spec().Group); err != nil {
		return nil, refuse(statusForbidden, "%v", err)
	}
	return j, nil
}

func (q *queue) submit(s *framework.Session, who rights.Set, msg *pb.Submit) (*job, *pb.Refused) {
	principal := msg.Caller.GetPrincipal()
	if earlier := q.byKey[submissionKey(principal, msg.Key)]; earlier != nil {
		return q.lookUp(who, rights.Deployer, earlier.id())
	}
	spec := withDefaults(msg.Job)
	if refused := chooseGroup(who, spec); refused != nil {
		return nil, refused
	}
	confined := who.Level("/") < rights.Admin
	if refused := chooseUser(who, spec, principal); refused != nil {
		return nil, refused
	}
	j, err := newJob(&pb.Submission{Id: q.lastID + 1, Job: spec, Principal: principal, Confined: confined, Time: now(s), Key: msg.Key})
	if err = cmp.Or(err, j.validate()); err != nil {
		return nil, refuse(statusInvalid, "%v", err)
	}
	if misfit := q.misfit(j, q.expectedAgents); misfit != "" {
		return nil, refuse(statusInvalid, "the job can never start: %s", misfit)
	}
	if r := q.roles.Get(j.role()); confined && r != nil && r.lines.Len() >= maxLines && !r.lines.Has(j.shape()) {
		return nil, refuse(statusConflict, "jobs of %d different sizes are waiting in the group, which is the limit; use one of these sizes", maxLines)
	}
	if refused := q.addDependencies(who, j); refused != nil {
		return nil, refused
	}
	if refused := q.requireMaster(j); refused != nil {
		return nil, refused
	}
	if refused := q.makeSpace(who, j, j.size()); refused != nil {
		return nil, refused
	}
	q.lastID++
	if msg.Numbered && spec.Array != "" {
		q.assignNumbers(j)
	}
	q.counters["jobs.submitted"]++
	q.add(j)
	q.keepHeader()
	q.Keep(jobKey(j.id()), j.submission)
	q.changed(j)
	return j, nil
}

// addDependencies lets a new job await others. It replaces the number of an item by its job and index.
func (q *queue) addDependencies(who rights.Set, j *job) *pb.Refused {
	for _, d := range j.spec().After {
		parent, refused := q.lookUp(who, rights.Viewer, d.Job)
		if refused != nil {
			return refused
		}
		if index, isItem := parent.indexOf(d.Job); isItem {
			d.Job, d.Index = parent.id(), &index
		}
		if d.Index != nil && !parent.array.Contains(*d.Index) {
			return refuse(statusNotFound, "job %d has no item %d", d.Job, *d.Index)
		}
		j.progress.Awaited = append(j.progress.Awaited, proto.CloneOf(d))
	}
	return nil
}

// chooseGroup completes the group of a new job, and checks the caller's level in it.
func chooseGroup(who rights.Set, spec *pb.Job) *pb.Refused {
	if groups := who.Groups(rights.Deployer); spec.Group == "" && len(groups) > 1 {
		return refuse(statusInvalid, "the job needs one of your groups: %s; set it with `troupe batch submit --group=GROUP`", strings.Join(groups, ", "))
	} else if spec.Group == "" && len(groups) == 1 {
		spec.Group = groups[0]
	}
	spec.Group = path.Join("/", spec.Group)
	if err := rights.CheckGrant(pb.Service, spec.Group); err != nil {
		return refuse(statusInvalid, "%v", err)
	}
	if err := who.Require(rights.Deployer, spec.Group); err != nil {
		return refuse(statusForbidden, "%v", err)
	}
	return nil
}

func (q *queue) change(s *framework.Session, who rights.Set, j *job, msg *pb.ChangeJob) *pb.Refused {
	if msg.Action != pb.ChangeJob_CANCEL && !j.submission.Confined && who.Level("/") < rights.Admin {
		return refuse(statusForbidden, "Not authorized: only an admin of / can start job %d again, because it is not confined", j.id())
	}
	if msg.Action != pb.ChangeJob_CANCEL && !j.mayRestart(who) {
		return refuse(statusForbidden, "Not authorized: only %s, with a grant for the user %s, and admins of / can start job %d again", j.submission.Principal, j.spec().User, j.id())
	}
	indexes := msg.Items
	if index, isItem := j.indexOf(msg.Id); isItem && indexes != "" {
		return refuse(statusNotFound, "%d is the item %d_%d, and has no items itself", msg.Id, j.id(), index)
	} else if isItem {
		indexes = fmt.Sprint(index)
	}
	items, untouched, refused := j.selectItems(indexes)
	if refused != nil {
		return refused
	}
	switch msg.Action {
	case pb.ChangeJob_CANCEL:
		if len(untouched) > 0 {
			if refused := q.makeSpace(who, j, len(untouched)*j.itemSize()); refused != nil {
				return refused
			}
		}
		for _, index := range untouched {
			items = append(items, q.addItem(j, &pb.Item{Index: index}))
		}
		q.cancel(s, j, items, indexes == "", "canceled by "+cmp.Or(msg.Caller.GetPrincipal(), "a client"))
		return nil
	case pb.ChangeJob_RETRY:
		if refused := q.requireMaster(j); refused != nil {
			return refused
		}
		return q.retry(j, items, indexes == "")
	case pb.ChangeJob_REQUEUE:
		return q.requeue(s, j, items)
	}
	return refuse(statusInvalid, "unknown action; expected CANCEL, RETRY or REQUEUE")
}

// selectItems returns the stored items with the given indexes, and those of the indexes that have never had an item. The empty text
// selects all stored items.
func (j *job) selectItems(indexes string) (items []*pb.Item, untouched []uint32, refused *pb.Refused) {
	if indexes == "" {
		return j.sortedItems(), nil, nil
	}
	selected, err := pb.ParseArray(indexes)
	if err != nil {
		return nil, nil, refuse(statusInvalid, "%v", err)
	}
	if selected.Len() > maxFailed {
		return nil, nil, refuse(statusInvalid, "expected at most %d items, or the whole job", maxFailed)
	}
	for position := range selected.Len() {
		switch index := selected.At(position); {
		case !j.array.Contains(index):
			return nil, nil, refuse(statusNotFound, "job %d has no item %d", j.id(), index)
		case j.items[index] != nil:
			items = append(items, j.items[index])
		case j.isAhead(index):
			untouched = append(untouched, index)
		}
	}
	return items, untouched, nil
}

func (q *queue) cancel(s *framework.Session, j *job, items []*pb.Item, whole bool, reason string) {
	if whole && !j.state().Ended() {
		q.cancelRest(j, reason)
	}
	for _, item := range items {
		switch {
		case item.State == pb.State_WAITING:
			q.setState(j, item, pb.State_CANCELED)
		case item.State == pb.State_RUNNING && (item.Outcome != pb.Outcome_SUCCESS || !whole): // A lost host can still undo that success.
			item.Outcome, item.Message = pb.Outcome_CANCELLATION, reason
			q.advance(s, attempt{j, item.Index})
		}
	}
}

func (q *queue) retry(j *job, items []*pb.Item, whole bool) *pb.Refused {
	for _, d := range j.progress.Awaited {
		if obstacle := q.obstacle(d); obstacle != "" {
			return refuse(statusConflict, "job %d can't run: %s", j.id(), obstacle)
		}
	}
	if slices.ContainsFunc(items, func(item *pb.Item) bool {
		return item.State == pb.State_RUNNING && item.Outcome == pb.Outcome_CANCELLATION
	}) {
		return refuse(statusConflict, "canceled items of job %d are still stopping; try again when they have ended", j.id())
	}
	items = slices.DeleteFunc(items, func(item *pb.Item) bool { return item.State != pb.State_FAILED && item.State != pb.State_CANCELED })
	switch hasRest := j.progress.Canceled != "" && j.untouched > 0; {
	case hasRest && !whole:
		return refuse(statusConflict, "job %d was canceled, and can only be retried as a whole", j.id())
	case !hasRest && len(items) == 0:
		return refuse(statusConflict, "nothing to retry: no selected item of job %d has failed or was canceled", j.id())
	}
	j.progress.Canceled, j.progress.Avoided = "", nil
	q.changed(j)
	for _, item := range items {
		item.Failures = 0
		q.setState(j, item, pb.State_WAITING)
	}
	return nil
}

func (q *queue) requeue(s *framework.Session, j *job, items []*pb.Item) *pb.Refused {
	refused := refuse(statusConflict, "nothing to requeue: no selected item of job %d is running", j.id())
	for _, item := range items {
		if item.State == pb.State_RUNNING && item.Outcome != pb.Outcome_SUCCESS && item.Outcome != pb.Outcome_CANCELLATION {
			item.Outcome, item.Message, refused = pb.Outcome_REQUEUE, "requeued by a client", nil
			q.advance(s, attempt{j, item.Index})
		}
	}
	return refused
}
