package master

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// Problems that agents and frameworks report are shown to readers together with those that the master detects. They
// have no other effect.

// Limits for the number and length of reported problems.
const (
	mostTroubles    = 100
	mostOfServices  = 5000 // of frameworks that aren't confined, which serve the apps and jobs of all groups
	longestText     = 1000
	mostAffected    = 10
	longestAffected = 200
)

// bounded returns the problems to keep. Those above the limit are only counted in the last one of their kind.
func bounded(reported []*trouble.Trouble) []*trouble.Trouble {
	return boundedTo(mostTroubles, reported)
}

func boundedTo(limit int, reported []*trouble.Trouble) []*trouble.Trouble {
	if len(reported) == 0 {
		return nil
	}
	kept := min(len(reported), limit)
	cut := make([]*trouble.Trouble, kept)
	for i, t := range reported[:kept] {
		t = proto.CloneOf(t) // The sender may be in this process and share the message.
		t.Kind, t.Text, t.Next = shortened(t.GetKind(), longestAffected), shortened(t.GetText(), longestText), shortened(t.GetNext(), longestText)
		t.Affected, t.Hosts, t.Group = boundedNames(t.Affected), boundedNames(t.Hosts), shortened(t.Group, longestAffected)
		t.Summary, t.Output, t.Reason = shortened(t.Summary, longestText), shortened(t.Output, longestText), shortened(t.Reason, longestText)
		t.Volume, t.Unit = shortened(t.Volume, longestAffected), shortened(t.Unit, longestAffected)
		if proto.Size(t.Step) > longestText {
			t.Step = nil
		}
		t.Key, t.Cause, t.Observer, t.Consequences = "", "", "", nil
		cut[i] = t
	}
	for _, t := range reported[kept:] {
		for _, last := range slices.Backward(cut) {
			if last.Kind == t.Kind {
				last.Others += 1 + t.Others
				break
			}
		}
	}
	return cut
}

func boundedNames(names []string) []string {
	names = names[:min(len(names), mostAffected)]
	for i := range names {
		names[i] = shortened(names[i], longestAffected)
	}
	return names
}

func shortened(text string, most int) string {
	if runes := []rune(text); len(text) > most && len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return text
}

// storeTroubles stores the problems that an agent reported. If the GPU driver has failed or recovered, it also updates the agent's
// resources.
func (m *Master) storeTroubles(ctx actors.Context, a *agent, reported []*trouble.Trouble) {
	next, withheld := bounded(reported), a.withholdsGPUs()
	if trouble.Same(a.troubles, next) {
		return
	}
	if a.troubles = next; a.withholdsGPUs() != withheld {
		a.operatorChanged = true
		ctx.Send(m.allocator, &local.UpdateAgentResources{Agent: a.info, Capabilities: a.capabilities, Total: a.publishedTotal()})
		m.rescindOffersOf(ctx, a)
	}
	m.changedAgent(a)
}

// reportTroubles stores the problems that a framework reported.
func (m *Master) reportTroubles(ctx actors.Context, from caller, report *wire.ReportTroubles) answer {
	if !m.recovered {
		return notRecovered
	}
	f := m.frameworks.Get(report.GetFrameworkId().GetValue())
	if a := authenticate(f, from); a != accepted {
		return a
	}
	f.answersHeartbeats, f.missedHeartbeats = f.answersHeartbeats || report.Readiness != nil, 0
	if report.GetRevision() < f.reportRevision {
		return accepted
	}
	f.reportRevision = report.GetRevision()
	m.passReadiness(ctx, f, report.Readiness)
	next := boundedTo(mostOfServices, report.GetTroubles())
	if f.isConfined() {
		next = bounded(next)
		attribute(next, f)
	}
	if reports := !report.GetOnlyStore(); f.reports != reports || !trouble.Same(f.troubles, next) {
		f.troubles, f.reports = next, reports
		m.changedFramework(f)
	}
	return accepted
}

// attribute marks the problems that a deployer's framework reports, and removes the fields that operators and programs act on.
func attribute(reported []*trouble.Trouble, f *framework) {
	for i, t := range reported {
		reported[i] = &trouble.Trouble{
			Kind: "group_framework", Severity: min(t.Severity, trouble.Severity_WARNING), Since: t.Since, Others: t.Others,
			Text: "a deployer's framework in " + f.group() + " reports", Step: reason.Do(reason.Explain, f.id),
		}
		reported[i].Quote(strconv.Quote(t.Text), " a problem")
	}
}

// reportedTroubles handles the report of a framework that is an actor. There is no response, because the framework
// doesn't need one.
func (m *Master) reportedTroubles(ctx actors.Context, report *wire.ReportTroubles) {
	if a := m.reportTroubles(ctx, caller{pid: ctx.Sender()}, report); a != accepted {
		ctx.Log().Info().Str("framework", report.GetFrameworkId().GetValue()).Str("reason", a.message).Msg("ignoring a framework's report of problems")
	}
}
