package quorum

import (
	"fmt"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// A disk can hang without an error: writes and syncs don't return, for example after the path to a SAN was lost. The
// library continues without them, so a leader would keep its followers and apply nothing. Therefore a member whose disk
// hangs stops participating. It returns once the disk has responded and the log was read.

const (
	// checkInterval is the idle time after which the disk of the log is checked.
	checkInterval = 2 * time.Second
	// hangTimeout is longer than a busy disk needs for a sync.
	hangTimeout = 5 * time.Second
	// slowestDisk is the lowest rate, in bytes per second, at which a snapshot is expected to be written.
	slowestDisk = 10 << 20
)

// logRequests counts pending requests to the log. The log responds to all requests in order.
type logRequests struct {
	pending int
	// reading means that one of them reads the log.
	reading bool
	// beats counts the beats since the last response, or since the first request after it.
	beats int
}

func (r *logRequests) add() {
	if r.pending == 0 {
		r.beats = 0
	}
	r.pending++
}

func (r *logRequests) answered() { r.pending, r.beats = max(0, r.pending-1), 0 }

func (q *Quorum) writeLog(ctx actors.Context, write *local.WriteQuorumLog) {
	q.requests.add()
	ctx.Send(q.log, write)
}

// readLog reads the log unless a read is already pending.
func (q *Quorum) readLog(ctx actors.Context) {
	if q.requests.reading {
		return
	}
	q.requests.add()
	q.requests.reading = true
	ctx.Send(q.log, &local.ReadQuorumLog{})
}

// checkDisk checks the disk when it is idle, and steps out if it hangs.
func (q *Quorum) checkDisk(ctx actors.Context) {
	if q.problem != "" {
		return
	}
	q.requests.beats++
	if q.requests.pending == 0 {
		if time.Duration(q.requests.beats)*q.beat >= checkInterval {
			q.requests.add()
			ctx.Send(q.log, &local.CheckQuorumDisk{})
		}
		return
	}
	timeout := hangTimeout + time.Duration(q.state.size)*time.Second/slowestDisk
	if silence := time.Duration(q.requests.beats) * q.beat; silence >= timeout {
		q.stepOut(ctx, trouble.See(fmt.Sprintf("the disk of %s hangs: a write has not returned for %v", q.logDirectory, silence.Round(time.Second)),
			"findmnt", "--target", q.logDirectory))
	}
}

func (q *Quorum) diskChecked(ctx actors.Context, failure string) {
	if failure != "" && q.raft != nil {
		q.stepOut(ctx, failure)
	}
}

// reportProblem sends the other members the reason why this one doesn't participate. The next leader shows it to
// operators.
func (q *Quorum) reportProblem(ctx actors.Context) {
	for _, m := range q.with(voter, joining) {
		if m != q.self {
			ctx.Send(m.pid, q.addressed(&wire.ConsultMember{Kind: wire.ConsultMember_UNABLE.Enum(), Problem: new(q.problem)}, m.id))
		}
	}
}

// unable records that a member doesn't participate. If it was the leader, an election starts immediately.
func (q *Quorum) unable(ctx actors.Context, from *member, problem string) {
	from.quiet, from.problem = longAgo, problem
	if from == q.leader() {
		q.leaderLost(ctx, afterDeath)
	}
	q.tell(ctx)
}
