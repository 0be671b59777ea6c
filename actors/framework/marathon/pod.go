package marathon

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/text"
)

// A pod is an app whose instances are groups of tasks. App.pod contains the client's definition. The other fields of
// the app are derived from it and are used by deployments, placement and scaling.

func isPod(a *pb.App) bool { return a.GetPod() != nil }

// podAsApp creates an app for a pod, and completes the pod's definition. before is the existing app, if any.
func (c Config) podAsApp(id string, pod *pb.Pod, before *pb.App, rules int32) *pb.App {
	completePod(id, pod)
	scheduling := pod.Scheduling
	a := &pb.App{
		Id: &id, Pod: pod, Labels: pod.Labels, User: pod.User, Secrets: pod.Secrets, Env: pod.Environment, Role: pod.Role,
		Instances: pod.Scaling.Instances, Priority: pod.Priority,
		BackoffSeconds: scheduling.Backoff.Backoff, BackoffFactor: scheduling.Backoff.BackoffFactor,
		MaxLaunchDelaySeconds: scheduling.Backoff.MaxLaunchDelay,
		UpgradeStrategy:       scheduling.Upgrade, KillSelection: scheduling.KillSelection, UnreachableStrategy: scheduling.UnreachableStrategy,
		AcceptedResourceRoles: scheduling.GetPlacement().GetAcceptedResourceRoles(), Networks: pod.Networks,
	}
	for _, constraint := range scheduling.GetPlacement().GetConstraints() {
		list := []*structpb.Value{structpb.NewStringValue(constraint.GetFieldName()), structpb.NewStringValue(constraint.GetOperator())}
		if constraint.Value != nil {
			list = append(list, structpb.NewStringValue(constraint.GetValue()))
		}
		a.Constraints = append(a.Constraints, &structpb.ListValue{Values: list})
	}
	var cpus, mem, disk float64
	var gpus int32
	for _, container := range pod.Containers {
		cpus, mem = cpus+container.Resources.GetCpus(), mem+container.Resources.GetMem()
		disk, gpus = disk+container.Resources.GetDisk(), gpus+container.Resources.GetGpus()
		if check := container.HealthCheck; check != nil {
			a.HealthChecks = append(a.HealthChecks, podHealthCheck(check))
		}
	}
	a.Cpus, a.Mem, a.Disk, a.Gpus = &cpus, &mem, &disk, &gpus
	for _, volume := range pod.Volumes {
		if volume.Persistent != nil {
			if a.Container == nil {
				a.Container = &pb.Container{}
			}
			a.Container.Volumes = append(a.Container.Volumes, &pb.Volume{ContainerPath: volume.Name, Persistent: volume.Persistent})
		}
	}
	if rules == 0 {
		c.completeLegacy(a, true)
	} else {
		nameNetworks(a, c.DefaultNetwork)
		completeEndpoints(a)
		keepDisks(before, a)
		a.Rules = &rules
		c.addDefaults(a)
	}
	pod.Networks, pod.Role, scheduling.Upgrade = a.Networks, a.Role, a.UpgradeStrategy
	scheduling.KillSelection, scheduling.UnreachableStrategy = a.KillSelection, a.UnreachableStrategy
	return a
}

// podHealthCheck converts a pod's health check to the format of apps.
func podHealthCheck(of *pb.PodHealthCheck) *pb.HealthCheck {
	check := &pb.HealthCheck{
		GracePeriodSeconds: of.GracePeriodSeconds, IntervalSeconds: of.IntervalSeconds, TimeoutSeconds: of.TimeoutSeconds,
		MaxConsecutiveFailures: of.MaxConsecutiveFailures, DelaySeconds: of.DelaySeconds,
	}
	switch {
	case of.Http != nil:
		check.Protocol, check.Path, check.PortName, check.Port = new("MESOS_HTTP"), of.Http.Path, of.Http.Endpoint, of.Http.Port
		if strings.EqualFold(of.Http.GetScheme(), "https") {
			check.Protocol = new("MESOS_HTTPS")
		}
	case of.Tcp != nil:
		check.Protocol, check.PortName, check.Port = new("MESOS_TCP"), of.Tcp.Endpoint, of.Tcp.Port
	default:
		check.Protocol, check.Command = new("COMMAND"), &pb.Command{Value: new(podCommand(of.Exec.GetCommand()))}
	}
	return check
}

// podCommand formats a command for a shell.
func podCommand(of *pb.ShellOrArguments) string {
	if len(of.GetArgv()) == 0 {
		return of.GetShell()
	}
	quoted := make([]string, len(of.Argv))
	for i, argument := range of.Argv {
		quoted[i] = text.Quote(argument)
	}
	return strings.Join(quoted, " ")
}

func completePod(id string, pod *pb.Pod) {
	pod.Id, pod.Version = &id, nil
	if pod.Scaling == nil {
		pod.Scaling = &pb.Scaling{}
	}
	orDefault(&pod.Scaling.Kind, "fixed")
	orDefault(&pod.Scaling.Instances, 1)
	if pod.Scheduling == nil {
		pod.Scheduling = &pb.Scheduling{}
	}
	if pod.Scheduling.Backoff == nil {
		pod.Scheduling.Backoff = &pb.Backoff{}
	}
	orDefault(&pod.Scheduling.Backoff.Backoff, 1)
	orDefault(&pod.Scheduling.Backoff.BackoffFactor, 1.15)
	orDefault(&pod.Scheduling.Backoff.MaxLaunchDelay, 300)
	if pod.Scheduling.Placement == nil {
		pod.Scheduling.Placement = &pb.Placement{}
	}
	if pod.ExecutorResources == nil {
		pod.ExecutorResources = &pb.ExecutorResources{}
	}
	orDefault(&pod.ExecutorResources.Cpus, 0.1)
	orDefault(&pod.ExecutorResources.Mem, 32)
	orDefault(&pod.ExecutorResources.Disk, 10)
	for _, container := range pod.Containers {
		completeContainer(container)
	}
}

// completeEndpoints assigns host ports to endpoints that would otherwise be unreachable.
func completeEndpoints(a *pb.App) {
	if a.Networks[0].GetMode() == modeContainer {
		return
	}
	for _, container := range a.Pod.Containers {
		for _, endpoint := range container.Endpoints {
			orDefault(&endpoint.HostPort, 0)
		}
	}
}

func completeContainer(container *pb.PodContainer) {
	if container.Resources == nil {
		container.Resources = &pb.PodResources{}
	}
	orDefault(&container.Resources.Cpus, 1)
	orDefault(&container.Resources.Mem, 128)
	orDefault(&container.Resources.Disk, 0)
	orDefault(&container.Resources.Gpus, 0)
	for _, endpoint := range container.Endpoints {
		if len(endpoint.Protocol) == 0 {
			endpoint.Protocol = []string{"tcp"}
		}
	}
	for _, artifact := range container.Artifacts {
		completeArtifact(artifact)
	}
	if check := container.HealthCheck; check != nil {
		orDefault(&check.GracePeriodSeconds, 300)
		orDefault(&check.IntervalSeconds, 60)
		orDefault(&check.TimeoutSeconds, 20)
		orDefault(&check.MaxConsecutiveFailures, 3)
		orDefault(&check.DelaySeconds, 2)
		if check.Http != nil {
			orDefault(&check.Http.Path, "/")
		}
	}
}

// endpointsOf returns the ports of a pod, grouped by container.
func endpointsOf(pod *pb.Pod) []port {
	var ports []port
	onHost := len(pod.GetNetworks()) == 0 || pod.Networks[0].GetMode() == modeHost
	for _, container := range pod.GetContainers() {
		for _, endpoint := range container.GetEndpoints() {
			ports = append(ports, port{
				published: onHost || endpoint.HostPort != nil, fixed: endpoint.GetHostPort(), container: endpoint.GetContainerPort(),
				protocol: strings.Join(endpoint.GetProtocol(), ","), name: endpoint.GetName(), labels: endpoint.GetLabels(),
				networks: endpoint.GetNetworkNames(),
			})
		}
	}
	return ports
}

// podPaths maps fields of apps to the corresponding fields of pods.
var podPaths = []struct{ app, pod string }{
	{"/constraints", "/scheduling/placement/constraints"}, {"/acceptedResourceRoles", "/scheduling/placement/acceptedResourceRoles"},
	{"/upgradeStrategy", "/scheduling/upgrade"}, {"/killSelection", "/scheduling/killSelection"},
	{"/unreachableStrategy", "/scheduling/unreachableStrategy"}, {"/instances", "/scaling/instances"}, {"/env", "/environment"},
	{"/backoffSeconds", "/scheduling/backoff/backoff"}, {"/backoffFactor", "/scheduling/backoff/backoffFactor"},
	{"/maxLaunchDelaySeconds", "/scheduling/backoff/maxLaunchDelay"}, {"/cpus", "/containers"},
}

// validatePod reports errors in a complete pod definition, with the paths of the pod's own fields.
func (c Config) validatePod(p *problems, a *pb.App) {
	of := &problems{}
	validateID(of, a.GetId())
	validateEnvironment(of, a)
	validateAmounts(of, a)
	validateConstraints(of, a)
	validateStrategies(of, a)
	for _, problem := range of.list {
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
			p.add(problem.Path, "%s", text)
		}
	}
	validateNetworks(p, a)
	validatePodVolumes(p, a.Pod, a.GetRules())
	validateLinuxInfo(p, "/linuxInfo", a.Pod.LinuxInfo)
	if a.Pod.LinuxInfo.GetSeccomp() != nil && a.GetRules() >= 2 {
		p.add("/linuxInfo/seccomp", "only containers can have a seccomp profile")
	}
	if a.User != nil && a.GetUser() == "" {
		p.add("/user", "must not be empty")
	}
	if len(a.Pod.Containers) == 0 {
		p.add("/containers", "a pod needs at least one container")
	}
	if kind := a.Pod.Scaling.GetKind(); kind != "fixed" {
		p.add("/scaling/kind", "expected fixed, not '%s'", kind)
	}
	if most := a.Pod.Scaling.MaxInstances; most != nil && a.GetInstances() > *most {
		p.add("/scaling/instances", "%d instances exceed maxInstances, %d", a.GetInstances(), *most)
	}
	names := numbers{p, map[string]bool{}}
	for i, container := range a.Pod.Containers {
		validatePodContainer(names, fmt.Sprintf("/containers(%d)", i), a, container)
	}
}

// executorInfo describes the agent's default executor, which runs the tasks of an instance.
func executorInfo(a *pb.App, id string, ports []int32, own []*mesos.Resource, bridge string) *mesos.ExecutorInfo {
	info := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &id}, Resources: own, Labels: scopedLabels(a, a.GetLabels(), nil),
	}
	if joined := networks(a, ports, bridge); len(joined) > 0 || a.Pod.LinuxInfo != nil {
		info.Container = &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: joined, LinuxInfo: linuxInfo(a.Pod.LinuxInfo),
		}
	}
	return info
}
