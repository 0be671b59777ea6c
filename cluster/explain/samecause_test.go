package explain

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/apitest"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

func appTrouble(kind, id, text string, hosts ...string) *trouble.Trouble {
	return &trouble.Trouble{
		Kind: kind, Severity: trouble.Severity_CRITICAL, Affected: []string{"app " + id}, AffectedCount: 1, Text: "app " + id + " " + text, Hosts: hosts,
	}
}

// withReason sets the reason of a problem.
func withReason(reason string, one *trouble.Trouble) *trouble.Trouble {
	one.Reason = reason
	return one
}

func goneBalancer(host string) *trouble.Trouble {
	return &trouble.Trouble{Kind: "balancer_gone", Severity: trouble.Severity_WARNING, Hosts: []string{host}, Unit: "troupe-lb"}
}

// outline lists the keys of the causes with those of their consequences.
func outline(folded []*trouble.Trouble) (text string) {
	for _, one := range folded {
		text += fmt.Sprintf("%v %s\n", one.Severity, one.Key)
		for _, consequence := range one.Consequences {
			text += "  " + consequence.Key + "\n"
		}
	}
	return text
}

func TestAppsWithSameCauseShareEntry(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{withReason("memory", appTrouble("app_failing", "/db", "fails repeatedly, last on h1: out of memory"))}
	for n := range 300 {
		one := appTrouble("app_failing", fmt.Sprint("/shop/web-", n), fmt.Sprintf("fails repeatedly, last on h%d: no such image", n))
		marathon.Troubles = append(marathon.Troubles, withReason("image", one))
	}
	w := newWorld(t, marathon)
	w.troubles(led)
	folded := shortened(trouble.Fold((&Explainer{View: w.view}).snapshot(nil).everyTrouble(night)))
	if got := outline(folded); got != "CRITICAL marathon: app /db\nCRITICAL marathon: app /shop/web-0\n" {
		t.Fatalf("got\n%s", got)
	}
	shared := folded[1]
	if shared.AffectedCount != 300 || shared.Group != "/shop" || !strings.HasSuffix(shared.Text, "no such image; 299 more apps have the same problem") {
		t.Errorf("got %v", shared)
	}
	h := &Troubles{Explainer: &Explainer{View: w.view}}
	for listing, want := range map[Listing]int{{}: mostOfKind, {Unlimited: true}: 301} {
		if got := strings.Count(lines(h.List(t.Context(), nil, listing)), " app_failing: "); got != want {
			t.Errorf("%+v has %d entries, want %d", listing, got, want)
		}
	}
}

func TestLostHostIsOneEntry(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{
		appTrouble(kindWaits, "/shop/db", "is waiting", "h2"), appTrouble("domain_unserved", "/shop/db", "has no instance"), appTrouble(kindWaits, "/large", "is waiting"),
		goneBalancer("h2"),
	}
	w := newWorld(t, marathon, &local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S2")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "h2", UnreachableTime: since(time.Hour)})
	w.troubles(led)
	h := &Troubles{Explainer: &Explainer{View: w.view, JoinedAt: func(ip string) string { return map[string]string{"10.0.0.2": "h2"}[ip] }}, Own: func() []*trouble.Trouble {
		return []*trouble.Trouble{
			{Kind: "master_missing", Severity: trouble.Severity_WARNING, Hosts: []string{"10.0.0.2"}},
			{Kind: "dns_gone", Severity: trouble.Severity_WARNING, Hosts: []string{"10.0.0.3"}},
		}
	}}
	all := h.visibleSnapshot(nil).everyTrouble(night)
	want := `CRITICAL agent h2
  marathon: app /shop/db
  marathon: domain_unserved app /shop/db
  master_missing h2
  marathon: balancer_gone h2
CRITICAL marathon: app /large
WARNING dns_gone 10.0.0.3
`
	if got := outline(trouble.Fold(all)); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	var ofGroup []*trouble.Trouble
	for _, one := range all {
		if one.Group == "/shop" {
			ofGroup = append(ofGroup, one)
		}
	}
	if folded := trouble.Fold(ofGroup); len(folded) != 1 || folded[0].Cause != "marathon: app /shop/db" || len(folded[0].Consequences) != 1 {
		t.Errorf("the group gets %v", folded)
	}
}

// Jobs that wait for the volumes of a lost host follow from its loss. The volume of a drained host is no warning, and the services
// of a removed host aren't reported, although it has joined under another name.
func TestConsequencesOfAbsentHosts(t *testing.T) {
	job := func(name, volume string, hosts ...string) *trouble.Trouble {
		return &trouble.Trouble{Kind: "job_waits", Severity: trouble.Severity_WARNING, Affected: []string{"job " + name}, AffectedCount: 1,
			Volume: volume, Hosts: hosts}
	}
	volume := func(name, host string) *trouble.Trouble {
		return &trouble.Trouble{Kind: kindVolumeUnavailable, Severity: trouble.Severity_WARNING, Affected: []string{"volume " + name},
			AffectedCount: 1, Volume: name, Hosts: []string{host}}
	}
	lost := func(id, host string, drained bool) *local.AgentForgotten {
		return &local.AgentForgotten{AgentId: &mesos.AgentID{Value: &id}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: host, UnreachableTime: since(time.Minute), Deactivated: drained}
	}
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{
		volume("/dumps", "h1"), volume("/spare", "h2"), job("dump", "/dumps"),
		job("report", "/reports", "h1"),
		goneBalancer("10.0.0.3"),
	}
	w := newWorld(t, marathon, lost("S1", "h1", false), lost("S2", "h2", true), lost("S3", "10.0.0.3", false),
		&local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S3")}, Reason: local.AgentForgotten_GONE})
	w.troubles(led)
	h := &Explainer{View: w.view, JoinedAt: func(ip string) string { return map[string]string{"10.0.0.3": "h3"}[ip] }}
	want := `WARNING agent h1
  marathon: volume_unavailable volume /dumps
  marathon: job dump
  marathon: job report
NOTICE agent h2
  marathon: volume_unavailable volume /spare
`
	if got := outline(trouble.Fold(h.snapshot(nil).everyTrouble(night))); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for _, query := range [][2]string{{"agent", "h2"}, {"resources", "cpus:1"}} {
		if reasons := w.explain(query[0], query[1])[0].Reasons; len(reasons) == 0 || !strings.Contains(reasons[0].Advice, "troupe reactivate h2") {
			t.Errorf("%v: the reasons %+v don't begin with the drain", query, reasons)
		}
	}
}

// Whatever the kind, and whoever reports it, the alerter gets nothing that a task has written.
func TestAlerterGetsNoOutput(t *testing.T) {
	var reported []*trouble.Trouble
	for _, kind := range kinds.All() {
		reported = append(reported, (&trouble.Trouble{Kind: kind.Name, Text: "it fails", Reason: "MARKER"}).Quote("MARKER\nMARKER", ""))
	}
	marathon := reporting("marathon")
	marathon.Troubles = reported
	w := newWorld(t, marathon, agentFact("S1", func(a *local.AgentChanged) { a.Troubles = reported }))
	w.troubles(led)
	allocator := apitest.NewNode(func(*apitest.Node, actors.Message) (actors.Message, error) { return w.refusals, nil })
	h := &Troubles{Explainer: &Explainer{View: w.view, Messenger: allocator.Messenger()}, Own: func() []*trouble.Trouble { return reported }}
	found := h.Found(t.Context(), &alerts.FindProblems{})
	if len(found.Troubles) < 2*len(reported) || strings.Contains(found.String(), "MARKER") || !strings.Contains(lines(h.All(t.Context())), "it fails: MARKER") {
		t.Errorf("got %v", found)
	}
}

func TestSessionsOfObservers(t *testing.T) {
	impostor := frameworkFact("F2", "marathon")
	impostor.Framework.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new("troupe.confined"), Value: new("true")}}}
	sessions := func(facts ...any) string {
		w := newWorld(t, facts...)
		w.troubles(led)
		var all []string
		for _, one := range (&Troubles{Explainer: &Explainer{View: w.view}}).Found(t.Context(), &alerts.FindProblems{Observers: []string{"agent host-of-S1", "marathon"}}).Observers {
			all = append(all, one.Name+"="+one.Session)
		}
		return strings.Join(all, ", ")
	}
	registered := func(at float64) any { return agentFact("S1", func(a *local.AgentChanged) { a.ReregisteredTime = at }) }
	if got := sessions(gone("marathon"), impostor); got != "marathon=" {
		t.Errorf("without the agent and Marathon: %s", got)
	}
	if before, after := sessions(registered(2e9)), sessions(registered(3e9)); before == after {
		t.Errorf("the session is still %s after a restart", after)
	}
}

// If a problem disappeared from the list, the alerter would resolve it, or never announce it.
func TestAlerterFindsProblemsAfterClockWasSetBack(t *testing.T) {
	self := proto.CloneOf(led)
	self.ElectedTime = inSeconds(time.Now().Add(time.Hour))
	unpublished := frameworkFact("F", "store")
	unpublished.References = references.State_MISSING
	for kind, w := range map[string]*world{
		"agent_missing":      newWorld(t, &local.AgentRecovering{Agent: agentFact("S1").Agent}),
		"framework_gone":     newWorld(t, gone("chronos")),
		"references_missing": newWorld(t, unpublished),
	} {
		w.troubles(self)
		found := (&Troubles{Explainer: &Explainer{View: w.view}}).Found(t.Context(), &alerts.FindProblems{})
		if len(found.Troubles) != 1 || found.Troubles[0].Kind != kind {
			t.Errorf("got %v, want %s", found, kind)
		}
	}
}

func TestAppsOnDisconnectedAgents(t *testing.T) {
	task := taskFact("F", "web.instance-1", "web", mesos.TaskState_TASK_RUNNING, 0, "")
	for _, c := range []struct {
		agent any
		want  int
	}{
		{agentFact("S1"), 0},
		{agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }), 1},
		{&local.AgentRecovering{Agent: agentFact("S2").Agent}, 2},
	} {
		w := newWorld(t, c.agent, stoppedMarathon(), task)
		w.troubles(led)
		found := (&Troubles{Explainer: &Explainer{View: w.view}}).Found(t.Context(), &alerts.FindProblems{Observers: []string{"app /web", "app /db"}})
		if len(found.Observers) != c.want {
			t.Errorf("with %v, the apps %v aren't observed, want %d", c.agent, found.Observers, c.want)
		}
	}
}

func TestDomainsOfGroupsFollowTheirBalancers(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{appTrouble("domain_unreachable", "/shop/web", "can't be reached"), {Kind: "no_balancer"}}
	w := newWorld(t, marathon)
	w.troubles(led)
	folded := trouble.Fold((&Troubles{Explainer: &Explainer{View: w.view}}).All(t.Context()))
	if got := outline(folded); got != "CRITICAL marathon: no_balancer\n  marathon: domain_unreachable app /shop/web\n" || folded[0].Consequences[0].Group != "/shop" {
		t.Errorf("got\n%s", got)
	}
}

func TestAppsOfDisconnectedMarathon(t *testing.T) {
	unacknowledged := func(id string, state mesos.TaskState) *local.TaskChanged {
		fact := taskFact("F", id, id, state, 0, "")
		fact.Shelf = local.TaskChanged_ACTIVE
		return fact
	}
	dead := unacknowledged("shop_web.instance-1", mesos.TaskState_TASK_FAILED)
	reported := stoppedMarathon()
	reported.Troubles = []*trouble.Trouble{{Kind: "app_waits", Severity: trouble.Severity_CRITICAL, Affected: []string{"app /shop/web"}}}
	for _, facts := range [][]any{
		{dead},
		{reported},
		{dead, unacknowledged("db.instance-1", mesos.TaskState_TASK_FAILED), unacknowledged("db.instance-2", mesos.TaskState_TASK_RUNNING)},
	} {
		w := newWorld(t, append([]any{agentFact("S1"), stoppedMarathon()}, facts...)...)
		w.troubles(led)
		all := (&Troubles{Explainer: &Explainer{View: w.view}}).All(t.Context())
		if got := outline(trouble.Fold(all)); got != "CRITICAL marathon: framework_gone s1\n  marathon: app /shop/web\n" || all[1].Group != "/shop" || strings.Contains(lines(all), "teardown") {
			t.Errorf("got\n%s%v", got, all)
		}
	}
}

// A host whose apps report their own state is critical only through them. After its removal, nothing of it remains.
func TestRemovedHost(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{goneBalancer("host-of-S1")}
	facts := []any{agentFact("S1", func(a *local.AgentChanged) { a.Connected = false }), marathon, taskFact("F", "t1", "web", mesos.TaskState_TASK_RUNNING, 0, "")}
	listed := func(revoked string, facts ...any) string {
		w := newWorld(t, facts...)
		w.troubles(led)
		h := &Troubles{Explainer: &Explainer{View: w.view}, IsRevoked: func(host string) bool { return host == revoked }}
		return outline(trouble.Fold(h.All(t.Context())))
	}
	if got := listed("", facts...); got != "WARNING agent host-of-S1\n  marathon: balancer_gone host-of-S1\n" {
		t.Errorf("before the removal:\n%s", got)
	}
	if got := listed("", append(facts, &local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S1")}, Reason: local.AgentForgotten_GONE})...); got != "" {
		t.Errorf("after it was marked as gone:\n%s", got)
	}
	if got := listed("host-of-S1", marathon); got != "" {
		t.Errorf("after it was revoked:\n%s", got)
	}
}

// Each failing service of a host has its own key, and shares an entry only with its own absence, which then leads to its log.
func TestFailingServicesAreSeparate(t *testing.T) {
	failing := func(unit string) *trouble.Trouble {
		return &trouble.Trouble{Kind: kindServiceFailing, Severity: trouble.Severity_WARNING, Unit: unit,
			Next: "journalctl --unit=" + unit + " --lines=20", OnHost: true}
	}
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{goneBalancer("host-of-S1")}
	w := newWorld(t, marathon, agentFact("S1", func(a *local.AgentChanged) {
		a.Troubles = []*trouble.Trouble{failing("troupe-chronos"), failing("troupe-dns"), failing("troupe-lb")}
	}))
	w.troubles(led)
	causes := map[string]string{}
	for _, one := range (&Troubles{Explainer: &Explainer{View: w.view}}).All(t.Context()) {
		causes[one.Key] = one.Cause
		if one.Kind == "balancer_gone" && one.Next != "ssh host-of-S1 journalctl --unit=troupe-lb --lines=20" {
			t.Errorf("the next step for the balancer is %q", one.Next)
		}
	}
	const prefix = "service_failing host-of-S1 troupe-"
	for service, want := range map[string]string{"chronos": prefix + "chronos", "dns": prefix + "dns", "lb": "marathon: balancer_gone host-of-S1"} {
		if causes[prefix+service] != want {
			t.Errorf("%s doesn't have the cause %q: %q", service, want, causes)
		}
	}
}

func TestFullDiskIsOneEntry(t *testing.T) {
	filling := &trouble.Trouble{Kind: "disk_filling", Severity: trouble.Severity_WARNING, Next: "df -h /var", OnHost: true}
	w := newWorld(t, agentFact("S1", func(a *local.AgentChanged) {
		a.Impediment, a.Troubles = "its disk is full", []*trouble.Trouble{filling}
	}))
	w.troubles(led)
	got := outline(trouble.Fold((&Troubles{Explainer: &Explainer{View: w.view}}).All(t.Context())))
	if want := "CRITICAL agent_impeded host-of-S1\n  disk_filling host-of-S1\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// The reboot of a drained host is a notice for an hour, in each state of its agent and under each name of the host.
func TestRebootOfDrainedHost(t *testing.T) {
	const ip = "10.0.0.1"
	agent := agentFact("S1", func(a *local.AgentChanged) { a.Agent.Hostname, a.Connected, a.Deactivated = new(ip), false, true })
	lost := func(deactivated bool, age time.Duration) *local.AgentForgotten {
		return &local.AgentForgotten{
			AgentId: agent.Agent.Id, Reason: local.AgentForgotten_UNREACHABLE, Hostname: ip, Deactivated: deactivated, UnreachableTime: inSeconds(time.Now().Add(-age)),
		}
	}
	for name, c := range map[string]struct {
		facts []any
		want  string
	}{
		"disconnected":  {[]any{agent}, "NOTICE"},
		"recovering":    {[]any{&local.AgentRecovering{Agent: agent.Agent, Deactivated: true}}, "NOTICE"},
		"unreachable":   {[]any{lost(true, time.Minute)}, "NOTICE"},
		"after an hour": {[]any{lost(true, time.Hour)}, "WARNING"},
		"not drained":   {[]any{lost(false, time.Minute)}, "WARNING"},
		"it has a task": {[]any{agent, taskFact("F", "t1", "web", mesos.TaskState_TASK_RUNNING, 0, "")}, "WARNING"},
	} {
		marathon := reporting("marathon")
		marathon.Troubles = []*trouble.Trouble{goneBalancer("host1")}
		w := newWorld(t, append([]any{marathon}, c.facts...)...)
		w.troubles(led)
		h := &Troubles{Explainer: &Explainer{View: w.view, JoinedAt: func(at string) string { return map[string]string{ip: "host1"}[at] }}}
		all := h.All(t.Context())
		if got := outline(trouble.Fold(all)); got != c.want+" agent 10.0.0.1\n  marathon: balancer_gone 10.0.0.1\n" {
			t.Errorf("%s: got\n%s", name, got)
		}
		for _, one := range all {
			if got := strings.Join(one.Hosts, " "); got != "10.0.0.1 host1" {
				t.Errorf("%s: %s has the hosts %s", name, one.Key, got)
			}
		}
		if !h.Knows(nil, "host1") || !h.Knows(nil, ip) || h.Knows(nil, "host2") {
			t.Errorf("%s: wrong names are known", name)
		}
	}
}

func TestAgentIsExplainedByTheNameOfItsHost(t *testing.T) {
	w := newWorld(t, &local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S2")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "10.0.0.2", UnreachableTime: since(time.Hour)})
	w.troubles(led)
	h := &Explainer{View: w.view, JoinedAt: func(ip string) string { return map[string]string{"10.0.0.2": "host2"}[ip] }}
	if got, err := h.explain(t.Context(), h.snapshot(nil), Question{Agent: "host2"}); err != nil || len(got) != 1 || got[0].Name != "10.0.0.2" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestLostRunFollowsFromItsHost(t *testing.T) {
	chronos := reporting("chronos")
	for _, job := range [][]string{{"lost", "h2"}, {"broken"}} {
		chronos.Troubles = append(chronos.Troubles, &trouble.Trouble{
			Kind: "job_failing", Severity: trouble.Severity_WARNING, Hosts: job[1:], Affected: []string{"job " + job[0]}, AffectedCount: 1,
		})
	}
	w := newWorld(t, chronos, &local.AgentForgotten{AgentId: &mesos.AgentID{Value: new("S2")}, Reason: local.AgentForgotten_UNREACHABLE, Hostname: "h2", UnreachableTime: since(time.Hour)})
	w.troubles(led)
	got := outline(trouble.Fold((&Explainer{View: w.view}).snapshot(nil).everyTrouble(night)))
	if !strings.HasPrefix(got, "WARNING agent h2\n  chronos: job lost\nWARNING chronos: job broken\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestKnownTargets(t *testing.T) {
	w := newWorld(t, agentFact("S1"), reporting("marathon"), taskFact("F", "prod_web.instance-1", "web.prod", mesos.TaskState_TASK_RUNNING, 0, ""),
		taskFact("F", "ct:1:0:backup:", "ChronosTask:backup", mesos.TaskState_TASK_RUNNING, 0, ""))
	for name, want := range map[string]bool{"/": true, "/prod": true, "prod": true, "/prod/web": true, "backup": true, "/prod/wbe": false, "/prdo": false} {
		if got := (&Troubles{Explainer: &Explainer{View: w.view}}).Knows(nil, name); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestBlockedPortIsOneEntry(t *testing.T) {
	marathon := reporting("marathon")
	marathon.Troubles = []*trouble.Trouble{
		withReason(kinds.ReasonNoResponse, appTrouble("app_unready", "/web", "has 0 of 1 instances ready")),
		appTrouble("app_unready", "/other", "has 0 of 1 instances ready, because its health check fails: 503"),
	}
	w := newWorld(t, marathon)
	w.troubles(led)
	network := shop()
	for n, a := range network.Agents[:2] {
		a.Report.FailedProbes = []*routing.FailedProbe{{AgentId: network.Agents[1-n].AgentId}}
	}
	h := &Troubles{Explainer: &Explainer{View: w.view}, Own: func() []*trouble.Trouble { return NetworkTroubles(network) }}
	folded := trouble.Fold(h.All(t.Context()))
	want := "CRITICAL tunnel_blocked agent one\n  tunnel_blocked agent two\n  marathon: app /web\nCRITICAL marathon: app /other\n"
	if got := outline(folded); got != want || folded[0].Next != "ssh one sudo nft list ruleset" {
		t.Errorf("got\n%s%v", got, folded[0])
	}
}

func TestFirewallOfOneHostIsTheCause(t *testing.T) {
	w, network := newWorld(t), shop()
	w.troubles(led)
	network.Agents = append(network.Agents, &routing.AgentState{AgentId: "3", Hostname: "three", Host: &routing.Host{}, Connected: true, Report: &routing.RouterReport{}})
	for n, silent := range [][]*routing.FailedProbe{{{AgentId: "2"}}, {{AgentId: "1"}, {AgentId: "3"}}, {{AgentId: "2"}}} {
		network.Agents[n].Report.FailedProbes = silent
	}
	h := &Troubles{Explainer: &Explainer{View: w.view}, Own: func() []*trouble.Trouble { return NetworkTroubles(network) }}
	if folded := trouble.Fold(h.All(t.Context())); len(folded) != 1 || folded[0].Next != "ssh two sudo nft list ruleset" {
		t.Errorf("got %v", folded)
	}
}

func TestExpiringAuthorityIsOneEntry(t *testing.T) {
	var facts []any
	for n, file := range []string{"ca.crt", "ca.crt", "host.crt"} {
		facts = append(facts, agentFact(fmt.Sprint("S", n), func(a *local.AgentChanged) {
			a.Troubles = []*trouble.Trouble{{Kind: "certificate", Severity: trouble.Severity_WARNING, Reason: file + " expires"}}
		}))
	}
	w := newWorld(t, facts...)
	w.troubles(led)
	got := outline(trouble.Fold((&Troubles{Explainer: &Explainer{View: w.view}}).All(t.Context())))
	if want := "WARNING certificate host-of-S0\n  certificate host-of-S1\nWARNING certificate host-of-S2\n"; got != want {
		t.Errorf("got\n%s", got)
	}
}
