package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/exposure"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
)

// Only an admin of / can change an input of a task or a definition with access to its host. The leading master decides this for its
// own endpoints, for standbys, and for Marathon and Chronos.

// mayChangeInput returns a *web.Refusal unless the sender of a request may change an input.
func (m *Master) mayChangeInput(r *http.Request, kind, name string) error {
	changes := []exposure.Change{{Input: exposure.Input{Kind: kind, Name: name}}}
	switch {
	case access.Rights(r).Level("/") == rights.Admin || m.config.Access == nil:
		return nil
	case m.view.Leads():
		return m.checkInputs(r.Context(), changes, http.StatusForbidden)
	}
	if leader, found := m.config.Access.Grants.LeaderAsService(); found {
		return gateway.CheckInputs(r.Context(), leader, changes)
	}
	return nil // Without services, no group has apps or jobs.
}

// inputs handles gateway.InputsPath.
func (m *Master) inputs(w http.ResponseWriter, r *http.Request) {
	const largest = 16 << 20
	access.NoteChange(r, false)
	var request gateway.InputsRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, largest)).Decode(&request); err != nil {
		web.Refuse(http.StatusUnprocessableEntity, "Invalid request: "+err.Error()).Send(w)
	} else if refusal, is := errors.AsType[*web.Refusal](m.checkInputs(r.Context(), request.Changes, http.StatusConflict)); is {
		refusal.Send(w)
	} else {
		web.Value(w, http.StatusOK, struct{}{})
	}
}

// checkInputs returns a *web.Refusal with a status if a change isn't allowed, or with 503 if that is unknown.
func (m *Master) checkInputs(ctx context.Context, changes []exposure.Change, status int) error {
	workloads, unknown := m.workloads(ctx)
	changes = exposure.Added(changes, workloads)
	if err := exposure.Check(changes, workloads); err != nil {
		return web.Refuse(status, "Not authorized: "+err.Error())
	}
	if unknown != nil && len(changes) > 0 {
		return web.Unavailable(fmt.Sprintf("can't check whether a task with access to its host uses the %s: %v; try again later, "+
			"or ask an admin of / to make the change", changes[0].Input, unknown))
	}
	return nil
}

// workloads returns the definitions of Marathon, Chronos and the batch queue, and the active tasks with access to their hosts.
// unknown says why some are missing.
func (m *Master) workloads(ctx context.Context) (all []exposure.Workload, unknown error) {
	m.listingWorkloads.Lock() // The lists can be large.
	defer m.listingWorkloads.Unlock()
	if m.view.CatchUp(ctx); !m.view.Self().GetRecovered() {
		return nil, errors.New("the master is recovering")
	}
	frameworks, _ := m.view.Frameworks(nil)
	volumeNames := m.volumeNames()
	for _, f := range frameworks {
		if info := f.Fact.GetFramework(); m.kindOf(info) != "" {
			defined, err := m.definedWorkloads(ctx, info)
			all, unknown = append(all, defined...), cmp.Or(unknown, err)
		}
		for _, task := range slices.Concat(f.Tasks, f.Unreachable) {
			if !task.GetState().IsTerminal() && exposure.HostAccess(task.Task) != "" {
				all = append(all, exposure.OfTask(objectOf(task.Task), task.Task, volumeNames))
			}
		}
	}
	return all, unknown
}

func (m *Master) definedWorkloads(ctx context.Context, info *mesos.FrameworkInfo) (all []exposure.Workload, err error) {
	scheduler := info.GetName()
	read := func(path string, into any) error {
		body, err := m.callScheduler(ctx, scheduler, http.MethodGet, path, nil)
		if err != nil {
			return err
		}
		return json.Unmarshal(body, into)
	}
	var found struct{ Apps, Pods, Jobs []json.RawMessage }
	switch service.ClaimedKind(info) {
	case service.Marathon:
		if err = read("/v2/apps", &found); err == nil {
			err = read("/v2/pods", &found.Pods)
		}
	case service.Chronos:
		err = read("/v1/scheduler/jobs", &found.Jobs)
	case service.Batch:
		jobs, err := m.activeBatchJobs(ctx, scheduler)
		return web.Convert(jobs, exposure.OfBatchJob), err
	}
	err = cmp.Or(err, addWorkloads(&all, found.Apps, exposure.OfApp), addWorkloads(&all, found.Pods, exposure.OfPod), addWorkloads(&all, found.Jobs, exposure.OfJob))
	return all, err
}

// workloadFields are those of apps, pods and jobs that package exposure reads. Some others differ from the JSON of their messages.
type workloadFields struct {
	ID         json.RawMessage `json:"id,omitempty"`
	Name       json.RawMessage `json:"name,omitempty"`
	Confined   json.RawMessage `json:"confined,omitempty"`
	Container  json.RawMessage `json:"container,omitempty"`
	Networks   json.RawMessage `json:"networks,omitempty"`
	Secrets    json.RawMessage `json:"secrets,omitempty"`
	Volumes    json.RawMessage `json:"volumes,omitempty"`
	Variables  json.RawMessage `json:"environmentVariables,omitempty"`
	Containers []struct {
		Image json.RawMessage `json:"image,omitempty"`
	} `json:"containers,omitempty"`
}

func addWorkloads[T any, M interface {
	*T
	proto.Message
}](to *[]exposure.Workload, definitions []json.RawMessage, describe func(M) exposure.Workload) error {
	for _, text := range definitions {
		var fields workloadFields
		if err := json.Unmarshal(text, &fields); err != nil {
			return err
		}
		definition := M(new(T))
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(web.PlainJSON(fields), definition); err != nil {
			return fmt.Errorf("read a definition: %w", err)
		}
		*to = append(*to, describe(definition))
	}
	return nil
}
