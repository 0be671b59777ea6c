package explain

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

func since(before time.Duration) float64 { return inSeconds(night.Add(-before)) }

// The first row is the cause, even if its consequences are more severe. An older trouble isn't considered the cause.
func TestCausesBeforeConsequences(t *testing.T) {
	for name, is := range map[string]struct {
		cause time.Duration // time between the loss of a master and the night
		want  string
	}{
		"the leader's host died":   {cause: time.Minute, want: "master_missing framework_gone app_waits"},
		"it is detected later":     {cause: 50 * time.Second, want: "master_missing framework_gone app_waits"},
		"it has died days earlier": {cause: 50 * time.Hour, want: "framework_gone app_waits master_missing"},
	} {
		t.Run(name, func(t *testing.T) {
			all := []*trouble.Trouble{
				{Kind: "app_waits", Severity: trouble.Severity_CRITICAL, AffectedCount: 9, Since: since(time.Minute)},
				{Kind: "framework_gone", Severity: trouble.Severity_CRITICAL, AffectedCount: 1, Since: since(time.Minute)},
				{Kind: "master_missing", Severity: trouble.Severity_WARNING, Since: since(is.cause)},
			}
			sortTroubles(all)
			var kinds []string
			for _, one := range all {
				kinds = append(kinds, one.Kind)
			}
			if got := strings.Join(kinds, " "); got != is.want {
				t.Errorf("got %s, want %s", got, is.want)
			}
		})
	}
}

// If most agents report a wrong clock, the leader's clock is wrong.
func TestWrongClocks(t *testing.T) {
	self := proto.CloneOf(led)
	self.Master.Hostname = new("m1")
	agent := func(id string, isWrong bool) any {
		return agentFact(id, func(a *local.AgentChanged) {
			if isWrong {
				a.Troubles = []*trouble.Trouble{{Kind: "clock_off", Severity: trouble.Severity_WARNING, Text: "its clock is 1h0m0s behind the master's", Next: "timedatectl", OnHost: true}}
			}
		})
	}
	for _, is := range []struct {
		agents []any
		want   string
	}{
		{[]any{agent("S1", true), agent("S2", false), agent("S3", false)},
			"WARNING clock_off: agent host-of-S1: its clock is 1h0m0s behind the master's [] ssh host-of-S1 timedatectl\n"},
		{[]any{agent("S1", true), agent("S2", true), agent("S3", false)},
			"CRITICAL leader_clock: the clock of the leading master m1 is wrong: it differs from the clocks of 2 of 3 agents [] ssh m1 timedatectl\n"},
	} {
		if got := newWorld(t, is.agents...).troubles(self); got != is.want {
			t.Errorf("got  %swant %s", got, is.want)
		}
	}
}

func TestAbandonedHostMaintenance(t *testing.T) {
	const text = " host_maintenance: `troupe host reboot` by ann has completed 1 of 2 hosts, and has begun with b%s; " +
		"if its command has ended, repeat it, or run `troupe host cancel` [] troupe host reboot a b\n"
	w := newWorld(t, agentFact("S1"))
	for age, want := range map[time.Duration]string{
		20 * time.Minute: "NOTICE" + fmt.Sprintf(text, ""),
		time.Hour:        "WARNING" + fmt.Sprintf(text, ", but has made no progress for 30 minutes"),
	} {
		w.tell(&local.SetHostMaintenance{Maintenance: &local.HostMaintenance{
			Action: local.HostMaintenance_REBOOT, Principal: "ann", StepTime: inSeconds(night.Add(-age)),
			Hosts: []*local.MaintainedHost{{Name: "a", Phase: local.MaintainedHost_DONE}, {Name: "b", Phase: local.MaintainedHost_DOWN}},
		}})
		if got := w.troubles(led); got != want {
			t.Errorf("got  %swant %s", got, want)
		}
	}
}

func TestForgottenMaintenance(t *testing.T) {
	w := newWorld(t, agentFact("S1"))
	for _, is := range []struct {
		length time.Duration
		want   string
	}{
		{2 * time.Hour, "NOTICE agent_down: agent a2 is down for maintenance and gets no tasks [] troupe maintenance stop a2\n"},
		{time.Minute, "WARNING agent_down: agent a2 is down for maintenance and gets no tasks; its maintenance window has ended [] troupe maintenance stop a2\n"},
	} {
		w.view.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Maintenance{Maintenance: &local.MaintenanceChanged{
			Machines: []*mesos.MachineInfo{{Id: &mesos.MachineID{Hostname: new("a2")}, Mode: mesos.MachineInfo_DOWN.Enum(), Unavailability: &mesos.Unavailability{
				Start:    &mesos.TimeInfo{Nanoseconds: new(night.Add(-time.Hour).UnixNano())},
				Duration: &mesos.DurationInfo{Nanoseconds: new(int64(is.length))},
			}}},
		}}}}})
		if got := w.troubles(led); got != is.want {
			t.Errorf("got  %swant %s", got, is.want)
		}
	}
	shop := reporting("shop")
	shop.Troubles = []*trouble.Trouble{{Kind: kindWaits, Severity: trouble.Severity_CRITICAL, Text: "/web waits", Affected: []string{"app /web"}, Lacks: "cpus"}}
	w.view.Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: shop}}}})
	if got := w.troubles(led); !strings.Contains(got, "its maintenance window has ended, while work waits for resources [app /web]") {
		t.Errorf("without the work that waits: %s", got)
	}
}

// If a framework reports more troubles than a master keeps, the remaining ones are counted.
func TestOtherObjectsAreCounted(t *testing.T) {
	cron := reporting("cron")
	cron.Troubles = nil
	for range 100 {
		cron.Troubles = append(cron.Troubles, &trouble.Trouble{Kind: "job_waits", Severity: trouble.Severity_CRITICAL, Text: "a job waits"})
	}
	cron.Troubles[99].Others = 200
	all := (&Explainer{View: newWorld(t, cron).view}).snapshot(rights.Set{}).troubles(night)
	if last := all[len(all)-1]; len(all) != mostOfKind+1 || !strings.Contains(lines(all), "291 more problems of this kind") {
		t.Errorf("%d troubles, the last one %v", len(all), last)
	}
}
