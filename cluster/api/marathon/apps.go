package marathon

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/pattern"
)

// apps handles /v2/apps and its subpaths. An app's ID can have any number of parts, so the end of the path determines
// the resource.
func (g *Gateway) apps(w http.ResponseWriter, r *http.Request, path []string) {
	if len(path) == 0 {
		g.allApps(w, r)
		return
	}
	id, last := path[:len(path)-1], path[len(path)-1]
	switch {
	case last == "tasks" && len(id) > 0:
		g.appTasks(w, r, id)
	case last == "versions" && len(id) > 0:
		g.versions(w, r, &pb.FindVersions{Id: *join(id)}, "")
	case last == "restart" && len(id) > 0 && r.Method == http.MethodPost:
		g.change(w, r, http.StatusOK, &pb.AppChange{App: &pb.App{Id: join(id)}, Kind: pb.AppChange_RESTART})
	case last == "renew" && len(id) > 0 && r.Method == http.MethodPost:
		g.renew(w, r, *join(id))
	case len(id) > 1 && id[len(id)-1] == "tasks":
		g.appTask(w, r, id[:len(id)-1], last)
	case len(id) > 1 && id[len(id)-1] == "versions":
		g.versions(w, r, &pb.FindVersions{Id: *join(id[:len(id)-1])}, last)
	case last == "*" && (r.Method == http.MethodGet || r.Method == http.MethodHead):
		if found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Group: *join(id)}); ok {
			e := embeds{deployments: true, counts: true, tasks: true, images: g.embedsOf(r).images, exact: !wantsExtensions(r)}
			g.sendApps(w, "*", found.Apps, e)
		}
	default:
		g.oneApp(w, r, join(path))
	}
}

func join(path []string) *string { return new("/" + strings.Join(path, "/")) }

func (g *Gateway) allApps(w http.ResponseWriter, r *http.Request) {
	switch r.Method {
	case http.MethodPost:
		g.changeFromBody(w, r, &pb.AppChange{Kind: pb.AppChange_CREATE})
	case http.MethodPut, http.MethodPatch:
		g.changeSeveral(w, r)
	default:
		if g.Allowed(w, r, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch) {
			g.listApps(w, r)
		}
	}
}

func (g *Gateway) listApps(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if project := query.Get("project"); project != "" {
		g.sendProjectImages(w, r, project)
		return
	}
	selector, err := parseSelector(query.Get("label"))
	if err != nil {
		sendError(w, http.StatusUnprocessableEntity, "label: "+err.Error())
		return
	}
	e := g.embedsOf(r)
	domain := strings.ToLower(strings.ToValidUTF8(query.Get("domain"), "?"))
	found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, e.request(&pb.FindApps{WithoutTasks: !e.wantsTasks(), Domain: domain}))
	if !ok {
		return
	}
	contains := func(text, part string) bool { return strings.Contains(strings.ToLower(text), strings.ToLower(part)) }
	chosen := slices.DeleteFunc(slices.Clone(found.Apps), func(status *pb.AppStatus) bool {
		a := status.App
		return !contains(a.GetCmd(), query.Get("cmd")) || !contains(a.GetId(), query.Get("id")) || !selector.matches(a.GetLabels())
	})
	g.sendApps(w, "apps", chosen, e)
}

// sendProjectImages responds with the images that new services of a Compose project get. They are absent without --pin_images.
func (g *Gateway) sendProjectImages(w http.ResponseWriter, r *http.Request, project string) {
	found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Project: strings.ToValidUTF8(project, "?"), WithoutTasks: true})
	if !ok {
		return
	}
	answer := object{}
	if found.ProjectImages != nil {
		answer["images"] = append([]string{}, found.ProjectImages.Names...)
	}
	if len(found.BuiltImages) > 0 {
		answer["built"] = found.BuiltImages
	}
	web.Value(w, http.StatusOK, answer)
}

func (g *Gateway) oneApp(w http.ResponseWriter, r *http.Request, id *string) {
	switch r.Method {
	case http.MethodPut:
		g.changeFromBody(w, r, &pb.AppChange{App: &pb.App{Id: id}, Kind: pb.AppChange_PUT})
	case http.MethodPatch:
		g.changeFromBody(w, r, &pb.AppChange{App: &pb.App{Id: id}, Kind: pb.AppChange_UPDATE})
	case http.MethodDelete:
		g.change(w, r, http.StatusOK, &pb.AppChange{App: &pb.App{Id: id}, Kind: pb.AppChange_DELETE})
	default:
		if !g.Allowed(w, r, http.MethodGet, http.MethodPut, http.MethodPatch, http.MethodDelete) {
			return
		}
		e := g.embedsOf(r)
		if found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, e.request(&pb.FindApps{Id: *id})); ok {
			e.tasks, e.lastFailure = true, true
			if e.traffic { // The series is too large for lists of apps.
				e.series = g.trafficOf(r.Context(), found.Apps[0].App.GetId())
			}
			shown := object{"app": g.appText(found.Apps[0], e)}
			if slices.Contains(r.URL.Query()["embed"], "maskedEnv") {
				shown["maskedEnv"] = gateway.Masked(definitionJSON(found.Apps[0].App))["env"]
			}
			web.Value(w, http.StatusOK, shown)
		}
	}
}

// changeFromBody changes an app according to the request's body. An ID in the path has precedence.
func (g *Gateway) changeFromBody(w http.ResponseWriter, r *http.Request, change *pb.AppChange) {
	id := change.GetApp().GetId()
	change.App = &pb.App{}
	if !g.read(w, r, func(body []byte) (err error) { change.Fields, err = decode(body, change.App); return err }) {
		return
	}
	if id != "" {
		change.App.Id = &id
	}
	change.Whole = !flag(r, "partialUpdate", true)
	g.change(w, r, http.StatusCreated, change)
}

// changeSeveral changes a list of apps in one deployment.
func (g *Gateway) changeSeveral(w http.ResponseWriter, r *http.Request) {
	var list []json.RawMessage
	if !g.readInto(w, r, &list) {
		return
	}
	kind := pb.AppChange_PUT
	if r.Method == http.MethodPatch {
		kind = pb.AppChange_UPDATE
	}
	if changes, ok := decodeChanges(w, r, list, kind); ok {
		g.change(w, r, http.StatusOK, changes...)
	}
}

func decodeChanges(w http.ResponseWriter, r *http.Request, list []json.RawMessage, kind pb.AppChange_Kind) (changes []*pb.AppChange, ok bool) {
	for i, text := range list {
		change := &pb.AppChange{App: &pb.App{}, Kind: kind, Whole: !flag(r, "partialUpdate", true)}
		var err error
		if change.Fields, err = decode(text, change.App); err != nil {
			sendFailure(w, placed(fmt.Sprintf("(%d)", i), err))
			return nil, false
		}
		changes = append(changes, change)
	}
	return changes, true
}

// change changes apps, and responds with the deployment, or with the app if it was created by POST.
func (g *Gateway) change(w http.ResponseWriter, r *http.Request, whenCreated int, changes ...*pb.AppChange) {
	changed, ok := g.deploy(w, r, r.Method == http.MethodDelete, changes...)
	if !ok {
		return
	}
	status := http.StatusOK
	if changed.Created {
		status = whenCreated
	}
	if r.Method == http.MethodPost && changed.Created {
		w.Header().Set("Location", "/v2/apps"+changed.Apps[0].App.GetId())
		w.Header().Set(deploymentHeader, changed.DeploymentId)
		web.Value(w, status, g.appText(changed.Apps[0], embeds{tasks: true, counts: true, deployments: true, exact: !wantsExtensions(r)}))
		return
	}
	sendDeployment(w, status, changed)
}

// deploy sends changes to the scheduler, which applies them in one deployment.
func (g *Gateway) deploy(w http.ResponseWriter, r *http.Request, force bool, changes ...*pb.AppChange) (*pb.AppsChanged, bool) {
	request, ok := deploymentSettings(w, r, force)
	if !ok {
		return nil, false
	}
	access.Note(r, web.Convert(changes, func(change *pb.AppChange) string { return change.App.GetId() })...)
	request.Changes = changes
	return gateway.Ask[*pb.AppsChanged](g.API, w, r, request)
}

// deploymentSettings reads the query parameters of a change. The argument force is the default of the parameter force.
func deploymentSettings(w http.ResponseWriter, r *http.Request, force bool) (*pb.ChangeApps, bool) {
	minimum, ok := minRunningTime(w, r)
	return &pb.ChangeApps{
		Force: flag(r, "force", force), ClientIp: clientIP(r), Uri: r.URL.Path, MinRunningTime: minimum,
		Images: r.URL.Query()["image"], KeepImages: flag(r, "keepImages", false),
	}, ok
}

const deploymentHeader = "Marathon-Deployment-Id"

func sendDeployment(w http.ResponseWriter, status int, changed *pb.AppsChanged) {
	w.Header().Set(deploymentHeader, changed.DeploymentId)
	web.Value(w, status, object{"version": changed.Version, "deploymentId": changed.DeploymentId})
}

// versions returns an app or pod as of a version, or the list of its versions if version is empty.
func (g *Gateway) versions(w http.ResponseWriter, r *http.Request, of *pb.FindVersions, version string) {
	found, ok := gateway.Find[*pb.VersionsFound](g.API, w, r, of)
	if !ok {
		return
	}
	kind, show := "App", definitionJSON
	if of.Pod {
		kind, show = "Pod", podJSON
	}
	if version == "" && !of.Pod && r.URL.Query().Get("embed") == "definitions" {
		sendDefinitions(w, found)
		return
	}
	names := make([]string, len(found.Versions))
	for i, definition := range found.Versions {
		if names[i] = definition.GetVersion(); names[i] == version {
			sendAs(w, r, http.StatusOK, strings.ToLower(kind), show(definition))
			return
		}
	}
	switch {
	case version != "":
		sendError(w, http.StatusNotFound, kind+" '"+of.Id+"' does not exist in version "+version)
	case of.Pod:
		web.Value(w, http.StatusOK, names)
	default:
		web.Value(w, http.StatusOK, object{"versions": names})
	}
}

// sendDefinitions lists the versions of an app with their definitions and differences, and those whose deployment was not completed.
func sendDefinitions(w http.ResponseWriter, found *pb.VersionsFound) {
	names, definitions := make([]string, len(found.Versions)), make([]object, len(found.Versions))
	for i, definition := range found.Versions {
		names[i], definitions[i] = definition.GetVersion(), definitionJSON(definition)
	}
	differences := object{} // from the previous version
	for i := range len(names) - 1 {
		differences[names[i]] = gateway.Differences(definitions[i+1], definitions[i])
	}
	shown := object{"versions": names, "definitions": definitions, "differences": differences, "failed": append([]string{}, found.Failed...)}
	if len(found.Images) > 0 {
		images := map[string][]string{}
		for version, of := range found.Images {
			images[version] = of.Names
		}
		shown["images"] = images
	}
	if found.DeletedAt != "" {
		shown["deletedAt"] = found.DeletedAt
	}
	if len(found.Authors) > 0 {
		shown["authors"] = found.Authors
	}
	web.Value(w, http.StatusOK, shown)
}

// embeds contains the optional parts of an app that the client requested.
type embeds struct {
	domains                                                            bool
	tasks, counts, deployments, lastFailure, readiness, rollout, names bool
	scaling, images, unusedVolumes, traffic                            bool
	series                                                             *trafficSeries // the result for traffic
	statsAt                                                            time.Time      // time for task statistics; zero: not requested
	state, diagnosis                                                   bool

	exact bool // send only the fields in fieldTable
}

func (e embeds) wantsTasks() bool { return e.tasks || !e.statsAt.IsZero() }

// request completes a request to the scheduler, so that its response has the parts.
func (e embeds) request(call *pb.FindApps) *pb.FindApps {
	call.WithState, call.WithDiagnosis = e.state, e.diagnosis
	return call
}

func (g *Gateway) embedsOf(r *http.Request) embeds {
	e := embeds{counts: true, deployments: true, exact: !wantsExtensions(r)}
	for _, name := range r.URL.Query()["embed"] {
		switch name[strings.LastIndexByte(name, '.')+1:] {
		case "tasks":
			e.tasks = true
		case "lastTaskFailure", "failures":
			e.lastFailure = true
		case "readiness":
			e.readiness = true
		case "names":
			e.names = true
		case "domains":
			e.domains = true
		case "rollout":
			e.rollout = true
		case "images":
			e.images = true
		case "scaling":
			e.scaling = true
		case "traffic":
			e.traffic = true
		case "unusedVolumes":
			e.unusedVolumes = true
		case "state":
			e.state = true
		case "diagnosis":
			e.diagnosis = true
		case "taskStats":
			e.statsAt = g.config.Now()
		}
	}
	return e
}

// selector selects apps by their labels. All conditions must match.
type selector []condition

// condition is `key`, `key==value`, `key!=value`, `key in (a, b)` or `key notin (a, b)`.
type condition struct {
	key    string
	exists bool // matches if the label exists
	not    bool
	values []string
}

// term is a key or value. Special characters are escaped with a backslash. Marathon requires this for all characters
// except letters and digits.
const term = `((?:\\.|[^\s=!,()\\])+)`

var (
	conditionForm = pattern.Of(`^\s*` + term + `\s*(?:(==|!=)\s*` + term + `|(in|notin)\s*\(((?:\\.|[^()\\])*)\))?\s*(?:,[\s,]*|$)`)
	memberForm    = pattern.Of(`(?:\\.|[^,\\])+`) // for a list in parentheses
)

func parseSelector(text string) (selector, error) {
	var s selector
	for rest := strings.TrimSpace(text); rest != ""; {
		found := conditionForm().FindStringSubmatch(rest)
		if found == nil {
			return nil, fmt.Errorf("'%s': expected key, key==value, key!=value, key in (a, b) or key notin (a, b)", rest)
		}
		rest = rest[len(found[0]):]
		c := condition{key: unescape(found[1]), not: found[2] == "!=" || found[4] == "notin"}
		switch {
		case found[2] != "":
			c.values = []string{unescape(found[3])}
		case found[4] != "":
			for _, value := range memberForm().FindAllString(found[5], -1) {
				c.values = append(c.values, unescape(strings.TrimSpace(value)))
			}
		default:
			c.exists = true
		}
		s = append(s, c)
	}
	return s, nil
}

func unescape(term string) string {
	var plain strings.Builder
	for escaped := false; term != ""; term = term[1:] {
		if escaped = term[0] == '\\' && !escaped; !escaped {
			plain.WriteByte(term[0])
		}
	}
	return plain.String()
}

// matches returns false if the app lacks any label of the selector, whatever the condition.
func (s selector) matches(labels map[string]string) bool {
	for _, c := range s {
		value, there := labels[c.key]
		if !there || !c.exists && slices.Contains(c.values, value) == c.not {
			return false
		}
	}
	return true
}
