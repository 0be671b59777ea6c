package engine

import (
	"fmt"
	"net"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	maintenancev1 "github.com/troupe-project/troupe/messages/mesos/v1/maintenance"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
)

// Actions of operators. These are not faults, but masters and agents must handle them at any time, like faults. Actions
// that would prevent the cluster from working are reverted later.

// operate performs one action.
func (s *Storm) operate() {
	deeds := []func(){s.weigh, s.limit}
	if len(s.cluster.Agents) > 0 {
		deeds = append(deeds, s.reserve, s.reserve, s.drain, s.drain, s.deactivate, s.maintain)
	}
	deeds[s.dice.Intn(len(deeds))]()
}

func nothing() {}

func whatever(*local.CallAnswered) {}

// weigh changes the weight of a role permanently.
func (s *Storm) weigh() {
	weight := &mesos.WeightInfo{Role: &Roles[s.dice.Intn(len(Roles))], Weight: proto.Float64([]float64{0.5, 1, 3}[s.dice.Intn(3)])}
	s.cluster.operators.call(&masterv1.Call{
		Type: masterv1.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &masterv1.Call_UpdateWeights{WeightInfos: []*mesos.WeightInfo{weight}},
	}, whatever)
}

// limit sets a quota for a role, which can be more or less than the role uses, and removes it later.
func (s *Storm) limit() {
	role := []string{"analytics", "batch", "ops"}[s.dice.Intn(3)]
	cpus := float64(len(s.cluster.Agents) * CPUsOfAgent)
	config := &quotav1.QuotaConfig{Role: &role}
	if s.dice.Intn(2) == 0 {
		config.Guarantees = map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(cpus / 20)}}
	}
	if s.dice.Intn(3) > 0 {
		config.Limits = map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(cpus / float64(2+s.dice.Intn(15)))}}
	}
	quota := func(config *quotav1.QuotaConfig) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &masterv1.Call_UpdateQuota{
			QuotaConfigs: []*quotav1.QuotaConfig{config}, Force: proto.Bool(true),
		}}
	}
	s.cluster.operators.call(quota(config), whatever)
	s.During(10*time.Second, 10*time.Minute, func() { s.cluster.operators.insist(quota(&quotav1.QuotaConfig{Role: &role}), nothing) })
}

// maxKeptVolumes is the average number of volumes per agent that remain until the end. Their reservations leave enough
// resources for the frameworks.
const maxKeptVolumes = 4

// reserve reserves resources of an agent, and mostly creates a volume. Some volumes remain until the end, as if their
// data were needed.
func (s *Storm) reserve() {
	o, host := s.cluster.operators, s.AnyAgent()
	id := host.agentID()
	if id == nil {
		return
	}
	role := append([]string{"ops"}, Roles...)[s.dice.Intn(1+len(Roles))]
	reserved := func(name string, amount float64) *mesos.Resource {
		return &mesos.Resource{
			Name: &name, Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &amount},
			Reservations: []*mesos.Resource_ReservationInfo{{
				Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: &role, Principal: proto.String(principal),
			}},
		}
	}
	disk := reserved("disk", 64)
	all := []*mesos.Resource{reserved("cpus", 0.5), reserved("mem", 64), disk}
	volume := proto.CloneOf(disk)
	volume.Disk = &mesos.Resource_DiskInfo{
		Persistence: &mesos.Resource_DiskInfo_Persistence{Id: proto.String(fmt.Sprintf("volume-%d", o.calls)), Principal: proto.String(principal)},
		Volume:      &mesos.Volume{ContainerPath: proto.String("data"), Mode: mesos.Volume_RW.Enum()},
	}
	volumes := []*mesos.Resource{volume}
	unreserve := func() {
		o.insist(&masterv1.Call{
			Type:               masterv1.Call_UNRESERVE_RESOURCES.Enum(),
			UnreserveResources: &masterv1.Call_UnreserveResources{AgentId: host.agentID(), Resources: all},
		}, nothing)
	}
	withVolume, keeps := s.dice.Intn(3) > 0, s.dice.Intn(2) == 0
	if keeps = keeps && s.keptVolumes < maxKeptVolumes*len(s.cluster.Agents); withVolume && keeps {
		s.keptVolumes++
	}
	o.call(&masterv1.Call{
		Type: masterv1.Call_RESERVE_RESOURCES.Enum(), ReserveResources: &masterv1.Call_ReserveResources{AgentId: id, Resources: all},
	}, func(answer *local.CallAnswered) {
		if answered(answer) && withVolume {
			o.call(&masterv1.Call{
				Type: masterv1.Call_CREATE_VOLUMES.Enum(), CreateVolumes: &masterv1.Call_CreateVolumes{AgentId: id, Volumes: volumes},
			}, whatever)
		}
	})
	// If the agent was marked as gone in the meantime, it has a new ID and still has its reservations.
	s.During(10*time.Second, 10*time.Minute, func() {
		switch {
		case !withVolume:
			unreserve()
		case !keeps:
			o.insist(&masterv1.Call{
				Type: masterv1.Call_DESTROY_VOLUMES.Enum(), DestroyVolumes: &masterv1.Call_DestroyVolumes{AgentId: host.agentID(), Volumes: volumes},
			}, unreserve)
		}
	})
}

// agentID returns the ID of a random agent; nil if it has none yet.
func (s *Storm) agentID() *mesos.AgentID { return s.AnyAgent().agentID() }

// agentID returns the current ID of the host's agent; nil if it has none yet.
func (h *AgentHost) agentID() *mesos.AgentID {
	if id := h.Machine.AgentID(); id != "" {
		return &mesos.AgentID{Value: &id}
	}
	return nil
}

// drain drains an agent, with or without a maximum grace period, and reactivates it later. If it was marked as gone, it
// registers as a new agent.
func (s *Storm) drain() {
	id := s.agentID()
	if id == nil {
		return
	}
	call := &masterv1.Call_DrainAgent{AgentId: id}
	if s.dice.Intn(2) == 0 {
		call.MaxGracePeriod = durationpb.New(s.Between(time.Second, time.Minute))
	}
	if s.dice.Intn(3) == 0 {
		call.MarkGone = proto.Bool(true)
	}
	s.cluster.operators.call(&masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: call}, whatever)
	s.During(30*time.Second, 10*time.Minute, func() { s.reactivate(id) })
}

func (s *Storm) deactivate() {
	id := s.agentID()
	if id == nil {
		return
	}
	s.cluster.operators.call(&masterv1.Call{
		Type: masterv1.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &masterv1.Call_DeactivateAgent{AgentId: id},
	}, whatever)
	s.During(10*time.Second, 5*time.Minute, func() { s.reactivate(id) })
}

func (s *Storm) reactivate(id *mesos.AgentID) {
	s.cluster.operators.insist(&masterv1.Call{
		Type: masterv1.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &masterv1.Call_ReactivateAgent{AgentId: id},
	}, nothing)
}

// maintain schedules maintenance for some machines, mostly takes them down, and brings them up again. There is only one
// schedule, so only one operator at a time changes it.
func (s *Storm) maintain() {
	if s.maintained {
		return
	}
	s.maintained = true
	o := s.cluster.operators
	var machines []*mesos.MachineID
	var hosts []*AgentHost
	for range 1 + s.dice.Intn(2) {
		h := s.AnyAgent()
		ip, _, _ := net.SplitHostPort(h.Address())
		id := &mesos.MachineID{Hostname: &h.Hostname, Ip: &ip}
		if len(machines) == 0 || !proto.Equal(machines[0], id) {
			machines, hosts = append(machines, id), append(hosts, h)
		}
	}
	say := func(down bool) {
		for _, h := range hosts {
			h.SaidDown = down
		}
	}
	schedule := func(windows ...*maintenancev1.Window) *masterv1.Call {
		return &masterv1.Call{
			Type:                      masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
			UpdateMaintenanceSchedule: &masterv1.Call_UpdateMaintenanceSchedule{Schedule: &maintenancev1.Schedule{Windows: windows}},
		}
	}
	begins := s.cluster.World.Now().Add(s.Between(time.Second, time.Hour)).UnixNano()
	goesDown, ended := s.dice.Intn(3) > 0, false
	o.call(schedule(&maintenancev1.Window{
		MachineIds: machines, Unavailability: &mesos.Unavailability{Start: &mesos.TimeInfo{Nanoseconds: &begins}},
	}), func(answer *local.CallAnswered) {
		if answered(answer) && goesDown && !ended {
			say(true)
			o.call(&masterv1.Call{
				Type: masterv1.Call_START_MAINTENANCE.Enum(), StartMaintenance: &masterv1.Call_StartMaintenance{Machines: machines},
			}, whatever)
		}
	})
	s.During(30*time.Second, 10*time.Minute, func() {
		ended = true
		// The effect of unanswered calls is unknown. The master rejects a call that is unnecessary for one of its
		// machines, so there is one call per machine.
		for i := range machines {
			o.insistFor(6, &masterv1.Call{
				Type: masterv1.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &masterv1.Call_StopMaintenance{Machines: machines[i : i+1]},
			}, nothing)
		}
		o.insist(schedule(), func() {
			say(false)
			s.maintained = false
		})
	})
}
