package operator

import (
	"net/http"
	"slices"
	"sync"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/verbosity"
	"github.com/troupe-project/troupe/cluster/api/web"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
	"github.com/troupe-project/troupe/messages/rights"
)

// agentCall is a call of the agent's API with its access rule and handler.
type agentCall struct {
	rule access.Rule
	// answer is nil for calls that are not supported, such as those for resource providers.
	answer func(*Agent, *agentQuestion)
	// container contains the required permissions for calls about a container, which depend on its owner.
	container containerRights
	// streams means that a separate header determines the format of the response.
	streams bool
}

type agentQuestion = question[agentv1.Call, agentv1.Response]

// containerRights are the permissions that a call about a container requires.
type containerRights struct {
	// within refers to the user of the executor in whose container the container is nested, and launches to the user of
	// a launched command.
	within, launches rights.Action
	// standalone is required instead for standalone containers.
	standalone rights.Action
}

func aboutContainer(c containerRights, answer func(*Agent, *agentQuestion)) agentCall {
	needed := slices.DeleteFunc([]rights.Action{c.within, c.launches, c.standalone}, func(a rights.Action) bool { return a == rights.Action{} })
	rule := access.Within(slices.Compact(needed)...)
	rule.Groups = c.within.Level() < rights.Admin
	return agentCall{rule: rule, answer: answer, container: c}
}

func (c agentCall) inStreams() agentCall {
	c.streams = true
	return c
}

func init() {
	access.Define(access.AgentCalls, func() map[string]access.Rule {
		rules := map[string]access.Rule{}
		for kind, call := range agentCalls() {
			rules[kind.String()] = call.rule
		}
		return rules
	})
}

var agentCalls = sync.OnceValue(func() map[agentv1.Call_Type]agentCall {
	type (
		A = *Agent
		Q = *agentQuestion
	)
	anybody, public, needs, within := access.Rule{}, access.Rule{Anybody: true}, access.Needs, access.Within
	// Four calls are previous names of others, for nested containers only.
	launch := aboutContainer(containerRights{rights.LaunchUnderParent, rights.LaunchNested, rights.LaunchStandalone}, (*Agent).launch)
	kill := aboutContainer(containerRights{within: rights.KillNested, standalone: rights.KillStandalone}, (*Agent).kill)
	remove := aboutContainer(containerRights{within: rights.RemoveNested, standalone: rights.RemoveStandalone}, (*Agent).remove)
	wait := containerRights{within: rights.WaitNested, standalone: rights.WaitStandalone}
	return map[agentv1.Call_Type]agentCall{
		agentv1.Call_UNKNOWN:     {rule: anybody},
		agentv1.Call_GET_HEALTH:  {rule: public, answer: func(_ A, q Q) { q.response.GetHealth = &agentv1.Response_GetHealth{Healthy: new(true)} }},
		agentv1.Call_GET_VERSION: {rule: public, answer: func(a A, q Q) { q.response.GetVersion = &agentv1.Response_GetVersion{VersionInfo: version(a.Build)} }},
		agentv1.Call_GET_METRICS: {rule: access.ByPath("/metrics/snapshot"), answer: func(a A, q Q) { q.response.GetMetrics = &agentv1.Response_GetMetrics{Metrics: metricList(a.Metrics())} }},
		agentv1.Call_GET_FLAGS:   {rule: needs(rights.ViewFlags), answer: func(a A, q Q) { q.response.GetFlags = &agentv1.Response_GetFlags{Flags: flags(a.Flags)} }},
		agentv1.Call_GET_LOGGING_LEVEL: {rule: anybody, answer: func(_ A, q Q) {
			q.response.GetLoggingLevel = &agentv1.Response_GetLoggingLevel{Level: new(verbosity.Raised())}
		}},
		agentv1.Call_SET_LOGGING_LEVEL: {rule: needs(rights.SetLogLevel), answer: func(_ A, q Q) {
			q.setLoggingLevel(q.call.SetLoggingLevel.GetLevel(), q.call.SetLoggingLevel.GetDuration())
		}},
		agentv1.Call_LIST_FILES: {rule: within(access.Files...).ByGroup(), answer: func(a A, q Q) {
			q.response.ListFiles = &agentv1.Response_ListFiles{FileInfos: q.listFiles(a.Files, q.call.ListFiles.GetPath())}
		}},
		agentv1.Call_READ_FILE: {rule: within(access.Files...).ByGroup(), answer: func(a A, q Q) {
			data, size := q.readFile(a.Files, q.call.ReadFile.GetPath(), q.call.ReadFile.GetOffset(), q.call.ReadFile.Length)
			q.response.ReadFile = &agentv1.Response_ReadFile{Data: data, Size: size}
		}},

		agentv1.Call_GET_STATE: {rule: within(access.Cluster...).ByGroup(), answer: func(a A, q Q) {
			q.response.GetState = &agentv1.Response_GetState{GetTasks: a.tasks(q.who), GetExecutors: a.executors(q.who), GetFrameworks: a.frameworks(q.who)}
		}},
		agentv1.Call_GET_AGENT:      {rule: within(rights.ViewRole).ByGroup(), answer: func(a A, q Q) { q.response.GetAgent = a.agent(q.who) }},
		agentv1.Call_GET_FRAMEWORKS: {rule: within(rights.ViewFramework).ByGroup(), answer: func(a A, q Q) { q.response.GetFrameworks = a.frameworks(q.who) }},
		agentv1.Call_GET_EXECUTORS:  {rule: within(rights.ViewFramework, rights.ViewExecutor).ByGroup(), answer: func(a A, q Q) { q.response.GetExecutors = a.executors(q.who) }},
		agentv1.Call_GET_TASKS: {rule: within(rights.ViewFramework, rights.ViewTask, rights.ViewExecutor).ByGroup(), answer: func(a A, q Q) {
			q.response.GetTasks = a.tasks(q.who)
		}},
		agentv1.Call_GET_OPERATIONS: {rule: within(rights.ViewRole), answer: func(a A, q Q) {
			q.response.GetOperations = &agentv1.Response_GetOperations{Operations: a.View.Operations(q.who)}
		}},
		agentv1.Call_GET_CONTAINERS: {rule: within(rights.ViewContainer, rights.ViewStandaloneContainer).ByGroup(), answer: func(a A, q Q) {
			q.response.GetContainers = a.containers(q.r.Context(), q.who, q.call.GetContainers)
		}},

		agentv1.Call_LAUNCH_CONTAINER: launch, agentv1.Call_LAUNCH_NESTED_CONTAINER: launch,
		agentv1.Call_KILL_CONTAINER: kill, agentv1.Call_KILL_NESTED_CONTAINER: kill,
		agentv1.Call_REMOVE_CONTAINER: remove, agentv1.Call_REMOVE_NESTED_CONTAINER: remove,
		agentv1.Call_WAIT_CONTAINER: aboutContainer(wait, func(a A, q Q) { q.response.WaitContainer = a.wait(q, q.call.WaitContainer.GetContainerId()) }),
		agentv1.Call_WAIT_NESTED_CONTAINER: aboutContainer(wait, func(a A, q Q) {
			q.response.WaitNestedContainer = nestedEnd(a.wait(q, q.call.WaitNestedContainer.GetContainerId()))
		}),
		agentv1.Call_LAUNCH_NESTED_CONTAINER_SESSION: aboutContainer(
			containerRights{rights.LaunchSessionUnder, rights.LaunchNestedSession, rights.LaunchNestedSession}, (*Agent).openSession).inStreams(),
		agentv1.Call_ATTACH_CONTAINER_OUTPUT: aboutContainer(containerRights{within: rights.AttachContainerOutput, standalone: rights.AttachContainerOutput}, (*Agent).attachOutput).inStreams(),
		// The request is a stream of calls; see attachInput.
		agentv1.Call_ATTACH_CONTAINER_INPUT: aboutContainer(containerRights{within: rights.AttachContainerInput, standalone: rights.AttachContainerInput}, func(_ A, q Q) {
			q.refusal = web.Refuse(http.StatusUnsupportedMediaType, "Expecting 'Content-Type' of application/recordio for ATTACH_CONTAINER_INPUT")
		}).inStreams(),

		agentv1.Call_GET_RESOURCE_PROVIDERS: {rule: within(rights.ViewProvider), answer: func(_ A, q Q) {
			q.response.GetResourceProviders = &agentv1.Response_GetResourceProviders{}
		}},
		agentv1.Call_ADD_RESOURCE_PROVIDER_CONFIG:    {rule: needs(rights.ModifyProvider)},
		agentv1.Call_UPDATE_RESOURCE_PROVIDER_CONFIG: {rule: needs(rights.ModifyProvider)},
		agentv1.Call_REMOVE_RESOURCE_PROVIDER_CONFIG: {rule: needs(rights.ModifyProvider)},
		agentv1.Call_MARK_RESOURCE_PROVIDER_GONE:     {rule: needs(rights.MarkProviderOut)},
		agentv1.Call_PRUNE_IMAGES:                    {rule: needs(rights.PruneImages), answer: (*Agent).pruneImages},
	}
})

// UnsupportedAgentCalls returns the names of the calls that agents reject with status 501.
func UnsupportedAgentCalls() (names []string) {
	for kind, call := range agentCalls() {
		if call.answer == nil && kind != agentv1.Call_UNKNOWN {
			names = append(names, kind.String())
		}
	}
	slices.Sort(names)
	return names
}
