package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
)

// askRegistrar returns the registrar's response, or the error in it.
func askRegistrar[Response interface{ GetError() string }](ctx context.Context, m *Master, request actors.Message) (response Response, err error) {
	answer, err := m.config.Messenger.Ask(ctx, m.config.Registrar, request)
	if err != nil {
		return response, fmt.Errorf("the registrar doesn't respond: %w", err)
	}
	response, ok := answer.(Response)
	if !ok || response.GetError() != "" {
		return response, errors.New("failed to read the masters' state: " + response.GetError())
	}
	return response, nil
}

// registry handles /registrar(1)/registry, which returns the parts of the registry that the reader may view, in the
// format of Mesos' Registry message.
func (m *Master) registry(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	shown, err := askRegistrar[*local.RegistryShown](r.Context(), m, &local.ShowRegistry{})
	if err != nil {
		web.Unavailable(err.Error()).Send(w)
		return
	}
	web.JSON(w, r, web.NewBody(appendRegistry(nil, registryTo(access.Rights(r), shown.GetRegistry()))))
}

// registryTo removes the parts that a reader may not view.
func registryTo(who rights.Set, r *local.Registry) *local.Registry {
	if len(who) == 0 {
		return r
	}
	seen := &local.Registry{LastMaster: r.LastMaster, Unreachable: r.Unreachable, Gone: r.Gone}
	for _, agent := range r.Agents {
		copied := proto.CloneOf(agent)
		copied.Info = view.InfoTo(who, agent.Info)
		seen.Agents = append(seen.Agents, copied)
	}
	if who.SeesAll(rights.GetMaintenanceSchedule) {
		seen.Machines, seen.Schedules = r.Machines, r.Schedules
	}
	for _, quota := range r.Quotas {
		if who.May(rights.GetQuota, quota.GetRole()) {
			seen.Quotas = append(seen.Quotas, quota)
		}
	}
	for _, weight := range r.Weights {
		if who.SeesRole(weight.GetRole()) {
			seen.Weights = append(seen.Weights, weight)
		}
	}
	return seen
}

// appendRegistry omits empty fields, as Mesos does here. Frameworks are omitted, too, because Mesos' registry doesn't
// contain them.
func appendRegistry(dst []byte, r *local.Registry) []byte {
	dst = append(dst, '{')
	if r.LastMaster != nil {
		dst = append(codec.AppendJSON(append(state.Field(dst, "master"), `{"info":`...), r.LastMaster), '}')
	}
	if len(r.Agents) > 0 {
		dst = appendRegistered(append(state.Field(dst, "slaves"), `{"slaves":[`...), r.Agents)
	}
	dst = wrapped(dst, "unreachable", "slaves", r.Unreachable, false)
	dst = wrapped(dst, "gone", "slaves", r.Gone, false)
	dst = wrapped(dst, "machines", "machines", r.Machines, true)
	dst = listed(dst, "schedules", r.Schedules, false)
	dst = listed(dst, "quota_configs", r.Quotas, false)
	dst = listed(dst, "weights", r.Weights, true)
	return append(dst, '}')
}

// appendRegistered completes the started list and its object. As in Mesos, resources have the format without
// reservation refinement.
func appendRegistered(dst []byte, agents []*local.RegisteredAgent) []byte {
	for _, agent := range agents {
		info := proto.CloneOf(agent.Info)
		for i, resource := range info.GetResources() {
			info.Resources[i] = resources.Endpoint(resource)
		}
		dst = codec.AppendJSON(append(state.Separate(dst), `{"info":`...), info)
		if agent.DrainInfo != nil {
			dst = codec.AppendJSON(state.Field(dst, "drain_info"), agent.DrainInfo)
		}
		dst = append(strconv.AppendBool(state.Field(dst, "deactivated"), agent.Deactivated), '}')
	}
	return append(dst, "]}"...)
}

// wrapped appends an object with a list as its only member.
func wrapped[M proto.Message](dst []byte, object, name string, items []M, inInfo bool) []byte {
	if len(items) == 0 {
		return dst
	}
	return append(listed(append(state.Field(dst, object), '{'), name, items, inInfo), '}')
}

// listed appends a list. With inInfo, each element is wrapped in an object with the key "info".
func listed[M proto.Message](dst []byte, name string, items []M, inInfo bool) []byte {
	if len(items) == 0 {
		return dst
	}
	dst = append(state.Field(dst, name), '[')
	for _, item := range items {
		dst = state.Separate(dst)
		if inInfo {
			dst = append(codec.AppendJSON(append(dst, `{"info":`...), item), '}')
		} else {
			dst = codec.AppendJSON(dst, item)
		}
	}
	return append(dst, ']')
}
