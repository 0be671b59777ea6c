package master

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// Commands of scripts for the maintenance of hosts. Changes are stored immediately. The output has the stored changes in their order, and
// the response.
//
//	begin REBOOT agent1 … [target=…]
//	phase agent1 DOWN [boot=1] [ignore] [id=…]
//	cancel [id=…]
func (s *script) maintenanceCommand(d *datadriven.TestData) string {
	request := &local.ChangeHostMaintenance{Id: arg(d, "id", s.master.hostMaintenance.GetId()), IgnoreDisruptionLimit: d.HasArg("ignore")}
	switch d.Cmd {
	case "begin":
		wanted := &local.HostMaintenance{Action: local.HostMaintenance_Action(local.HostMaintenance_Action_value[d.CmdArgs[0].Key]), Target: arg(d, "target", "")}
		for _, a := range d.CmdArgs[1:] {
			if len(a.Vals) == 0 {
				wanted.Hosts = append(wanted.Hosts, &local.MaintainedHost{Name: a.Key, AgentId: s.agentID(a.Key).GetValue()})
			}
		}
		request.Change = &local.ChangeHostMaintenance_Begin{Begin: wanted}
	case "phase":
		request.Change = &local.ChangeHostMaintenance_Advance{Advance: &local.MaintainedHost{
			Name: d.CmdArgs[0].Key, Phase: local.MaintainedHost_Phase(local.MaintainedHost_Phase_value[d.CmdArgs[1].Key]), BootId: arg(d, "boot", "1"),
		}}
	case "cancel":
		request.Change = &local.ChangeHostMaintenance_Cancel{Cancel: true}
	}
	var out strings.Builder
	effects := s.receive("gateway", &local.HandleHostMaintenance{Request: request, Principal: "ann"})
	early := len(effects)
	for i, e := range append(effects, s.store("")...) {
		switch msg := e.Msg.(type) {
		case *local.ApplyRegistryOperation:
			if policy := msg.GetSetDrain(); policy != nil {
				fmt.Fprintln(&out, "store", codec.Describe(policy))
			} else if stored := msg.GetSetHostMaintenance(); stored != nil {
				fmt.Fprintln(&out, "store", describeHosts(stored.Maintenance))
			}
		case *local.HostMaintenanceDecided:
			if i < early {
				out.WriteString("before the store: ")
			}
			fmt.Fprintln(&out, strings.TrimSpace(fmt.Sprint(msg.Outcome, " ", msg.Reason)))
		}
	}
	return out.String()
}

func describeHosts(maintenance *local.HostMaintenance) string {
	if maintenance == nil {
		return "no maintenance"
	}
	var hosts []string
	for _, host := range maintenance.Hosts {
		text := fmt.Sprint(host.Name, " ", host.Phase)
		if host.BootId != "" {
			text += fmt.Sprintf(" (boot %s, was %v)", host.BootId, host.FormerState)
		}
		hosts = append(hosts, text)
	}
	return fmt.Sprint(maintenance.Action, ": ", strings.Join(hosts, ", "))
}
