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
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/service"
)

// Marathon, Chronos and the batch queue of version 0.2.0 publish no references, so the master reads their definitions over HTTP.

func isFormer(f view.Published) bool {
	return f.Fact.References == references.State_UNPUBLISHED && service.IsFormer(f.Fact.Framework)
}

// formerImages returns the images in the definitions of a service. It fails if the framework's principal isn't that of a service,
// because the framework may still be Marathon or Chronos and need its images.
func (x *Index) formerImages(ctx context.Context, info *mesos.FrameworkInfo) (uses []imagestore.Use, err error) {
	switch name := info.GetName(); service.ClaimedKind(info) {
	case service.Marathon:
		found := &images.DefinitionsFound{}
		err = x.Services.Ask(ctx, name, marathonImagesPath, found)
		for _, definition := range found.Definitions {
			user := images.User{Kind: images.Version, ID: definition.Id, Version: definition.Version}
			if definition.Current {
				user = images.User{Kind: images.App, ID: definition.Id}
			}
			for _, image := range definition.Images {
				uses = append(uses, imagestore.Use{User: user, Image: image, Scheduler: name})
			}
		}
	case service.Chronos:
		return x.imagesOfJobs(ctx, name)
	case service.Batch:
		return x.imagesOfBatchJobs(ctx, name)
	}
	return uses, err
}

func (x *Index) imagesOfJobs(ctx context.Context, scheduler string) (uses []imagestore.Use, err error) {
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

// imagesOfBatchJobs returns the pushed images of the jobs that wait or run.
func (x *Index) imagesOfBatchJobs(ctx context.Context, scheduler string) (uses []imagestore.Use, err error) {
	jobs, err := x.activeBatchJobs(ctx, scheduler)
	for _, status := range jobs {
		if images.IsPushed(status.Job.GetImage()) {
			user := images.User{Kind: images.Job, ID: fmt.Sprint("batch-", status.Id)}
			uses = append(uses, imagestore.Use{User: user, Image: status.Job.Image, Scheduler: scheduler})
		}
	}
	return uses, err
}

// activeBatchJobs returns the jobs of a batch queue that wait or run.
func (x *Index) activeBatchJobs(ctx context.Context, scheduler string) (jobs []*batch.Status, err error) {
	for after := uint32(0); ; after = jobs[len(jobs)-1].Id {
		page := &batch.JobsFound{}
		if err := x.Services.Ask(ctx, scheduler, fmt.Sprint("/v1/jobs?active=true&after=", after), page); err != nil {
			return nil, err
		}
		if jobs = append(jobs, page.Jobs...); !page.More || len(page.Jobs) == 0 {
			return jobs, nil
		}
	}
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
	case service.Batch:
		jobs, err := x.activeBatchJobs(ctx, scheduler)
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

// formerServices contains the state of the requests in this file.
type formerServices struct {
	listing sync.Mutex
	// mu protects the jobs that each Chronos has last listed, by framework ID.
	mu     sync.Mutex
	jobs   map[string][]exposure.Workload
	expiry time.Time
}

// formerJobs returns the jobs of each Chronos of version 0.2.0. If one doesn't respond, its last list is used. A list is reused long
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
