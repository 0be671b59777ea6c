package compose

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

// unsetVariable lists the variables of the image that the agent omits.
const unsetVariable = "TROUPE_UNSET_VARIABLES"

// inputVariable selects the standard input of a task.
const inputVariable = "TROUPE_STDIN"

// composeService is a service that is converted to an app.
type composeService struct {
	*Project
	types.ServiceConfig
	deploy types.DeployConfig // empty if the service has none

	app, container, docker, network object
	// exclusive means that two instances can't run on one host, or shouldn't overlap.
	exclusive bool
	// unreserved names the resources for which the service has no reservation.
	unreserved []string
	// buildEnvironment contains the variables for the secrets of its build.
	buildEnvironment []string
	buildNames       []string
	unbuilt          bool
}

// convert converts a service with all of its settings.
func (p *Project) convert(config types.ServiceConfig) {
	s := &composeService{Project: p, ServiceConfig: config, docker: object{"image": p.imageOf(config)}}
	id := p.idOf(s.Name)
	switch {
	case ValidName(s.Name) == "":
		s.invalid("", "expected a name with letters or digits")
		return
	case p.converted[id]:
		s.invalid("", "another service also becomes the app %s; rename one", id)
		return
	case !hasImage(config):
		s.without("", "expected image or build")
		return
	}
	if p.converted[id] = true; s.Deploy != nil {
		s.deploy = *s.Deploy
	}
	s.container = object{"docker": s.docker}
	s.app = object{"id": id, "container": s.container}
	s.checkJobDependents()
	s.notePlainArguments()
	if isScheduled(config) {
		job := s.job()
		s.protectVariables(job, p.existing.Jobs[JobName(id)])
		p.Jobs = append(p.Jobs, s.result(job))
		return
	}
	for _, step := range []func(){
		s.setProgram, s.setEnvironment, s.labelEntrypoint, s.setBuild, s.setPullPolicy, s.setParameters, s.setResources, s.setGPUs,
		s.setHealthCheck, s.setDependencies, s.setNetwork, s.setPorts, s.setVolumes, s.stayWithNeighbors, s.stayWithHostPaths, s.setFiles,
		s.setInstances, s.setPlacement, s.setStrategy, s.setExtension, s.setLogin, s.setResourceRules, s.setMembers,
		s.setAnonymousVolumes, s.checkTraefikLabels, s.checkLabelNames,
	} {
		step()
	}
	s.protectVariables(s.app, p.existing.Apps[id])
	p.Apps = append(p.Apps, s.result(s.app))
}

func (s *composeService) result(fields object) App {
	from, node := s.locate("services." + s.Name)
	from.Folder = s.folder
	return App{ID: s.idOf(s.Name), Fields: fields, Source: from, Node: node, BuildEnvironment: s.buildEnvironment, BuildNames: s.buildNames, Unbuilt: s.unbuilt}
}

// imageOf returns the image of a service. Marathon compares images by name, so all services get the same one of app and app:latest.
// A name that the cluster already has is preferred, because the other one would replace instances.
func (p *Project) imageOf(service types.ServiceConfig) string {
	if p.hasFormerRules(service.Name) {
		return service.Image
	}
	key := withoutLatest(service.Image)
	if _, isKnown := p.imageNames[key]; !isKnown {
		for _, name := range slices.Backward(p.relations.imageUsers[key]) {
			image := p.model.Services[name].Image
			if p.imageNames[key] = image; field(p.existing.Apps[p.idOf(name)], "container", "docker", "image") == image {
				break
			}
		}
	}
	return p.imageNames[key]
}

// hasFormerRules reports whether a service keeps the rules of 0.1.0. Only the file changes this, since it restarts the service.
func (p *Project) hasFormerRules(name string) bool {
	service := p.model.Services[name]
	given := cmp.Or(cmp.Or(service.Deploy, &types.DeployConfig{}).Labels[marathon.ComposeLabel], service.Labels[marathon.ComposeLabel])
	return given == formerRules || given == "" && field(p.existing.Apps[p.idOf(name)], "labels", marathon.ComposeLabel) == formerRules
}

// placeOf returns the file and line of one of the service's keys.
func (s *composeService) placeOf(key string) string {
	return s.place(strings.TrimSuffix("services."+s.Name+"."+key, "."))
}

// invalid reports a mistake, which --skip doesn't hide.
func (s *composeService) invalid(key, format string, args ...any) {
	s.reject(s.placeOf(key), "service %s: %s", s.Name, fmt.Sprintf(format, args...))
}

// without reports a value that has no equivalent.
func (s *composeService) without(key, format string, args ...any) {
	s.refuse(s.placeOf(key), "service %s: %s", s.Name, fmt.Sprintf(format, args...))
}

func (s *composeService) remark(key, format string, args ...any) {
	s.note(s.placeOf(key), "service %s: %s", s.Name, fmt.Sprintf(format, args...))
}

// add appends a value to a list in an object.
func add(to object, list string, value any) {
	values, _ := to[list].([]any)
	to[list] = append(values, value)
}

// parameter adds an option of `docker run` for each value that isn't empty.
func (s *composeService) parameter(key string, values ...string) {
	for _, value := range values {
		if value != "" {
			add(s.docker, "parameters", object{"key": key, "value": value})
		}
	}
}

func (s *composeService) setProgram() {
	arguments := s.Command
	if s.Entrypoint != nil { // As with `docker run`, the parameter has one word, and an empty one clears the image's.
		first := ""
		if len(s.Entrypoint) > 0 {
			first, arguments = s.Entrypoint[0], slices.Concat(s.Entrypoint[1:], s.Command)
		}
		add(s.docker, "parameters", object{"key": "entrypoint", "value": first})
	}
	for _, argument := range arguments {
		add(s.app, "args", argument)
	}
	if s.Tty {
		s.app["tty"] = true
	}
	if s.StopGracePeriod != nil {
		s.app["taskKillGracePeriodSeconds"] = max(1, wholeSeconds(s.StopGracePeriod))
	} else {
		s.app["taskKillGracePeriodSeconds"] = 10 // Docker's default
	}
}

// labelEntrypoint records where the entrypoint ends in the arguments, because one-off commands replace only the rest.
func (s *composeService) labelEntrypoint() {
	if len(s.Entrypoint) > 1 {
		s.setLabel(marathon.EntrypointArgsLabel, strconv.Itoa(len(s.Entrypoint)-1))
	}
}

// setLabel adds a label that Marathon reads, unless the service has set it.
func (s *composeService) setLabel(name, value string) {
	if labels := s.app["labels"].(object); labels[name] == nil {
		labels[name] = value
	}
}

// setPullPolicy decides when the registry is asked for the tag. As with Compose, a restart never changes the image.
func (s *composeService) setPullPolicy() {
	switch s.PullPolicy {
	case "":
	case types.PullPolicyAlways:
		s.docker["forcePullImage"] = true // for Marathon without --pin_images
		s.setLabel(marathon.PullPolicyLabel, "always")
	case types.PullPolicyNever, types.PullPolicyBuild:
		s.setLabel(marathon.PullPolicyLabel, "never")
	case types.PullPolicyMissing, types.PullPolicyIfNotPresent:
		s.setLabel(marathon.PullPolicyLabel, "missing")
	default:
		s.remark("pull_policy", "the registry is asked at each apply, not only %s", s.PullPolicy)
		s.setLabel(marathon.PullPolicyLabel, "always")
	}
}

func wholeSeconds(d *types.Duration) float64 { return math.Ceil(time.Duration(*d).Seconds()) }

func (s *composeService) setEnvironment() {
	env, labels := object{}, object{marathon.ComposeLabel: currentRules}
	if s.hasFormerRules(s.Name) {
		labels[marathon.ComposeLabel] = formerRules
	}
	if len(s.Profiles) > 0 {
		labels[marathon.ProfilesLabel] = strings.Join(s.Profiles, ",")
	}
	var unset []string
	for _, name := range sortedKeys(s.Environment) {
		if value := s.Environment[name]; value != nil {
			env[name] = *value
		} else {
			unset = append(unset, name)
		}
	}
	if unset != nil && !s.hasFormerRules(s.Name) {
		env[unsetVariable] = strings.Join(unset, ",")
	}
	if s.StdinOpen && !s.Tty && !isScheduled(s.ServiceConfig) { // A terminal stays open anyway, and a run must end.
		env[inputVariable] = "open"
	}
	for _, some := range []types.Labels{s.Labels, s.deploy.Labels} {
		for name, value := range some {
			labels[name] = value
		}
	}
	if s.app["labels"] = labels; len(env) > 0 {
		s.app["env"] = env
	}
}

// setParameters converts the keys that are options of `docker run`.
func (s *composeService) setParameters() {
	s.parameter("user", s.User) // The field `user` of an app prefers a user of the host.
	if s.WorkingDir != "" {
		s.parameter("workdir", path.Join("/", s.WorkingDir))
	}
	s.parameter("stop-signal", s.StopSignal)
	s.parameter("domainname", s.DomainName)
	if s.OomScoreAdj != 0 {
		s.parameter("oom-score-adj", fmt.Sprint(s.OomScoreAdj))
	}
	s.parameter("cap-add", s.CapAdd...)
	s.parameter("cap-drop", s.CapDrop...)
	s.parameter("device-cgroup-rule", s.DeviceCgroupRules...)
	s.parameter("group-add", s.GroupAdd...)
	s.parameter("tmpfs", s.Tmpfs...)
	if s.Init != nil && *s.Init {
		s.parameter("init", "true")
	}
	if s.ReadOnly {
		s.parameter("read-only", "true")
	}
	if s.Privileged && isScheduled(s.ServiceConfig) { // Chronos has no field for it.
		s.parameter("privileged", "true")
	} else if s.Privileged {
		s.docker["privileged"] = true
	}
	if s.ShmSize > 0 {
		s.parameter("shm-size", fmt.Sprint(int64(s.ShmSize)))
	}
	for i, device := range s.Devices {
		if path.IsAbs(device.Source) {
			s.parameter("device", device.Source+":"+cmp.Or(device.Target, device.Source)+":"+cmp.Or(device.Permissions, "rwm"))
		} else if !strings.HasPrefix(device.Source, nvidiaDevice) {
			s.without(fmt.Sprint("devices.", i), "the device '%s' has no equivalent; name its file in /dev", device.Source)
		}
	}
	for _, name := range sortedKeys(s.Sysctls) {
		s.parameter("sysctl", name+"="+s.Sysctls[name])
	}
	s.parameter("ulimit", ulimitOptions(s.Ulimits)...)
	for i, option := range s.SecurityOpt {
		switch name, value, _ := strings.Cut(strings.Replace(option, ":", "=", 1), "="); {
		case name == "no-new-privileges", name == "seccomp" && value == "unconfined":
			s.parameter("security-opt", option)
		case name == "label", name == "apparmor" && (value == "unconfined" || value == "docker-default"): // Neither restricts containers.
		default:
			s.without(fmt.Sprint("security_opt.", i), "security_opt %s has no equivalent", option)
		}
	}
	for _, namespace := range [][2]string{{"pid", s.Pid}, {"ipc", s.Ipc}} {
		switch key, value := namespace[0], namespace[1]; value {
		case "", "private", "shareable":
		case "host":
			s.parameter(key, value)
		default:
			s.without(key, "%s: %s has no equivalent; services can run on different hosts", key, value)
		}
	}
}

// setHealthCheck adds the check of the file or of the image. As with Docker, an unhealthy instance is never killed.
func (s *composeService) setHealthCheck() {
	given := cmp.Or(s.HealthCheck, &types.HealthCheckConfig{})
	check := object{"protocol": "IMAGE", "maxConsecutiveFailures": 0}
	switch test := given.Test; {
	case given.Disable, s.isRelease(), len(test) > 0 && test[0] == "NONE":
		return
	case len(test) > 1:
		maps.Copy(check, object{"protocol": "COMMAND", "delaySeconds": 0, "gracePeriodSeconds": 0, "intervalSeconds": 30, "timeoutSeconds": 30})
		if check["command"] = (object{"argv": test[1:]}); test[0] == "CMD-SHELL" {
			check["command"] = object{"value": strings.Join(test[1:], " ")}
		}
	}
	for name, value := range map[string]*types.Duration{"intervalSeconds": given.Interval, "timeoutSeconds": given.Timeout, "gracePeriodSeconds": given.StartPeriod} {
		if value != nil && *value > 0 {
			check[name] = wholeSeconds(value)
		}
	}
	s.app["healthChecks"] = []any{check}
	// A test has three retries without the label, so the same number in the file replaces no instances of earlier versions.
	if retries := *cmp.Or(given.Retries, new(uint64)); retries > 0 && (retries != 3 || check["command"] == nil) {
		s.setLabel(local.CheckRetriesLabel, fmt.Sprint(retries))
	}
	if given.StartInterval != nil && *given.StartInterval > 0 {
		s.setLabel(local.CheckStartIntervalLabel, given.StartInterval.String())
	}
}

func (s *composeService) setDependencies() {
	var started []string
	for _, name := range sortedKeys(s.DependsOn) {
		if other, runs := s.model.Services[name]; runs && hasImage(other) && !isScheduled(other) {
			s.dependOn(name)
			if s.DependsOn[name].Condition == types.ServiceConditionStarted {
				started = append(started, path.Base(s.idOf(name)))
			}
		}
	}
	if started != nil {
		s.setLabel(marathon.StartAfterLabel, strings.Join(started, ","))
	}
}

func (s *composeService) dependOn(service string) {
	if name := path.Base(s.idOf(service)); !slices.Contains(listAt(s.app, "dependencies"), any(name)) {
		add(s.app, "dependencies", name)
	}
}

// isAwaited reports whether a service runs, and another one waits until it has finished.
func (p *Project) isAwaited(name string) bool {
	service := p.model.Services[name]
	return service.GetScale() > 0 && p.hasDependent(name, isCompletion)
}

func isCompletion(d types.ServiceDependency) bool {
	return d.Condition == types.ServiceConditionCompletedSuccessfully
}

func (p *Project) hasDependent(name string, matches func(types.ServiceDependency) bool) bool {
	return slices.ContainsFunc(p.relations.dependents[name], matches)
}

// defaultRetries limits the attempts of a release step with the policy on-failure. They take more than a minute.
const defaultRetries = 10

// restartPolicy returns the condition for restarts, and their maximum number; 0 if the file has none.
func (s *composeService) restartPolicy(policy *types.RestartPolicy) (condition string, retries uint64) {
	condition, limit, _ := strings.Cut(cmp.Or(policy.Condition, s.Restart), ":")
	retries, _ = strconv.ParseUint(limit, 10, 64)
	return condition, min(*cmp.Or(policy.MaxAttempts, &retries), math.MaxUint8)
}

// isRelease reports whether the service is a release step.
func (s *composeService) isRelease() bool {
	return s.isAwaited(s.Name) || s.deploy.Mode == "replicated-job" && s.GetScale() > 0
}

// setRelease makes the service a release step.
func (s *composeService) setRelease(policy *types.RestartPolicy) {
	s.app["instances"], s.app["release"] = 0, object{}
	if restart, retries := s.restartPolicy(policy); restart == "on-failure" {
		s.setLabel(marathon.RetriesLabel, fmt.Sprint(cmp.Or(retries, defaultRetries)))
	}
	if s.isAwaited(s.Name) && !s.hasDependent(s.Name, func(d types.ServiceDependency) bool { return isCompletion(d) && d.Required }) {
		s.setLabel(marathon.OptionalLabel, "true")
	}
}

func (s *composeService) setInstances() {
	policy := cmp.Or(s.deploy.RestartPolicy, &types.RestartPolicy{})
	if policy.Delay != nil {
		s.app["backoffSeconds"] = wholeSeconds(policy.Delay)
	}
	switch mode := s.deploy.Mode; {
	case s.isRelease():
		s.setRelease(policy)
		return
	case mode == "global":
		s.app["everyAgent"] = true
	case mode == "", mode == "replicated", mode == "replicated-job":
		s.app["instances"] = s.GetScale()
	default:
		s.without("deploy.mode", "mode %s has no equivalent", mode)
	}
	restart, retries := s.restartPolicy(policy)
	switch {
	case !slices.Contains([]string{"", "no", "none", "on-failure"}, restart), restart == "" && s.deploy.RestartPolicy != nil: // The default condition is any.
	case isGlobal(s.ServiceConfig):
		if restart != "" {
			s.remark("restart", "a global service is restarted whenever it exits")
		}
	case s.keepsRestarting(restart):
		if restart != "" {
			s.remark("restart", "it is restarted whenever it exits, because an earlier version has created it; to change that, give it the label %s=on-failure", marathon.RestartLabel)
		}
	default:
		if s.setLabel(marathon.RestartLabel, "on-failure"); restart == "no" || restart == "none" {
			s.setLabel(marathon.RetriesLabel, "0")
		} else if retries > 0 {
			s.setLabel(marathon.RetriesLabel, fmt.Sprint(retries))
		}
	}
}

// keepsRestarting reports whether a service is restarted after an exit with status 0, although its policy says otherwise. Services that
// version 0.1.0 or earlier has created keep this behavior, unless version 0.2.0 has already applied the policy in their file.
func (s *composeService) keepsRestarting(policy string) bool {
	stored := s.existing.Apps[s.idOf(s.Name)]
	isFormer := s.hasFormerRules(s.Name) || stored != nil && field(stored, "labels", marathon.ComposeLabel) == nil
	isInEffect := policy != "" && field(stored, "labels", marathon.RestartLabel) == "on-failure"
	return isFormer && !isInEffect && field(s.app, "labels", marathon.RestartLabel) == nil
}

// swarmFields are the fields of constraints for the properties of Swarm's nodes. Their labels are attributes of agents.
var swarmFields = map[string]string{"node.hostname": "@hostname"}

func (s *composeService) setPlacement() {
	field := func(property string) string {
		if label, isLabel := strings.CutPrefix(property, "node.labels."); isLabel {
			return label
		}
		return swarmFields[property]
	}
	for i, constraint := range s.deploy.Placement.Constraints {
		key := fmt.Sprint("deploy.placement.constraints.", i)
		property, value, _ := strings.Cut(constraint, "=")
		property, negated := strings.CutSuffix(property, "!")
		property, value = strings.TrimSpace(property), strings.TrimSpace(strings.TrimPrefix(value, "="))
		switch {
		case property == "node.role", property == "node.platform.os" && value == "linux" && !negated:
			s.remark(key, "%s has no effect: all agents are alike", constraint)
		case field(property) == "":
			s.without(key, "the constraint %s has no equivalent; use node.hostname or node.labels.NAME", constraint)
		case negated:
			add(s.app, "constraints", []any{field(property), "UNLIKE", regexp.QuoteMeta(value)})
		default:
			add(s.app, "constraints", []any{field(property), "LIKE", regexp.QuoteMeta(value)})
		}
	}
	for i, preference := range s.deploy.Placement.Preferences {
		if field(preference.Spread) == "" {
			s.without(fmt.Sprint("deploy.placement.preferences.", i), "spread: %s has no equivalent; use node.labels.NAME", preference.Spread)
			continue
		}
		add(s.app, "constraints", []any{field(preference.Spread), "GROUP_BY"})
	}
	if most := s.deploy.Placement.MaxReplicas; most > 0 && s.app["everyAgent"] == nil {
		add(s.app, "constraints", []any{"@hostname", "MAX_PER", strconv.FormatUint(most, 10)})
		s.exclusive = true
	}
}

// setStrategy decides whether an update stops an instance before it starts the next one. Otherwise, old instances serve
// until new ones are healthy.
func (s *composeService) setStrategy() {
	update := cmp.Or(s.deploy.UpdateConfig, &types.UpdateConfig{})
	instances, _ := s.app["instances"].(int)
	if instances == 0 {
		return
	}
	step := 1.0
	if update.Parallelism != nil {
		step = min(float64(cmp.Or(*update.Parallelism, uint64(instances))), float64(instances))
	}
	switch share := step / float64(instances); {
	case update.Order == "stop-first", s.exclusive:
		s.app["upgradeStrategy"] = object{"minimumHealthCapacity": math.Floor((1-share)*1000) / 1000, "maximumOverCapacity": 0}
	case update.Parallelism != nil:
		s.app["upgradeStrategy"] = object{"minimumHealthCapacity": 1, "maximumOverCapacity": math.Ceil(share*1000) / 1000}
	}
}

func (s *composeService) checkLabelNames() {
	for _, warning := range document.MistypedLabels(s.app["labels"].(object), func(string) string { return s.placeOf("labels") }) {
		s.warnOnce(warning)
	}
}
