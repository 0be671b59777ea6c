package haproxy

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/bluegreen"
	"github.com/troupe-project/troupe/cluster/rest"
)

// Marathon is the API of a Marathon instance at http://host:port.
type Marathon struct {
	Client  *http.Client
	Address string
	Header  map[string]string // added to every request
	// Find, if set, returns the address for each request. Client then has the credential of a balancer, which reads apps
	// and events only below /v2/routes.
	Find func(context.Context) (string, error)
	// Query is added to the request for events.
	Query url.Values
}

// eventsPath selects the events after which apps or tasks may have changed, and appsPath the data that the balancer
// needs.
const (
	eventsPath = "/v2/events?plan-format=light&event_type=api_post_event&event_type=health_status_changed_event&event_type=status_update_event"
	appsPath   = "/v2/apps?embed=apps.tasks"
)

// Refetch is the interval at which apps are requested if no event arrives.
const Refetch = 300 * time.Second

const (
	answerTimeout = 10 * time.Second
	appsTimeout   = 46 * time.Second // as in marathon-lb
	// silenceTimeout is the timeout for the event stream. Marathon sends data at least every 10 seconds.
	silenceTimeout = 25 * time.Second
)

func (m Marathon) get(ctx context.Context, path, media string) (io.ReadCloser, error) {
	header := http.Header{"Accept": {media}}
	for name, value := range m.Header {
		header.Set(name, value)
	}
	if m.Find != nil {
		var err error
		if m.Address, err = m.Find(ctx); err != nil {
			return nil, err
		}
		path = strings.Replace(path, "/v2/", "/v2/routes/", 1)
	}
	response, err := rest.Client{HTTP: m.Client, URL: m.Address, Header: header}.Open(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// Apps returns the current apps with their tasks.
func (m Marathon) Apps(ctx context.Context) ([]App, error) {
	ctx, cancel := context.WithTimeout(ctx, appsTimeout)
	defer cancel()
	body, err := m.get(ctx, appsPath, "application/json")
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return readApps(body)
}

func readApps(from io.Reader) ([]App, error) {
	var answer struct{ Apps *[]App }
	if err := json.NewDecoder(from).Decode(&answer); err != nil {
		return nil, fmt.Errorf("response is not a list of apps: %w", err)
	}
	if answer.Apps == nil {
		return nil, errors.New("response is JSON, but not a list of apps")
	}
	return *answer.Apps, nil
}

// Follow calls a function with all apps, at first and whenever they may have changed. It returns when ctx ends,
// Marathon stops responding, or the function fails. The function can request another call with the same apps after a
// delay.
func (m Marathon) Follow(ctx context.Context, use func([]App) (again time.Duration, err error)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	name := cmp.Or(m.Address, "Marathon")
	silence := time.AfterFunc(answerTimeout, func() { cancel(fmt.Errorf("%s doesn't respond", name)) })
	defer silence.Stop()
	events, err := m.get(ctx, strings.TrimSuffix(eventsPath+"&"+m.Query.Encode(), "&"), "text/event-stream")
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer events.Close()
	silence.Reset(silenceTimeout)
	wakeup := make(chan struct{}, 1) // Events that arrive during a request cause only one more.
	go func() {
		lines := bufio.NewReader(events)
		for {
			line, err := lines.ReadSlice('\n')
			if err != nil && err != bufio.ErrBufferFull { // A long event arrives in parts.
				cancel(fmt.Errorf("event stream of %s ended: %w", name, err))
				return
			}
			silence.Reset(silenceTimeout)
			if strings.HasPrefix(string(line), "event:") {
				select {
				case wakeup <- struct{}{}:
				default:
				}
			}
		}
	}()
	for {
		apps, err := m.Apps(ctx)
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if err := useUntil(ctx, wakeup, apps, use); err != nil {
			return err
		}
	}
}

// useUntil calls the function with these apps, and repeats this on its request, until the apps may have changed.
func useUntil(ctx context.Context, wakeup <-chan struct{}, apps []App, use func([]App) (again time.Duration, err error)) error {
	refetch := time.After(Refetch)
	for {
		again, err := use(apps)
		if err != nil {
			return err
		}
		select {
		case <-wakeup:
			return nil
		case <-refetch:
			return nil
		case <-time.After(cmp.Or(again, Refetch)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// joinDeployments combines the apps of each blue-green deployment into one.
func joinDeployments(apps []App) (joined []servedApp) {
	groups := map[string][]App{}
	for _, app := range apps {
		if group := app.Labels[DeploymentGroup]; group != "" {
			groups[group] = append(groups[group], app)
		} else {
			joined = append(joined, servedApp{App: app})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		joined = append(joined, joinGroup(name, groups[name]))
	}
	return joined
}

// joinGroup combines the apps of a group. The labels of the oldest app apply until it is deleted.
func joinGroup(name string, group []App) servedApp {
	slices.SortFunc(group, func(a, b App) int {
		return cmp.Or(cmp.Compare(a.Labels[DeploymentStart], b.Labels[DeploymentStart]), cmp.Compare(a.ID, b.ID))
	})
	first := servedApp{App: group[0], others: group[1:], draining: bluegreen.Draining(group)}
	first.ID = "/" + strings.TrimPrefix(name, "/")
	return first
}
