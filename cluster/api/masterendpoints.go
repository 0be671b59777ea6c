package api

import (
	"errors"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/alertapi"
	"github.com/troupe-project/troupe/cluster/api/internal/historyapi"
	"github.com/troupe-project/troupe/cluster/api/internal/scrape"
	"github.com/troupe-project/troupe/cluster/api/internal/terminal"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/observation"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/snapshots"
)

func init() {
	access.Define(access.MasterEndpoints, func() map[string]access.Rule { return NewMaster(MasterConfig{}).endpoints().rules() })
}

// endpoints returns all endpoints of a master. Endpoints without a realm don't require authentication in Mesos, either.
func (m *Master) endpoints() endpoints {
	changes := access.Rule{Realm: access.ReadWrite, Forwards: true} // each call of the v1 API has its own rule
	// The stored data of frameworks contains secrets, such as passwords in environment variables of Marathon's apps. A
	// framework's own principal can read its data. Other principals must be allowed to view and control all frameworks.
	stored := access.Needs(append([]rights.Action{rights.RegisterFramework, rights.RunTask, rights.TeardownFramework}, access.Cluster...)...)
	all := m.commonEndpoints(access.Rule{Realm: access.ReadOnly, Needs: access.Files[1:]})
	targets := metricsRule
	targets.Within = []rights.Action{rights.ViewFramework, rights.ViewTask}
	all.permissions, all.ready = m.permissions(), m.ready
	all.apart = append(all.apart, []endpoint{
		{"/api/v1/scheduler", access.Rule{Realm: access.Scheduler, Forwards: true}.ByGroup(), "The v1 scheduler API: SUBSCRIBE opens a stream of events, other calls change something.",
			m.schedulers.ServeHTTP},
		// Not in Mesos.
		{"/framework-troubles", access.Rule{Realm: access.Scheduler, Forwards: true}.ByGroup(), "POST reports the problems of a framework: framework_id and troubles.",
			m.schedulers.Troubles},
		{"/network", access.Rule{Realm: access.Scheduler}, "POST asks which agents accept tasks on the network troupe, and publishes a framework's services.",
			m.joinNetwork},
		{"/instances", access.Rule{Realm: access.Scheduler, Identify: true, Within: []rights.Action{rights.RegisterFramework}}.ByGroup(),
			"POST lets instances of a framework elect a leader and store data: stand, read or change. versions lists those of the nodes.", m.instances.ServeCall},
		{nodekey.Path, access.Rule{Realm: access.Scheduler, Identify: true, Within: []rights.Action{rights.RegisterFramework}}.ByGroup(),
			"POST returns the proof for a connection between a scheduler and another node of its framework.", m.withSecrets(m.secrets.ServeProof)},
	}...)
	all.own = append(all.own, m.secretEndpoints()...)
	all.own = append(all.own, m.alertEndpoints()...)
	all.own = append(all.own, m.snapshotEndpoints()...)
	all.own = append(all.own, m.imageEndpoints()...)
	// The response contains the machines, weights and quotas of all roles.
	all.shared = append(all.shared, endpoint{"/registrar(1)/registry", access.Within(rights.ViewRole, rights.GetQuota, rights.GetMaintenanceSchedule).In(access.ReadOnly),
		"The masters' state, which the next leading master will read.", m.registry})
	all.own = append(all.own, []endpoint{
		{"/redirect", access.Rule{}, "Redirects to the leading master.", m.redirect},
		{"/api/v1", changes.ByGroup(), "The v1 operator API: one call in a POST, in JSON or protobuf.", m.calls.ServeHTTP},
		{"/state", access.Within(append([]rights.Action{rights.ViewFlags}, access.Cluster...)...).In(access.ReadOnly).ByGroup(),
			"All agents, frameworks, tasks and executors that the daemon knows.", m.read(m.shared(m.state))},
		{"/state-summary", access.Within(access.Cluster...).In(access.ReadOnly).ByGroup(), "The state with numbers of tasks instead of tasks.",
			m.read(m.shared(m.stateSummary))},
		{"/frameworks", access.Within(access.Cluster...).In(access.ReadOnly).ByGroup(), "Frameworks. framework_id=ID selects one.", m.read(m.frameworks)},
		{"/slaves", access.Within(rights.ViewRole).In(access.ReadOnly).ByGroup(), "Agents. slave_id=ID selects one, and impeded=true those that can't launch tasks.",
			m.read(m.agents)},
		{"/tasks", access.Within(rights.ViewFramework, rights.ViewTask).In(access.ReadOnly).ByGroup(),
			"Tasks of all frameworks, newest first. Parameters: limit, offset, order=asc, framework_id and task_id.", m.read(m.tasks)},
		{"/roles", access.Within(rights.ViewRole, rights.GetQuota, rights.ViewFramework).In(access.ReadOnly).ByGroup(),
			"Roles with their weight, quota, frameworks and resources.", m.read(m.roles)},

		// POST, PUT and DELETE are converted to calls of the v1 API.
		{"/quota", access.Within(rights.GetQuota).In(access.ReadWrite).ByGroup(), "Quota guarantees. POST sets one, and DELETE /quota/ROLE removes it.",
			m.get(message(m.view.QuotaStatus), method{http.MethodPost, m.calls.SetQuota}, method{http.MethodDelete, m.calls.RemoveQuota})},
		{"/weights", access.Within(rights.ViewRole).In(access.ReadWrite).ByGroup(), "Weights of roles. PUT changes them.",
			m.get(m.weights, method{http.MethodPut, m.calls.UpdateWeights})},
		{"/maintenance/schedule", access.Within(rights.GetMaintenanceSchedule).In(access.ReadWrite), "The maintenance schedule. POST replaces it.",
			m.get(message(m.view.Schedule), method{http.MethodPost, m.calls.UpdateSchedule})},
		{"/maintenance/status", access.Within(rights.GetMaintenanceStatus).In(access.ReadOnly), "Machines that are draining or down, with the responses of frameworks.",
			m.get(message(m.view.MaintenanceStatus))},
		{"/machine/down", changes, "POST takes scheduled machines down and kills their tasks.", m.calls.MachineDown},
		{"/machine/up", changes, "POST ends the maintenance of machines and removes them from the schedule.", m.calls.MachineUp},
		{"/reserve", changes, "POST reserves resources on an agent: slaveId and resources.", m.calls.Reserve},
		{"/unreserve", changes, "POST removes reservations on an agent: slaveId and resources.", m.calls.Unreserve},
		{"/create-volumes", changes, "POST creates persistent volumes on an agent: slaveId and volumes.", m.calls.CreateVolumes},
		{"/destroy-volumes", changes, "POST destroys persistent volumes on an agent: slaveId and volumes.", m.calls.DestroyVolumes},
		{"/teardown", changes.ByGroup(), "POST removes a framework and kills all its tasks: frameworkId.", m.calls.Teardown},

		// The following endpoints are not in Mesos. Explanations contain frameworks, tasks and roles. A principal that
		// may remove a framework may also kill its tasks. A backup contains everything.
		{"/explain", access.Within(rights.ViewFramework, rights.ViewTask, rights.ViewRole, rights.GetMaintenanceStatus).In(access.ReadOnly).ByGroup(),
			"Reasons why a framework gets no offers, a task doesn't start or an agent is idle: framework=ID, task=ID or agent=ID.",
			m.explain.ServeExplanations},
		{"/trouble", access.Within(rights.ViewFramework, rights.ViewTask, rights.ViewRole, rights.GetMaintenanceStatus).In(access.ReadOnly).ByGroup(),
			"Problems in the cluster, most severe first, with their start time, affected objects and the command for the next step.", m.explain.ServeTroubles},
		{observation.Path, access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The actors of a framework's scheduler and executors: framework_id=ID. POST /framework-actors/recording records one of these " +
				"processes: also duration and size, and for an executor agent_id and executor_id.", m.programs.ServeHTTP},
		{"/network/state", access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The range and the hosts of the network troupe. table=true adds its members and services.", m.networkState},
		{"/network/explain", access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The first reason why an app can't reach another on the network troupe: app=ID and to=NAME:PORT.", m.explainConnection},
		{routing.AppPortsPath, access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(), "Who can reach the ports of an app's tasks: app=ID.", m.appPorts},
		{"/network/revoke", access.Needs(rights.StartMaintenance, rights.StopMaintenance).In(access.ReadWrite),
			"POST closes the tunnel of a host whose credentials were revoked: hostname=NAME or ip=ADDRESS.", m.closeTunnel},
		{"/masters", access.Needs(rights.ViewFlags).In(access.ReadOnly), "All masters, beginning with the leader, and the log position of each.", m.masters},
		{"/failed-agent", access.Needs(rights.RegisterAgent).In(access.ReadWrite), "POST reports why the agent of a host can't start: hostname and problem.",
			m.explain.ServeFailedAgent},
		{"/forget-service", access.Needs(rights.StartMaintenance, rights.StopMaintenance).In(access.ReadWrite),
			"POST stops reporting a missing DNS server or instance of a framework: service=dns or service=FRAMEWORK, and host=NAME. " +
				"service=* also removes the missing master and load balancer of the host.", m.forgetService},
		{"/change-masters", access.Needs(rights.StartMaintenance, rights.StopMaintenance).In(access.ReadWrite),
			"POST adds a master to the built-in quorum or removes one: add or remove, with its host:port.", m.changeMasters},
		{"/quorum", access.Needs(rights.ViewFlags).In(access.ReadOnly), "The state of the built-in quorum as this master knows it, without a redirect to the leader.",
			m.ownQuorum},
		{"/quorum/init", access.Needs(rights.StartMaintenance, rights.StopMaintenance).In(access.ReadWrite),
			"POST creates a cluster although some masters can't be started: without, a list of their host:port.", m.initQuorum},
		{"/quorum/restore", access.Needs(rights.StartMaintenance, rights.StopMaintenance, rights.UpdateQuota, rights.UpdateWeight).In(access.ReadWrite),
			"POST restores a backup into this master's log. force=true replaces an existing state and requires id, a new UUID that is the same for all masters. Each member names one of the masters.",
			m.restoreQuorum},
		{"/release-framework", stored.In(access.ReadWrite),
			"POST allows another principal to take over the name and stored data of a framework, or deletes the data: framework and delete_entries.",
			m.instances.ServeRelease},
		{"/state-rows", access.Within(access.Cluster...).In(access.ReadOnly).ByGroup(),
			"A summary of the cluster for tables, with one JSON array per line. SUBSCRIBE continues from its header Troupe-Next-Event.", m.calls.Rows},
		{"/kill-task", access.Within(rights.TeardownFramework).In(access.ReadWrite).ByGroup(), "POST kills a task: frameworkId, taskId and optionally gracePeriod.",
			m.calls.KillTask},
		{"/drain", access.Needs(rights.DrainAgent).In(access.ReadWrite),
			"POST drains an agent: agent_id, max_grace_period and mark_gone in JSON. With ignore_disruption_limit=true, it doesn't wait for the members of sets.", m.calls.Drain},
		{local.HostMaintenancePath, access.Needs(rights.GetMaintenanceStatus, rights.DrainAgent, rights.DeactivateAgent, rights.ReactivateAgent).In(access.ReadWrite),
			"The upgrade, reboot or removal of hosts that is in progress. POST changes it: begin, advance or cancel.", m.hostMaintenance},
		{"/host-names", access.Within(rights.ViewRole).In(access.ReadOnly).ByGroup(),
			"The other names and addresses of hosts, each with the hostname under which its agent is listed.", m.explain.ServeHostNames},
		{local.HostRecordsPath, access.Within(rights.ViewRole).In(access.ReadOnly).ByGroup(),
			"The hosts that have joined the cluster, each with its name, address and agent.", m.explain.ServeHostRecords},
		{"/registry/backup", stored.And(rights.ViewFlags, rights.ViewRole, rights.GetQuota, rights.GetMaintenanceSchedule).In(access.ReadWrite),
			"The masters' state as a file for `troupe restore`.", m.backup},
		// Files of agents, which check the permissions themselves.
		{"/agent-files", access.Within(rights.AccessSandbox).In(access.ReadOnly).ByGroup(),
			"/agent-files/{browse,read,download}: forwards requests to /files/… of the agent with agent=ID.", m.agentFiles},
		{"/task-logs", access.Within(rights.AccessSandbox).In(access.ReadOnly).ByGroup(), taskLogsHelp, m.taskLogs},
		{requestLogPath, access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(), requestLogHelp, m.requestLog},
		{"/task-usage", access.Within(rights.ViewTask).In(access.ReadOnly).ByGroup(), taskUsageHelp, m.taskUsage},
		{"/usage-history", access.Within(rights.ViewTask).In(access.ReadOnly).ByGroup(), usageHistoryHelp, m.usageHistory},
		{diskUsagePath, hostUsageRule, "The used and total bytes of the agents' file systems. agent_id=ID selects agents; at most 200.", m.diskUsage},
		{hostUsagePath, hostUsageRule, "The used and total CPUs and memory of each host, and their sums in the last hour. agent_id=ID selects agents; at most 200.", m.hostUsage},
		{history.Path, historyapi.Rule, "Usage, traffic and events of up to a week: app=ID, group=ID, job=NAME or host=NAME, since=SECONDS and until=SECONDS.",
			when(m.ready, m.history.ServeHTTP)},
		{scrape.TargetsPath, targets, "The masters, agents, load balancers and instances with metrics, for the HTTP discovery of Prometheus.", m.scrapeTargets},
		// Services, such as Marathon, and the login of the web UI.
		{"/services", access.Rule{Realm: access.ReadOnly, Identify: true, Within: []rights.Action{rights.GetEndpoint}}.ByGroup(),
			"The services of --service_principals, and below /services/NAME/ the API of each.", when(m.leads, m.services.ServeHTTP)},
		{"/session", access.Rule{Identify: true, Anybody: true}, "The login of the web UI. POST logs in with principal and secret, and DELETE logs out.", m.logins.ServeSession},
		{"/terminal", insideTask,
			"POST returns a ticket for a terminal in a task: task_id and optionally framework_id. A WebSocket with the ticket is the terminal.", when(m.leads, m.terminals.ServeHTTP)},
		{"/task-file", insideTask,
			"A file in a running task, as its user sees it: task_id, path and optionally framework_id.", when(m.leads, m.terminals.ServeFile)},
		{"/login-code", access.Rule{Realm: access.ReadOnly, Identify: true, Anybody: true}, "POST returns a code with which the caller can log in to the web UI once.",
			m.logins.ServeCode},
		// Permissions.
		{"/access", access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The grants in the caller's groups. POST changes some: a list with principal, level and group. The level none revokes a grant.", m.grants.ServeGrants},
		{"/tokens", access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The tokens of the groups that the caller administers. POST creates one: name, and either grants and validity in seconds or metrics=true. DELETE /tokens/NAME revokes it.", m.grants.ServeTokens},
		{access.RevocationsPath, access.Rule{Realm: access.ReadOnly, Identify: true},
			"The revocations of tokens and grants that this master has recorded, which a restore doesn't undo. POST is only for other masters.", m.revocations},
		{"/rights", access.Rule{Realm: access.ReadOnly, Identify: true, Anybody: true}, "The caller's principal, and the actions that the ACLs allow it for at least some objects.",
			m.rights},
	}...)
	return all
}

// secretEndpoints returns the endpoints of stored secrets, which Mesos doesn't have.
func (m *Master) secretEndpoints() []endpoint {
	users := access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()
	return []endpoint{
		{secretstore.Path, users, "The names and users of secrets; prefix=TEXT selects some. PUT /secrets/NAME sets a value, or with dry_run=true compares it. " +
			"With keep_previous=true, it doesn't replace the previous value. " +
			"POST with rollback=true restores the previous one, and DELETE removes the secret, with force=true also while tasks use it.", m.withSecrets(m.secrets.ServeSecrets)},
		{secretstore.KeyPath, users, "POST returns the wrapped data key of the secrets, or with exported=ID records its export. PUT imports the key, " +
			"and DELETE replaces a lost one.",
			m.withSecrets(m.secrets.ServeKey)},
		{secretstore.ValuesPath, access.Rule{}, "POST returns the value of a secret to the agent of a task, which authenticates with a token from its registration.",
			m.withSecrets(m.secrets.ServeValue)},
	}
}

// alertEndpoints returns the endpoints of notifications, which Mesos doesn't have.
func (m *Master) alertEndpoints() []endpoint {
	users := access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()
	return []endpoint{
		{alertapi.ReceiversPath, users, "The receivers of notifications and the silences; history=true adds the problems of the last week. " +
			"PUT /alerts/NAME adds a receiver: receiver, url and replace. POST sends it a test, and DELETE removes it.", m.withSecrets(m.alerts.ServeReceivers)},
		{alertapi.SilencesPath, users, "POST suspends notifications: seconds, and optionally a target. 0 seconds end the silence.", m.withSecrets(m.alerts.ServeSilence)},
	}
}

// insideTask is the rule of the endpoints that enter the container of a task.
var insideTask = access.Rule{
	Identify: true, Within: append([]rights.Action{rights.ViewFramework, rights.ViewTask}, terminal.Rights...),
}.ByGroup()

// snapshotEndpoints returns the endpoints of snapshots, which Mesos doesn't have.
func (m *Master) snapshotEndpoints() []endpoint {
	return []endpoint{
		{snapshots.Path, access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup(),
			"The snapshots of volumes and of the masters' state; latest=true selects the last one of each. " +
				"POST /snapshots/create, /restore, /delete, /check, /prune, /accept and /setup change them. " +
				"POST /snapshots/replace restores the volume of a snapshot without the client: id, and together or alone. " +
				"GET /snapshots/plan?id=ID returns the other volumes and the changed secrets that a restore concerns.", m.withSecrets(m.snapshots.ServeUser)},
		{snapshots.JobsPath, access.Rule{}, "POST claims, renews or finishes a job of an agent, which authenticates with a token from its registration.",
			m.withSecrets(m.snapshots.ServeAgent)},
	}
}

// withSecrets returns a handler that needs the store of the leading master, and that sends the error of serve.
func (m *Master) withSecrets(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !m.ready(w, r) {
			return
		}
		var err error = web.Refuse(http.StatusNotImplemented, "this master stores no secrets")
		if m.config.Secrets != nil {
			w.Header().Set("Cache-Control", "no-store")
			err = serve(w, r)
		}
		if refusal, is := errors.AsType[*web.Refusal](err); is {
			refusal.Send(w)
		} else if refusal, is := errors.AsType[*secretstore.Error](err); is {
			web.Refuse(refusal.Status, refusal.Text).Send(w)
		} else if err != nil {
			web.BadRequest("%v", err).Send(w)
		}
	}
}
