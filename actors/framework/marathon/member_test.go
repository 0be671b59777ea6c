package marathon_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// members is the master's part in scripts with members.
type members struct {
	hosts    []*wire.VolumeHost
	granted  []string // task IDs
	asked    string   // the tasks in the last request for stops
	silent   []string // agent IDs
	table    routing.Table
	troubles *wire.ReportTroubles
}

// runMembers runs the commands of scripts for members; false if this is another command:
//
//	hosts HOST[=ZONE]…    sets the agents in the master's reports, which have routers. Refusals are then printed in full.
//	room HOST…            sets the unused resources of these agents to the input
//	offers [HOST…]        offers these agents or all of them, first for volumes and then for tasks. It prints only launches.
//	grant N…              grants the stops of these tasks. Other stops wait for member 0.
//	member N              prints what makes the Nth task a member
//	members ID            prints the members in the tasks of an app
//	services              prints the published services
//	renumber ID N         changes the stored number of an app's service
//	silent [HOST…]        sets the agents that the master reports as silent
//	endpoints             prints the tasks to which the names of apps lead
//	problems [KIND]       prints the last reported problems of apps, or those of a kind
func (w *world) runMembers(d *datadriven.TestData) bool {
	switch d.Cmd {
	case "hosts":
		w.members.hosts = nil
		for _, arg := range d.CmdArgs {
			w.members.hosts = append(w.members.hosts, &wire.VolumeHost{AgentId: "S-" + arg.Key, Host: arg.Key, Domain: domain("r", strings.Join(arg.Vals, ""))})
		}
		w.reports++
		w.receive(client, &local.SyncVolumesDue{})
	case "room":
		w.members.hosts = slices.Clone(w.members.hosts) // Earlier reports have the list.
		for i, host := range w.members.hosts {
			if room, _ := resources.Parse(d.Input, "*"); d.HasArg(host.Host) {
				w.members.hosts[i] = &wire.VolumeHost{AgentId: host.AgentId, Host: host.Host, Domain: host.Domain, Room: room.Protos()}
			}
		}
	case "offers":
		w.offerHosts(d)
	case "services":
		for _, service := range w.members.table.Snapshot().Services {
			task := slices.IndexFunc(w.tasks, func(task *mesos.TaskInfo) bool { return task.TaskId.GetValue() == service.Instance })
			fmt.Fprintf(&w.out, "%d %s: names %v, host name %q, task %d\n", service.Number, service.Id, service.Names, service.Hostname, task+1)
		}
	case "renumber":
		record := w.storedApp(w.t, d.CmdArgs[0].Key)
		number, _ := strconv.Atoi(d.CmdArgs[1].Key)
		record.ServiceNumber = new(uint32(number))
		w.replaceApp(record)
	case "grant":
		for _, arg := range d.CmdArgs {
			if n, _ := strconv.Atoi(arg.Key); n <= len(w.tasks) {
				w.members.granted = append(w.members.granted, w.tasks[n-1].TaskId.GetValue())
			}
		}
		w.see(w.rt.Advance(time.Second))
	case "silent":
		w.members.silent = nil
		for _, arg := range d.CmdArgs {
			w.members.silent = append(w.members.silent, "S-"+arg.Key)
		}
		w.see(w.rt.Advance(time.Second))
	case "endpoints":
		for _, task := range w.tasks {
			if endpoint := w.members.table.Endpoints[task.TaskId.GetValue()]; endpoint != nil {
				fmt.Fprintln(&w.out, task.GetName(), "exclusive:", w.members.table.Services[endpoint.Service].Exclusive)
			}
		}
	case "problems":
		for _, one := range w.members.troubles.GetTroubles() {
			if noun, _ := one.Object(); noun == "app" && len(d.CmdArgs) == 0 || d.HasArg(one.Kind) {
				fmt.Fprintln(&w.out, one.Severity, one.Kind, one.Text)
			}
		}
	case "member":
		if n, _ := strconv.Atoi(d.CmdArgs[0].Key); n <= len(w.tasks) {
			w.showMember(w.tasks[n-1])
		}
	case "members":
		for _, effect := range w.rt.Receive(client, &pb.FindApps{Id: d.CmdArgs[0].Key}) {
			if found, ok := effect.Msg.(*pb.AppsFound); ok {
				app := found.Apps[0]
				fmt.Fprintf(&w.out, "%d members, %d instances, names %v\n", app.App.GetMembers(), app.App.GetInstances(), app.Names.GetNames())
				for _, task := range app.Tasks {
					fmt.Fprintln(&w.out, task.GetMember(), task.GetMemberName(), task.GetHost())
				}
			}
		}
	default:
		return false
	}
	return true
}

func (w *world) offerHosts(d *datadriven.TestData) {
	for _, role := range []string{"troupe", "troupe", "*", "*"} { // The first offer only makes the scheduler ask for the routers.
		for _, host := range w.members.hosts {
			if len(d.CmdArgs) > 0 && !d.HasArg(host.Host) {
				continue
			}
			offer := &datadriven.TestData{Cmd: "offer", CmdArgs: []datadriven.CmdArg{
				{Key: host.Host}, {Key: "cpus:8;mem:4096;disk:1000"}, {Key: "reserved"}, {Key: "to", Vals: []string{role}},
				{Key: "region", Vals: []string{"r"}}, {Key: "zone", Vals: []string{host.Domain.FaultDomain.Zone.GetName()}},
			}}
			w.run(w.t, offer)
		}
	}
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(w.out.String())), func(line string) bool { return !strings.HasPrefix(line, "launch") })
	w.out.Reset()
	w.out.WriteString(strings.Join(lines, ""))
}

func (w *world) showMember(task *mesos.TaskInfo) {
	set, number, _ := sets.MemberOf(task.Labels)
	fmt.Fprintf(&w.out, "member %d of %q, host name %q, service %q\n", number, set, task.Container.GetHostname(), routing.Label(routing.Joined(task.Container), routing.ServiceLabel))
	fmt.Fprintln(&w.out, "runs", task.Command.GetValue())
	for _, variable := range task.Command.Environment.Variables {
		if strings.HasPrefix(variable.GetName(), "TROUPE_") {
			fmt.Fprintf(&w.out, "%s=%s\n", variable.GetName(), variable.GetValue())
		}
	}
	for _, volume := range task.Container.Volumes {
		if mount, ok := namedvolume.MountOf(volume); ok {
			fmt.Fprintf(&w.out, "%s at %s, single writer: %t\n", mount.ID[:strings.LastIndexByte(mount.ID, '#')], volume.GetContainerPath(), mount.SingleWriter)
		}
	}
	if check := task.Check; check != nil {
		fmt.Fprintf(&w.out, "checks %q every %v s\n", check.GetCommand().GetCommand().GetValue(), check.GetIntervalSeconds())
	}
	if check := task.HealthCheck; check != nil {
		fmt.Fprintln(&w.out, "killed after failures:", check.GetConsecutiveFailures())
	}
}

// checkStatus returns the result of a command with an exit status or a timeout; nil for an empty text.
func checkStatus(text string) *mesos.CheckStatusInfo {
	if text == "" {
		return nil
	}
	result := &mesos.CheckStatusInfo_Command{}
	if status, err := strconv.Atoi(text); err == nil {
		result.ExitCode = new(int32(status))
	}
	return &mesos.CheckStatusInfo{Type: mesos.CheckInfo_COMMAND.Enum(), Command: result}
}

// seeMembers responds to requests for stops and for the network, and prints changes of the former.
func (w *world) seeMembers(msg actors.Message) bool {
	if w.members.hosts == nil {
		return false
	}
	switch msg := msg.(type) {
	case *wire.JoinNetwork:
		w.members.table.Apply(msg.Services)
		joined := &wire.NetworkJoined{Sequence: msg.Sequence, AgentsVersion: fmt.Sprint(len(w.members.hosts))}
		for _, host := range w.members.hosts {
			joined.Agents = append(joined.Agents, host.AgentId)
		}
		joined.Silent = map[string]*wire.AgentList{}
		for id := range msg.Watched {
			joined.Silent[id] = &wire.AgentList{Ids: w.members.silent}
		}
		w.receive(master, joined)
	case *wire.StopMembers:
		decided, asked := &wire.StopsDecided{Sequence: msg.Sequence}, ""
		for _, stop := range msg.Stops {
			asked += fmt.Sprint(" ", 1+slices.IndexFunc(w.tasks, func(task *mesos.TaskInfo) bool { return task.TaskId.GetValue() == stop.TaskId }))
			decision := &sets.Decision{TaskId: stop.TaskId, Granted: slices.Contains(w.members.granted, stop.TaskId)}
			if !decision.Granted {
				decision.Obstacle = &sets.Obstacle{Set: "/shop/db", Reason: sets.Obstacle_STARTING}
			}
			decided.Decisions = append(decided.Decisions, decision)
		}
		if asked != w.members.asked {
			w.members.asked = asked
			fmt.Fprintf(&w.out, "asks to stop:%s\n", asked)
		}
		w.receive(master, decided)
	case *pb.Refused:
		if len(msg.Details) == 0 {
			fmt.Fprintln(&w.out, msg.Message)
		}
		for _, problem := range msg.Details {
			for _, text := range problem.Errors {
				fmt.Fprintf(&w.out, "%s: %s\n", problem.Path, text)
			}
		}
	case *wire.ReportTroubles:
		w.members.troubles = msg
	case *pb.AppsChanged: // The scripts of members omit these.
	default:
		return false
	}
	return true
}
