package workloads

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/text"
)

// The original Marathon and Chronos publish no references, so the master reads their definitions over HTTP.

func isFormer(f view.Published) bool {
	return f.Fact.References == references.State_UNPUBLISHED && service.IsFormer(f.Fact.Framework)
}

// formerImages returns the images in the jobs of Chronos. It fails if the framework's principal isn't that of a service, because the
// framework may still need its images. It also fails for Marathon, whose earlier versions of apps aren't read.
func (x *Index) formerImages(ctx context.Context, one view.Published) (uses []imagestore.Use, err error) {
	scheduler := one.Fact.Framework.GetName()
	if service.ClaimedKind(one.Fact.Framework) != service.Chronos {
		return nil, fmt.Errorf("framework %s doesn't report the images that it needs", text.FirstLine(scheduler))
	}
	body, err := x.Services.Call(ctx, scheduler, http.MethodGet, "/v1/scheduler/jobs", nil)
	if err != nil {
		return nil, err
	}
	var jobs []struct {
		Name      string
		Container struct{ Image string }
	}
	if err := json.Unmarshal(body, &jobs); err != nil {
		return nil, fmt.Errorf("read the jobs of %s: %w", scheduler, err)
	}
	for _, job := range jobs {
		if images.IsPushed(job.Container.Image) {
			uses = append(uses, imagestore.Use{User: images.User{Kind: images.Job, ID: job.Name}, Image: job.Container.Image, Scheduler: scheduler})
		}
	}
	return uses, nil
}

func (x *Index) formerWorkloads(ctx context.Context, info *mesos.FrameworkInfo) (all []exposure.Workload, err error) {
	x.former.listing.Lock() // The lists can be large.
	defer x.former.listing.Unlock()
	scheduler := info.GetName()
	read := func(path string, into any) error {
		body, err := x.Services.Call(ctx, scheduler, http.MethodGet, path, nil)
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
	for _, encoded := range definitions {
		var fields workloadFields
		if err := json.Unmarshal(encoded, &fields); err != nil {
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

// formerServices contains the state of the requests in this file.
type formerServices struct {
	listing sync.Mutex
	// mu protects the jobs that each Chronos has last listed, by framework ID.
	mu     sync.Mutex
	jobs   map[string][]exposure.Workload
	expiry time.Time
}

// formerJobs returns the jobs of each original Chronos. If one doesn't respond, its last list is used. A list is reused long
// enough that reading takes at most one percent of the time.
func (x *Index) formerJobs(ctx context.Context, frameworks []view.Published) (all []exposure.Workload) {
	known := &x.former
	known.mu.Lock()
	defer known.mu.Unlock()
	listed, isDue := map[string][]exposure.Workload{}, !time.Now().Before(known.expiry)
	for _, f := range frameworks {
		info, id := f.Fact.Framework, f.Fact.Framework.GetId().GetValue()
		if !isFormer(f) || x.Services.KindOf(info) != service.Chronos {
			continue
		}
		listed[id] = known.jobs[id]
		if begun := time.Now(); isDue {
			if jobs, err := x.formerWorkloads(ctx, info); err == nil {
				listed[id], known.expiry = jobs, time.Now().Add(min(100*time.Since(begun), maxJobListAge))
			}
		}
		all = append(all, listed[id]...)
	}
	known.jobs = listed
	return all
}

// maxJobListAge keeps a single slow response from delaying the next list for long.
const maxJobListAge = 30 * time.Second
