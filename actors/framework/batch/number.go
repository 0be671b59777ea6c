package batch

import (
	"fmt"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/rights"
)

// Programs for Slurm expect each item of an array to have its own number, like a job. An array gets a range of numbers when it is
// submitted, so the queue needn't store a number for each item. The numbers are far above the IDs of jobs. They wrap around when they
// are used up.

const (
	// lowestNumber has no zeros, because scripts compute ports from the last digits of a number, and shells reject 0008 as an invalid
	// octal number.
	lowestNumber = 1_111_111_111
	// numberCount keeps the numbers within the int type of C and R.
	numberCount = math.MaxInt32 - lowestNumber
	// A restore skips as many numbers as job IDs, and skippedNumbers more, because items may have received them since the backup.
	skippedNumbers = 10_000_000
)

// assignNumbers gives the items of a new array their numbers.
func (q *queue) assignNumbers(j *job) {
	if q.usedNumbers+j.array.Len() > numberCount {
		q.usedNumbers = 0
	}
	j.submission.FirstNumber = lowestNumber + q.usedNumbers
	q.usedNumbers += j.array.Len()
}

// indexOf returns the index of the item with a number.
func (j *job) indexOf(number uint32) (index uint32, found bool) {
	if first := j.submission.FirstNumber; first != 0 && number != j.id() && number >= first && number-first < j.array.Len() {
		return j.array.At(number - first), true
	}
	return 0, false
}

// findNumbered returns the latest job that the caller may view, and that has an item with a number; nil if none has.
func (q *queue) findNumbered(who rights.Set, number uint32) (latest *job) {
	if number < lowestNumber {
		return nil
	}
	for j := range q.jobs.Values() {
		if _, found := j.indexOf(number); found && who.Level(j.spec().Group) >= rights.Viewer {
			latest = j
		}
	}
	return latest
}

// item returns the item with an index of the array, even if it isn't stored.
func (j *job) item(index uint32) *pb.Item {
	switch {
	case j.items[index] != nil:
		return j.items[index]
	case !j.isAhead(index):
		return &pb.Item{Index: index, State: pb.State_SUCCEEDED, Outcome: pb.Outcome_SUCCESS, Attempts: 1}
	case j.progress.Canceled != "":
		return &pb.Item{Index: index, State: pb.State_CANCELED}
	}
	return &pb.Item{Index: index}
}

// narrow changes the status of a job to that of an array with only one of its items.
func (j *job) narrow(status *pb.Status, index uint32) {
	item := j.item(index)
	var counts [len(j.counts)]uint32
	counts[item.State] = 1
	status.Waiting, status.Running = counts[pb.State_WAITING], counts[pb.State_RUNNING]
	status.Succeeded, status.Failed, status.Canceled = counts[pb.State_SUCCEEDED], counts[pb.State_FAILED], counts[pb.State_CANCELED]
	status.State, status.Items, status.FirstNumber = item.State, []*pb.Item{proto.CloneOf(item)}, j.array.Number(status.FirstNumber, index)
	list, _, _ := strings.Cut(status.Job.Array, "%")
	status.Job.Array = fmt.Sprint(index) + status.Job.Array[len(list):]
	if item.State != pb.State_WAITING {
		status.Reason = ""
	}
}

func (j *job) placeholders(item *pb.Item, rank int) map[byte]string {
	return pb.WithNumber(pb.Placeholders(j.id(), j.spec(), item, rank), j.array.Number(j.submission.FirstNumber, item.Index))
}
