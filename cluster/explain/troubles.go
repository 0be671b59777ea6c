package explain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// Troubles finds the problems in the cluster. Package kinds lists their kinds.
type Troubles struct {
	*Explainer
	// Own returns problems detected by this master's node, such as a missing ZooKeeper server. Nil: there is no
	// detection.
	Own func() []*trouble.Trouble
	// Silent returns the addresses of nodes that have sent nothing for longer than usual, and since when. Nil:
	// unknown.
	Silent func() map[string]time.Time
	// IsRevoked reports whether the host of an agent was revoked. Nil: none was.
	IsRevoked func(hostname string) bool
	// Quorum is set if the masters have a built-in quorum.
	Quorum bool

	starts failedStarts

	counting sync.Mutex
	counts   [trouble.Severity_CRITICAL + 1]int
	recount  time.Time // when the counts expire
}

// Gauges reports the number of troubles of each severity. Counting them requires a pass over all tasks, so it is
// limited to one percent of the time, however often the metrics are read.
func (t *Troubles) Gauges(add func(name string, value float64)) {
	t.counting.Lock()
	defer t.counting.Unlock()
	if begun := time.Now(); begun.After(t.recount) {
		clear(t.counts[:])
		for _, one := range t.visibleSnapshot(nil).everyTrouble(begun) {
			t.counts[one.Severity] += 1 + int(one.Others)
		}
		t.recount = time.Now().Add(100 * time.Since(begun))
	}
	for severity, n := range t.counts {
		if severity > 0 {
			add("troubles/"+strings.ToLower(trouble.Severity(severity).String()), float64(n))
		}
	}
}

func (t *Troubles) visibleSnapshot(who rights.Set) *snapshot {
	s := t.snapshot(who)
	if t.Own != nil {
		s.own = t.Own()
	}
	if t.Silent != nil {
		s.silent = t.Silent()
	}
	s.failedStart, s.isRevoked, s.quorum = t.starts.since, t.IsRevoked, t.Quorum
	return s
}

// Listing selects the form of a list of problems.
type Listing struct {
	// ByCause gives the problems with one cause one entry.
	ByCause bool
	// Unlimited lifts the limit for the entries of each kind.
	Unlimited bool
}

// List returns the problems that `who` may view, most severe first.
func (t *Troubles) List(ctx context.Context, who rights.Set, listing Listing) []*trouble.Trouble {
	all := t.find(ctx, t.visibleSnapshot(who))
	if listing.ByCause {
		all = trouble.Fold(all)
	}
	if listing.Unlimited {
		return shortenedTo(math.MaxInt, all)
	}
	return shortened(all)
}

// All returns all problems of the cluster with their keys and causes, most severe first. Their hosts include
// those of their causes, under all names, so that a silence can use any. The caller can change the result.
func (t *Troubles) All(ctx context.Context) []*trouble.Trouble {
	s := t.visibleSnapshot(nil)
	all := t.find(ctx, s)
	s.addHostNames(all)
	return all
}

func (t *Troubles) find(ctx context.Context, s *snapshot) []*trouble.Trouble {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := s.everyTrouble(t.View.Now())
	t.explainWaiting(ctx, s, all)
	return all
}

// troubles returns the troubles at this time, with a limited number of each kind.

// everyTrouble returns all troubles at this time, most severe first.
func (s *snapshot) everyTrouble(now time.Time) []*trouble.Trouble {
	var all []*trouble.Trouble
	visible := finders
	if s.who.SeesOnlyGroups() { // The problems of hosts can name the tasks and volumes of other groups.
		visible = []func(*snapshot, time.Time) []*trouble.Trouble{leaderlessCluster, reportedForGroups, missingFrameworks, missingReferences, reportedByFrameworks, failingTasks, unhealthyTasks, slowTasks}
	}
	for _, find := range visible {
		all = append(all, find(s, now)...)
	}
	s.identify(kinds.Complete(all))
	all = s.withoutRemovedHosts(all)
	assignCauses(all)
	s.excusePlannedAbsences(all, now)
	sortTroubles(all)
	return all
}

// mostOfKind is the maximum number of individually listed troubles of a kind. After the loss of a rack, operators
// need that fact, not the names of 500 hosts.
const mostOfKind = 10

func shortened(sorted []*trouble.Trouble) []*trouble.Trouble { return shortenedTo(mostOfKind, sorted) }

// shortenedTo replaces the last troubles of a kind with a single one that contains their number.
func shortenedTo(limit int, sorted []*trouble.Trouble) (short []*trouble.Trouble) {
	type summary struct {
		*trouble.Trouble
		others int
	}
	total, listed, summaries := map[string]int{}, map[string]int{}, map[string]*summary{}
	for _, one := range sorted {
		total[one.Kind] += 1 + int(one.Others)
	}
	for _, one := range sorted {
		others := int(one.Others)
		one.Others = 0
		if total[one.Kind] <= limit || listed[one.Kind] < limit-1 {
			listed[one.Kind]++
			short = append(short, one)
		} else {
			others++
		}
		if others == 0 {
			continue
		}
		sum := summaries[one.Kind]
		if sum == nil {
			sum = &summary{&trouble.Trouble{Kind: one.Kind, Severity: one.Severity, Since: one.Since, Key: one.Kind, Cause: one.Kind}, 0}
			summaries[one.Kind] = sum
			short = append(short, sum.Trouble)
		}
		sum.others += others
		sum.AffectedCount += one.AffectedCount
		sum.Text = count(sum.others, "more problem") + " of this kind"
		sum.Summary = sum.Text
	}
	return short
}

// explainWaiting adds to the troubles of frameworks that wait for resources what the frameworks can't know: that a
// quota limits them, that the resources are reserved for others, or why they get no offers at all.
func (t *Troubles) explainWaiting(ctx context.Context, s *snapshot, all []*trouble.Trouble) {
	// Computed only for waiting frameworks, because it adds up the resources of all agents.
	room := sync.OnceValue(func() room { return s.room(t.View.Roles(s.who)) })
	frameworks := map[string]*view.Framework{}
	for _, f := range s.registered {
		if len(f.Fact.Troubles) > 0 && f.Fact.Connected {
			frameworks[observerOf(f)] = f
		}
	}
	known := map[[3]string]shortage{}
	for _, one := range all {
		f := frameworks[one.Observer]
		if f == nil || one.Kind != kindNoOffers && one.Kind != kindWaits && one.Lacks == "" {
			continue
		}
		// The job is limited to these hosts, so the cluster's free resources explain nothing.
		if one.Kind == "job_waits" && len(one.Hosts) > 0 {
			continue
		}
		need := [3]string{one.Observer, one.Kind, one.Lacks}
		if _, isKnown := known[need]; !isKnown {
			known[need] = t.shortageOf(ctx, s, room(), f, one)
		}
		if why := known[need]; why.text != "" {
			one.Text, one.Next, one.Step = one.Text+": "+why.text, why.next.Command(), why.next
		}
	}
}

// shortage is the reason why a framework doesn't get a resource, with the next step.
type shortage struct {
	text string
	next *reason.Step
}

func (t *Troubles) shortageOf(ctx context.Context, s *snapshot, free room, f *view.Framework, waits *trouble.Trouble) shortage {
	if quota := cmp.Or(free.limitInTheWay(f, waits.Lacks), free.guaranteeInTheWay(f, waits.Lacks)); quota != "" {
		return shortage{quota, reason.Do(reason.ListQuotas)}
	}
	if reserved, host := s.reservedForOthers(f, waits.Lacks); reserved != nil {
		return shortage{reserved.Text, reason.Do(reason.Explain, host)}
	}
	if waits.Kind == kindNoOffers && !s.who.SeesOnlyGroups() {
		if why, err := t.framework(ctx, s, f); err == nil && len(why.Reasons) > 0 {
			first := slices.MinFunc(why.Reasons, func(a, b *Reason) int { return rank(a.Cause) - rank(b.Cause) })
			return shortage{first.Text, reason.Do(reason.Explain, nameOfFramework(f))}
		}
	}
	return shortage{}
}

// room contains the free amount of each resource: the total, and the maximum on a single agent.
type room struct {
	roles     []*view.Role
	all, most map[string]resources.Milli
}

func (s *snapshot) room(roles []*view.Role) room {
	free := room{roles, map[string]resources.Milli{}, map[string]resources.Milli{}}
	for _, a := range s.agents {
		for _, q := range a.Total.Subtract(a.Used.Unallocate()).Quantities() {
			free.all[q.Name] += q.Amount
			free.most[q.Name] = max(free.most[q.Name], q.Amount)
		}
	}
	return free
}

// limitInTheWay describes a quota limit that leaves a framework less of the resource that it lacks than an agent has
// free. If lacks is empty, it considers all resources. It returns an empty string if there is no such limit.
func (r room) limitInTheWay(f *view.Framework, lacks string) string {
	for _, role := range r.roles {
		if !canUseRole(f, role.Name) {
			continue
		}
		for _, limit := range role.Limit {
			if lacks != "" && limit.Name != lacks {
				continue
			}
			if limit.Amount-role.Consumed.Get(limit.Name) < r.most[limit.Name] {
				return describeLimit(role, limit)
			}
		}
	}
	return ""
}

func describeLimit(role *view.Role, limit resources.Quantity) string {
	return fmt.Sprintf("the quota of role %s has a limit of %s:%v, of which it uses %v", role.Name, limit.Name, limit.Amount.Float(), role.Consumed.Get(limit.Name).Float())
}

// guaranteeInTheWay describes the largest unused quota guarantee of other roles for the resource that a framework
// lacks. It returns an empty string if the guarantees leave at least as much as an agent has free.
func (r room) guaranteeInTheWay(f *view.Framework, lacks string) string {
	if text, left := r.unusedGuarantees(lacks, func(role string) bool { return canUseRole(f, role) }); left < r.most[lacks] {
		return text
	}
	return ""
}

// unusedGuarantees describes the largest unused guarantee of other roles for a resource, and returns what all of them leave free.
func (r room) unusedGuarantees(lacks string, isOwn func(role string) bool) (text string, left resources.Milli) {
	left, most := r.all[lacks], resources.Milli(0)
	for _, role := range r.roles {
		guarantee, used := role.Guarantee.Get(lacks), role.Consumed.Get(lacks)
		if guarantee <= used || isOwn(role.Name) {
			continue
		}
		left -= guarantee - used
		if guarantee-used > most {
			most = guarantee - used
			text = fmt.Sprintf("the free resources are kept for role %s, whose quota guarantees it %s:%v, of which it uses %v", role.Name, lacks, guarantee.Float(), used.Float())
		}
	}
	return text, left
}

// canUseRole reports whether a framework can use the resources of a role, because it has this role or one below it.
func canUseRole(f *view.Framework, role string) bool {
	return slices.ContainsFunc(f.Fact.Framework.SubscribedRoles(), func(own string) bool { return own == role || strings.HasPrefix(own, role+"/") })
}

// reservedForOthers describes the agent with the largest free amount of the resource that a framework lacks, reserved
// for a role that the framework doesn't have. It returns nil if there is none.
func (s *snapshot) reservedForOthers(f *view.Framework, lacks string) (reason *Reason, host string) {
	if lacks == "" {
		return nil, ""
	}
	var most resources.Milli
	for _, a := range s.agents {
		kept := map[string]resources.Milli{}
		for r := range s.who.Visible(a.Total.Subtract(a.Used.Unallocate())).Filter(resources.Reserved).All() {
			if role := r.ReservationRole(); r.Name() == lacks && !canUseRole(f, role) {
				kept[role] += r.Quantity()
			}
		}
		for _, role := range slices.Sorted(maps.Keys(kept)) {
			if kept[role] > most {
				most, host = kept[role], hostOf(a)
				reason = because("reserved", "agent %s has %s free, which is reserved for role %s", s.label(host), amounts(fmt.Sprintf("%s:%v", lacks, most.Float())), role)
			}
		}
	}
	return reason, host
}
