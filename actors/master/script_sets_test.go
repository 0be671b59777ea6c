package master

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/sets"
	"github.com/troupe-project/troupe/messages/wire"
)

// Commands of scripts for the set db of the framework fw1. The ID of a task is db-NUMBER, with any suffix after a dot.
//
//	set [size=3] [limit=1]                   a new master with agent1 to agent3, and the framework; without output
//	start db-0=agent1 …                      launch members, whose checks pass at once; without output
//	health db-0 true|false [unacknowledged]  an update with the result of its check; without output
//	end db-0                                 its terminal update, acknowledged; without output
//	stop db-0 … [notice=…]                   StopMembers, stored immediately
//	drain agent1 [ignore]                    DRAIN_AGENT, stored immediately
//	wait 5s                                  advance the time; all agents respond, and changes are stored immediately
func (s *script) setCommand(t *testing.T, d *datadriven.TestData) (effects actortest.Effects) {
	do := func(format string, args ...any) {
		line, input, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
		cmd, cmdArgs, err := datadriven.ParseLine(line)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		s.run(t, &datadriven.TestData{Pos: d.Pos, Cmd: cmd, CmdArgs: cmdArgs, Input: input})
	}
	update := func(task, state, fields string) {
		s.updates++
		agent := s.agentOfTask[task]
		if do("update %s fw1 %s task=%s uuid=u%d\n%s", agent, state, task, s.updates, fields); !d.HasArg("unacknowledged") {
			do("ack fw1 %s task=%s uuid=u%d", agent, task, s.updates)
		}
	}
	switch d.Cmd {
	case "set":
		for _, line := range []string{"master", "register agent1", "register agent2", "register agent3", "subscribe fw1 checkpoint timeout=1000h"} {
			do("%s", line)
		}
		s.agentOfTask = map[string]string{}
		do("send fw1\n"+`wire.PublishReferences framework_id: "m-0000" revision: 1 complete: true groups { name: "/" definitions { id: "db" set { size: %s max_unavailable: %s } } }`,
			arg(d, "size", "3"), arg(d, "limit", "1"))
		s.store("")
	case "start":
		for _, a := range d.CmdArgs {
			s.agentOfTask[a.Key] = a.Vals[0]
			offer := s.master.offers.next
			do("offer fw1 %s resources=cpus:1;mem:32", a.Vals[0])
			do("launch fw1 offers=O%d task=%s agent=%s member checked", offer, a.Key, a.Vals[0])
			update(a.Key, "TASK_RUNNING", "healthy: true")
		}
	case "health":
		update(d.CmdArgs[0].Key, "TASK_RUNNING", "healthy: "+d.CmdArgs[1].Key)
	case "end":
		update(d.CmdArgs[0].Key, "TASK_KILLED", "")
	case "stop":
		request := &wire.StopMembers{FrameworkId: "m-0000"}
		notice, _ := time.ParseDuration(arg(d, "notice", "0s"))
		for _, a := range d.CmdArgs {
			if strings.HasPrefix(a.Key, "db-") {
				request.Stops = append(request.Stops, &sets.Stop{TaskId: a.Key, NoticeNanos: int64(notice)})
			}
		}
		effects = s.receive("fw1", request)
	case "drain":
		effects = s.receive("gateway", &local.HandleOperatorCall{IgnoreDisruptionLimit: d.HasArg("ignore"), Call: &masterv1.Call{
			Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: &masterv1.Call_DrainAgent{AgentId: s.agentID(d.CmdArgs[0].Key)},
		}})
	case "wait":
		by, _ := time.ParseDuration(d.CmdArgs[0].Key)
		alive := &datadriven.TestData{CmdArgs: []datadriven.CmdArg{{Key: "alive", Vals: []string{"agent1", "agent2", "agent3"}}}}
		for ; by > 0; by -= time.Second {
			effects = append(append(effects, s.advance(time.Second, alive)...), s.store("")...)
		}
	default:
		d.Fatalf(t, "unknown command %q", d.Cmd)
	}
	if !d.HasArg("unanswered") {
		effects = append(effects, s.store("")...)
	}
	return effects
}

// makeMember applies the arguments `member` and `checked` of a launch.
func makeMember(task *mesos.TaskInfo, d *datadriven.TestData) {
	if d.HasArg("member") {
		name, _, _ := strings.Cut(task.TaskId.GetValue(), ".")
		set, text, _ := strings.Cut(name, "-")
		number, _ := strconv.Atoi(text)
		task.Labels = sets.WithMember(task.Labels, set, number)
	}
	if d.HasArg("checked") {
		task.HealthCheck = &mesos.HealthCheck{Type: mesos.HealthCheck_TCP.Enum(), Tcp: &mesos.HealthCheck_TCPCheckInfo{Port: new(uint32(80))}}
	}
}
