package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/service"
)

// imageUsers finds pushed images in the tasks of all frameworks, and in the definitions of Marathon, Chronos and the batch queue.
type imageUsers struct{ *Master }

// ImageUsers returns the users of pushed images. It is not meant for use outside Troupe.
func (m *Master) ImageUsers() imagestore.Users { return imageUsers{m} }

const marathonImagesPath = "/v2/images"

func (m imageUsers) Uses(ctx context.Context) (uses []imagestore.Use, unknown error) {
	if m.view.CatchUp(ctx); !m.view.Leads() || !m.view.Self().GetRecovered() {
		return nil, errors.New("this master no longer leads")
	}
	if len(m.view.RecoveringAgents(nil)) > 0 {
		unknown = errors.New("some agents haven't reported their tasks to the new leading master yet; see `troupe agents`")
	}
	registered, completed := m.view.Frameworks(nil)
	for _, framework := range slices.Concat(registered, completed) {
		uses = append(uses, imagesOfTasks(framework)...)
	}
	for _, framework := range registered {
		defined, err := m.imagesOfDefinitions(ctx, framework.Fact.GetFramework())
		uses, unknown = append(uses, defined...), cmp.Or(unknown, err)
	}
	return uses, unknown
}

func imagesOfTasks(framework *view.Framework) (uses []imagestore.Use) {
	for _, task := range slices.Concat(framework.Tasks, framework.Unreachable, framework.Completed) {
		for _, image := range images.In(task.GetContainer()) {
			id := view.TaskRun{LocalTaskChanged: &local.LocalTaskChanged{Task: task.Task}}.App()
			use := imagestore.Use{User: images.User{Kind: images.Task, ID: id}, Image: reportedImage(task.Task, image)}
			if task.GetState().IsTerminal() {
				use.Ended = time.Unix(0, 0)
				for _, status := range task.Statuses {
					use.Ended = time.Unix(int64(status.GetTimestamp()), 0)
				}
			}
			uses = append(uses, use)
		}
	}
	for _, executor := range framework.Executors {
		for _, image := range images.In(executor.Info.GetContainer()) {
			uses = append(uses, imagestore.Use{User: images.User{Kind: images.Task, ID: executor.Info.GetExecutorId().GetValue()}, Image: image})
		}
	}
	return uses
}

// reportedImage adds the digest to a task's image, if its agent has reported it. The tag may have moved since.
func reportedImage(task *mesos.Task, image string) string {
	for _, status := range task.Statuses {
		for _, label := range status.GetLabels().GetLabels() {
			if label.GetKey() == local.ImageLabel && strings.HasPrefix(label.GetValue(), image+"@") {
				return label.GetValue()
			}
		}
	}
	return image
}

// imagesOfDefinitions returns nothing for other frameworks than the built-in ones. The framework of a group doesn't count
// as one of them, because its name could then prevent all removals.
func (m imageUsers) imagesOfDefinitions(ctx context.Context, info *mesos.FrameworkInfo) (uses []imagestore.Use, err error) {
	switch name := info.GetName(); service.ClaimedKind(info) {
	case service.Marathon:
		found := &images.DefinitionsFound{}
		err = m.askScheduler(ctx, name, marathonImagesPath, found)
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
		return m.imagesOfJobs(ctx, name)
	case service.Batch:
		return m.imagesOfBatchJobs(ctx, name)
	}
	return uses, err
}

func (m imageUsers) imagesOfJobs(ctx context.Context, scheduler string) (uses []imagestore.Use, err error) {
	body, err := m.callScheduler(ctx, scheduler, http.MethodGet, "/v1/scheduler/jobs", nil)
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

// imagesOfBatchJobs returns those of the jobs that wait or run.
func (m imageUsers) imagesOfBatchJobs(ctx context.Context, scheduler string) (uses []imagestore.Use, err error) {
	jobs, err := m.activeBatchJobs(ctx, scheduler)
	for _, status := range jobs {
		if images.IsPushed(status.Job.GetImage()) {
			user := images.User{Kind: images.Job, ID: fmt.Sprint("batch-", status.Id)}
			uses = append(uses, imagestore.Use{User: user, Image: status.Job.Image, Scheduler: scheduler})
		}
	}
	return uses, err
}

// activeBatchJobs returns the jobs of a batch queue that wait or run.
func (m *Master) activeBatchJobs(ctx context.Context, scheduler string) (jobs []*batch.Status, err error) {
	for after := uint32(0); ; after = jobs[len(jobs)-1].Id {
		page := &batch.JobsFound{}
		if err := m.askScheduler(ctx, scheduler, fmt.Sprint("/v1/jobs?active=true&after=", after), page); err != nil {
			return nil, err
		}
		if jobs = append(jobs, page.Jobs...); !page.More || len(page.Jobs) == 0 {
			return jobs, nil
		}
	}
}

func (m imageUsers) Forget(ctx context.Context, versions []imagestore.Use) error {
	byScheduler := map[string][]*images.Definition{}
	for _, use := range versions {
		byScheduler[use.Scheduler] = append(byScheduler[use.Scheduler], &images.Definition{Id: use.ID, Version: use.Version})
	}
	for name, definitions := range byScheduler {
		if _, err := m.callScheduler(ctx, name, http.MethodPost, marathonImagesPath, &images.ForgetVersions{Definitions: definitions}); err != nil {
			return err
		}
	}
	return nil
}
