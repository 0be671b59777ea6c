package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/routing"
)

// This file converts the services that have a schedule to jobs. Such a service first passes the steps of an app that concern its
// container, so it gets the same image, variables, volumes and networks. The result is then rewritten in the format of Chronos.

// jobFields are the fields of a job that x-troupe can set. It can also have env and secrets, in the format of an app.
var jobFields = []string{
	"schedule", "scheduleTimeZone", "retries", "maxCompletionTime", "concurrent", "disabled", "cpus", "mem", "disk", "owner", "description", "confined",
}

// JobName returns the name of the job for the ID of a service. Names are unique in the cluster, and IDs contain no underscores.
func JobName(id string) string { return strings.ReplaceAll(strings.TrimPrefix(id, "/"), "/", "_") }

func isScheduled(service types.ServiceConfig) bool {
	return field(service.Extensions["x-troupe"], "schedule") != nil
}

// HasJobs reports whether a service has a schedule. Translate then needs Existing.Jobs.
func (p *Project) HasJobs() bool {
	return slices.ContainsFunc(sortedKeys(p.model.Services), func(name string) bool { return isScheduled(p.model.Services[name]) })
}

// stored returns the app or the job that a service has in the cluster; nil if it has none. Both kinds list their volumes in
// container.volumes.
func (p *Project) stored(service string) object {
	if app := p.existing.Apps[p.idOf(service)]; app != nil {
		return app
	}
	return p.existing.Jobs[JobName(p.idOf(service))]
}

// variableOf returns the value of a job's variable; empty if it has none.
func variableOf(job object, name string) string {
	value, _ := jobVariable(job, name)["value"].(string)
	return value
}

// job returns the definition for a service with a schedule.
func (s *composeService) job() object {
	for _, step := range []func(){
		s.refuseAppKeys, s.setProgram, s.setEnvironment, s.setBuild, s.setPullPolicy, s.setParameters, s.setResources, s.setNetwork,
		s.setVolumes, s.stayWithNeighbors, s.stayWithHostPaths, s.setFiles, s.setPlacement,
	} {
		step()
	}
	job := object{"name": JobName(s.idOf(s.Name)), "shell": false, "container": s.docker}
	if arguments := s.app["args"]; arguments != nil {
		job["arguments"] = arguments
	}
	if s.GetScale() == 0 {
		job["disabled"] = true
	}
	for _, constraint := range listAt(s.app, "constraints") {
		parts := constraint.([]any)
		add(job, "constraints", append([]any{strings.TrimPrefix(parts[0].(string), "@")}, parts[1:]...))
	}
	for _, step := range []func(job object){s.setRetries, s.setJobExtension, s.setJobResources, s.setJobVariables, s.setJobVolumes, s.setJobNetwork, s.setJobLogin} {
		step(job)
	}
	return job
}

// refuseAppKeys reports and removes the settings that only an app can have.
func (s *composeService) refuseAppKeys() {
	placement, reservations := &s.deploy.Placement, cmp.Or(s.deploy.Resources.Reservations, &types.Resource{})
	check := cmp.Or(s.HealthCheck, &types.HealthCheckConfig{Disable: true})
	for _, key := range []struct {
		name  string
		isSet bool
	}{
		{"ports", len(s.Ports) > 0}, {"expose", len(s.Expose) > 0}, {"tty", s.Tty}, {"stop_grace_period", s.StopGracePeriod != nil},
		{"healthcheck", !check.Disable && !slices.Equal(check.Test, []string{"NONE"})},
		{"scale", s.GetScale() > 1 && s.deploy.Replicas == nil}, {"deploy.replicas", s.GetScale() > 1 && s.deploy.Replicas != nil},
		{"deploy.mode", !slices.Contains([]string{"", "replicated", "replicated-job"}, s.deploy.Mode)},
		{"deploy.update_config", s.deploy.UpdateConfig != nil},
		{"deploy.placement.preferences", len(placement.Preferences) > 0}, {"deploy.placement.max_replicas_per_node", placement.MaxReplicas > 0},
		{"gpus", len(s.Gpus) > 0}, {"runtime", s.Runtime != "" && s.Runtime != "runc"}, {"deploy.resources.reservations.devices", len(reservations.Devices) > 0},
		{"devices", slices.ContainsFunc(s.Devices, func(d types.DeviceMapping) bool { return strings.HasPrefix(d.Source, nvidiaDevice) })},
	} {
		if key.isSet {
			s.without(key.name, "a job can't have %s; remove it, or the schedule", key.name)
		}
	}
	placement.Preferences, placement.MaxReplicas = nil, 0
	if strings.Contains(s.NetworkMode, ":") {
		s.without("network_mode", "a job can't use the network of another service; list its networks instead")
		s.NetworkMode = "none"
	}
}

// checkJobDependents refuses the dependencies on jobs, which don't run during a deployment.
func (s *composeService) checkJobDependents() {
	for _, name := range sortedKeys(s.DependsOn) {
		if isScheduled(s.model.Services[name]) {
			s.without("depends_on."+name, "it can't depend on %s, which runs only on its schedule; remove this dependency", name)
		}
	}
}

func (s *composeService) setRetries(job object) {
	policy, key := cmp.Or(s.deploy.RestartPolicy, &types.RestartPolicy{}), "restart"
	if policy.Condition != "" {
		key = "deploy.restart_policy"
	}
	switch restart, limit, _ := strings.Cut(cmp.Or(policy.Condition, s.Restart), ":"); {
	case restart == "no", restart == "none", restart == "" && s.deploy.RestartPolicy == nil:
		job["retries"] = 0
	case restart == "", restart == "on-failure":
		if policy.MaxAttempts != nil {
			job["retries"] = *policy.MaxAttempts
		} else if retries, err := strconv.Atoi(limit); err == nil {
			job["retries"] = retries
		}
	default:
		s.without(key, "a job can't have the restart policy %s, because each run ends; use on-failure or \"no\"", restart)
	}
}

func (s *composeService) setJobExtension(job object) {
	fields := s.Extensions["x-troupe"].(object)
	if schedule, _ := fields["schedule"].(string); strings.TrimSpace(schedule) == "" {
		s.invalid("x-troupe.schedule", `expected a schedule such as "30 2 * * *"`)
	}
	for _, name := range sortedKeys(fields) {
		added, isObject := fields[name].(object)
		switch {
		case fields[name] == nil:
		case slices.Contains(jobFields, name):
			job[name] = fields[name]
		case isObject && (name == "env" || name == "secrets"):
			for key, value := range added {
				s.app[name] = with(s.app[name], key, value)
			}
		default:
			s.invalid("x-troupe."+name, "a job can't have %s in x-troupe; expected %s, env or secrets", name, strings.Join(jobFields, ", "))
		}
	}
}

// setJobResources uses the limits of the service as the reservation of the job, because a run can't use more memory than it has reserved.
func (s *composeService) setJobResources(job object) {
	for name, small := range mesosDefaults {
		if limit, isLimited := field(s.app, "resourceLimits", name).(float64); job[name] == nil && isLimited {
			job[name] = limit
		} else if job[name] == nil && s.app[name].(float64) > small {
			job[name] = s.app[name]
		}
	}
	if job["mem"] == nil {
		s.remark("", "each run can use only the default memory of jobs, usually 128 MB; mem_limit changes that")
	}
}

func (s *composeService) setJobVariables(job object) {
	set := func(name, key string, value any) { add(job, "environmentVariables", object{"name": name, key: value}) }
	set(chronos.GroupVariable, "value", s.Group)
	set(chronos.ServiceVariable, "value", s.idOf(s.Name))
	if name := field(s.app, "labels", marathon.BuiltImageLabel); name != nil {
		set(marathon.BuiltImageLabel, "value", name)
	}
	env, _ := s.app["env"].(object)
	for _, name := range sortedKeys(env) {
		switch reference, isSecret := env[name].(object); {
		case env[name] == nil:
		case name == "HOST":
			s.remark("environment", "in a job, the variable HOST is always the name of the host")
		case variableOf(job, name) != "":
			s.invalid("environment", "the variable %s is reserved in jobs; rename it", name)
		case !isSecret:
			set(name, "value", fmt.Sprint(env[name]))
		case s.secretSource(reference["secret"]) == nil:
			s.invalid("x-troupe.env."+name, "expected a text, or {secret: NAME} with a name in x-troupe.secrets")
		default:
			set(name, "secret", s.secretSource(reference["secret"]))
		}
	}
}

// secretSource returns the name in the cluster for one of the app's secrets; nil if it has no such secret.
func (s *composeService) secretSource(name any) any {
	return field(s.app, "secrets", fmt.Sprint(name), "source")
}

func (s *composeService) setJobVolumes(object) {
	for _, entry := range listAt(s.container, "volumes") {
		volume := entry.(object)
		switch {
		case volume["external"] != nil:
			s.without("volumes", "a job can't mount the file system at %s; mount it on the hosts, and use that path", volume["containerPath"])
			continue
		case field(volume, "persistent", "noCopy") != nil:
			s.without("volumes", "a job can't have nocopy at %s; remove it", volume["containerPath"])
		case volume["secret"] != nil:
			volume["secret"] = s.secretSource(volume["secret"])
		}
		if volume["persistent"] != nil {
			volume["persistent"] = object{"name": field(volume, "persistent", "name")}
		}
		add(s.docker, "volumes", volume)
	}
}

// setJobNetwork joins the service's networks as a client. A job has no name there.
func (s *composeService) setJobNetwork(object) {
	switch s.network["mode"] {
	case "host":
		s.docker["network"] = "HOST"
	case "container/bridge":
		s.docker["network"] = "BRIDGE"
	default:
		network := object{"name": routing.Name}
		labels, _ := s.network["labels"].(object)
		for _, name := range without(sortedKeys(labels), []string{"aliases"}) {
			add(network, "labels", object{"key": name, "value": labels[name]})
		}
		s.docker["network"], s.docker["networkInfos"] = "USER", []any{network}
	}
}

// joiningJobs returns the jobs on the network for service names.
func (p *Project) joiningJobs() []App {
	return slices.DeleteFunc(slices.Clone(p.Jobs), func(one App) bool { return field(one.Fields, "container", "networkInfos") == nil })
}

// moveJobToBridge moves a job to the bridge, as useBridge does for an app.
func moveJobToBridge(job object) {
	container := job["container"].(object)
	container["network"] = "BRIDGE"
	delete(container, "networkInfos")
}

// pinJobs adds a digest to the image of each job, because each host could have another image for the tag. A job gets the digest of an app
// with the same tag; ofApps contains the images of the apps, by ID. Any other job keeps its digest until the command pulls. A pushed image
// needs no digest, because its tag is the same on all hosts.
func (p *Project) pinJobs(ctx context.Context, cluster Cluster, ofApps map[string]string) {
	if p.existing.Images == nil {
		return
	}
	for _, one := range p.Jobs {
		container := one.Fields["container"].(object)
		tag, _ := container["image"].(string)
		if strings.Contains(tag, "@") || images.IsPushed(tag) {
			continue
		}
		if at := slices.IndexFunc(p.Apps, func(app App) bool { return imageIn(app.Fields) == tag }); at >= 0 {
			container["image"] = ofApps[p.Apps[at].ID]
			continue
		}
		stored, _ := field(p.existing.Jobs[JobName(one.ID)], "container", "image").(string)
		image := document.ImageWithTag([]string{stored}, tag)
		if image == "" || p.options.Pull || container["forcePullImage"] == true {
			image = cmp.Or(cluster.FirstImage(ctx, []App{{ID: one.ID, Fields: object{"container": object{"docker": object{"image": tag}}}}}), image)
		}
		container["image"] = cmp.Or(image, tag)
	}
}

// namedVolumes returns the full names of the volumes of an app or a job.
func (a App) namedVolumes() (names []string) {
	for _, mount := range listAt(a.Fields, "container", "volumes") {
		if name, _ := field(mount, "persistent", "name").(string); name != "" {
			names = append(names, appid.Volume(a.ID, name))
		}
	}
	return names
}

// planJobVolumes adds the missing volumes of jobs to planned. Marathon creates a volume that an app also uses, but on any host. That is
// sufficient only if the job has no other volume.
func (p *Project) planJobVolumes(planned []NewVolume, existing []Volume) (_ []NewVolume, err error) {
	for _, job := range p.Jobs {
		names, hosts := distinct(job.namedVolumes()), map[string]string{}
		for _, name := range names {
			at := slices.IndexFunc(existing, func(v Volume) bool { return v.ID == name && v.Host != "" })
			isOfApp := slices.ContainsFunc(p.Apps, func(app App) bool {
				return document.Instances(app.Fields) != 0 && slices.Contains(app.namedVolumes(), name)
			})
			switch {
			case at >= 0:
				hosts[existing[at].Host] = name
			case isOfApp && len(names) == 1, p.external[name] != "", slices.ContainsFunc(planned, func(v NewVolume) bool { return v.Name == name }):
			default:
				planned = append(planned, NewVolume{Name: name, Size: p.options.VolumeSize, Note: "for the job " + JobName(job.ID), ForJob: true})
			}
		}
		if on := sortedKeys(hosts); len(on) > 1 {
			err = errors.Join(err, Refusal{fmt.Errorf("%s: service %s needs its volumes on one host, but %s is on %s, and %s on %s; "+
				"to move one, run: troupe volume move %[5]s --host=%[4]s", job.place(), path.Base(job.ID), hosts[on[0]], on[0], hosts[on[1]], on[1])})
		}
	}
	return planned, err
}
