package marathonapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/builtin"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// App is the definition of an app together with its pb.AppStatus, as in Marathon's JSON. The client sets both, also after an error.
type App struct {
	*pb.App
	status
	text json.RawMessage
}

// status adds a level, so that the names that both messages have, such as Instances, are those of the definition.
type status struct{ *pb.AppStatus }

// AppOf returns the App for a status with a definition.
func AppOf(s *pb.AppStatus) App { return App{App: s.App, status: status{s}} }

// shownStatus adds the fields that have other names or forms in JSON. It is the inverse of the gateway's appendApp.
type shownStatus struct {
	*pb.AppStatus
	TasksStaged, TasksRunning, TasksHealthy, TasksUnhealthy, TasksFinished int32

	LastTaskFailure *pb.TaskFailure
	Deployments     []struct{ ID string } `json:"deployments"`
	Images          []string              `json:"images"`
}

func (shown shownStatus) with(definition *pb.App, text []byte) App {
	s := cmp.Or(shown.AppStatus, &pb.AppStatus{})
	s.App, s.LastFailure = definition, shown.LastTaskFailure
	s.Staged, s.Running, s.Finished = shown.TasksStaged, shown.TasksRunning, shown.TasksFinished
	s.Healthy, s.Unhealthy = shown.TasksHealthy, shown.TasksUnhealthy
	for _, d := range shown.Deployments {
		s.Deployments = append(s.Deployments, d.ID)
	}
	if shown.Images != nil {
		s.Images = &pb.Images{Names: shown.Images}
	}
	return App{definition, status{s}, bytes.Clone(text)}
}

// UnmarshalJSON implements json.Unmarshaler.
func (a *App) UnmarshalJSON(text []byte) error {
	shown := struct {
		*pb.App
		shownStatus
	}{App: &pb.App{}}
	err := builtin.Decode(text, &shown)
	*a = shown.with(shown.App, text)
	return err
}

// summary is an App whose definition has only the fields for a table. This halves the time for a list; see BenchmarkList.
type summary App

func (a *summary) UnmarshalJSON(text []byte) error {
	var shown struct {
		ID           string
		Instances    int32 `json:"instances"`
		HealthChecks []*pb.HealthCheck
		shownStatus
	}
	err := builtin.Decode(text, &shown)
	*a = summary(shown.with(&pb.App{Id: &shown.ID, Instances: &shown.Instances, HealthChecks: shown.HealthChecks}, text))
	return err
}

// MarshalJSON returns the JSON that Marathon has sent, which also has the fields that App lacks.
func (a App) MarshalJSON() ([]byte, error) { return a.text, nil }

// Fields returns all fields that Marathon has sent, including those that App lacks. Use it to send a definition back.
func (a App) Fields() map[string]any {
	fields := map[string]any{}
	json.Unmarshal(a.text, &fields) // It was decoded before.
	return fields
}

// Embed requests further fields of an App.
type Embed string

// Marathon returns these fields of App only on request. The response for a single app always has its tasks and its last failure.
const (
	EmbedImages        Embed = "app.images"
	EmbedScaling       Embed = "scaling"
	EmbedNames         Embed = "app.names"
	EmbedDomains       Embed = "app.domains"
	EmbedDiagnosis     Embed = "diagnosis" // with State
	EmbedRollout       Embed = "app.rollout"
	EmbedUnusedVolumes Embed = "app.unusedVolumes"
	EmbedTasks         Embed = "apps.tasks"
	EmbedLastFailure   Embed = "apps.lastTaskFailure"
)

// App returns an app.
func (c Client) App(ctx context.Context, id string, embed ...Embed) (App, error) {
	found := struct{ App App }{AppOf(&pb.AppStatus{App: &pb.App{}})}
	err := c.Get(ctx, builtin.AppPath(id, queryOf(url.Values{}, embed)), &found)
	if err == nil && found.App.GetId() == "" { // "" requests the list of all apps, and * that of a group.
		err = cli.UsageError{Err: fmt.Errorf("invalid app id %q", id)}
	}
	return found.App, err
}

// Apps returns all apps.
func (c Client) Apps(ctx context.Context, embed ...Embed) ([]App, error) {
	return c.apps(ctx, url.Values{}, embed...)
}

// Summaries is like Apps, but the definitions have only their IDs, instances and health checks. Their JSON is complete.
func (c Client) Summaries(ctx context.Context, embed ...Embed) ([]App, error) {
	found, err := builtin.Apps[summary](ctx, c.MarathonClient, queryOf(url.Values{}, embed))
	apps := make([]App, len(found))
	for i := range found {
		apps[i] = App(found[i])
	}
	return apps, err
}

// AppsIn returns the apps of a group and its subgroups with their tasks and images, by ID. Versions before 0.5.0 omit the images.
func (c Client) AppsIn(ctx context.Context, group string) (map[string]App, error) {
	var found struct {
		Apps []summary `json:"*"`
	}
	err := c.Get(ctx, "/v2/apps"+strings.TrimSuffix(escaped(group), "/")+"/*"+queryOf(url.Values{}, []Embed{EmbedImages}), &found)
	byID := map[string]App{}
	for _, one := range found.Apps {
		byID[one.GetId()] = App(one)
	}
	return byID, err
}

// AppsMatching returns the apps whose IDs contain a text.
func (c Client) AppsMatching(ctx context.Context, part string) ([]App, error) {
	return c.apps(ctx, url.Values{"id": {part}})
}

// AppsOfDomain returns the apps that may serve a domain, with their domains. The original Marathon returns all apps.
func (c Client) AppsOfDomain(ctx context.Context, domain string) ([]App, error) {
	return c.apps(ctx, url.Values{"domain": {domain}}, EmbedDomains)
}

func (c Client) apps(ctx context.Context, query url.Values, embed ...Embed) ([]App, error) {
	return builtin.Apps[App](ctx, c.MarathonClient, queryOf(query, embed))
}

func queryOf(query url.Values, embed []Embed) string {
	for _, name := range embed {
		query.Add("embed", string(name))
	}
	return strings.TrimSuffix("?"+query.Encode(), "?")
}

// AppVersion returns the definition of an app in one of its versions.
func (c Client) AppVersion(ctx context.Context, id, version string) (definition map[string]any, err error) {
	err = c.Get(ctx, builtin.AppPath(id, "/versions/"+url.PathEscape(version)), &definition)
	return definition, err
}

// Tasks returns the instances of all apps.
func (c Client) Tasks(ctx context.Context) ([]*pb.Task, error) {
	var found struct{ Tasks []*pb.Task }
	err := c.Get(ctx, "/v2/tasks", &found)
	return found.Tasks, err
}

// WipeTask stops an instance, and deletes its volumes without a name.
func (c Client) WipeTask(ctx context.Context, id, task string) error {
	return c.Call(ctx, http.MethodDelete, builtin.AppPath(id, "/tasks/"+url.PathEscape(task)+"?wipe=true"), nil, nil)
}

// Pod is the state of a pod. The gateway derives it from the records of its instances, so no message has this form.
type Pod struct {
	ID        string
	Spec      *pb.Pod
	Instances []struct {
		Status, AgentHostname string
		LocalVolumes          []*pb.LocalVolume
	}
	Diagnosis *pb.Diagnosis // with EmbedDiagnosis
}

// Pods returns the states of all pods.
func (c Client) Pods(ctx context.Context) (pods []Pod, err error) {
	err = c.Get(ctx, "/v2/pods/::status", &pods)
	return pods, err
}

// Pod returns the state of a pod.
func (c Client) Pod(ctx context.Context, id string, embed ...Embed) (pod Pod, err error) {
	err = c.Get(ctx, "/v2/pods"+escaped(id)+"::status"+queryOf(url.Values{}, embed), &pod)
	return pod, err
}
