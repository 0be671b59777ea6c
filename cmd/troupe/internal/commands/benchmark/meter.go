package benchmark

import (
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/offers"
	"github.com/troupe-project/troupe/messages/wire"
)

// meter observes the messages of a master, and counts offers and launches. The measurement begins with the first subscription. Until the
// trace.Listener is closed, only the listener's goroutine may use the meter.
type meter struct {
	actors.Silence
	duration time.Duration
	// subscribed is closed when began is set.
	subscribed chan struct{}
	began      time.Time
	// now is the time of the current turn.
	now time.Time

	offers, launches int64
	// outstanding contains the batches with unanswered offers, ordered by their numbers.
	outstanding []*sentBatch
	responses   histogram
	// reconnected is true if an agent has registered again during the measurement, which makes the result invalid.
	reconnected bool
}

type sentBatch struct {
	offers.Outstanding
	sent time.Time
}

func (b *sentBatch) end() uint64 { return b.First + uint64(len(b.Agents)) }

func newMeter(duration time.Duration) *meter {
	return &meter{duration: duration, subscribed: make(chan struct{}), responses: histogram{}}
}

// Record implements actors.Recorder.
func (m *meter) Record(actors.Life) actors.Tape { return m }

func (m *meter) isOver() bool { return !m.began.IsZero() && m.now.Sub(m.began) > m.duration }

// Received implements actors.Tape.
func (m *meter) Received(_ actors.PID, _ actors.Timer, now time.Time, msg actors.Message) {
	if m.now = now; m.isOver() {
		return
	}
	switch msg := msg.(type) {
	case *local.HandleSchedulerCall:
		m.called(msg.GetCall())
		m.declined(msg.GetDecline())
	case *schedulerv1.Call:
		m.called(msg)
	case *local.DeclineOffers:
		m.declined(msg)
	case *wire.ReregisterAgent:
		m.reconnected = m.reconnected || !m.began.IsZero()
	}
}

// Sent implements actors.Tape.
func (m *meter) Sent(_ actors.PID, msg actors.Message) {
	if m.isOver() {
		return
	}
	switch msg := msg.(type) {
	case *schedulerv1.Event:
		if msg.GetType() == schedulerv1.Event_SUBSCRIBED && m.began.IsZero() {
			m.began = m.now
			close(m.subscribed)
		}
		if _, number, ok := offers.SplitID(msg.GetRescind().GetOfferId().GetValue()); ok {
			m.remove(number, number+1, func(*sentBatch, int) {})
		}
	case *offers.Batch:
		m.offers += int64(len(msg.Agents))
		m.outstanding = append(m.outstanding, &sentBatch{offers.New(msg), m.now})
	case *wire.RunTask:
		m.launches++
	case *wire.RunTaskGroup:
		m.launches += int64(len(msg.GetTaskGroup().GetTasks()))
	}
}

func (m *meter) called(call *schedulerv1.Call) {
	for _, ids := range [][]*mesos.OfferID{call.GetAccept().GetOfferIds(), call.GetDecline().GetOfferIds()} {
		for _, id := range ids {
			if _, number, ok := offers.SplitID(id.GetValue()); ok {
				m.remove(number, number+1, m.answered)
			}
		}
	}
}

func (m *meter) declined(decline *local.DeclineOffers) {
	for i := range min(len(decline.GetFirsts()), len(decline.GetCounts())) {
		m.remove(decline.Firsts[i], decline.Firsts[i]+uint64(decline.Counts[i]), m.answered)
	}
}

func (m *meter) answered(batch *sentBatch, n int) { m.responses.add(m.now.Sub(batch.sent), int64(n)) }

// remove ends the outstanding offers whose numbers are in [first, end). It calls removed for each affected batch, with the number of
// offers.
func (m *meter) remove(first, end uint64, removed func(batch *sentBatch, n int)) {
	i := sort.Search(len(m.outstanding), func(i int) bool { return m.outstanding[i].end() > first })
	for first < end && i < len(m.outstanding) && m.outstanding[i].First < end {
		batch := m.outstanding[i]
		var places []uint32
		for number := max(first, batch.First); number < min(end, batch.end()); number++ {
			places = append(places, uint32(number-batch.First))
		}
		if n := batch.End(places); n > 0 {
			removed(batch, n)
		}
		if batch.Left() == 0 {
			m.outstanding = slices.Delete(m.outstanding, i, i+1)
		} else {
			i++
		}
	}
}

// result returns the measurement, which ends early if the framework has ended.
func (m *meter) result(agents int, ended time.Time) result {
	seconds := min(m.duration, ended.Sub(m.began)).Seconds()
	r := result{
		Agents: agents, Seconds: seconds, EndedEarly: seconds < m.duration.Seconds(),
		Offers: m.offers, OffersPerSecond: float64(m.offers) / seconds, Launches: m.launches, LaunchesPerSecond: float64(m.launches) / seconds,
	}
	for _, batch := range m.outstanding {
		r.Unanswered += int64(batch.Left())
	}
	if h := m.responses; len(h) > 0 {
		r.Response = &responseTimes{Median: h.percentile(50), P90: h.percentile(90), P99: h.percentile(99), Max: h.percentile(100)}
	}
	return r
}

// histogram counts durations by their logarithm, because there can be millions per second.
type histogram map[int]int64

// bucketRatio is the ratio between the durations of two buckets.
const bucketRatio = 1.01

func (h histogram) add(d time.Duration, n int64) {
	h[int(math.Round(math.Log(float64(max(d, 1)))/math.Log(bucketRatio)))] += n
}

func (h histogram) count() (total int64) {
	for _, n := range h {
		total += n
	}
	return total
}

// percentile returns the milliseconds that at least p percent of the durations don't exceed, rounded to microseconds.
func (h histogram) percentile(p float64) float64 {
	rank := int64(math.Ceil(p / 100 * float64(h.count())))
	for _, bucket := range slices.Sorted(maps.Keys(h)) {
		if rank -= h[bucket]; rank <= 0 {
			return math.Round(math.Pow(bucketRatio, float64(bucket))/1e3) / 1e3
		}
	}
	return 0
}
