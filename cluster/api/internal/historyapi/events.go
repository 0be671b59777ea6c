package historyapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

const (
	// maxEvents limits a report to the latest events.
	maxEvents = 2000
	// marathonTimeout limits the wait for the deployments in progress.
	marathonTimeout = 2 * time.Second
	// slack allows for the clocks of other hosts, and for effects that follow their causes. It is in seconds.
	slack = 30
)

// event is a history.Event with what decides whether it is shown.
type event struct {
	history.Event
	group   string   // empty for events of hosts and of the cluster
	hosts   []string // of a problem
	stopped bool     // see history.Exit
	isLoss  bool     // The first of the hosts was down or cut off.
}

func (s *sum) addExits(hostname string, exits []*history.Workload) {
	for _, one := range exits {
		if one.Exit == nil || !s.mayView(one.Key()) {
			continue
		}
		noun := map[history.Workload_Kind]string{history.Workload_APP: "an instance", history.Workload_JOB: "a run"}[one.Kind]
		text := fmt.Sprintf("%s of %s %s", cmp.Or(noun, "a task"), one.Name, one.Exit.Text)
		if count := one.Usage.GetRestarts(); count > 1 {
			text += fmt.Sprintf(", the first of %d", count)
		}
		exit := history.Event{Kind: history.Restart, Time: one.Exit.Time, Name: one.Name, Hostname: hostname, Text: text}
		s.events = append(s.events, event{Event: exit, group: one.Group, stopped: one.Exit.Stopped})
	}
}

func (s *sum) addStarts(hostname string, measured []*history.Interval) {
	for _, one := range measured {
		if at := one.GetAgentStarted(); at != 0 {
			start := history.Event{Kind: history.AgentStart, Time: at, Hostname: hostname, Text: "the agent of " + hostname + " started"}
			s.events = append(s.events, event{Event: start})
		}
	}
}

// addGaps marks the intervals without a sample after a host's first one. A gap is an event if the host was involved until then.
func (s *sum) addGaps(hostname string, measured []*history.Interval) {
	last := -1 // the latest interval with a sample
	for i, one := range measured {
		if one.GetSeconds() == 0 {
			s.intervals[i].incomplete = s.intervals[i].incomplete || last >= 0
			continue
		}
		if last >= 0 && last < i-1 && s.involves(measured[last]) {
			gap := history.Event{Kind: history.Problem, Time: s.times[last+1], End: s.times[i] - 1, Hostname: hostname}
			gap.Text = hostname + " has no samples"
			s.events = append(s.events, event{Event: gap, hosts: []string{hostname}, isLoss: true})
		}
		last = i
	}
}

// events returns the deployments and problems that the client may view.
func (s *Server) events(r *http.Request, now time.Time) ([]event, error) {
	past, err := s.Past()
	events := s.runningDeployments(r, now)
	for _, one := range past {
		events = append(events, eventOf(one, now))
	}
	return s.visible(events, access.Rights(r)), err
}

// visible returns the events of a user's groups. Every user sees the hosts, and so the loss of one, but without its details.
func (s *Server) visible(all []event, who rights.Set) (events []event) {
	for _, e := range all {
		switch {
		case who.Level(cmp.Or(e.group, "/")) >= rights.Viewer:
			events = append(events, e)
		case e.isLoss:
			e.Name, e.Text = "", "the agent of "+s.HostName(e.hosts[0])+" didn't respond"
			events = append(events, e)
		}
	}
	return events
}

func eventOf(p *alerts.Problem, now time.Time) event {
	t := p.Trouble
	e, kind := event{group: t.GetGroup(), hosts: t.GetHosts()}, kinds.Named(t.GetKind())
	e.isLoss = kind.Layer == kinds.Hosts && kind.IsAbsence() && len(e.hosts) > 0
	e.Event = history.Event{Kind: history.Problem, Time: p.Started, End: cmp.Or(p.Ended, now.Unix()), Name: e.group, Text: t.GetSummary()}
	if noun, name := t.Object(); (noun == "app" || noun == "job") && t.AffectedCount <= 1 {
		e.Name = name
	}
	if p.Event {
		e.Kind, e.Time = history.Deployment, min(cmp.Or(int64(t.GetBegan()), p.Ended), p.Ended)
	}
	return e
}

// runningDeployments asks each Marathon. One that doesn't respond is a problem, which is an event itself.
func (s *Server) runningDeployments(r *http.Request, now time.Time) (events []event) {
	ctx, cancel := context.WithTimeout(r.Context(), marathonTimeout)
	defer cancel()
	for _, fact := range s.Services.View.ConnectedFrameworks() {
		if s.Services.KindOf(fact.Framework) != service.Marathon {
			continue
		}
		var deployments []struct {
			Version                    time.Time
			AffectedApps, AffectedPods []string
		}
		body, err := s.Services.CallFor(r.WithContext(ctx), fact.Framework.GetName(), http.MethodGet, "/v2/deployments", nil)
		if err != nil || json.Unmarshal(body, &deployments) != nil {
			continue
		}
		for _, one := range deployments {
			for _, id := range slices.Concat(one.AffectedApps, one.AffectedPods) {
				events = append(events, event{group: appid.Parent(id), Event: history.Event{
					Kind: history.Deployment, Time: one.Version.Unix(), End: now.Unix(), Name: id, Text: "the deployment of " + id + " is in progress",
				}})
			}
		}
	}
	return events
}

// related returns the events of the range, of the hosts, and of the top-level groups of the selected workloads. The other apps of such a
// group include an app's database. It also marks the losses of those hosts.
func (s *sum) related(ofMaster []event, isWholeCluster bool) []history.Event {
	groups, hosts := map[string]bool{}, maps.Clone(s.involved)
	for key := range s.totals {
		groups[appid.TopLevel(key.Group)] = true
	}
	for _, missing := range s.missing {
		hosts[missing.Hostname] = true
	}
	deployments := slices.DeleteFunc(slices.Clone(ofMaster), func(e event) bool { return e.Kind != history.Deployment })
	events := []history.Event{}
	for _, e := range slices.Concat(ofMaster, s.events) {
		ofHost := e.Kind == history.AgentStart || slices.ContainsFunc(e.hosts, func(name string) bool { return hosts[name] })
		ofGroup := e.group != "" && groups[appid.TopLevel(e.group)]
		explains := func(deployment event) bool {
			return deployment.group == e.group && overlaps(deployment.Event, e.Time-slack, e.Time+slack)
		}
		switch {
		case !overlaps(e.Event, s.query.Since.Unix(), s.query.Until.Unix()):
		case e.stopped && slices.ContainsFunc(deployments, explains):
		case isWholeCluster || ofHost || ofGroup:
			if events = append(events, e.Event); e.isLoss {
				s.markLoss(e.Event)
			}
		}
	}
	slices.SortStableFunc(events, func(a, b history.Event) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Text, b.Text)) })
	return events
}

func overlaps(e history.Event, since, until int64) bool {
	return e.Time < until && max(e.Time, e.End) >= since
}
