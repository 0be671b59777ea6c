package definition

import (
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/text"
)

// A pod is an app whose instances are groups of tasks. App.pod contains the client's definition. The other fields of
// the app are derived from it and are used by deployments, placement and scaling.

// IsPod reports whether a definition is that of a pod.
func IsPod(a *pb.App) bool { return a.GetPod() != nil }

// podAsApp creates an app for a pod, and completes the pod's definition. before is the existing app, if any.
func (s Settings) podAsApp(id string, pod *pb.Pod, before *pb.App, rules int32) *pb.App {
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
			a.HealthChecks = append(a.HealthChecks, PodHealthCheck(check))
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
		s.completeLegacy(a, true)
	} else {
		nameNetworks(a, s.DefaultNetwork)
		completeEndpoints(a)
		keepDisks(before, a)
		a.Rules = &rules
		s.addDefaults(a)
	}
	pod.Networks, pod.Role, scheduling.Upgrade = a.Networks, a.Role, a.UpgradeStrategy
	scheduling.KillSelection, scheduling.UnreachableStrategy = a.KillSelection, a.UnreachableStrategy
	return a
}

// PodHealthCheck converts a pod's health check to the format of apps.
func PodHealthCheck(of *pb.PodHealthCheck) *pb.HealthCheck {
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
	values.OrDefault(&pod.Scaling.Kind, "fixed")
	values.OrDefault(&pod.Scaling.Instances, 1)
	if pod.Scheduling == nil {
		pod.Scheduling = &pb.Scheduling{}
	}
	if pod.Scheduling.Backoff == nil {
		pod.Scheduling.Backoff = &pb.Backoff{}
	}
	values.OrDefault(&pod.Scheduling.Backoff.Backoff, 1)
	values.OrDefault(&pod.Scheduling.Backoff.BackoffFactor, 1.15)
	values.OrDefault(&pod.Scheduling.Backoff.MaxLaunchDelay, 300)
	if pod.Scheduling.Placement == nil {
		pod.Scheduling.Placement = &pb.Placement{}
	}
	if pod.ExecutorResources == nil {
		pod.ExecutorResources = &pb.ExecutorResources{}
	}
	values.OrDefault(&pod.ExecutorResources.Cpus, 0.1)
	values.OrDefault(&pod.ExecutorResources.Mem, 32)
	values.OrDefault(&pod.ExecutorResources.Disk, 10)
	for _, container := range pod.Containers {
		completeContainer(container)
	}
}

// completeEndpoints assigns host ports to endpoints that would otherwise be unreachable.
func completeEndpoints(a *pb.App) {
	if a.Networks[0].GetMode() == ModeContainer {
		return
	}
	for _, container := range a.Pod.Containers {
		for _, endpoint := range container.Endpoints {
			values.OrDefault(&endpoint.HostPort, 0)
		}
	}
}

func completeContainer(container *pb.PodContainer) {
	if container.Resources == nil {
		container.Resources = &pb.PodResources{}
	}
	values.OrDefault(&container.Resources.Cpus, 1)
	values.OrDefault(&container.Resources.Mem, 128)
	values.OrDefault(&container.Resources.Disk, 0)
	values.OrDefault(&container.Resources.Gpus, 0)
	for _, endpoint := range container.Endpoints {
		if len(endpoint.Protocol) == 0 {
			endpoint.Protocol = []string{"tcp"}
		}
	}
	for _, artifact := range container.Artifacts {
		completeArtifact(artifact)
	}
	if check := container.HealthCheck; check != nil {
		values.OrDefault(&check.GracePeriodSeconds, 300)
		values.OrDefault(&check.IntervalSeconds, 60)
		values.OrDefault(&check.TimeoutSeconds, 20)
		values.OrDefault(&check.MaxConsecutiveFailures, 3)
		values.OrDefault(&check.DelaySeconds, 2)
		if check.Http != nil {
			values.OrDefault(&check.Http.Path, "/")
		}
	}
}

// endpointsOf returns the ports of a pod, grouped by container.
func endpointsOf(pod *pb.Pod) []Port {
	var ports []Port
	onHost := len(pod.GetNetworks()) == 0 || pod.Networks[0].GetMode() == ModeHost
	for _, container := range pod.GetContainers() {
		for _, endpoint := range container.GetEndpoints() {
			ports = append(ports, Port{
				Published: onHost || endpoint.HostPort != nil, Fixed: endpoint.GetHostPort(), Container: endpoint.GetContainerPort(),
				Protocol: strings.Join(endpoint.GetProtocol(), ","), Name: endpoint.GetName(), Labels: endpoint.GetLabels(),
				Networks: endpoint.GetNetworkNames(),
			})
		}
	}
	return ports
}
