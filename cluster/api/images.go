package api

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/wire"
)

// imageEndpoints returns the endpoints of pushed images, which Mesos doesn't have.
func (m *Master) imageEndpoints() []endpoint {
	byGroup := access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()
	all := []endpoint{
		{images.DistributionPath, byGroup, "The OCI distribution API for pushed images. Standby masters serve it, too.", m.distribution},
		{images.Path, byGroup, "The pushed images in the caller's groups, with their users. DELETE /images/NAME removes a tag or an image.", m.images},
		{images.PrunePath, byGroup, "POST removes old images with the versions of apps that name them: below, keep and dry_run.", m.pruneImages},
		{images.PlatformPath, byGroup, "The number of agents with each platform, and the most common one. With content=true, also whether all nodes can mount images.", func(w http.ResponseWriter, r *http.Request) {
			platforms := m.config.Images.Platforms(r.Context())
			platforms.Content = web.Query(r).Get("content") == "true" && m.supportsContent()
			sendImageResult(w, r, platforms, nil)
		}},
		{imagestore.NodePath, access.Rule{}, "Pushed images for other masters and for agents, which authenticate with tokens of their own.", m.config.Images.ServeNode},
	}
	for i := range all {
		if m.config.Images == nil {
			all[i].serve = func(w http.ResponseWriter, _ *http.Request) { web.NotFound().Send(w) }
		}
	}
	return all
}

// inImageStore leaves the levels to the store, which has a table of its own requests.
func inImageStore(*http.Request) error { return nil }

// registryClient is like authenticated, with the challenge that clients of registries understand.
func (m *Master) registryClient(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Set("Docker-Distribution-API-Version", "registry/2.0")
	if m.config.Access.IsClosed() && access.Name(r) == "" {
		w.Header().Set("WWW-Authenticate", `Basic realm="`+m.config.Access.Prefix+string(access.ReadWrite)+`"`)
		if !access.Of(r).RefuseExpired(w) {
			web.Refuse(http.StatusUnauthorized, "401 Unauthorized.").Send(w)
		}
		return false
	}
	return m.authenticated(inImageStore)(w, r)
}

func (m *Master) distribution(w http.ResponseWriter, r *http.Request) {
	caller := imagestore.Caller{Principal: access.Name(r), Levels: access.Rights(r), CheckTag: func(name string) (int, string) {
		return statusAndText(m.workloads.MayChange(r, exposure.Image, name))
	}}
	if !imagestore.NeedsLeader(r) || m.ready(w, r) {
		m.config.Images.ServeUser(w, r, caller, m.workloads)
	}
}

func (m *Master) images(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodDelete {
		list, err := m.config.Images.List(r.Context(), access.Rights(r), m.workloads)
		sendImageResult(w, r, list, err)
		return
	}
	name, err := images.Parse(handler.NameBelow(r, images.Path))
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	removal, err := m.config.Images.Delete(r.Context(), name.Repository, name.Reference(), access.Rights(r), m.workloads)
	sendImageResult(w, r, removal, err)
}

func (m *Master) pruneImages(w http.ResponseWriter, r *http.Request) {
	var request images.Prune
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<12))
	decoder.DisallowUnknownFields() // A misspelled dry_run must not remove images.
	if err := decoder.Decode(&request); err != nil {
		web.BadRequest("Invalid request: %v", err).Send(w)
		return
	}
	removal, err := m.config.Images.Prune(r.Context(), request, access.Rights(r), m.workloads)
	if err == nil {
		removal.Hosts = m.pruneHosts(r.Context(), request, access.Rights(r))
	}
	if !request.DryRun {
		for _, image := range removal.Images {
			access.Note(r, image.Repository+"@"+image.Digest)
		}
	}
	sendImageResult(w, r, removal, err)
}

// hostPruneTimeout limits the wait for all agents. Those that have received the request continue after it.
const hostPruneTimeout = 20 * time.Second

// pruneHosts makes the agents remove the unneeded images of the groups in which a user is a deployer.
func (m *Master) pruneHosts(ctx context.Context, request images.Prune, levels rights.Set) []images.HostRemoval {
	scopes := []string{request.Scope()}
	if levels.Require(rights.Deployer, request.Scope()) != nil {
		scopes = slices.DeleteFunc(levels.Groups(rights.Deployer), func(group string) bool { return !rights.Share{Group: request.Scope()}.Contains(group) })
	}
	ctx, cancel := context.WithTimeout(ctx, hostPruneTimeout)
	defer cancel()
	agents := m.view.Agents(nil)
	hosts := make([]images.HostRemoval, len(agents))
	var requests sync.WaitGroup
	for i, agent := range agents {
		requests.Go(func() {
			prune := &wire.PruneImages{AgentId: agent.ID(), Scopes: scopes, DryRun: request.DryRun}
			pruned, err := handler.Ask[*wire.ImagesPruned](ctx, m.config.Messenger, m.config.Actor, prune, hostPruneTimeout)
			hosts[i] = images.HostRemoval{Hostname: agent.Fact.Agent.GetHostname(), Images: int(pruned.GetRemoved()), Error: pruned.GetError()}
			if err != nil {
				hosts[i].Error = "its agent hasn't finished yet"
			}
		})
	}
	requests.Wait()
	return slices.DeleteFunc(hosts, func(host images.HostRemoval) bool { return host.Images == 0 && host.Error == "" })
}

func sendImageResult(w http.ResponseWriter, r *http.Request, result any, err error) {
	if err != nil {
		web.Refuse(imagestore.StatusOf(err), err.Error()).Send(w)
		return
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(result)))
}

// supportsContent reports whether all registered agents can use content images. Those of Apache Mesos can't.
func (m *Master) supportsContent() bool {
	return !slices.ContainsFunc(m.view.Agents(nil), (*view.Agent).IsMesos)
}

// ImageLeadership implements imagestore.Config.Leadership.
func (m *Master) ImageLeadership(ctx context.Context) *imagestore.Leadership {
	if !m.view.Leads() || !m.view.Self().GetRecovered() {
		return nil
	}
	return &imagestore.Leadership{Agents: m.view.SecretTokens()}
}
