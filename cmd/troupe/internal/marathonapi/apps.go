package marathonapi

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/troupe-project/troupe/cmd/troupe/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/builtin"
)

// Spec contains the fields of an app's definition that the commands read. A definition that a command sends stays a map, so
// that the fields of later versions pass through.
type Spec struct {
	ID          string
	Constraints [][]string
	Container   struct{ Volumes []Mount }
}

// Mount is a volume in the definition of an app.
type Mount struct{ ContainerPath, HostPath, Mode string }

// App is an app with its state.
type App struct{ Spec }

// Embed requests further fields of an App.
type Embed string

// EmbedRollout requests the progress of an app's new instances.
const EmbedRollout Embed = "app.rollout"

// App returns an app with its tasks.
func (c Client) App(ctx context.Context, id string, embed ...Embed) (App, error) {
	var found struct{ App App }
	err := c.Get(ctx, builtin.AppPath(id, query(embed)), &found)
	if err == nil && found.App.ID == "" { // "" requests the list of all apps, and * that of a group.
		err = cli.UsageError{Err: fmt.Errorf("invalid app id %q", id)}
	}
	return found.App, err
}

func query(embed []Embed) string {
	values := url.Values{}
	for _, name := range embed {
		values.Add("embed", string(name))
	}
	return strings.TrimSuffix("?"+values.Encode(), "?")
}

// Task is an instance of an app.
type Task struct {
	AppID, SlaveID string
	LocalVolumes   []LocalVolume
}

// LocalVolume is a persistent volume without a name, which belongs to one instance.
type LocalVolume struct{ ContainerPath, PersistenceID string }

// Tasks returns the instances of all apps.
func (c Client) Tasks(ctx context.Context) ([]Task, error) {
	var found struct{ Tasks []Task }
	err := c.Get(ctx, "/v2/tasks", &found)
	return found.Tasks, err
}
