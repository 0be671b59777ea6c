package explain

import (
	"fmt"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Mesos agents and schedulers with libmesos find a new leader only through ZooKeeper. With a built-in quorum, they know one
// address and don't return after a failover.

func (s *snapshot) cutOffAgent(host string, since float64) *trouble.Trouble {
	return &trouble.Trouble{
		Kind: "agent_cut_off", Hosts: []string{host}, Since: since, Next: lastMessages(host, "mesos-slave"),
		Text: "agent " + host + " runs Mesos" + s.cutOff() + ", or replace it with a Troupe agent",
	}
}

func (s *snapshot) cutOffFramework(f *view.Framework) *trouble.Trouble {
	name := nameOfFramework(f)
	return &trouble.Trouble{
		Kind: "framework_cut_off", Since: s.self.ElectedTime, Step: reason.Do(reason.Explain, name),
		Text: "framework " + name + " uses libmesos" + s.cutOff(),
	}
}

func (s *snapshot) cutOff() string {
	return fmt.Sprintf(" and can't follow a failover of masters with --masters; restart it with the master %s:%d",
		s.self.Master.GetHostname(), s.self.Master.GetPort())
}
