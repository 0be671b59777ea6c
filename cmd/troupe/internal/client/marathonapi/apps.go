package marathonapi

import (
	"bytes"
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

// App is an app with its state.
type App struct {
	Spec
	Version     string
	VersionInfo struct {
		LastConfigChangeAt string
		AppliedInstances   *int
	}
	Tasks                                     []Task
	TasksRunning, TasksHealthy, TasksFinished int
	Deployments                               []struct{ ID string }
	LastTaskFailure                           *pb.TaskFailure

	// The following fields need an Embed.
	Images        []string // NAME@DIGEST; nil if Marathon doesn't record them
	Scaling       []*pb.ScalingNote
	Names         *pb.ServiceNames
	Domains       []*pb.DomainStatus
	Rollout       Rollout
	UnusedVolumes []string
	State         string
	Diagnosis     Diagnosis

	text json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (a *App) UnmarshalJSON(text []byte) error {
	type fields App // without this method
	a.text = bytes.Clone(text)
	return builtin.Decode(text, (*fields)(a))
}

// MarshalJSON returns the JSON that Marathon has sent, which also has the fields that App lacks.
func (a App) MarshalJSON() ([]byte, error) { return a.text, nil }

// Fields returns all fields that Marathon has sent, including those that App lacks. Use it to send a definition back.
func (a App) Fields() map[string]any {
	fields := map[string]any{}
	json.Unmarshal(a.text, &fields) // It was decoded before.
	return fields
}

// Task is an instance of an app.
type Task struct {
	ID, AppID, State, Host, SlaveID, Version string
	Ports                                    []int
	MemberName                               string
	Primary                                  *bool // nil unless it has the check for the primary
	Canary, Leaving                          bool
	LocalVolumes                             []*pb.LocalVolume
	HealthCheckResults                       []struct{ Alive bool }
}

// IsPrimary reports whether the name of an app with members leads to this task.
func (t Task) IsPrimary() bool { return t.Primary != nil && *t.Primary }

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
	var found struct{ App App }
	err := c.Get(ctx, builtin.AppPath(id, queryOf(url.Values{}, embed)), &found)
	if err == nil && found.App.ID == "" { // "" requests the list of all apps, and * that of a group.
		err = cli.UsageError{Err: fmt.Errorf("invalid app id %q", id)}
	}
	return found.App, err
}

// Apps returns all apps.
func (c Client) Apps(ctx context.Context, embed ...Embed) ([]App, error) {
	return c.apps(ctx, url.Values{}, embed...)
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
func (c Client) Tasks(ctx context.Context) ([]Task, error) {
	var found struct{ Tasks []Task }
	err := c.Get(ctx, "/v2/tasks", &found)
	return found.Tasks, err
}

// WipeTask stops an instance, and deletes its volumes without a name.
func (c Client) WipeTask(ctx context.Context, id, task string) error {
	return c.Call(ctx, http.MethodDelete, builtin.AppPath(id, "/tasks/"+url.PathEscape(task)+"?wipe=true"), nil, nil)
}

// Pod is the state of a pod.
type Pod struct {
	ID        string
	Spec      struct{ Scaling struct{ Instances int } }
	Instances []struct {
		Status, AgentHostname string
		LocalVolumes          []*pb.LocalVolume
	}
	Diagnosis Diagnosis // with EmbedDiagnosis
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
