// Package reason describes why an object is in its state. The server that decides about the object creates the reasons, and clients
// only render them:
//
//	why := reason.New("suspended", id, "it is scaled to 0 instances").Then("Start it", reason.Scale, id, "1")
//	fmt.Println(why.Text + ". " + why.Instructions())
package reason

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/messages/text"
)

// The actions of steps, with their arguments.
const (
	Explain        = "explain"         // NAME
	AppLogs        = "app-logs"        // APP
	PreviousLogs   = "previous-logs"   // APP
	TaskLogs       = "task-logs"       // TASK
	TaskFile       = "task-file"       // TASK FILE
	CheckLogs      = "check-logs"      // TASK FILE
	Start          = "start"           // APP
	StartGroup     = "start-group"     // GROUP
	Restart        = "restart"         // APP
	Scale          = "scale"           // APP INSTANCES
	RollBack       = "roll-back"       // APP
	Cancel         = "cancel"          // APP
	Promote        = "promote"         // APP
	Wipe           = "wipe"            // APP TASK
	MarkGone       = "mark-gone"       // AGENT
	JobLogs        = "job-logs"        // JOB
	RunJob         = "run-job"         // JOB
	BatchLogs      = "batch-logs"      // ID
	RetryBatch     = "retry-batch"     // ID
	ShowApp        = "show-app"        // APP
	ShowJob        = "show-job"        // JOB
	ShowBatch      = "show-batch"      // ID
	RollBackGroup  = "roll-back-group" // GROUP
	ListRevisions  = "list-revisions"  // GROUP
	Reactivate     = "reactivate"      // AGENT
	EndMaintenance = "end-maintenance" // HOST
	SetSecret      = "set-secret"      // SECRET
	RestoreSecret  = "restore-secret"  // SECRET
	TestReceiver   = "test-receiver"   // RECEIVER
	CreateSnapshot = "create-snapshot" // [VOLUME]
	ListSnapshots  = "list-snapshots"  // [VOLUME]
	ListGrants     = "list-grants"     // [GROUP]
	AskMaster      = "ask-master"      // ADDRESS
	RestartPulling = "restart-pulling" // APP
	CheckSnapshots = "check-snapshots"
	PruneSnapshots = "prune-snapshots"
	ListFrameworks = "list-frameworks"
	ListImages     = "list-images"
	ListJobs       = "list-jobs"
	ListMasters    = "list-masters"
	ListQuotas     = "list-quotas"
	ListTasks      = "list-tasks"
	ListTokens     = "list-tokens"
	ListAgents     = "list-agents"
	ListRoles      = "list-roles"
	ListProblems   = "list-problems"
	ListUsage      = "list-usage"
	ListVolumes    = "list-volumes"
	ListWindows    = "list-windows"
)

// commands contains the words before the arguments of each action.
var commands = map[string]string{
	Explain: "why", AppLogs: "app logs", PreviousLogs: "app logs --previous", TaskLogs: "logs --follow", TaskFile: "cat",
	CheckLogs: "tail --follow=false", Start: "app start", Restart: "app restart", Scale: "app scale", RollBack: "app rollback",
	Cancel: "app cancel", Promote: "app promote", Wipe: "app wipe", MarkGone: "drain --mark_gone", ListAgents: "agents",
	ListProblems: "trouble", ListUsage: "top", ListVolumes: "volume list", ListWindows: "maintenance", ListRoles: "roles",
	JobLogs: "job logs", RunJob: "job run", BatchLogs: "batch logs --failed", RetryBatch: "batch retry",
	StartGroup: "app start --group", ShowApp: "app show", ShowJob: "job history", ShowBatch: "batch show",
	RollBackGroup: "app rollback --group", ListRevisions: "app versions --group", Reactivate: "reactivate", EndMaintenance: "maintenance stop",
	SetSecret: "secret set", TestReceiver: "alert test", CreateSnapshot: "snapshot create", ListSnapshots: "snapshot list",
	ListGrants: "access list", AskMaster: "trouble --master", RestartPulling: "app restart --pull", CheckSnapshots: "snapshot check",
	PruneSnapshots: "snapshot prune", ListFrameworks: "frameworks", ListImages: "image list", ListJobs: "job list", ListMasters: "masters",
	ListQuotas: "quota", ListTasks: "tasks", ListTokens: "token list", RestoreSecret: "secret rollback",
}

// Actions returns all actions, sorted.
func Actions() []string { return slices.Sorted(maps.Keys(commands)) }

// Do returns a step without a text, for a problem.
func Do(action string, arguments ...string) *Step { return &Step{Action: action, Arguments: arguments} }

// AddRoom is the advice for requests that exceed the available resources.
const AddRoom = "Request less, or add larger agents."

// EnableGPUs is the advice for agents that don't offer the GPUs of their hosts.
const EnableGPUs = "On each host with GPUs and the Nvidia driver, add `isolation: auto,gpu/nvidia` to /etc/troupe/agent.yaml, " +
	"and restart troupe-agent. Other apps can then use that host only if Marathon has --gpu_scheduling_behavior=unrestricted"

// New returns a reason that is a note.
func New(code, subject, text string) *Reason {
	return &Reason{Code: code, Subject: subject, Text: text}
}

// Blocker returns a reason that is blocking.
func Blocker(code, subject, text string) *Reason {
	return &Reason{Code: code, Subject: subject, Text: text, Blocking: true}
}

// Advise sets the advice, and returns x.
func (x *Reason) Advise(advice string) *Reason {
	x.Advice = advice
	return x
}

// OfTask sets the affected task, and returns x.
func (x *Reason) OfTask(id string) *Reason {
	x.TaskId = id
	return x
}

// Then adds a step, and returns x.
func (x *Reason) Then(text, action string, arguments ...string) *Reason {
	x.Next = append(x.Next, &Step{Text: text, Action: action, Arguments: arguments})
	return x
}

// Instructions returns the advice, followed by the steps with their command lines. It omits actions that this version doesn't know.
func (x *Reason) Instructions() string {
	var steps []string
	for _, step := range x.GetNext() {
		if line := step.Command(); line != "" {
			steps = append(steps, step.Text+": "+line)
		}
	}
	return strings.TrimSpace(x.GetAdvice() + " " + strings.Join(steps, ". "))
}

// Command returns the command line of a step; empty if its action is unknown.
func (x *Step) Command() string {
	words, isKnown := commands[x.GetAction()]
	switch {
	case !isKnown:
		return ""
	case x.Action == AskMaster:
		return "troupe " + words + "=" + text.ShellLine(x.Arguments...)
	case slices.ContainsFunc(x.Arguments, func(argument string) bool { return strings.HasPrefix(argument, "-") }):
		words += " --"
	}
	return text.ShellLine(slices.Concat([]string{"troupe"}, strings.Fields(words), x.Arguments)...)
}

// Find returns the first reason with one of the codes; nil if there is none.
func Find(reasons []*Reason, codes ...string) *Reason {
	if at := slices.IndexFunc(reasons, func(one *Reason) bool { return slices.Contains(codes, one.Code) }); at >= 0 {
		return reasons[at]
	}
	return nil
}

// Obstacle returns the first blocking reason that has none of the codes; nil if there is none.
func Obstacle(reasons []*Reason, except ...string) *Reason {
	for _, one := range reasons {
		if one.Blocking && !slices.Contains(except, one.Code) {
			return one
		}
	}
	return nil
}
