package operator

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/consequence"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	maintenancev1 "github.com/troupe-project/troupe/messages/mesos/v1/maintenance"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/units"
)

// change sends a call to the master's actor, which determines the response.
func (m *Master) change(w http.ResponseWriter, r *http.Request, call *masterv1.Call) {
	access.Note(r, objectsOf(call.ProtoReflect())...)
	if check := masterCalls()[call.GetType()].check; check != nil {
		if refusal := check(call); refusal != nil {
			refusal.Send(w)
			return
		}
	}
	m.Ask(w, r, m.operatorCall(r, call))
}

func (m *Master) operatorCall(r *http.Request, call *masterv1.Call) *local.HandleOperatorCall {
	return &local.HandleOperatorCall{Call: call, Principal: m.Principal(r), Rights: m.Access.Rights(r, access.MasterCalls, call.GetType().String())}
}

// objectsOf returns the agents, frameworks, tasks, roles and machines that a change names, for the audit trail.
func objectsOf(message protoreflect.Message) (objects []string) {
	for field, value := range message.Range {
		switch name := string(field.Name()); {
		case name == "role" || name == "hostname":
			objects = append(objects, name+"="+value.String())
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := range value.List().Len() {
				objects = append(objects, objectsOf(value.List().Get(i).Message())...)
			}
		default:
			if id, isID := value.Message().Interface().(interface{ GetValue() string }); isID {
				objects = append(objects, name+"="+id.GetValue())
			} else {
				objects = append(objects, objectsOf(value.Message())...)
			}
		}
	}
	slices.Sort(objects)
	return slices.Compact(objects)
}

// checkQuotas rejects quotas for misspelled resource names, which would have no effect.
func checkQuotas(call *masterv1.Call) *web.Refusal {
	wrong := []error{resources.CheckNames(call.GetSetQuota().GetQuotaRequest().GetGuarantee())}
	for _, config := range call.GetUpdateQuota().GetQuotaConfigs() {
		for _, amounts := range []map[string]*mesos.Value_Scalar{config.GetGuarantees(), config.GetLimits()} {
			wrong = append(wrong, resources.CheckSpelling(slices.Sorted(maps.Keys(amounts))...))
		}
	}
	if err := errors.Join(wrong...); err != nil {
		return web.BadRequest("Invalid QuotaConfig: %v", err)
	}
	return nil
}

// checkMachines rejects hostnames with surrounding spaces, which would match no machine.
func checkMachines(call *masterv1.Call) *web.Refusal {
	for _, window := range call.GetUpdateMaintenanceSchedule().GetSchedule().GetWindows() {
		for _, id := range window.GetMachineIds() {
			if name := id.GetHostname(); name != text.Trim(name) {
				return web.BadRequest("The 'hostname' %q of a machine has leading or trailing spaces", name)
			}
		}
	}
	return nil
}

// The following endpoints are older than the v1 API. Each converts its body to the equivalent call.

// Reserve handles POST /reserve.
func (m *Master) Reserve(w http.ResponseWriter, r *http.Request) {
	m.form(w, r, func(f *form) *masterv1.Call {
		reserve := &masterv1.Call_ReserveResources{AgentId: f.agent(), Resources: f.resources("resources")}
		if f.values.Has("source") {
			reserve.Source = f.resources("source")
		}
		return &masterv1.Call{Type: masterv1.Call_RESERVE_RESOURCES.Enum(), ReserveResources: reserve}
	})
}

// Unreserve handles POST /unreserve.
func (m *Master) Unreserve(w http.ResponseWriter, r *http.Request) {
	m.form(w, r, func(f *form) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_UNRESERVE_RESOURCES.Enum(), UnreserveResources: &masterv1.Call_UnreserveResources{
			AgentId: f.agent(), Resources: f.resources("resources"),
		}}
	})
}

// CreateVolumes handles POST /create-volumes.
func (m *Master) CreateVolumes(w http.ResponseWriter, r *http.Request) {
	m.form(w, r, func(f *form) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_CREATE_VOLUMES.Enum(), CreateVolumes: &masterv1.Call_CreateVolumes{
			AgentId: f.agent(), Volumes: f.resources("volumes"),
		}}
	})
}

// DestroyVolumes handles POST /destroy-volumes.
func (m *Master) DestroyVolumes(w http.ResponseWriter, r *http.Request) {
	m.form(w, r, func(f *form) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_DESTROY_VOLUMES.Enum(), DestroyVolumes: &masterv1.Call_DestroyVolumes{
			AgentId: f.agent(), Volumes: f.resources("volumes"),
		}}
	})
}

// UpdateWeights handles PUT /weights.
func (m *Master) UpdateWeights(w http.ResponseWriter, r *http.Request) {
	m.endpoint(w, r, http.MethodPut, func(body []byte) (*masterv1.Call, *web.Refusal) {
		weights, err := readList[mesos.WeightInfo](body)
		if err != nil {
			return nil, web.BadRequest("Failed to parse update weights request JSON '%.1000s': %v", body, err)
		}
		return &masterv1.Call{Type: masterv1.Call_UPDATE_WEIGHTS.Enum(), UpdateWeights: &masterv1.Call_UpdateWeights{WeightInfos: weights}}, nil
	})
}

// SetQuota handles POST /quota.
func (m *Master) SetQuota(w http.ResponseWriter, r *http.Request) {
	m.endpoint(w, r, http.MethodPost, func(body []byte) (*masterv1.Call, *web.Refusal) {
		request := &quotav1.QuotaRequest{}
		if err := codec.JSONInRoom(body, func() error { return codec.UnmarshalJSON(body, request) }); err != nil {
			return nil, web.BadRequest("Failed to parse set quota request JSON '%.1000s': %v", body, err)
		}
		return &masterv1.Call{Type: masterv1.Call_SET_QUOTA.Enum(), SetQuota: &masterv1.Call_SetQuota{QuotaRequest: request}}, nil
	})
}

// RemoveQuota handles DELETE /quota/ROLE.
func (m *Master) RemoveQuota(w http.ResponseWriter, r *http.Request) {
	m.endpoint(w, r, http.MethodDelete, func([]byte) (*masterv1.Call, *web.Refusal) {
		_, role, _ := strings.Cut(r.URL.Path, "/quota/")
		if role == "" {
			return nil, web.BadRequest("Failed to parse remove quota request for path '%s': expecting /quota/ROLE", r.URL.Path)
		}
		return &masterv1.Call{Type: masterv1.Call_REMOVE_QUOTA.Enum(), RemoveQuota: &masterv1.Call_RemoveQuota{Role: &role}}, nil
	})
}

// UpdateSchedule handles POST /maintenance/schedule.
func (m *Master) UpdateSchedule(w http.ResponseWriter, r *http.Request) {
	m.endpoint(w, r, http.MethodPost, func(body []byte) (*masterv1.Call, *web.Refusal) {
		schedule := &maintenancev1.Schedule{}
		if err := codec.JSONInRoom(body, func() error { return codec.UnmarshalJSON(body, schedule) }); err != nil {
			return nil, web.BadRequest("%v", err)
		}
		return &masterv1.Call{
			Type:                      masterv1.Call_UPDATE_MAINTENANCE_SCHEDULE.Enum(),
			UpdateMaintenanceSchedule: &masterv1.Call_UpdateMaintenanceSchedule{Schedule: schedule},
		}, nil
	})
}

// MachineDown handles POST /machine/down.
func (m *Master) MachineDown(w http.ResponseWriter, r *http.Request) {
	m.machines(w, r, func(ids []*mesos.MachineID) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_START_MAINTENANCE.Enum(), StartMaintenance: &masterv1.Call_StartMaintenance{Machines: ids}}
	})
}

// MachineUp handles POST /machine/up.
func (m *Master) MachineUp(w http.ResponseWriter, r *http.Request) {
	m.machines(w, r, func(ids []*mesos.MachineID) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_STOP_MAINTENANCE.Enum(), StopMaintenance: &masterv1.Call_StopMaintenance{Machines: ids}}
	})
}

func (m *Master) machines(w http.ResponseWriter, r *http.Request, call func([]*mesos.MachineID) *masterv1.Call) {
	m.endpoint(w, r, http.MethodPost, func(body []byte) (*masterv1.Call, *web.Refusal) {
		ids, err := readList[mesos.MachineID](body)
		if err != nil {
			return nil, web.BadRequest("%v", err)
		}
		return call(ids), nil
	})
}

// Teardown handles POST /teardown.
func (m *Master) Teardown(w http.ResponseWriter, r *http.Request) {
	m.form(w, r, func(f *form) *masterv1.Call {
		return &masterv1.Call{Type: masterv1.Call_TEARDOWN.Enum(), Teardown: &masterv1.Call_Teardown{
			FrameworkId: &mesos.FrameworkID{Value: proto.String(f.text("frameworkId"))},
		}}
	})
}

// KillTask handles POST /kill-task, which Mesos doesn't have. In Mesos, only frameworks can kill tasks. gracePeriod
// overrides the kill policy of the task.
func (m *Master) KillTask(w http.ResponseWriter, r *http.Request) {
	if !m.Ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	kill := &local.KillTaskForOperator{Rights: access.Rights(r)}
	refusal := web.ReadBody(w, r, bodyLimit(r, m.BodyLimit), func(body []byte) *web.Refusal {
		f := &form{values: web.Form(body)}
		kill.FrameworkId = &mesos.FrameworkID{Value: proto.String(f.text("frameworkId"))}
		kill.TaskId = &mesos.TaskID{Value: proto.String(f.text("taskId"))}
		if f.values.Has("gracePeriod") {
			grace, err := units.ParseDuration(f.values.Get("gracePeriod"))
			if err != nil || grace < 0 {
				f.refuse("Expecting 'gracePeriod' to be a duration such as 5secs, not '%s'", f.values.Get("gracePeriod"))
			}
			kill.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(grace))}}
		}
		return f.refusal
	})
	if refusal != nil {
		refusal.Send(w)
		return
	}
	access.Note(r, objectsOf(kill.ProtoReflect())...)
	m.Ask(w, r, kill)
}

// Drain handles POST /drain, which Mesos doesn't have. It is DRAIN_AGENT with an option that this call lacks, and with consequences.
func (m *Master) Drain(w http.ResponseWriter, r *http.Request) {
	call := m.readCall(w, r, http.MethodPost, func(body []byte) (*masterv1.Call, *web.Refusal) {
		drain := &masterv1.Call_DrainAgent{}
		if err := codec.JSONInRoom(body, func() error { return codec.UnmarshalJSON(body, drain) }); err != nil {
			return nil, web.BadRequest("Failed to parse drain request JSON '%.1000s': %v", body, err)
		}
		return &masterv1.Call{Type: masterv1.Call_DRAIN_AGENT.Enum(), DrainAgent: drain}, nil
	})
	if call == nil {
		return
	}
	request := m.operatorCall(r, call)
	request.Acceptance = consequence.ParseHeader(r.Header.Values(calls.AcceptHeader))
	request.IgnoreDisruptionLimit = web.Query(r).Get("ignore_disruption_limit") == "true"
	access.Note(r, append(objectsOf(call.ProtoReflect()), "ignore_disruption_limit="+strconv.FormatBool(request.IgnoreDisruptionLimit))...)
	m.Ask(w, r, request)
}

// form converts the parameters of a POST to a call.
func (m *Master) form(w http.ResponseWriter, r *http.Request, read func(*form) *masterv1.Call) {
	m.endpoint(w, r, http.MethodPost, func(body []byte) (*masterv1.Call, *web.Refusal) {
		f := &form{values: web.Form(body)}
		return read(f), f.refusal
	})
}

// endpoint converts a body to a call.
func (m *Master) endpoint(w http.ResponseWriter, r *http.Request, method string, read func(body []byte) (*masterv1.Call, *web.Refusal)) {
	if call := m.readCall(w, r, method, read); call != nil {
		m.change(w, r, call)
	}
}

// readCall returns a call that the client may make. Otherwise it responds, and returns nil.
func (m *Master) readCall(w http.ResponseWriter, r *http.Request, method string, read func(body []byte) (*masterv1.Call, *web.Refusal)) *masterv1.Call {
	if !m.Ready(w, r) || !web.Allow(w, r, method) {
		return nil
	}
	var call *masterv1.Call
	refusal := web.ReadBody(w, r, bodyLimit(r, m.BodyLimit), func(body []byte) (refusal *web.Refusal) {
		call, refusal = read(body)
		return refusal
	})
	if refusal == nil && !m.Access.Allows(r, access.MasterCalls, call.GetType().String()) {
		refusal = web.Refuse(http.StatusForbidden, "")
	}
	if refusal != nil {
		refusal.Send(w)
		return nil
	}
	return call
}

// form parses parameters and keeps the first error.
type form struct {
	values  url.Values
	refusal *web.Refusal
}

func (f *form) text(name string) string {
	if !f.values.Has(name) {
		f.refuse("Missing '%s' query parameter in the request body", name)
	}
	return f.values.Get(name)
}

func (f *form) refuse(format string, args ...any) {
	if f.refusal == nil {
		f.refusal = web.BadRequest(format, args...)
	}
}

func (f *form) agent() *mesos.AgentID { return &mesos.AgentID{Value: proto.String(f.text("slaveId"))} }

func (f *form) resources(name string) []*mesos.Resource {
	list, err := readList[mesos.Resource]([]byte(f.text(name)))
	if err != nil {
		f.refuse("Error in parsing '%s' query parameter in the request body: %v", name, err)
	}
	return list
}

// readList parses a JSON array of messages.
func readList[M any, P interface {
	*M
	proto.Message
}](text []byte) (list []P, err error) {
	err = codec.JSONInRoom(text, func() error {
		var parts []json.RawMessage
		if err := json.Unmarshal(text, &parts); err != nil {
			return err
		}
		for _, part := range parts {
			one := P(new(M))
			if err := codec.UnmarshalJSON(part, one); err != nil {
				return err
			}
			list = append(list, one)
		}
		return nil
	})
	return list, err
}
