package marathon

// fieldTable lists the fields that a client of Marathon gets, by the kind of their object. Strict clients reject any field that they
// don't know, so a field that isn't listed is sent only on request; see wantsExtensions.
//
// An entry has the form NAME[?][:KIND]. With ?, an empty list or object is omitted. KIND applies to an object, or to each object in a list.
// A value without a kind is sent whole.
//
// The fields before + are those of Marathon 1.11. The others are fields of definitions that users set. They stay, because a client that
// sends a definition back must not remove them.
var fieldTable = map[string]string{
	"app": `id acceptedResourceRoles args? backoffFactor backoffSeconds check:check cmd constraints? container:container cpus dependencies? disk env?
		executor executorResources:resources fetch?:artifact gpus healthChecks?:healthCheck instances ipAddress killSelection labels
		maxLaunchDelaySeconds mem networks:network portDefinitions:portDefinition ports readinessChecks?:readinessCheck requirePorts
		residency:residency resourceLimits:resources role secrets? taskKillGracePeriodSeconds tty unreachableStrategy
		upgradeStrategy:upgrade uris user version versionInfo:versionInfo
		lastTaskFailure:failure readinessCheckResults:readiness tasks:task taskStats tasksStats
		+ autoscale confined everyAgent memberPolicy members primary priority release tcp?`,
	"artifact":       `uri cache destPath executable extract`,
	"check":          `delaySeconds exec:exec http:probe intervalSeconds tcp:probe timeoutSeconds`,
	"command":        `value + argv?`,
	"container":      `type docker:docker linuxInfo:linux portMappings:portMapping volumes:volume`,
	"docker":         `image credential forcePullImage network parameters:parameter portMappings?:portMapping privileged pullConfig:pullConfig`,
	"exec":           `command:shell overrideEntrypoint`,
	"external":       `name options? provider shared size`,
	"ipc":            `mode shmSize`,
	"linux":          `ipcInfo:ipc seccomp:seccomp`,
	"network":        `name labels? mode`,
	"parameter":      `key value`,
	"persistent":     `type constraints maxSize profileName size + backup name noCopy shared singleWriter`,
	"portDefinition": `port labels? name protocol`,
	"portMapping":    `containerPort hostPort labels name networkNames? protocol servicePort + hostIp private`,
	"probe":          `endpoint path port portIndex scheme`,
	"pullConfig":     `secret`,
	"readinessCheck": `name httpStatusCodesForReady intervalSeconds path portName preserveLastResponse protocol timeoutSeconds`,
	"residency":      `relaunchEscalationTimeoutSeconds taskLostBehavior`,
	"resources":      `cpus disk gpus mem`,
	"seccomp":        `profileName unconfined`,
	"shell":          `argv? shell`,
	"upgrade":        `maximumOverCapacity minimumHealthCapacity + canary maximumStarts`,
	"versionInfo":    `lastConfigChangeAt lastScalingAt`,
	"volume":         `containerPath external:external hostPath mode persistent:persistent secret + content file image owner permissions`,
	"healthCheck": `command:command delaySeconds gracePeriodSeconds ignoreHttp1xx intervalSeconds ipProtocol maxConsecutiveFailures path port
		portIndex protocol timeoutSeconds + portName`,

	"pod": `id containers:podContainer environment? executorResources:resources labels? legacySharedCgroups linuxInfo:linux networks?:network role
		scaling:scaling scheduling:scheduling secrets? user version volumes?:podVolume + priority`,
	"podContainer": `name artifacts?:artifact check:check endpoints?:endpoint environment? exec:exec healthCheck:podHealthCheck image:image labels?
		lifecycle:lifecycle linuxInfo:linux resourceLimits:resources resources:resources tty user volumeMounts?:mount`,
	"backoff":        `backoff backoffFactor maxLaunchDelay`,
	"constraint":     `fieldName operator value`,
	"endpoint":       `name containerPort hostPort labels? networkNames? protocol?`,
	"image":          `id forcePull kind pullConfig:pullConfig`,
	"lifecycle":      `killGracePeriodSeconds`,
	"mount":          `name mountPath readOnly`,
	"placement":      `acceptedResourceRoles? constraints?:constraint`,
	"podHealthCheck": `delaySeconds exec:exec gracePeriodSeconds http:probe intervalSeconds maxConsecutiveFailures tcp:probe timeoutSeconds`,
	"podVolume":      `name host persistent:persistent secret + content file permissions`,
	"scaling":        `instances kind + maxInstances`,
	"scheduling":     `backoff:backoff killSelection placement?:placement unreachableStrategy upgrade:upgrade`,

	"podStatus": `id instances:instance lastChanged lastUpdated message spec:pod status statusSince terminationHistory:termination`,
	"instance": `id agentHostname agentId agentRegion agentZone conditions containers:containerStatus lastChanged lastUpdated
		localVolumes:localVolume message networks resources role specReference status statusSince`,
	"containerStatus": `name conditions containerId endpoints lastChanged lastUpdated message resources:resources status statusSince termination`,
	"termination":     `instanceID containers message startedAt terminatedAt`,

	"tasks": `task:task tasks:task`,
	"task": `id appId checkResult:checkResult healthCheckResults:health host ipAddresses:address localVolumes:localVolume ports region role
		servicePorts slaveId stagedAt startedAt state version zone`,
	"address":      `ipAddress protocol`,
	"checkResult":  `command:checkStatus http:checkStatus tcp:checkStatus`,
	"checkStatus":  `exitCode statusCode succeeded`,
	"failure":      `appId host message slaveId state taskId timestamp version`,
	"health":       `alive consecutiveFailures firstSuccess instanceId lastFailure lastFailureCause lastSuccess`,
	"lastResponse": `body contentType status`,
	"localVolume":  `containerPath persistenceId runSpecId uuid`,
	"readiness":    `name lastResponse:lastResponse ready taskId`,

	// appendApp has filtered the apps of a group.
	"rootGroup": `id apps dependencies groups:topGroup pods:podStatus version`,
	"topGroup":  `id apps dependencies groups:group pods:podStatus version enforceRole`,
	"group":     `id apps dependencies groups:group pods:podStatus version`,

	"deployment":    `id affectedApps affectedPods currentActions:currentAction currentStep steps:step totalSteps version`,
	"action":        `action app pod`,
	"currentAction": `action app pod readinessCheckResults:readiness`,
	"plan":          `id steps:step version`,
	"step":          `actions:action`,
	"queue":         `queue:queueItem`,
	"queueItem":     `app:app count delay lastUnusedOffers pod:pod processedOffersSummary role since`,

	"info":      `buildref elected frameworkId http_config leader marathon_config:settings name version zookeeper_config:zookeeper`,
	"zookeeper": `zk zk_compression zk_compression_threshold zk_connection_timeout zk_max_node_size zk_max_versions zk_session_timeout zk_timeout`,
	"settings": `access_control_allow_origin checkpoint decline_offer_duration default_network_name env_vars_prefix executor failover_timeout
		features framework_name ha hostname launch_token launch_token_refresh_interval leader_proxy_connection_timeout_ms
		leader_proxy_read_timeout_ms local_port_max local_port_min maintenance_mode master max_instances_per_offer mesos_bridge_name
		mesos_heartbeat_failure_threshold mesos_heartbeat_interval mesos_leader_ui_url mesos_role mesos_user min_revive_offers_interval
		new_group_enforce_role offer_matching_timeout on_elected_prepare_timeout reconciliation_initial_delay reconciliation_interval
		scale_apps_initial_delay scale_apps_interval store_cache task_launch_confirm_timeout task_launch_timeout
		task_lost_expunge_initial_delay task_lost_expunge_interval task_reservation_timeout webui_url`,
}

// eventTable is like fieldTable for the types of events, which all have eventType and timestamp. A client of Marathon gets another type
// only if it names it.
var eventTable = map[string]string{
	"add_health_check_event":            `appId healthCheck:healthCheck version`,
	"api_post_event":                    `appDefinition:app clientIp uri`,
	"app_terminated_event":              `appId`,
	"deployment_failed":                 `id plan:plan reason`,
	"deployment_info":                   `currentStep:step plan:plan`,
	"deployment_step_failure":           `currentStep:step plan:plan`,
	"deployment_step_success":           `currentStep:step plan:plan`,
	"deployment_success":                `id plan:plan`,
	"event_stream_attached":             `remoteAddress`,
	"event_stream_detached":             `remoteAddress`,
	"failed_health_check_event":         `appId healthCheck:healthCheck taskId`,
	"group_change_failed":               `groupId reason version`,
	"group_change_success":              `groupId version`,
	"health_status_changed_event":       `alive appId instanceId version`,
	"instance_changed_event":            `agentId condition host instanceId runSpecId runSpecVersion`,
	"instance_health_changed_event":     `healthy instanceId runSpecId runSpecVersion`,
	"pod_created_event":                 `clientIp uri`,
	"pod_deleted_event":                 `clientIp uri`,
	"pod_updated_event":                 `clientIp uri`,
	"remove_health_check_event":         `appId`,
	"scheduler_disconnected_event":      ``,
	"scheduler_registered_event":        `frameworkId master`,
	"status_update_event":               `appId host ipAddresses:address message ports slaveId taskId taskStatus version`,
	"unhealthy_instance_kill_event":     `appId host instanceId reason slaveId taskId version`,
	"unknown_instance_terminated_event": `condition instanceId runSpecId`,

	// The manual of 0.3.0 promises these to all clients.
	"app_resized_event":        `appId instances reason`,
	"canary_promoted_event":    `appId id version`,
	"canary_ready_event":       `appId id version`,
	"instance_leaving_event":   `appId host instanceId taskId`,
	"instance_preempted_event": `appId host instanceId preemptedBy taskId`,
	"run_changed_event":        `appId condition host id message taskId version`,
	"volume_adopted_event":     volumeEventFields,
	"volume_created_event":     volumeEventFields,
	"volume_deleted_event":     volumeEventFields,
	"volume_moved_event":       volumeEventFields,
	"volume_replaced_event":    volumeEventFields,
	"volume_restored_event":    volumeEventFields,
}

const volumeEventFields = `agentId generation host volumeId`
