package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/secretapi"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// imageInspector is an optional interface of AgentConfig.Containers.
type imageInspector interface {
	ImageVolumes(ctx context.Context, order *local.LaunchContainer, lookUp bool) (*namedvolume.ImagePaths, error)
	LookUpDigest(ctx context.Context, order *local.LaunchContainer) (string, error)
}

// imageLookupTimeout limits the requests to a registry.
const imageLookupTimeout = 15 * time.Second

func groupOfImage(query url.Values) (string, *web.Refusal) {
	if query.Get("image") == "" {
		return "", web.BadRequest("Expecting 'image=value' in query.\n")
	}
	return path.Join("/", query.Get("group")), nil
}

// imageRequest returns the order of a container with the image and the group in a query. For users other than the admins of
// /, it is confined. If the order is nil, imageRequest has responded.
func (a *Agent) imageRequest(w http.ResponseWriter, r *http.Request) (imageInspector, *local.LaunchContainer) {
	image := web.Query(r).Get("image")
	group, _ := groupOfImage(web.Query(r)) // The table of permissions has validated it.
	inspector, ok := a.config.Containers.(imageInspector)
	if !ok {
		web.Refuse(http.StatusNotImplemented, "this agent can't run container images").Send(w)
		return nil, nil
	}
	labels := []*mesos.Label{{Key: new(secrets.GroupLabel), Value: &group}}
	if access.Rights(r).Level("/") < rights.Admin {
		labels = append(labels, &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})
	}
	return inspector, &local.LaunchContainer{Labels: &mesos.Labels{Labels: labels}, Container: &mesos.ContainerInfo{
		Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{Image: &image},
	}}
}

// addLogin gives the order of a failed lookup the group's login, like a pullConfig. Without one, it returns the failure. The first
// attempt has no login, so that an expired one doesn't affect public images.
func (a *Agent) addLogin(ctx context.Context, r *http.Request, order *local.LaunchContainer, failure error) error {
	if a.config.Masters == nil || ctx.Err() != nil {
		return failure
	}
	masters, token := a.config.Masters()
	image := order.Container.Docker.Image
	login, err := secretapi.FetchLogin(ctx, masters, a.ID(), token, r, *image, secrets.GroupOf(order.Labels))
	if err != nil {
		return fmt.Errorf("%w; failed to get the group's login: %v", failure, err)
	}
	if login == nil {
		return failure
	}
	config := &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: login}}
	order.Container.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Docker: &mesos.Image_Docker{Name: image, Config: config}}}
	return nil
}

// imageVolumes handles /image-volumes, which Mesos doesn't have. Users other than the admins of / see only the images that a
// confined app of the group could use, and viewers only the stored ones among them.
func (a *Agent) imageVolumes(w http.ResponseWriter, r *http.Request) {
	inspector, order := a.imageRequest(w, r)
	if order == nil {
		return
	}
	lookUp := web.Query(r).Get("lookup") == "true" && access.Rights(r).Level(secrets.GroupOf(order.Labels)) >= rights.Deployer
	ctx, cancel := context.WithTimeout(r.Context(), imageLookupTimeout)
	defer cancel()
	paths, err := inspector.ImageVolumes(ctx, order, lookUp)
	if err != nil && lookUp {
		if err = a.addLogin(ctx, r, order, err); err == nil {
			paths, err = inspector.ImageVolumes(ctx, order, lookUp)
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		web.Refuse(http.StatusNotFound, "the agent doesn't have the image").Send(w)
	case err != nil:
		web.Refuse(http.StatusBadGateway, err.Error()).Send(w)
	default:
		web.JSON(w, r, web.NewBody(web.PlainJSON(paths)))
	}
}
