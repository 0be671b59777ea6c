package workload

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// replacementLooks is the number of checks within which a service must have all its instances running again.
const replacementLooks = 4

// service is a scheduler that keeps instances running.
type service struct {
	ledger *Ledger
	dice   *actors.Dice
	name   string
	wanted int
	// churn is the number of instances in a thousand that are killed at each check, to be replaced.
	churn     int
	resources string
	checked   bool

	instances []*instance // active instances in launch order
	started   int
	// looksLeft counts down from replacementLooks after all instances last ran at the same time.
	looksLeft int
}

type instance struct {
	task  string
	agent *mesos.AgentID
	// surplus: the instance must be killed, and replaced if necessary.
	surplus bool
}

func newService(ledger *Ledger, dice *actors.Dice, name string, wanted int) *service {
	return &service{ledger: ledger, dice: dice, name: name, wanted: wanted, churn: dice.Intn(20),
		resources: drawResources(dice), checked: dice.Intn(2) == 0}
}

// subscribed implements behavior.
func (v *service) subscribed(s *framework.Session) {
	for _, i := range v.instances {
		s.Adopt(i.task, i.agent)
	}
	demand(s, v.lacking() > 0)
}

// removed implements behavior.
func (v *service) removed() { v.instances, v.looksLeft = nil, 0 }

// lacking returns the number of instances that must be launched.
func (v *service) lacking() int {
	lacking := v.wanted
	for _, i := range v.instances {
		if !i.surplus {
			lacking--
		}
	}
	return lacking
}

// Offers implements behavior. It launches one instance per offer to distribute them.
func (v *service) Offers(s *framework.Session, offers []*mesos.Offer) {
	need := framework.MustParse(v.resources)
	var unwanted []*mesos.Offer
	for _, offer := range offers {
		if v.lacking() <= 0 || !resources.New(offer.GetResources()...).Unallocate().Contains(need) {
			unwanted = append(unwanted, offer)
			continue
		}
		v.launch(s, offer)
	}
	s.Decline(unwanted...)
	if v.lacking() <= 0 {
		s.Suppress()
	}
}

func (v *service) launch(s *framework.Session, offer *mesos.Offer) {
	id := fmt.Sprintf("%s-%d", v.name, v.started)
	v.started++
	info := framework.Command(id, v.drawLife(), v.resources)
	if v.checked {
		info.HealthCheck = &mesos.HealthCheck{
			Type: mesos.HealthCheck_TCP.Enum(), Tcp: &mesos.HealthCheck_TCPCheckInfo{Port: proto.Uint32(80)},
			DelaySeconds: proto.Float64(5), IntervalSeconds: proto.Float64(60), TimeoutSeconds: proto.Float64(20),
			GracePeriodSeconds: proto.Float64(10), ConsecutiveFailures: proto.Uint32(3),
		}
	}
	v.instances = append(v.instances, &instance{task: id, agent: offer.GetAgentId()})
	v.ledger.launching(s, id, offer)
	s.Launch(offer, info)
}

// drawLife returns a command, which usually never ends.
func (v *service) drawLife() string {
	switch v.dice.Intn(10) {
	case 0:
		return fmt.Sprintf("sleep %d; exit 1", 60+v.dice.Intn(3600))
	case 1:
		return "trap '' TERM; sleep infinity"
	case 2:
		return "trap 'sleep 2; exit 0' TERM; sleep infinity"
	default:
		return "sleep infinity"
	}
}

// Update implements behavior. Ended instances are replaced at the next check, so that a failing command isn't
// restarted continuously.
func (v *service) Update(s *framework.Session, status *mesos.TaskStatus) {
	n := slices.IndexFunc(v.instances, func(i *instance) bool { return i.task == status.GetTaskId().GetValue() })
	if !v.ledger.seen(s, status) || n < 0 {
		return
	}
	switch i, state := v.instances[n], status.GetState(); {
	case state.IsTerminal():
		v.instances = slices.Delete(v.instances, n, n+1)
	case state == mesos.TaskState_TASK_UNKNOWN:
		i.surplus = true
	case i.surplus && state == mesos.TaskState_TASK_RUNNING:
		v.kill(s, i)
	}
	v.renew()
}

// renew restarts the countdown if all instances are running.
func (v *service) renew() {
	if v.running() >= v.wanted {
		v.looksLeft = replacementLooks
	}
}

func (v *service) kill(s *framework.Session, i *instance) {
	i.surplus = true
	v.ledger.kill(s, i.task)
}

// look implements behavior.
func (v *service) look(s *framework.Session) {
	v.looksLeft = max(v.looksLeft-1, 0)
	v.renew()
	for _, i := range v.instances {
		v.lookAfter(s, i)
	}
	if v.lacking() > 0 {
		s.Revive()
	}
}

func (v *service) lookAfter(s *framework.Session, i *instance) {
	entry := v.ledger.Entry(i.task)
	now := v.ledger.now(s)
	switch entry.State() {
	case mesos.TaskState_TASK_UNREACHABLE, mesos.TaskState_TASK_UNKNOWN:
		i.surplus = i.surplus || now.Sub(entry.inStateSince()) > absencePatience
	case mesos.TaskState_TASK_STAGING:
		if i.surplus || now.Sub(entry.lastHeard()) > launchPatience {
			v.kill(s, i)
		}
	default:
		if i.surplus || v.dice.Intn(1000) < v.churn {
			v.kill(s, i)
		}
	}
}

// missing implements behavior.
func (v *service) missing() []string {
	if running := v.running(); running < v.wanted && v.looksLeft == 0 {
		return []string{fmt.Sprintf("service %s has %d instances running of %d", v.name, running, v.wanted)}
	}
	return nil
}

// running returns the number of running instances known to the framework.
func (v *service) running() int {
	running := 0
	for _, i := range v.instances {
		if v.ledger.Entry(i.task).State() == mesos.TaskState_TASK_RUNNING {
			running++
		}
	}
	return running
}
