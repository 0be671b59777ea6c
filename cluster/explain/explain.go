// Package explain finds the cluster's problems, and explains why a framework gets no offers, why a task doesn't start or keeps failing,
// and why resources of an agent are idle.
//
// The package makes no decisions. The allocator reports why it doesn't offer agents to frameworks, using the same
// rules as for its allocations. The view contains the other facts. This package summarizes both (causes.go, ends.go):
// if ten thousand agents have the same reason, it returns one sentence with their number and an example. Reasons that
// users can change come first.
package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// Explainer answers questions from the view of a master.
type Explainer struct {
	View      *view.OfMaster
	Messenger actors.Messenger
	// Allocator explains why frameworks don't get offers for agents.
	Allocator actors.PID
	// MaxExecutors is --max_executors_per_agent; 0: unlimited.
	MaxExecutors int
	// JoinedAt returns the name of the host that has joined with an IP address or an agent's hostname, or an empty string. Nil: none has.
	JoinedAt func(ip string) string
	// Grantees returns the users and tokens that have grants, if they are known. Nil: they never are.
	Grantees func() (all []*local.Grantee, known bool)
}

// Answer is the response to a Question. It contains several explanations if several objects have the requested name.
type Answer struct {
	Explanations []*Explanation `json:"explanations"`
}

// Explanation describes one framework, task or agent.
type Explanation struct {
	// About is "framework", "task", "agent" or "resources".
	About string `json:"about"`
	ID    string `json:"id"`
	// Name is the hostname of an agent.
	Name string `json:"name"`
	// Summary describes the current state in one sentence, which contains Values.
	Summary string  `json:"summary"`
	Values  []Value `json:"values,omitempty"`
	// Reasons is empty if there are no obstacles.
	Reasons []*Reason `json:"reasons"`
}

// Reason is one obstacle. Numbers are 0 and IDs empty if they don't apply.
type Reason struct {
	// Cause is a stable identifier for programs; see causes.go and ends.go.
	Cause string `json:"cause"`
	// Text is the description for users, which contains Values, and Advice is what they can do.
	Text   string  `json:"text"`
	Values []Value `json:"values,omitempty"`
	Advice string  `json:"advice,omitempty"`
	// Next contains the steps whose command lines are in Advice.
	Next []*reason.Step `json:"next,omitempty"`
	// Lacks is the resource that is missing in the offers for an app or job.
	Lacks string `json:"lacks,omitempty"`
	// Subject is the app, member or job that a reason of a framework is about.
	Subject string `json:"subject,omitempty"`
	// Agents, Frameworks and Tasks are the numbers of affected objects.
	Agents     int `json:"agents,omitempty"`
	Frameworks int `json:"frameworks,omitempty"`
	Tasks      int `json:"tasks,omitempty"`
	// Agent, Framework, Role and Task are examples of the affected objects.
	Agent     string `json:"agent_id,omitempty"`
	Framework string `json:"framework_id,omitempty"`
	Role      string `json:"role,omitempty"`
	Task      string `json:"task_id,omitempty"`
	// Until is the time at which the obstacle disappears by itself.
	Until string `json:"until,omitempty"`
}

// Because adds a reason and returns it, so that the caller can set more fields.
func (e *Explanation) Because(cause, text, advice string) *Reason {
	one := &Reason{Cause: cause, Text: text, Advice: advice}
	e.Reasons = append(e.Reasons, one)
	return one
}

// Add adds the reasons of a framework.
func (e *Explanation) Add(reasons ...*reason.Reason) {
	for _, from := range reasons {
		one := e.Because(from.Code, from.Text, from.Instructions())
		one.Subject, one.Next, one.Task, one.Until = from.Subject, from.Next, from.TaskId, from.Until
		one.Lacks = from.Lacks
	}
}

// maxExplanations limits the number of explanations for a name that many objects have.
const maxExplanations = 20

// timeout is the allocator's time limit for a response. An allocation in a large cluster takes milliseconds.
const timeout = 10 * time.Second

// Question names the objects to explain, each by its ID or name.
type Question struct {
	Framework, Task, Agent string
	// Resources asks why no agent has them free for Role. Hosts limits the agents, unless it is empty.
	Resources resources.Quantities
	Role      string
	Hosts     []string
}

// IsEmpty reports whether q asks about nothing.
func (q Question) IsEmpty() bool {
	return cmp.Or(q.Framework, q.Task, q.Agent) == "" && q.Resources.IsEmpty()
}

// UnknownError means that none of the objects in a question exists.
type UnknownError struct{ question Question }

func (e UnknownError) Error() string {
	var unknown []string
	for _, subject := range [][2]string{{"framework", e.question.Framework}, {"task", e.question.Task}, {"agent", e.question.Agent}} {
		if about, key := subject[0], subject[1]; key != "" {
			unknown = append(unknown, about+" '"+key+"'")
		}
	}
	text := "There is no " + strings.Join(unknown, ", no ") + ", neither by id nor by name."
	if e.question.Task != "" {
		text += " The master knows a task from when its framework launches it: before, ask about the framework."
	}
	return text
}

// Explain answers a question with the facts that `who` may view.
func (h *Explainer) Explain(ctx context.Context, who rights.Set, question Question) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s := h.snapshot(who)
	explanations, err := h.explain(ctx, s, question)
	if err != nil {
		return Answer{}, fmt.Errorf("the allocator does not respond: %w", err)
	}
	if need := question.Resources; !need.IsEmpty() {
		explanations = append(explanations, s.explainDemand(demand{cmp.Or(question.Role, resources.AnyRole), need, question.Hosts}))
	}
	if len(explanations) == 0 {
		return Answer{}, UnknownError{question}
	}
	for _, explanation := range explanations {
		explanation.Reasons = append([]*Reason{}, explanation.Reasons...) // an empty list instead of null
		slices.SortStableFunc(explanation.Reasons, func(a, b *Reason) int { return rank(a.Cause) - rank(b.Cause) })
	}
	return Answer{explanations}, nil
}

func (h *Explainer) explain(ctx context.Context, s *snapshot, question Question) (explanations []*Explanation, err error) {
	seesAllocator := !s.who.SeesOnlyGroups() // Its reasons name the roles of other groups.
	if key := question.Framework; key != "" {
		if explanations, err = h.frameworks(ctx, s, key); err != nil {
			return nil, err
		}
	}
	if key := question.Task; key != "" {
		explanations = append(explanations, s.explainTasks(key)...)
	}
	if key := question.Agent; key != "" && seesAllocator {
		agents, err := h.agents(ctx, s, key)
		if hostname := cmp.Or(s.listedNames()[key], s.namesOf(key)[0]); err == nil && len(agents) == 0 && hostname != key {
			agents, err = h.agents(ctx, s, hostname)
		}
		if err != nil {
			return nil, err
		}
		explanations = append(explanations, agents...)
	}
	return explanations, nil
}

// ask queries the allocator.
func (h *Explainer) ask(ctx context.Context, question *local.ExplainRefusals) (*local.RefusalsExplained, error) {
	question.Summed = true
	answer, err := h.Messenger.Ask(ctx, h.Allocator, question)
	if err != nil {
		return nil, err
	}
	explained, _ := answer.(*local.RefusalsExplained)
	return explained, nil // nil is equivalent to an empty response
}

// snapshot contains the current state of the cluster, limited to what the requester may view.
type snapshot struct {
	who                   rights.Set
	view                  *view.OfMaster // for times
	registered, completed []*view.Framework
	agents                []*view.Agent
	recovering            []*mesos.AgentInfo
	machines              []*mesos.MachineInfo
	self                  *local.MasterChanged
	lost                  []*local.AgentForgotten // agents
	own                   []*trouble.Trouble      // of this master's node
	silent                map[string]time.Time    // nodes, by address
	failedStart           func(host string, lost time.Time) string
	isRevoked             func(hostname string) bool
	joinedAt              func(ip string) string
	grantees              func() ([]*local.Grantee, bool)
	expectedAbsences      []*trouble.Trouble  // of deactivated agents; filled by explainAbsence
	hostNames             map[string][]string // filled by the first call of namesOf
	quorum                bool                // the masters have a built-in one
	forAlerter            bool                // see isTooRecent
	agentsOnHost          map[string][]string // IDs; filled by the first call of argumentFor
	newestOnHost          map[string]float64  // time of the last registration; filled by the first call of hasSuccessor
}

func (h *Explainer) snapshot(who rights.Set) *snapshot {
	s := &snapshot{who: who, view: h.View, agents: h.View.Agents(who), recovering: h.View.RecoveringAgents(who), machines: h.View.Machines(who),
		self: h.View.Self(), lost: h.View.LostAgents(), joinedAt: h.JoinedAt}
	if h.Grantees != nil {
		s.grantees = sync.OnceValues(h.Grantees)
	}
	s.registered, s.completed = h.View.Frameworks(who)
	return s
}

// named returns the object with this ID, or else those with this name. If there are too many, it returns the last
// ones.
func named[T any](list []T, key string, id, name func(T) string) []T {
	for _, one := range list {
		if id(one) == key {
			return []T{one}
		}
	}
	var found []T
	for _, one := range list {
		if strings.EqualFold(name(one), key) {
			found = append(found, one)
		}
	}
	return found[max(0, len(found)-maxExplanations):]
}
