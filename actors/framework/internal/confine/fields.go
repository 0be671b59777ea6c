package confine

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors/internal/admission"
)

// Fields calls report with the path of each excluded field, such as /healthChecks(0)/port.
func Fields(definition proto.Message, report func(path string, err error)) {
	allowedFields.Check(definition, report)
}

var allowedFields = func() admission.Fields {
	allowed := admission.Fields{}
	for name, classified := range fields { // any order: the result is a map
		allowed[name] = classified.allowed
	}
	return allowed
}()

// hasOwnFields reports whether a field contains messages that must be in the table.
func hasOwnFields(field protoreflect.FieldDescriptor) bool {
	return field.Message() != nil && !field.IsMap() && strings.HasPrefix(string(field.Message().FullName()), "troupe.")
}

// fields classifies the fields of definitions by their names in JSON. A field is allowed if no value of it, after the
// admission of its task and the checks of Marathon or Chronos, gives access to a host or to another group. Only `allowed` has an effect; `excluded` shows
// the test that a field wasn't forgotten.
var fields = map[protoreflect.FullName]struct{ allowed, excluded string }{
	"troupe.marathon.App": {
		allowed: `id cmd args user env instances cpus mem disk gpus constraints backoffSeconds backoffFactor maxLaunchDelaySeconds
			container healthChecks dependencies portDefinitions requirePorts networks upgradeStrategy labels acceptedResourceRoles role
			killSelection unreachableStrategy taskKillGracePeriodSeconds tty version versionInfo readinessChecks check resourceLimits
			secrets residency rules confined everyAgent autoscale members memberPolicy primary priority release tcp executor fetch`,
		excluded: "executorResources pod ports uris ipAddress storeUrls",
	},
	"troupe.marathon.Artifact":         {allowed: "uri extract executable cache destPath"},
	"troupe.marathon.Autoscale":        {allowed: "min max cpus mem url perInstance idleSeconds"},
	"troupe.marathon.Check":            {allowed: "exec http tcp intervalSeconds timeoutSeconds delaySeconds"},
	"troupe.marathon.Command":          {allowed: "value argv"},
	"troupe.marathon.Container":        {allowed: "type docker volumes portMappings", excluded: "linuxInfo"},
	"troupe.marathon.Docker":           {allowed: "image forcePullImage parameters pullConfig privileged", excluded: "credential network portMappings"},
	"troupe.marathon.ExecCheck":        {allowed: "command"},
	"troupe.marathon.HttpCheck":        {allowed: "portIndex path scheme", excluded: "port endpoint"},
	"troupe.marathon.MemberPolicy":     {allowed: "shareHosts commonName"},
	"troupe.marathon.Network":          {allowed: "mode name labels"},
	"troupe.marathon.Parameter":        {allowed: "key value"},
	"troupe.marathon.PersistentVolume": {allowed: "type size maxSize profileName constraints name shared singleWriter noCopy backup"},
	"troupe.marathon.VolumeBackup":     {allowed: "schedule keep off maxPauseSeconds", excluded: "live"}, // restic follows a link that replaces a folder while it reads.
	"troupe.marathon.BackupRetention":  {allowed: "hours daily weekly monthly"},
	"troupe.marathon.PortDefinition":   {allowed: "port protocol name labels"},
	"troupe.marathon.PortMapping":      {allowed: "containerPort hostPort hostIp private servicePort protocol name labels networkNames"},
	"troupe.marathon.PullConfig":       {allowed: "secret"},
	"troupe.marathon.Residency":        {allowed: "relaunchEscalationTimeoutSeconds taskLostBehavior"},
	"troupe.marathon.ResourceLimits":   {allowed: "cpus mem"},
	"troupe.marathon.ShellOrArguments": {allowed: "shell argv"},
	"troupe.marathon.TcpPort":          {allowed: "port to portName tls proxy_protocol"},
	"troupe.marathon.TcpCheck":         {allowed: "portIndex", excluded: "port endpoint"},
	"troupe.marathon.UpgradeStrategy":  {allowed: "minimumHealthCapacity maximumOverCapacity canary maximumStarts"},
	"troupe.marathon.Canary":           {allowed: "instances promoteAfterSeconds"},
	"troupe.marathon.Release":          {allowed: "cmd args timeoutSeconds"},
	"troupe.marathon.VersionInfo":      {allowed: "lastScalingAt lastConfigChangeAt appliedInstances"},
	"troupe.marathon.Volume":           {allowed: "containerPath hostPath mode persistent secret content file permissions owner image", excluded: "external"},
	"troupe.marathon.HealthCheck": {
		allowed: `protocol path portIndex portName command gracePeriodSeconds intervalSeconds timeoutSeconds maxConsecutiveFailures
			delaySeconds ignoreHttp1xx ipProtocol`,
		excluded: "port",
	},
	"troupe.marathon.ReadinessCheck": {
		allowed: "name protocol path portName intervalSeconds timeoutSeconds httpStatusCodesForReady preserveLastResponse",
	},

	"troupe.chronos.Job": {
		allowed: `name command shell retries owner ownerName description cpus disk mem disabled softError dataProcessingJobType
			environmentVariables arguments runAsUser concurrent maxCompletionTime container constraints parents schedule scheduleTimeZone
			successCount errorCount errorsSinceLastSuccess lastSuccess lastError confined executor fetch uris`,
		excluded: "executorFlags taskInfoData highPriority",
	},
	"troupe.chronos.Container":        {allowed: "type image network networkName networkInfos volumes forcePullImage parameters pullConfig"},
	"troupe.chronos.Fetch":            {allowed: "uri executable cache extract output_file"},
	"troupe.chronos.PullConfig":       {allowed: "secret"},
	"troupe.chronos.NetworkInfo":      {allowed: "name protocol labels", excluded: "portMappings"},
	"troupe.chronos.Parameter":        {allowed: "key value"},
	"troupe.chronos.Variable":         {allowed: "name value secret"},
	"troupe.chronos.Volume":           {allowed: "hostPath containerPath mode persistent secret content file permissions owner image", excluded: "external"},
	"troupe.chronos.PersistentVolume": {allowed: "name"},
}
