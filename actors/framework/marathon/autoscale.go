package marathon

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/internal/attribute"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// The autoscaler works in rounds. In each one, an adapter measures the load of an app, and the autoscaler derives a
// recommendation: the number of instances for that load. The app grows to a higher one at once, and shrinks to the highest
// one of the last five minutes. Whenever the load is uncertain, the recommendation is at least the present number.

// Meter is the name of the adapter that measures the load of apps on this node; see messages/marathon/scaling.proto.
const Meter = "load-meter"

const (
	roundInterval = 15 * time.Second
	// shrinkRounds is the number of rounds for which a recommendation holds.
	shrinkRounds = int(5 * time.Minute / roundInterval)
	// warmUpRounds is the number of rounds for which an instance must have been ready before its usage counts.
	warmUpRounds = int(time.Minute / roundInterval)
	// failedRoundsReported is the number of consecutive rounds without data from which this is a problem.
	failedRoundsReported = 4
	// tolerance is the fraction by which the load can differ from the target without an effect.
	tolerance = 0.1
	// roundingError is the relative error of measurements, which agents store with 32 bits.
	roundingError = 1e-6
)

// scaler is the state of an app with a target in autoscale, unless it sleeps. It is not stored: a new leader begins with the
// present number.
type scaler struct {
	timer           actors.Timer
	version         string           // of the definition in the last round
	ready           map[string]int   // by task ID: the number of rounds since the instance became ready
	recommendations []recommendation // of the latest rounds, oldest first

	pending uint64 // correlation of the unanswered measurement; 0 if there is none
	counted int32  // number of instances whose usage it reads
	warming bool   // There are instances that have not been ready for a minute.
	skipped string // why it doesn't read the URL

	load         string // describes the last measurement
	needed       int32  // number of instances for that load, regardless of the range
	failure      string // why it was incomplete
	failedRounds int
	since        time.Time // of the present problem: missing data, or a load beyond the maximum
}

// recommendation is the result of a round.
type recommendation struct {
	instances int32
	cause     string // completes the sentence "In the last five minutes, …"
}

func (m *Marathon) followAutoscale(s *framework.Session, a *app) {
	hasTarget := definition.HasTarget(a.definition().GetAutoscale()) && definition.HasTarget(a.current().GetAutoscale())
	switch used := hasTarget && !a.definition().IsAsleep(); {
	case used && a.scaler == nil:
		// The rounds of different apps are spread over the interval.
		hash := fnv.New32a()
		hash.Write([]byte(a.id()))
		delay := time.Duration(1+int64(hash.Sum32())%roundInterval.Milliseconds()) * time.Millisecond
		a.scaler = &scaler{timer: s.After(delay, &pb.MeasureDue{AppId: new(a.id())})}
		m.autoscaled.Set(a.id(), a)
	case !used && a.scaler != nil:
		s.Cancel(a.scaler.timer)
		a.scaler = nil
		m.autoscaled.Delete(a.id())
	}
}

// measureDue begins a round.
func (m *Marathon) measureDue(s *framework.Session, msg *pb.MeasureDue) {
	a := m.autoscaled.Get(msg.GetAppId())
	if a == nil {
		return
	}
	sc, policy := a.scaler, a.definition().GetAutoscale()
	if sc.pending != 0 {
		m.endRound(s, a, &pb.LoadMeasured{Failure: new("the measurement took too long")})
	}
	m.rounds++
	sc.timer, sc.pending, sc.skipped = s.After(roundInterval, msg), m.rounds, ""
	request := &pb.MeasureLoad{AppId: msg.AppId, Correlation: new(sc.pending), FrameworkId: new(s.FrameworkID().GetValue())}
	if warm := sc.warmInstances(a); definition.ReadsUsage(policy) {
		request.TaskIds = warm
	}
	sc.counted = int32(len(request.TaskIds))
	if policy.Url != nil {
		if address, err := m.loadAddress(a); err != nil {
			sc.skipped = err.Error()
		} else {
			request.Url, request.Address = policy.Url, values.TextOf(address)
		}
	}
	s.Send(actors.PID{Name: Meter, Address: s.Self().Address}, request)
}

// warmInstances counts a round for the ready instances, and returns the tasks whose usage counts. Instances often use
// more while they start, which must not start even more of them. One that has become unhealthy still counts, because it may
// be overloaded.
func (sc *scaler) warmInstances(a *app) (tasks []string) {
	before := sc.ready
	sc.ready, sc.warming = make(map[string]int, len(before)), false
	for _, i := range active(a.instances) {
		if i.ready() || i.runs() && !i.record.GetKilling() && i.hasFailedCheck() {
			sc.ready[i.taskID] = before[i.taskID] + 1
		}
		warm := sc.ready[i.taskID] > warmUpRounds
		if warm {
			tasks = append(tasks, i.taskID)
		}
		sc.warming = sc.warming || !(warm && i.ready()) && !i.record.GetKilling()
	}
	return tasks
}

func (m *Marathon) loadMeasured(s *framework.Session, msg *pb.LoadMeasured) {
	if a := m.autoscaled.Get(msg.GetAppId()); a != nil && a.scaler.pending == msg.GetCorrelation() {
		m.endRound(s, a, msg)
	}
}

// endRound adjusts the number of instances to a measurement.
func (m *Marathon) endRound(s *framework.Session, a *app, measured *pb.LoadMeasured) {
	sc, latest := a.scaler, a.definition()
	policy, present, troubled := latest.GetAutoscale(), latest.GetInstances(), a.autoscaleProblem()
	if sc.evaluate(policy, present, measured); latest.CanSleep() { // Only the balancers know whether it needs its last instance.
		sc.needed = max(sc.needed, 1)
	}
	if sc.failure != "" {
		m.count("autoscale.failures.counter")
	}
	if a.autoscaleProblem() != troubled {
		sc.since, m.troubles.repeated = s.Now(), true
	}
	next := recommendation{definition.WithinRange(policy, sc.needed), "the load was higher"}
	if cause := m.uncertainty(a); cause != "" && next.instances <= present {
		next = recommendation{present, cause}
	}
	sc.version, sc.recommendations = latest.GetVersion(), append(sc.recommendations[max(0, len(sc.recommendations)-shrinkRounds):], next)
	if instances := max(next.instances, min(present, sc.highestRecommendation().instances)); instances != present {
		s.Log().Info().Str("app", a.id()).Int32("from", present).Int32("to", instances).Str("load", sc.load).Msg("scaling automatically")
		m.resize(s, a, definition.WithinRange(policy, instances), sc.load)
	}
}

// evaluate calculates the number of instances for the measured load.
func (sc *scaler) evaluate(policy *pb.Autoscale, present int32, measured *pb.LoadMeasured) {
	sc.pending, sc.needed, sc.failure = 0, 0, cmp.Or(sc.skipped, measured.GetFailure())
	var load []string
	tasks := float64(measured.GetTasks())
	usage := func(name string, target *float64, total float64) {
		if target != nil && tasks > 0 {
			// The additional instances of an update use memory, too, but don't justify more instances.
			sc.needed = max(sc.needed, instancesFor(total*min(1, float64(present)/tasks)/(*target), present))
			load = append(load, fmt.Sprintf("%s usage is %.0f%% of the request (target %.0f%%)", name, 100*total/tasks, *target*100))
		}
	}
	usage("CPU", policy.Cpus, measured.GetCpus())
	usage("memory", policy.Mem, measured.GetMem())
	if missing := sc.counted - measured.GetTasks(); missing > 0 && sc.failure == "" {
		sc.failure = fmt.Sprintf("the agents report no usage for %d of %d instances", missing, sc.counted)
	}
	if policy.Url != nil && measured.Value != nil {
		sc.needed = max(sc.needed, instancesFor(measured.GetValue()/policy.GetPerInstance(), present))
		load = append(load, fmt.Sprintf("the URL reports %s (target %s per instance)",
			attribute.NumberText(measured.GetValue()), attribute.NumberText(policy.GetPerInstance())))
	}
	if sc.load, sc.failedRounds = strings.Join(load, ", "), sc.failedRounds+1; sc.failure == "" {
		sc.failedRounds = 0
	}
}

// instancesFor rounds up a load, which is given in instances at their target.
func instancesFor(load float64, present int32) int32 {
	if math.Abs(load-float64(present)) <= float64(present)*(tolerance+roundingError) {
		return present
	}
	return int32(min(math.Ceil(load*(1-roundingError)), math.MaxInt32))
}

// uncertainty returns why the last measurement must not make the app shrink, as a cause of a recommendation; empty if it may.
func (m *Marathon) uncertainty(a *app) string {
	sc, latest := a.scaler, a.definition()
	switch {
	case sc.version == "":
		return "autoscaling began, or Marathon had a failover"
	case sc.version != latest.GetVersion():
		return "the app was changed or scaled by hand"
	case m.locks[a.id()] != nil:
		return "a deployment was in progress"
	case sc.failure != "":
		return "data was missing"
	case definition.ReadsUsage(latest.GetAutoscale()) && (sc.warming || sc.counted == 0 && latest.GetInstances() > 0):
		return "instances had not been ready for a minute"
	}
	return ""
}

// highestRecommendation returns the latest of the highest recommendations.
func (sc *scaler) highestRecommendation() (highest recommendation) {
	for _, one := range sc.recommendations {
		if one.instances >= highest.instances {
			highest = one
		}
	}
	return highest
}

// exceedsMaximum reports whether the load of an app with a scaler needs more instances than it may have.
func (a *app) exceedsMaximum() bool { return a.scaler.needed > a.definition().GetAutoscale().GetMax() }

// Kinds of problems.
const autoscaleNoData, autoscaleAtMaximum = "autoscale_no_data", "autoscale_at_maximum"

// autoscaleProblem returns the kind of problem of an app with a scaler; empty if it has none.
func (a *app) autoscaleProblem() string {
	switch {
	case a.scaler.failedRounds >= failedRoundsReported:
		return autoscaleNoData
	case a.exceedsMaximum():
		return autoscaleAtMaximum
	}
	return ""
}

func (m *Marathon) autoscaleTroubles() (found []*trouble.Trouble) {
	for id, a := range m.autoscaled.All() {
		kind := a.autoscaleProblem()
		if kind == "" {
			continue
		}
		one := &trouble.Trouble{
			Kind: kind, Severity: trouble.Severity_WARNING, Since: inSeconds(a.scaler.since), Step: reason.Do(reason.Explain, id),
			Text: "app " + id + " can't be scaled automatically", Reason: kind, Affected: []string{"app " + id}, AffectedCount: 1,
		}
		if kind == autoscaleAtMaximum {
			one.Severity = trouble.Severity_NOTICE
			one.Text = fmt.Sprintf("the load of app %s needs more than its maximum of %d instances", id, a.definition().GetAutoscale().GetMax())
		} else {
			one.Quote(a.scaler.failure, "")
		}
		found = append(found, one)
	}
	return found
}

func (a *app) autoscaleNotes() []*pb.ScalingNote {
	sc, latest := a.scaler, a.definition()
	if sc == nil || latest.GetAutoscale() == nil {
		return nil
	}
	policy, present := latest.GetAutoscale(), latest.GetInstances()
	text := fmt.Sprintf("it scales automatically from %d to %d instances", definition.MinimumOf(policy), policy.GetMax())
	if sc.load != "" {
		text += "; " + sc.load
	}
	notes := []*pb.ScalingNote{scalingNote("autoscale", text, "")}
	switch {
	case sc.failure != "":
		notes = append(notes, scalingNote(autoscaleNoData, "it doesn't shrink while data is missing: "+sc.failure, "Check the source of the data that autoscale names."))
	case a.exceedsMaximum():
		notes = append(notes, scalingNote(autoscaleAtMaximum, "the load needs "+strconv.Itoa(int(sc.needed))+" instances", "Raise autoscale.max, or the resources of each instance."))
	case sc.load == "":
		notes = append(notes, scalingNote("autoscale_waits", "its load is not known yet; usage counts after an instance has been ready for a minute", ""))
	case definition.WithinRange(policy, sc.needed) < present:
		notes = append(notes, scalingNote("autoscale_holds",
			fmt.Sprintf("it doesn't shrink to %d yet: in the last five minutes, %s", definition.WithinRange(policy, sc.needed), sc.highestRecommendation().cause), ""))
	}
	return notes
}
