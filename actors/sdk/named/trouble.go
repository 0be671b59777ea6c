package named

import (
	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/trouble"
)

const (
	// roomPatience is the number of seconds for which the first host of a build can wait for an offer without being a problem.
	roomPatience = 10
	// storeMemory is the number of seconds for which the complaint of a host counts. The host repeats it each second.
	storeMemory = 5
)

// symptoms is what the scheduler knows about the problems that the master can't see.
type symptoms struct {
	// waited is the number of seconds for which no offer has had room for a first current host.
	waited int
	// storeError is the complaint of a host without a lease. It counts for another storeErrorFor seconds.
	storeError    string
	storeErrorFor int
	reported      []*trouble.Trouble
}

// FromExecutor records that a host can't reach the store. It keeps the first reason, because those of several hosts can differ.
func (p *scheduler) FromExecutor(_ *framework.Session, _ *mesos.AgentID, _ *mesos.ExecutorID, msg actors.Message) {
	if failure, ok := msg.(*shards.Failure); ok {
		if p.storeErrorFor == 0 {
			p.storeError = failure.Reason
		}
		p.storeErrorFor = storeMemory
	}
}

// reportTroubles must be called once a second.
func (p *scheduler) reportTroubles(s *framework.Session, hasCurrentHost bool) {
	if p.waited++; hasCurrentHost || p.pause > 0 || !p.subscribed {
		p.waited = 0
	}
	p.storeErrorFor = max(0, p.storeErrorFor-1)
	found := p.troubles()
	if trouble.Same(found, p.reported) {
		return
	}
	for _, one := range found {
		s.Log().Warn().Msg(one.Text)
	}
	p.reported = found
	s.ReportFurtherTroubles(found...)
}

func (p *scheduler) troubles() (found []*trouble.Trouble) {
	add := func(kind string, severity trouble.Severity, text string) *trouble.Trouble {
		found = append(found, &trouble.Trouble{Kind: kind, Severity: severity, Text: text})
		return found[len(found)-1]
	}
	const advice = "; no agent offers the resources for a host, so free some, add an agent, or request less"
	switch {
	case p.waited <= roomPatience:
	case p.hosts.Len() > 0:
		add("named_waits", trouble.Severity_WARNING, "the named actors still run their former build"+advice)
	default:
		add("named_waits", trouble.Severity_CRITICAL, "the named actors don't run"+advice)
	}
	if p.storeErrorFor > 0 {
		add("named_store_fails", trouble.Severity_CRITICAL, "a host of named actors can't use the store").Quote(p.storeError, "")
	}
	if reason := p.ledger.Full(); reason != "" {
		add("named_store_full", trouble.Severity_CRITICAL, "the states of named actors can't grow: "+reason)
	}
	return found
}
