package batch

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/journal"
	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
)

// The store has a header, and for each job its submission, its progress and some items. Sorted by key, they are in this order.
// After a restore from a backup, pb.RestoredKey follows.
const (
	storeFormat = 1
	headerKey   = "batch/header"
	jobPrefix   = "batch/job/"
)

func jobKey(id uint32) string         { return fmt.Sprintf("%s%010d", jobPrefix, id) }
func progressKey(id uint32) string    { return jobKey(id) + "/progress" }
func itemKey(id, index uint32) string { return fmt.Sprintf("%s/%07d", progressKey(id), index) }

// submissionKey identifies a request to submit a job.
func submissionKey(principal, key string) string { return principal + "\n" + key }

// Restored implements framework.Storing.
func (q *queue) Restored(s *framework.Session, entries []*local.Entry) (err error) {
	var last *job
	for _, entry := range entries {
		if last, err = q.restore(s, last, entry); err != nil {
			return err
		}
	}
	jobs := slices.Collect(q.jobs.Values())
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Compare(a.progress.Ended, b.progress.Ended) })
	for _, j := range jobs {
		if q.updateLine(s, j); j.state().Ended() {
			q.ended.Set(j.id(), j)
		}
	}
	q.restoreReferences(s)
	q.restored = true
	return nil
}

// restore reads an entry that follows those of the job j, and returns the job to which it belongs.
func (q *queue) restore(s *framework.Session, j *job, entry *local.Entry) (*job, error) {
	switch key := entry.Key; {
	case key == headerKey:
		header := &pb.Header{}
		err := journal.Read(entry, header)
		if q.lastID, q.usedNumbers = header.LastId, header.UsedNumbers; err == nil && header.Format != storeFormat {
			err = fmt.Errorf("the jobs have the format %d, and this version reads only %d; upgrade this host", header.Format, storeFormat)
		}
		return nil, err
	case key == pb.RestoredKey:
		last := &pb.Submission{}
		err := journal.Read(entry, last)
		if err == nil {
			q.skipIDs(s, last)
			q.pause(s)
		}
		return nil, err
	case j != nil && key == progressKey(j.id()):
		err := journal.Read(entry, j.progress)
		j.untouched -= min(j.progress.Next, j.untouched)
		return j, err
	case j != nil && strings.HasPrefix(key, progressKey(j.id())):
		item := &pb.Item{}
		if err := journal.Read(entry, item); err != nil || pb.State_name[int32(item.State)] == "" {
			return nil, cmp.Or(err, fmt.Errorf("the entry %s has an unknown state", key))
		}
		if q.addItem(j, item); item.State == pb.State_RUNNING {
			q.watch(s, attempt{j, item.Index})
		}
		return j, nil
	}
	submission := &pb.Submission{}
	if journal.Read(entry, submission) != nil || submission.Job == nil || entry.Key != jobKey(submission.Id) {
		return nil, fmt.Errorf("the entry %q is not a batch job", entry.Key)
	}
	j, err := newJob(submission)
	q.add(j)
	return j, err
}

// A restore skips minSkippedIDs, and skippedIDsPerSecond for the age of the backup, up to maxSkippedAge.
const (
	minSkippedIDs       = 10_000
	skippedIDsPerSecond = 10
	maxSkippedAge       = 365 * 24 * time.Hour
)

// skipIDs passes the IDs that jobs may have received since a backup. Output files, sandboxes and the results of tools are named
// after these IDs, so a new job would overwrite them, or take them for its own.
func (q *queue) skipIDs(s *framework.Session, last *pb.Submission) {
	age := min(max(since(s, last.Time), 0), maxSkippedAge)
	skipped := minSkippedIDs + skippedIDsPerSecond*uint32(age.Seconds())
	q.lastID, q.usedNumbers = max(q.lastID+skipped, last.Id), (q.usedNumbers+skipped+skippedNumbers)%numberCount
	q.keepHeader()
}

func (q *queue) keepHeader() {
	q.Keep(headerKey, &pb.Header{Format: storeFormat, LastId: q.lastID, UsedNumbers: q.usedNumbers})
}

// add adds a new or restored job.
func (q *queue) add(j *job) {
	q.jobs.Set(j.id(), j)
	q.account(j, j.size())
	if j.submission.Key != "" {
		q.byKey[submissionKey(j.submission.Principal, j.submission.Key)] = j
	}
	for _, d := range j.spec().After {
		if parent := q.jobs.Get(d.Job); parent != nil {
			parent.dependents = append(parent.dependents, j.id())
		}
	}
}

// remove deletes a job that has ended.
func (q *queue) remove(j *job) {
	q.jobs.Delete(j.id())
	q.ended.Delete(j.id())
	q.account(j, -j.size())
	delete(q.byKey, submissionKey(j.submission.Principal, j.submission.Key))
	q.Forget(jobKey(j.id()))
	q.Forget(progressKey(j.id()))
	for _, item := range j.sortedItems() {
		q.Forget(itemKey(j.id(), item.Index))
	}
}

// maxExpired is the number of jobs that one sweep removes.
const maxExpired = 1000

func (q *queue) expire(s *framework.Session) {
	for range maxExpired {
		_, j, found := q.ended.Oldest()
		if !found || since(s, j.progress.Ended) < q.config.Retention {
			return
		}
		q.remove(j)
	}
}

// Limits of the stored state, in bytes: of all jobs, and of those in a deployer's top-level group.
const (
	maxStored        = 128 << 20
	maxStoredByGroup = 16 << 20
)

// size and itemSize estimate the stored bytes.
func (j *job) size() int     { return 200 + j.bytes + len(j.items)*j.itemSize() }
func (j *job) itemSize() int { return 200 + 100*int(j.spec().Tasks) }

func (q *queue) account(j *job, size int) {
	for group := path.Join("/", j.spec().Group); ; group = path.Dir(group) {
		if q.stored[group] += size; q.stored[group] == 0 {
			delete(q.stored, group)
		}
		if group == "/" {
			return
		}
	}
}

// makeSpace removes the oldest ended jobs until the stored size of j can grow within the caller's limits. It removes only jobs
// that the caller could change, and none unless that is enough.
func (q *queue) makeSpace(who rights.Set, j *job, growth int) *pb.Refused {
	for _, share := range slices.Backward(who.Shares(rights.Deployer, j.spec().Group)) {
		if refused := q.makeSpaceIn(share.Group, share.Limit(maxStoredByGroup>>20)<<20, who, j, growth); refused != nil {
			return refused
		}
	}
	return q.makeSpaceIn("/", maxStored, who, j, growth)
}

func (q *queue) makeSpaceIn(group string, limit int, who rights.Set, j *job, growth int) *pb.Refused {
	excess := q.stored[group] + growth - limit
	var expendable []*job
	for old := range q.ended.Values() {
		if excess <= 0 {
			break
		}
		isNeeded := old == j || slices.ContainsFunc(j.spec().After, func(d *pb.Dependency) bool { return d.Job == old.id() })
		if in := old.spec().Group; !isNeeded && (rights.Share{Group: group}).Contains(in) && who.Level(in) >= rights.Deployer {
			expendable, excess = append(expendable, old), excess-old.size()
		}
	}
	if excess > 0 {
		return refuse(statusConflict, "the jobs in %s would exceed the limit of %d MB; wait for the end of some, or submit an array", group, limit>>20)
	}
	for _, old := range expendable {
		q.remove(old)
	}
	return nil
}

// maxFailed is the number of failed items at which the rest of an array is canceled.
const maxFailed = 10_000

// limitItems cancels the rest of an array whose stored items have become too many. Jobs that were admitted can together use twice
// the limit for submissions.
func (q *queue) limitItems(j *job) {
	switch {
	case j.untouched == 0:
	case j.counts[pb.State_FAILED] >= maxFailed:
		q.cancelRest(j, fmt.Sprintf("%d items have failed", maxFailed))
	case j.submission.Confined && q.stored[topLevel(j.spec().Group)] > 2*maxStoredByGroup:
		q.cancelRest(j, "the failed items of its group take too much space")
	}
}
