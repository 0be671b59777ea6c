package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/troupe-project/troupe/messages/text"
)

// This file converts the GPUs of a service. Docker lets containers share the GPUs that they name. Troupe chooses whole
// GPUs for each instance.

// nvidiaCapabilities select the Nvidia driver in a request for devices.
var nvidiaCapabilities = []string{"gpu", "nvidia", "all", "compute", "compat32", "graphics", "utility", "video", "display"}

// nvidiaDevice begins the names of GPUs in the Container Device Interface.
const nvidiaDevice = "nvidia.com/gpu="

// gpuRequest is a number of GPUs, or their IDs, at a key of a service.
type gpuRequest struct {
	key   string
	count int // negative: all
	ids   []string
}

func (s *composeService) setGPUs() {
	requests, count := s.gpuRequests(), 0
	for _, request := range requests {
		switch {
		case request.count < 0 || slices.ContainsFunc(request.ids, func(id string) bool { return strings.TrimPrefix(id, nvidiaDevice) == "all" }):
			count = max(count, 1)
			s.remark(request.key, "it gets one GPU instead of all; for more, set a count")
		case len(request.ids) > 0:
			count = max(count, len(request.ids))
			s.remark(request.key, "it gets any free GPUs instead of %s; the agent's --nvidia_gpu_devices limits the choice", strings.Join(request.ids, ","))
		default:
			count = max(count, request.count)
		}
	}
	if count > 0 {
		s.app["gpus"], s.exclusive = count, true // A new instance could wait permanently for the GPU of the old one.
		s.remark(requests[0].key, "no other service can use its GPUs while it runs")
	}
}

func (s *composeService) gpuRequests() (requests []gpuRequest) {
	convert := func(key string, device types.DeviceRequest) {
		isNamed := device.Driver == "cdi" && len(device.IDs) > 0 && !slices.ContainsFunc(device.IDs, func(id string) bool { return !strings.HasPrefix(id, nvidiaDevice) })
		isOther := slices.ContainsFunc(device.Capabilities, func(name string) bool { return !slices.Contains(nvidiaCapabilities, name) })
		if isOther || !isNamed && cmp.Or(device.Driver, "nvidia") != "nvidia" {
			s.without(key, "only GPUs of Nvidia can be requested; list the files of other devices in devices")
			return
		}
		for _, capability := range []string{"graphics", "display"} {
			if slices.Contains(device.Capabilities, capability) {
				s.without(key, "the capability %s has no equivalent; containers get the driver's files for computing and video, "+
					"but not those for OpenGL, Vulkan and displays", capability)
			}
		}
		requests = append(requests, gpuRequest{key, int(device.Count), device.IDs})
	}
	for i, device := range s.Gpus {
		convert(fmt.Sprint("gpus.", i), device)
	}
	for i, device := range cmp.Or(s.deploy.Resources.Reservations, &types.Resource{}).Devices {
		convert(fmt.Sprint("deploy.resources.reservations.devices.", i), device)
	}
	var named []string
	for _, device := range s.Devices {
		if strings.HasPrefix(device.Source, nvidiaDevice) {
			named = append(named, device.Source)
		}
	}
	if len(named) > 0 {
		requests = append(requests, gpuRequest{key: "devices", ids: named})
	}
	// This runtime provides the GPUs in a variable, which the images for it set to all.
	switch visible := *cmp.Or(s.Environment["NVIDIA_VISIBLE_DEVICES"], new("all")); {
	case !slices.Contains([]string{"", "runc", "nvidia"}, s.Runtime):
		s.without("runtime", "the runtime %s has no equivalent", s.Runtime)
	case s.Runtime == "nvidia" && len(requests) == 0 && !slices.Contains([]string{"", "void", "none"}, visible):
		requests = append(requests, gpuRequest{key: "runtime", ids: text.SplitList(visible)})
	}
	return requests
}

// gpusOf returns the number of GPUs for each instance of an app.
func gpusOf(one App) int {
	count, _ := one.Fields["gpus"].(int)
	return count
}

// allowGPUAgents lets all services of a project with GPUs run on their hosts, which Marathon otherwise reserves.
func (p *Project) allowGPUAgents() {
	if !slices.ContainsFunc(p.Apps, func(one App) bool { return gpusOf(one) > 0 }) {
		return
	}
	for _, one := range p.Apps {
		if labels, _ := one.Fields["labels"].(object); labels != nil && gpusOf(one) == 0 {
			labels["GPU_SCHEDULING_BEHAVIOR"] = cmp.Or(labels["GPU_SCHEDULING_BEHAVIOR"], any("unrestricted"))
		}
	}
}

// requireGPUs returns an error if it is certain that the agents have too few GPUs for the project. It sets gpuAgent.
func (p *Project) requireGPUs(agents map[string]int) error {
	var users []string
	total, largest := 0, 0
	for _, one := range p.Apps {
		if instances, _ := one.Fields["instances"].(int); gpusOf(one) > 0 {
			users, total, largest = append(users, one.ID), total+instances*gpusOf(one), max(largest, gpusOf(one))
		}
	}
	if len(users) == 0 {
		return nil
	}
	for _, id := range sortedKeys(agents) {
		if agents[id] > agents[p.gpuAgent] {
			p.gpuAgent = id
		}
	}
	return checkGPUs(users, total, largest, slices.Collect(maps.Values(agents)))
}

// ErrNoGPUs is the cause of a Refusal if the agents offer no GPUs at all.
var ErrNoGPUs = errors.New("no agent has one")

// checkGPUs compares the needs of apps, in total and of the largest instance, with the GPUs of each agent.
func checkGPUs(users []string, total, largest int, agents []int) error {
	present, names := 0, strings.Join(users, ", ")
	for _, count := range agents {
		present += count
	}
	switch {
	case len(agents) == 0:
	case present == 0:
		return fmt.Errorf("%s can't get a GPU, because %w", names, ErrNoGPUs)
	case largest > slices.Max(agents):
		return fmt.Errorf("an instance of %s needs %d GPUs, but no agent has more than %d; reduce the count", names, largest, slices.Max(agents))
	case total > present:
		return fmt.Errorf("the instances of %s need %d GPUs, because they can't share one, but the agents have %d; remove the GPUs of a service", names, total, present)
	}
	return nil
}
