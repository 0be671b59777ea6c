package operator

import (
	"net/http"
	"sync"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/verbosity"
	"github.com/troupe-project/troupe/cluster/api/web"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/rights"
)

// masterCall is a call of the master's API with its access rule and handler.
type masterCall struct {
	rule access.Rule
	// read responds from the view; nil: the call is sent to the master's actor (actors/master/operator.go).
	read func(*Master, *masterQuestion)
	// check rejects calls that the master's actor would misinterpret; optional.
	check func(*masterv1.Call) *web.Refusal
}

type masterQuestion = question[masterv1.Call, masterv1.Response]

func init() {
	access.Define(access.MasterCalls, func() map[string]access.Rule {
		rules := map[string]access.Rule{}
		for kind, call := range masterCalls() {
			rules[kind.String()] = call.rule
		}
		return rules
	})
}

var masterCalls = sync.OnceValue(func() map[masterv1.Call_Type]masterCall {
	type (
		M = *Master
		Q = *masterQuestion
	)
	anybody, public, needs, within := access.Rule{}, access.Rule{Anybody: true}, access.Needs, access.Within
	return map[masterv1.Call_Type]masterCall{
		masterv1.Call_UNKNOWN:     {anybody, func(_ M, q Q) { q.refusal = web.Refuse(http.StatusNotImplemented, "") }, nil},
		masterv1.Call_GET_HEALTH:  {public, func(_ M, q Q) { q.response.GetHealth = &masterv1.Response_GetHealth{Healthy: new(true)} }, nil},
		masterv1.Call_GET_VERSION: {public, func(m M, q Q) { q.response.GetVersion = &masterv1.Response_GetVersion{VersionInfo: version(m.Build)} }, nil},
		masterv1.Call_GET_METRICS: {access.ByPath("/metrics/snapshot"), func(m M, q Q) {
			q.response.GetMetrics = &masterv1.Response_GetMetrics{Metrics: metricList(m.Metrics())}
		}, nil},
		masterv1.Call_GET_FLAGS: {needs(rights.ViewFlags), func(m M, q Q) { q.response.GetFlags = &masterv1.Response_GetFlags{Flags: flags(m.Flags)} }, nil},
		masterv1.Call_GET_LOGGING_LEVEL: {anybody, func(_ M, q Q) {
			q.response.GetLoggingLevel = &masterv1.Response_GetLoggingLevel{Level: new(verbosity.Raised())}
		}, nil},
		masterv1.Call_SET_LOGGING_LEVEL: {needs(rights.SetLogLevel), func(_ M, q Q) {
			q.setLoggingLevel(q.call.SetLoggingLevel.GetLevel(), q.call.SetLoggingLevel.GetDuration())
		}, nil},
		masterv1.Call_LIST_FILES: {needs(rights.AccessMesosLog), func(m M, q Q) {
			q.response.ListFiles = &masterv1.Response_ListFiles{FileInfos: q.listFiles(m.Files, q.call.ListFiles.GetPath())}
		}, nil},
		masterv1.Call_READ_FILE: {needs(rights.AccessMesosLog), func(m M, q Q) {
			data, size := q.readFile(m.Files, q.call.ReadFile.GetPath(), q.call.ReadFile.GetOffset(), q.call.ReadFile.Length)
			q.response.ReadFile = &masterv1.Response_ReadFile{Data: data, Size: size}
		}, nil},

		masterv1.Call_GET_STATE:      {within(access.Cluster...).ByGroup(), (*Master).state, nil},
		masterv1.Call_SUBSCRIBE:      {within(access.Cluster...).ByGroup(), (*Master).subscribe, nil},
		masterv1.Call_GET_MASTER:     {public, func(m M, q Q) { q.response.GetMaster = m.master() }, nil},
		masterv1.Call_GET_AGENTS:     {within(rights.ViewRole, rights.ViewProvider).ByGroup(), func(m M, q Q) { q.response.GetAgents = m.agents(q.who) }, nil},
		masterv1.Call_GET_FRAMEWORKS: {within(rights.ViewFramework).ByGroup(), func(m M, q Q) { q.response.GetFrameworks = frameworks(m.View.Frameworks(q.who)) }, nil},
		masterv1.Call_GET_EXECUTORS: {within(rights.ViewFramework, rights.ViewExecutor).ByGroup(), func(m M, q Q) {
			registered, _ := m.View.Frameworks(q.who)
			q.response.GetExecutors = executors(registered)
		}, nil},
		masterv1.Call_GET_TASKS: {within(rights.ViewFramework, rights.ViewTask).ByGroup(), func(m M, q Q) { q.response.GetTasks = tasks(m.View.Frameworks(q.who)) }, nil},
		masterv1.Call_GET_OPERATIONS: {within(rights.ViewRole), func(m M, q Q) {
			q.response.GetOperations = &masterv1.Response_GetOperations{Operations: m.View.Operations(q.who)}
		}, nil},
		masterv1.Call_GET_ROLES:   {within(rights.ViewRole, rights.ViewFramework).ByGroup(), func(m M, q Q) { q.response.GetRoles = m.roles(q.who) }, nil},
		masterv1.Call_GET_WEIGHTS: {within(rights.ViewRole).ByGroup(), func(m M, q Q) { q.response.GetWeights = m.weights(q.who) }, nil},
		masterv1.Call_GET_QUOTA:   {within(rights.GetQuota).ByGroup(), func(m M, q Q) { q.response.GetQuota = &masterv1.Response_GetQuota{Status: m.View.QuotaStatus(q.who)} }, nil},
		masterv1.Call_GET_MAINTENANCE_SCHEDULE: {within(rights.GetMaintenanceSchedule), func(m M, q Q) {
			q.response.GetMaintenanceSchedule = &masterv1.Response_GetMaintenanceSchedule{Schedule: m.View.Schedule(q.who)}
		}, nil},
		masterv1.Call_GET_MAINTENANCE_STATUS: {within(rights.GetMaintenanceStatus), func(m M, q Q) {
			q.response.GetMaintenanceStatus = &masterv1.Response_GetMaintenanceStatus{Status: m.View.MaintenanceStatus(q.who)}
		}, nil},

		masterv1.Call_UPDATE_WEIGHTS:              {rule: within(rights.UpdateWeight)},
		masterv1.Call_UPDATE_QUOTA:                {rule: within(rights.UpdateQuota), check: checkQuotas},
		masterv1.Call_SET_QUOTA:                   {rule: within(rights.UpdateQuota), check: checkQuotas},
		masterv1.Call_REMOVE_QUOTA:                {rule: within(rights.UpdateQuota)},
		masterv1.Call_TEARDOWN:                    {rule: within(rights.TeardownFramework).ByGroup()},
		masterv1.Call_RESERVE_RESOURCES:           {rule: within(rights.ReserveResources, rights.UnreserveResources)},
		masterv1.Call_UNRESERVE_RESOURCES:         {rule: within(rights.UnreserveResources)},
		masterv1.Call_CREATE_VOLUMES:              {rule: within(rights.CreateVolume)},
		masterv1.Call_DESTROY_VOLUMES:             {rule: within(rights.DestroyVolume)},
		masterv1.Call_GROW_VOLUME:                 {rule: within(rights.ResizeVolume)},
		masterv1.Call_SHRINK_VOLUME:               {rule: within(rights.ResizeVolume)},
		masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE: {rule: needs(rights.UpdateMaintenanceSchedule), check: checkMachines},
		masterv1.Call_START_MAINTENANCE:           {rule: needs(rights.StartMaintenance)},
		masterv1.Call_STOP_MAINTENANCE:            {rule: needs(rights.StopMaintenance)},
		masterv1.Call_DRAIN_AGENT:                 {rule: needs(rights.DrainAgent)},
		masterv1.Call_DEACTIVATE_AGENT:            {rule: needs(rights.DeactivateAgent)},
		masterv1.Call_REACTIVATE_AGENT:            {rule: needs(rights.ReactivateAgent)},
		masterv1.Call_MARK_AGENT_GONE:             {rule: needs(rights.MarkAgentGone)},
	}
})
