package workloads

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/service"
)

const marathonImagesPath = "/v2/images"

// Uses implements imagestore.Users.
func (x *Index) Uses(ctx context.Context) (uses []imagestore.Use, unknown error) {
	if x.View.CatchUp(ctx); !x.View.Leads() || !x.View.Self().GetRecovered() {
		return nil, errors.New("this master no longer leads")
	}
	if len(x.View.RecoveringAgents(nil)) > 0 {
		unknown = errors.New("some agents haven't reported their tasks to the new leading master yet; see `troupe agents`")
	}
	published := x.awaitReferences(ctx) // A task outlasts its definition, so the tasks are read later.
	registered, completed := x.View.Frameworks(nil)
	for _, framework := range slices.Concat(registered, completed) {
		uses = append(uses, imagesOfTasks(framework)...)
	}
	for _, one := range published {
		switch info := one.Fact.Framework; {
		case isFormer(one):
			defined, err := x.formerImages(ctx, one)
			uses, unknown = append(uses, defined...), cmp.Or(unknown, err)
			continue
		case isMissing(one) && secrets.FrameworkGroup(info) == "":
			unknown = cmp.Or(unknown, missingError(one))
		case isMissing(one):
			uses = append(uses, imagestore.Use{User: images.User{Kind: imagestore.Framework, ID: info.GetName()}, Group: secrets.FrameworkGroup(info)})
		}
		uses = append(uses, x.imagesOfReferences(one)...)
	}
	return uses, unknown
}

// imagesOfReferences returns the images that a framework has published. Only a service's definitions count as apps or jobs. Only
// Marathon can remove earlier versions, so those of other frameworks count like current ones.
func (x *Index) imagesOfReferences(one view.Published) (uses []imagestore.Use) {
	name, kind := one.Fact.Framework.GetName(), x.Services.KindOf(one.Fact.Framework)
	add := func(user images.User, list []string) {
		for _, image := range list {
			uses = append(uses, imagestore.Use{User: user, Image: image, Scheduler: name})
		}
	}
	for _, group := range one.Groups {
		for _, definition := range group.Definitions {
			switch {
			case kind == "":
				add(images.User{Kind: imagestore.Framework, ID: name}, definition.AllImages())
			case definition.Kind == images.Revision:
				add(images.User{Kind: images.Revision, ID: group.Name + "/"}, definition.Images) // Clients expect the users of a group inside it.
			case kind == service.Marathon:
				add(images.User{Kind: images.App, ID: definition.Id}, definition.Images)
				for _, earlier := range definition.EarlierVersions {
					add(images.User{Kind: images.Version, ID: definition.Id, Version: earlier.Version}, earlier.Images)
				}
			default:
				add(images.User{Kind: images.Job, ID: definition.Id}, definition.AllImages())
			}
		}
	}
	return uses
}

func imagesOfTasks(framework *view.Framework) (uses []imagestore.Use) {
	for _, task := range slices.Concat(framework.Tasks, framework.Unreachable, framework.Completed) {
		for _, image := range images.In(task.GetContainer()) {
			id := view.AppOf(task.Task)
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

// Forget implements imagestore.Users.
func (x *Index) Forget(ctx context.Context, versions []imagestore.Use) error {
	byScheduler := map[string][]*images.Definition{}
	for _, use := range versions {
		byScheduler[use.Scheduler] = append(byScheduler[use.Scheduler], &images.Definition{Id: use.ID, Version: use.Version})
	}
	for name, definitions := range byScheduler {
		if _, err := x.Services.Call(ctx, name, http.MethodPost, marathonImagesPath, &images.ForgetVersions{Definitions: definitions}); err != nil {
			return err
		}
	}
	return nil
}
