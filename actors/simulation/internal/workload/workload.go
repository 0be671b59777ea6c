// Package workload contains frameworks for a simulated cluster. Their schedulers use the SDK, have a defined goal, and
// report in the end whether they reached it.
//
//	batch    runs a number of jobs, single tasks or groups, each of which must finish; failed and lost ones are launched again
//	service  runs a number of instances; some are deliberately killed and replaced
//	members  runs the members of a set, and updates them within its limit
//	greedy   accepts complete offers for a short time, up to a number
//	choosy   declines most offers, and suppresses and revives offers
//
// The state of a scheduler survives its node, as if it were in a reliable database. Any loss in a run was therefore
// caused by the cluster. Each scheduler keeps a Ledger of its launches and received updates for the checkers.
//
// Decisions are random. The same dice result in the same workload.
package workload

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/simulation"
)

// Kind is a workload's framework. Its config is a FrameworkConfig.
const Kind actors.Kind = "framework"

// Workload is a framework with a goal. It survives its node.
type Workload struct {
	// Name is the name of the framework, and the prefix of its task IDs.
	Name string
	// Info is used to subscribe. The ID comes from the framework's store.
	Info *mesos.FrameworkInfo
	// SuppressedRoles are the roles without offers at the beginning.
	SuppressedRoles []string
	Ledger          *Ledger

	behavior behavior
}

// behavior is the behavior of a workload. It is kept when the framework restarts.
type behavior interface {
	Offers(s *framework.Session, offers []*mesos.Offer)
	Update(s *framework.Session, status *mesos.TaskStatus)
	// subscribed is called at every subscription.
	subscribed(s *framework.Session)
	// look is called every lookInterval.
	look(s *framework.Session)
	// removed is called when the master has removed the framework and all its tasks.
	removed()
	// missing returns the unreached goals, one per line.
	missing() []string
}

// lookInterval is the interval between checks of a workload's tasks.
const lookInterval = 30 * time.Second

// GoBy sets the clock for measurements, such as World.Now, so that they don't depend on the node's clock.
func (w *Workload) GoBy(clock func() time.Time) { w.Ledger.clock = clock }

// Missing returns the unreached goals, one per line. A job must have finished once. For a service, all instances must
// have been running at the same time within the last two minutes.
func (w *Workload) Missing() []string { return w.behavior.missing() }

// Removed must be called when the master has removed the framework. Its next life subscribes as a new framework, so its
// store must be cleared.
func (w *Workload) Removed() {
	w.Ledger.Lives++
	w.behavior.removed()
}

// Kinds returns the framework's actors, for registration on its node.
func (w *Workload) Kinds() map[actors.Kind]actors.Spec {
	spec := framework.Spec(func() framework.Scheduler { return &scheduler{workload: w} })
	spec.OnPanic = actors.EndProcess
	return map[actors.Kind]actors.Spec{Kind: spec}
}

// Config returns the configuration with which to spawn the framework.
func (w *Workload) Config(store, report actors.PID) *local.FrameworkConfig {
	return &local.FrameworkConfig{
		Info: w.Info, SuppressedRoles: w.SuppressedRoles, StorePid: store.Text(), ReportPid: report.Text(),
	}
}

// scheduler is one life of the framework.
type scheduler struct {
	workload *Workload
	looking  bool
}

func (s *scheduler) Offers(session *framework.Session, offers []*mesos.Offer) {
	s.workload.behavior.Offers(session, offers)
}

func (s *scheduler) Update(session *framework.Session, status *mesos.TaskStatus) {
	s.workload.behavior.Update(session, status)
}

func (s *scheduler) Subscribed(session *framework.Session, _ *schedulerv1.Event_Subscribed) {
	if !s.looking {
		s.looking = true
		session.After(lookInterval, &simulation.WorkloadDue{})
	}
	s.workload.behavior.subscribed(session)
}

func (s *scheduler) Receive(session *framework.Session, msg actors.Message) {
	if _, ok := msg.(*simulation.WorkloadDue); ok {
		session.After(lookInterval, msg)
		s.workload.behavior.look(session)
	}
}

// Traits are the settings of a framework that are independent of its goal.
type Traits struct {
	Roles           []string
	FailoverTimeout time.Duration
	Checkpoint      bool
	PartitionAware  bool
	KillingState    bool
}

// DrawTraits returns random traits with some of the given roles.
func DrawTraits(dice *actors.Dice, roles []string) Traits {
	traits := Traits{
		FailoverTimeout: []time.Duration{0, time.Minute, time.Hour, 7 * 24 * time.Hour}[dice.Intn(4)],
		Checkpoint:      dice.Intn(4) > 0, PartitionAware: dice.Intn(2) == 0, KillingState: dice.Intn(2) == 0,
	}
	roles = append([]string{}, roles...)
	dice.Shuffle(len(roles), func(i, j int) { roles[i], roles[j] = roles[j], roles[i] })
	traits.Roles = roles[:min(len(roles), 1+dice.Intn(2))]
	return traits
}

func (t Traits) info(name string) *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{
		User: proto.String("root"), Name: &name, Roles: t.Roles,
		FailoverTimeout: proto.Float64(t.FailoverTimeout.Seconds()), Checkpoint: &t.Checkpoint,
	}
	add := func(has bool, capability mesos.FrameworkInfo_Capability_Type) {
		if has {
			info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: capability.Enum()})
		}
	}
	add(true, mesos.FrameworkInfo_Capability_MULTI_ROLE)
	add(true, mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT)
	add(t.PartitionAware, mesos.FrameworkInfo_Capability_PARTITION_AWARE)
	add(t.KillingState, mesos.FrameworkInfo_Capability_TASK_KILLING_STATE)
	return info
}

func newWorkload(name string, traits Traits) *Workload {
	return &Workload{Name: name, Info: traits.info(name), Ledger: newLedger()}
}

// NewBatch creates a workload that must complete a number of jobs, each with `size` tasks, which run as a group if
// there are several.
func NewBatch(dice *actors.Dice, name string, traits Traits, jobs, size int) *Workload {
	w := newWorkload(name, traits)
	w.behavior = newBatch(w.Ledger, drawJobs(dice, name, jobs, size), dice.Intn(3) == 0)
	return w
}

// NewService creates a workload that keeps a number of instances running, and sometimes kills some.
func NewService(dice *actors.Dice, name string, traits Traits, instances int) *Workload {
	w := newWorkload(name, traits)
	w.behavior = newService(w.Ledger, dice, name, instances)
	return w
}

// NewGreedy creates a workload that accepts complete offers, up to a maximum number, for tasks that end within a
// minute.
func NewGreedy(dice *actors.Dice, name string, traits Traits, offers int) *Workload {
	w := newWorkload(name, traits)
	w.behavior = &greedy{ledger: w.Ledger, dice: dice, name: name, most: offers}
	return w
}

// NewChoosy creates a workload that declines all offers, and suppresses and revives them.
func NewChoosy(dice *actors.Dice, name string, traits Traits) *Workload {
	w := newWorkload(name, traits)
	w.behavior = &choosy{dice: dice}
	return w
}

// Draw creates a random workload with at most `size` tasks at a time.
func Draw(dice *actors.Dice, name string, roles []string, size int) *Workload {
	traits := DrawTraits(dice, roles)
	switch dice.Intn(10) {
	case 0, 1, 2, 3:
		return NewBatch(dice, name+"-batch", traits, 1+dice.Intn(size), 1)
	case 4, 5:
		return NewBatch(dice, name+"-groups", traits, 1+dice.Intn(size), 2+dice.Intn(3))
	case 6, 7:
		return NewService(dice, name+"-service", traits, 1+dice.Intn(size))
	case 8:
		return NewGreedy(dice, name+"-greedy", traits, 1+dice.Intn(size))
	default:
		return NewChoosy(dice, name+"-choosy", traits)
	}
}

// String returns the name of the workload and the number of unreached goals.
func (w *Workload) String() string { return fmt.Sprintf("%s (%d missing)", w.Name, len(w.Missing())) }
