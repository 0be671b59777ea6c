package marathon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/api/web"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// groups handles /v2/groups and its subpaths.
func (g *Gateway) groups(w http.ResponseWriter, r *http.Request, path []string) {
	if g.partOfGroup(w, r, path) {
		return
	}
	id := *join(path)
	call := &pb.ChangeGroup{Force: flag(r, "force", false), ClientIp: clientIP(r), Uri: r.URL.Path}
	status := http.StatusOK
	switch r.Method {
	case http.MethodDelete:
		call.Kind, call.Group = pb.AppChange_DELETE, &pb.GroupChange{Id: id}
	case http.MethodPost, http.MethodPut:
		var group *pb.GroupChange
		if !g.read(w, r, func(body []byte) (err error) { group, err = decodeGroupAt(body, 0); return err }) {
			return
		}
		if r.Method == http.MethodPost {
			call.Kind, status = pb.AppChange_CREATE, http.StatusCreated
		}
		if r.Method == http.MethodPut && len(path) > 0 {
			group.Id = id
		} else {
			group.Id = appid.Under(id, group.Id)
		}
		call.Group = group
		access.Note(r, group.Id)
	case http.MethodPatch:
		g.patchGroup(w, r, id)
		return
	default:
		if g.Allowed(w, r, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete) {
			g.showGroup(w, r, id, "")
		}
		return
	}
	if call.DryRun = r.Method == http.MethodPut && flag(r, "dryRun", false); call.DryRun {
		if planned, ok := gateway.Ask[*pb.DeploymentsFound](g.API, w, r, call); ok {
			sendAs(w, r, http.StatusOK, "plan", object{"steps": stepsJSON(planned.Deployments[0])})
		}
		return
	}
	var ok bool
	if call.MinRunningTime, ok = minRunningTime(w, r); !ok {
		return
	}
	if changed, ok := gateway.Ask[*pb.AppsChanged](g.API, w, r, call); ok {
		if status == http.StatusCreated {
			w.Header().Set("Location", "/v2/groups"+call.Group.Id)
		}
		sendDeployment(w, status, changed)
	}
}

// deepest is the maximum depth of nested groups.
const deepest = 64

var groupFields = []string{"id", "apps", "groups", "pods", "dependencies", "scaleBy", "version", "enforceRole"}

// decodeGroupAt parses a tree of groups. It records the present fields at every level, because a missing list leaves
// the existing apps or groups unchanged.
func decodeGroupAt(text []byte, depth int) (*pb.GroupChange, error) {
	if depth > deepest {
		return nil, fmt.Errorf("groups nested more than %d levels", deepest)
	}
	var fields struct {
		ID           string            `json:"id"`
		Apps         []json.RawMessage `json:"apps"`
		Groups       []json.RawMessage `json:"groups"`
		Pods         []json.RawMessage `json:"pods"`
		Dependencies []string          `json:"dependencies"`
		ScaleBy      float64           `json:"scaleBy"`
		Version      string            `json:"version"`
		EnforceRole  bool              `json:"enforceRole"`
	}
	given := map[string]json.RawMessage{}
	err := json.Unmarshal(text, &fields)
	if err := cmp.Or(err, json.Unmarshal(text, &given)); err != nil {
		return nil, typed(err)
	}
	maps.DeleteFunc(given, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	var wrong typeErrors
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(groupFields, name) {
			wrong = append(wrong, findMisspelling("", name, groupFields)...)
		}
	}
	if len(wrong) > 0 {
		return nil, wrong
	}
	if fields.Apps != nil || fields.Groups != nil || fields.Pods != nil {
		fields.Version = "" // It restores an earlier version only if it is the only field, because clients send back what they received.
	}
	group := &pb.GroupChange{
		Version: fields.Version, EnforceRole: fields.EnforceRole,
		Id: fields.ID, Dependencies: fields.Dependencies, ScaleBy: fields.ScaleBy, Fields: slices.Sorted(maps.Keys(given)),
	}
	for i, text := range fields.Apps {
		app := &pb.AppChange{App: &pb.App{}, Whole: true}
		var err error
		if app.Fields, err = decode(text, app.App); err != nil {
			return nil, placed(fmt.Sprintf("/apps(%d)", i), err)
		}
		group.Apps = append(group.Apps, app)
	}
	for i, text := range fields.Pods {
		pod := &pb.Pod{}
		var shown struct{ Spec json.RawMessage }
		if json.Unmarshal(text, &shown); shown.Spec != nil {
			text = shown.Spec // The state of a pod contains its definition, and clients may send it back.
		}
		given, err := decode(text, pod)
		if err != nil {
			return nil, placed(fmt.Sprintf("/pods(%d)", i), err)
		}
		group.Apps = append(group.Apps, &pb.AppChange{App: &pb.App{Id: pod.Id, Pod: pod}, Fields: given, Whole: true})
	}
	for i, text := range fields.Groups {
		below, err := decodeGroupAt(text, depth+1)
		if err != nil {
			return nil, placed(fmt.Sprintf("/groups(%d)", i), err)
		}
		group.Groups = append(group.Groups, below)
	}
	return group, nil
}

func (g *Gateway) showGroup(w http.ResponseWriter, r *http.Request, id, version string) {
	groups, ok := gateway.Ask[*pb.GroupsFound](g.API, w, r, &pb.FindGroups{})
	if !ok {
		return
	}
	e := g.embedsOf(r)
	apps, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, e.request(&pb.FindApps{Group: id, AsOf: version, WithoutTasks: !e.wantsTasks()}))
	if !ok {
		return
	}
	pods, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, &pb.FindApps{Group: id, Pods: true, AsOf: version})
	if !ok {
		return
	}
	tree := g.groupTree(r.Context(), cmp.Or(version, groups.Version), groups.Groups, apps.Apps, pods.Apps, e)
	if tree[id] == nil {
		sendError(w, http.StatusNotFound, "Group '"+id+"' does not exist")
		return
	}
	kind := "group"
	if id == "/" {
		kind = "rootGroup"
	} else if appid.Parent(id) == "/" {
		kind = "topGroup"
	}
	sendAs(w, r, http.StatusOK, kind, tree[id])
}

// groupJSON is a group with its content.
type groupJSON struct {
	ID           string            `json:"id"`
	Dependencies []string          `json:"dependencies"`
	Version      string            `json:"version"`
	Apps         []json.RawMessage `json:"apps"`
	Groups       []*groupJSON      `json:"groups"`
	Pods         []object          `json:"pods"`
	EnforceRole  bool              `json:"enforceRole"`
}

// groupTree returns all groups by ID, each with its subgroups.
func (g *Gateway) groupTree(ctx context.Context, version string, groups []*pb.GroupRecord, apps, pods []*pb.AppStatus, e embeds) map[string]*groupJSON {
	tree := map[string]*groupJSON{}
	var find func(id string) *groupJSON
	find = func(id string) *groupJSON {
		if tree[id] == nil {
			tree[id] = &groupJSON{
				ID: id, Version: version, Dependencies: []string{}, Apps: []json.RawMessage{}, Groups: []*groupJSON{}, Pods: []object{},
			}
			if id != "/" {
				above := find(appid.Parent(id))
				above.Groups = append(above.Groups, tree[id])
			}
		}
		return tree[id]
	}
	find("/")
	for _, group := range groups {
		shown := find(group.Id)
		shown.Dependencies, shown.EnforceRole = append(shown.Dependencies, group.Dependencies...), group.EnforceRole
	}
	for _, app := range apps {
		group := find(appid.Parent(app.App.GetId()))
		group.Apps = append(group.Apps, g.appText(app, e))
	}
	for _, pod := range pods {
		group := find(appid.Parent(pod.App.GetId()))
		group.Pods = append(group.Pods, podStatusJSON(pod, g.olderDefinitions(ctx, pod)))
	}
	return tree
}

// partOfGroup handles the subpaths of a group: its apps, its versions, and its content in a version. It returns false
// if the path is that of the group itself.
func (g *Gateway) partOfGroup(w http.ResponseWriter, r *http.Request, path []string) bool {
	at := func(fromEnd int) string {
		if len(path) < fromEnd {
			return ""
		}
		return path[len(path)-fromEnd]
	}
	if r.Method != http.MethodGet {
		return false
	}
	switch {
	case at(1) == "versions":
		if found, ok := gateway.Ask[*pb.GroupsFound](g.API, w, r, &pb.FindGroups{VersionsOf: *join(path[:len(path)-1])}); ok {
			web.Value(w, http.StatusOK, append([]string{}, found.Versions...))
		}
	case at(2) == "versions":
		g.showGroup(w, r, *join(path[:len(path)-2]), at(1))
	case at(1) == "apps":
		e := g.embedsOf(r)
		call := e.request(&pb.FindApps{Group: *join(path[:len(path)-1]), WithoutTasks: !e.wantsTasks()})
		if found, ok := gateway.Ask[*pb.AppsFound](g.API, w, r, call); ok {
			web.Value(w, http.StatusOK, web.Convert(found.Apps, func(status *pb.AppStatus) json.RawMessage { return g.appText(status, e) }))
		}
	default:
		return false
	}
	return true
}

// patchGroup changes the only field of a group that can be changed separately.
func (g *Gateway) patchGroup(w http.ResponseWriter, r *http.Request, id string) {
	var change struct {
		EnforceRole *bool `json:"enforceRole"`
	}
	switch {
	case !g.readInto(w, r, &change):
	case change.EnforceRole == nil || strings.Count(id, "/") != 1 || id == "/":
		sendError(w, http.StatusUnprocessableEntity, "Expected 'enforceRole' for a group of the top level")
	default:
		call := &pb.ChangeGroup{Kind: pb.AppChange_UPDATE, Group: &pb.GroupChange{Id: id, EnforceRole: *change.EnforceRole}}
		if _, ok := gateway.Ask[*pb.AppsChanged](g.API, w, r, call); ok {
			w.WriteHeader(http.StatusOK)
		}
	}
}

// history handles /v2/history/GROUP, which Marathon doesn't have.
func (g *Gateway) history(w http.ResponseWriter, r *http.Request, path []string) {
	if !g.Allowed(w, r, http.MethodGet, http.MethodDelete) {
		return
	}
	var call actors.Message = &pb.FindHistory{Group: *join(path)}
	if r.Method == http.MethodDelete {
		call = &pb.DeleteHistory{Group: *join(path)}
	}
	if found, ok := gateway.Ask[*pb.HistoryFound](g.API, w, r, call); ok {
		web.Value(w, http.StatusOK, map[string][]string{"apps": append([]string{}, found.Names...)})
	}
}
