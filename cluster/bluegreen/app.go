// Package bluegreen contains the rules of blue-green deployments, on which the load balancer and the command that
// deploys must agree.
package bluegreen

import (
	"cmp"
	"slices"
)

// App contains the fields of an app in the response to /v2/apps?embed=apps.tasks that the balancer uses.
type App struct {
	ID, Version     string
	Labels          map[string]string
	Instances       int
	Deployments     []struct{ ID string }
	PortDefinitions []struct{ Port int }
	Container       struct{ PortMappings []portMapping }
	Networks        []struct{ Mode string }
	HealthChecks    []HealthCheck
	VersionInfo     struct{ LastScalingAt string }
	Tasks           []Task
}

type portMapping struct {
	ContainerPort, ServicePort int
	HostPort                   *int
}

// HealthCheck is a health check of an App.
type HealthCheck struct {
	Protocol, Path                  string
	PortIndex, Port                 int
	IntervalSeconds, TimeoutSeconds float64
	MaxConsecutiveFailures          int
}

// Task is a task of an App.
type Task struct {
	ID, Host, State    string
	HostAddress        string `json:"-"` // address of the host, if Host is a name
	Ports              []int
	IPAddresses        []struct{ IPAddress string }
	HealthCheckResults []struct{ Alive bool }
}

// ServicePorts returns the ports that Marathon assigned to the app, in order.
func (a *App) ServicePorts() (ports []int) {
	for _, mapping := range a.Container.PortMappings {
		ports = append(ports, mapping.ServicePort)
	}
	for _, definition := range a.PortDefinitions {
		ports = append(ports, definition.Port)
	}
	return ports
}

// HasServicePort reports whether Marathon assigned the port to the app.
func (a *App) HasServicePort(port int) bool { return slices.Contains(a.ServicePorts(), port) }

// IsUp reports whether a task can receive requests. It must be running and, if required, its health checks must have
// succeeded. An unreachable task may still respond to clients.
func (a *App) IsUp(t *Task, healthy bool) bool {
	return slices.Contains([]string{"TASK_RUNNING", "TASK_UNREACHABLE", "TASK_LOST"}, t.State) && (!healthy || len(a.HealthChecks) == 0 || t.Alive())
}

// Alive reports whether at least one health check of the task succeeded, which is marathon-lb's rule.
func (t *Task) Alive() bool {
	return slices.ContainsFunc(t.HealthCheckResults, func(result struct{ Alive bool }) bool { return result.Alive })
}

// Address returns the address of a port of a task, either on its agent or at the task's own IP address.
func (a *App) Address(t *Task, index int) (host string, port int) {
	own := len(a.Networks) > 0 && a.Networks[0].Mode == "container"
	at := index
	if mappings := a.Container.PortMappings; own && index < len(mappings) {
		if mappings[index].HostPort == nil {
			if len(t.IPAddresses) == 0 {
				return "", 0
			}
			return t.IPAddresses[0].IPAddress, mappings[index].ContainerPort
		}
		at = 0 // The task has only host ports, for mappings that request one.
		for _, before := range mappings[:index] {
			if before.HostPort != nil {
				at++
			}
		}
	}
	if at >= len(t.Ports) {
		return "", 0
	}
	return cmp.Or(t.HostAddress, t.Host), t.Ports[at]
}

// up returns the running tasks that are healthy.
func (a *App) up() (tasks []*Task) {
	for i := range a.Tasks {
		if a.Tasks[i].State == "TASK_RUNNING" && a.IsUp(&a.Tasks[i], true) {
			tasks = append(tasks, &a.Tasks[i])
		}
	}
	return tasks
}
