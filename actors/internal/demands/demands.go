// Package demands is the format in which frameworks tell the master what they wait for, and which tasks it may stop.
//
// Demands are the elements of a REQUEST call, so they pass through every transport, and masters that don't know them ignore
// them. Each has the resources of one task, and a set with the name troupe.demand, whose items have the form KEY=VALUE. A call
// replaces all demands of its framework.
package demands

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	// PreemptibleLabel marks a framework whose tasks the master may stop.
	PreemptibleLabel = "TROUPE_PREEMPTIBLE"
	// GangLabel has the same value for tasks that are stopped together.
	GangLabel = "TROUPE_GANG"
	// Lease is how long the master keeps demands that aren't repeated.
	Lease = 30 * time.Second
	// Limit is the number of a framework's demands that count.
	Limit = 100

	marker = "troupe.demand"
)

// Demand is documented as framework.Demand.
type Demand struct {
	Name, Role      string
	Resources       resources.Resources
	Tasks           int
	Spread, Patient bool
	Avoid           []string
}

// Encode returns the call for a list, which can be empty.
func Encode(list []Demand) *schedulerv1.Call_Request {
	if len(list) == 0 {
		list = []Demand{{}} // A call without the marker would be a hint.
	}
	call := &schedulerv1.Call_Request{}
	for _, d := range list[:min(len(list), Limit)] {
		items := []string{"name=" + d.Name, "role=" + d.Role, fmt.Sprint("tasks=", d.Tasks), fmt.Sprint("spread=", d.Spread), fmt.Sprint("patient=", d.Patient)}
		for _, agent := range d.Avoid {
			items = append(items, "avoid="+agent)
		}
		options := &mesos.Resource{Name: new(marker), Type: mesos.Value_SET.Enum(), Set: &mesos.Value_Set{Item: items}}
		call.Requests = append(call.Requests, &mesos.Request{Resources: append([]*mesos.Resource{options}, d.Resources.Protos()...)})
	}
	return call
}

// Decode returns the demands for at least one task, with Avoid sorted. found is false for other kinds of requests.
func Decode(requests []*mesos.Request) (list []Demand, found bool) {
	for _, request := range requests[:min(len(requests), Limit)] {
		at := slices.IndexFunc(request.GetResources(), func(r *mesos.Resource) bool { return r.GetName() == marker })
		if at < 0 {
			continue
		}
		d := Demand{Resources: resources.New(request.Resources...).Filter(resources.Scalars)}
		for _, item := range request.Resources[at].GetSet().GetItem() {
			switch key, value, _ := strings.Cut(item, "="); key {
			case "name":
				d.Name = value
			case "role":
				d.Role = value
			case "tasks":
				tasks, _ := strconv.ParseUint(value, 10, 16) // A larger number becomes the maximum.
				d.Tasks = int(tasks)
			case "spread":
				d.Spread = value == "true"
			case "patient":
				d.Patient = value == "true"
			case "avoid":
				d.Avoid = append(d.Avoid, value)
			}
		}
		slices.Sort(d.Avoid)
		if found = true; d.Tasks > 0 {
			list = append(list, d)
		}
	}
	return list, found
}

// Label returns the value of a label; empty if it is missing.
func Label(labels *mesos.Labels, key string) string {
	for _, label := range labels.GetLabels() {
		if label.GetKey() == key {
			return label.GetValue()
		}
	}
	return ""
}
