package definition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// podPaths maps fields of apps to the corresponding fields of pods.
var podPaths = []struct{ app, pod string }{
	{"/constraints", "/scheduling/placement/constraints"}, {"/acceptedResourceRoles", "/scheduling/placement/acceptedResourceRoles"},
	{"/upgradeStrategy", "/scheduling/upgrade"}, {"/killSelection", "/scheduling/killSelection"},
	{"/unreachableStrategy", "/scheduling/unreachableStrategy"}, {"/instances", "/scaling/instances"}, {"/env", "/environment"},
	{"/backoffSeconds", "/scheduling/backoff/backoff"}, {"/backoffFactor", "/scheduling/backoff/backoffFactor"},
	{"/maxLaunchDelaySeconds", "/scheduling/backoff/maxLaunchDelay"}, {"/cpus", "/containers"},
}

// validatePod reports errors in a complete pod definition, with the paths of the pod's own fields.
func (s Settings) validatePod(p *refusal.Problems, a *pb.App) {
	of := &refusal.Problems{}
	validateID(of, a.GetId())
	ValidateEnvironment(of, a)
	validateAmounts(of, a)
	validateConstraints(of, a)
	validateStrategies(of, a)
	for _, problem := range of.List {
		if problem.Path == "/cpus" && len(a.Pod.Containers) == 0 {
			continue // It is only a sum.
		}
		for _, path := range podPaths {
			if rest, found := strings.CutPrefix(problem.Path, path.app); found {
				problem.Path = path.pod + rest
				break
			}
		}
		for _, text := range problem.Errors {
			p.Add(problem.Path, "%s", text)
		}
	}
	validateNetworks(p, a)
	validatePodVolumes(p, a.Pod, a.GetRules())
	validateLinuxInfo(p, "/linuxInfo", a.Pod.LinuxInfo)
	if a.Pod.LinuxInfo.GetSeccomp() != nil && a.GetRules() >= 2 {
		p.Add("/linuxInfo/seccomp", "only containers can have a seccomp profile")
	}
	if a.User != nil && a.GetUser() == "" {
		p.Add("/user", "must not be empty")
	}
	if len(a.Pod.Containers) == 0 {
		p.Add("/containers", "a pod needs at least one container")
	}
	if kind := a.Pod.Scaling.GetKind(); kind != "fixed" {
		p.Add("/scaling/kind", "expected fixed, not '%s'", kind)
	}
	if most := a.Pod.Scaling.MaxInstances; most != nil && a.GetInstances() > *most {
		p.Add("/scaling/instances", "%d instances exceed maxInstances, %d", a.GetInstances(), *most)
	}
	names := numbers{p, map[string]bool{}}
	for i, container := range a.Pod.Containers {
		validatePodContainer(names, fmt.Sprintf("/containers(%d)", i), a, container)
	}
}

// longestName is the maximum length of a container name.
const longestName = 63

func validatePodVolumes(p *refusal.Problems, pod *pb.Pod, rules int32) {
	names := numbers{p, map[string]bool{}}
	for i, volume := range pod.Volumes {
		at := fmt.Sprintf("/volumes(%d)", i)
		if name := volume.GetName(); name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
			p.Add(at+"/name", "'%s': expected a volume name without '/'", name)
		}
		names.once(at+"/name", "volume ", volume.GetName())
		if values.CountTrue(volume.Host != nil, volume.Secret != nil, volume.Persistent != nil, volume.Content != nil) > 1 {
			p.Add(at, "expected at most one of host, persistent, secret and content")
		}
		if volume.Secret != nil && pod.Secrets[volume.GetSecret()] == nil {
			p.Add(at+"/secret", "'secrets' doesn't contain '%s'", volume.GetSecret())
		}
		if volume.Persistent != nil {
			validateDisk(p, at+"/persistent", volume.Persistent)
			validatePodDisk(p, at+"/persistent", volume.Persistent)
		}
		mounts := func(c *pb.PodContainer) bool {
			return slices.ContainsFunc(c.VolumeMounts, func(m *pb.VolumeMount) bool { return m.GetName() == volume.GetName() })
		}
		if rules >= 2 && !slices.ContainsFunc(pod.Containers, mounts) {
			p.Add(at, "no container mounts '%s'", volume.GetName())
		}
	}
}

func validatePodContainer(names numbers, at string, a *pb.App, container *pb.PodContainer) {
	p := names.p
	if name := container.GetName(); len(name) > longestName || !isName(name, "-") {
		p.Add(at+"/name", "'%s': expected at most 63 lower-case letters, digits and hyphens", container.GetName())
	}
	names.once(at+"/name", "container ", container.GetName())
	if container.Exec == nil && container.Image == nil {
		p.Add(at, "expected 'exec' with a command, or an image that contains one")
	}
	if command := container.Exec.GetCommand(); container.Exec != nil && (command.GetShell() == "") == (len(command.GetArgv()) == 0) {
		p.Add(at+"/exec/command", "expected either 'shell' with a string, or 'argv' with a list")
	}
	if image := container.Image; image != nil && (image.GetKind() != "DOCKER" || image.GetId() == "") {
		p.Add(at+"/image", "expected an image of kind DOCKER with an id such as nginx:1.27")
	}
	if login := container.Image.GetPullConfig(); login != nil && a.Secrets[login.GetSecret()] == nil {
		p.Add(at+"/image/pullConfig/secret", "'secrets' doesn't contain '%s'", login.GetSecret())
	}
	if r := container.Resources; !(r.GetCpus() >= 0.001 && r.GetMem() >= 0 && r.GetDisk() >= 0 && r.GetGpus() >= 0) {
		p.Add(at+"/resources", "expected cpus of at least 0.001, and no negative values")
	}
	validateLimits(p, at+"/resourceLimits", container.ResourceLimits, container.Resources.GetCpus(), container.Resources.GetMem())
	if container.ResourceLimits != nil && a.Pod.GetLegacySharedCgroups() {
		p.Add(at+"/resourceLimits", "can't be set with legacySharedCgroups")
	}
	validateLinuxInfo(p, at+"/linuxInfo", container.LinuxInfo)
	environment := &refusal.Problems{}
	ValidateEnvironment(environment, &pb.App{Env: container.Environment, Secrets: a.Secrets})
	for _, problem := range environment.List {
		p.Add(at+problem.Path, "%s", problem.Errors[0])
	}
	mode := a.Networks[0].GetMode()
	for i, endpoint := range container.Endpoints {
		here := fmt.Sprintf("%s/endpoints(%d)", at, i)
		if endpoint.GetName() == "" {
			p.Add(here+"/name", "expected a name")
		}
		names.once(here+"/name", "endpoint ", endpoint.GetName())
		names.port(here+"/hostPort", endpoint.GetHostPort())
		names.port(here+"/containerPort", endpoint.GetContainerPort())
		names.once(here+"/hostPort", "host port ", fmt.Sprint(endpoint.GetHostPort()))
		names.once(here+"/containerPort", "container port ", fmt.Sprint(endpoint.GetContainerPort()))
		switch {
		case mode == ModeHost && endpoint.ContainerPort != nil:
			p.Add(here+"/containerPort", "can't be set with the host network")
		case mode == ModeContainer && endpoint.ContainerPort == nil:
			p.Add(here+"/containerPort", "is required with networks of mode %s", ModeContainer)
		}
		validateNetworkNames(p, here, a, endpoint.HostPort, endpoint.NetworkNames)
	}
	for i, mount := range container.VolumeMounts {
		if !slices.ContainsFunc(a.Pod.Volumes, func(v *pb.PodVolume) bool { return v.GetName() == mount.GetName() }) {
			p.Add(fmt.Sprintf("%s/volumeMounts(%d)/name", at, i), "the pod has no volume '%s'", mount.GetName())
		}
		if mount.GetMountPath() == "" {
			p.Add(fmt.Sprintf("%s/volumeMounts(%d)/mountPath", at, i), "expected a path in the container")
		}
	}
	for i, artifact := range container.Artifacts {
		validateArtifact(p, fmt.Sprintf("%s/artifacts(%d)", at, i), artifact)
	}
	validatePodChecks(p, at, container)
}

func validatePodChecks(p *refusal.Problems, at string, container *pb.PodContainer) {
	one := func(at string, http *pb.HttpCheck, tcp *pb.TcpCheck, exec *pb.ExecCheck) {
		ask := func(number *int32, endpoint string) {
			asked := func(e *pb.Endpoint) bool { return e.GetName() == endpoint }
			if number == nil && !slices.ContainsFunc(container.Endpoints, asked) {
				p.Add(at, "the container has no endpoint '%s'", endpoint)
			}
		}
		if http != nil {
			ask(http.Port, http.GetEndpoint())
		}
		if tcp != nil {
			ask(tcp.Port, tcp.GetEndpoint())
		}
		if values.CountTrue(exec != nil, http != nil, tcp != nil) != 1 {
			p.Add(at, "expected one of exec, http and tcp")
		}
	}
	if check := container.HealthCheck; check != nil {
		one(at+"/healthCheck", check.Http, check.Tcp, check.Exec)
		validateTimes(p, at+"/healthCheck", check.GetIntervalSeconds(), check.GetTimeoutSeconds())
	}
	if check := container.Check; check != nil {
		one(at+"/check", check.Http, check.Tcp, check.Exec)
	}
}
