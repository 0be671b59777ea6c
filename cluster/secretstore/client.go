package secretstore

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
)

// Paths of the masters' endpoints.
const (
	Path       = "/secrets"
	KeyPath    = "/secrets-key"
	ValuesPath = "/secret-values"
)

// SchedulerSecret is the Name in a TaskRequest for the credential of a task that is a scheduler. It isn't stored.
const SchedulerSecret = ".scheduler"

// TaskRequest is the body with which an agent asks ValuesPath for the value of a secret.
type TaskRequest struct {
	Name    string `json:"name"`
	AgentID string `json:"agent_id"`
	// Token proves that the request comes from this agent, which has registered with its digest.
	Token       string `json:"token"`
	FrameworkID string `json:"framework_id"`
	// TaskID is empty for the container of a custom executor.
	TaskID     string `json:"task_id,omitempty"`
	ExecutorID string `json:"executor_id"`
	// NodesOf replaces Name to request the key for the nodes of the framework with this ID. AsClient means that the task only
	// connects to them.
	NodesOf  string `json:"nodes_of,omitempty"`
	AsClient bool   `json:"as_client,omitempty"`
}

// Client is the access of agents and services to the store of the leading master. Its errors are of the type *Error.
type Client struct {
	// HTTP sends the requests, with the credentials of a service.
	HTTP *http.Client
	// Leader returns the URL of the leading master, without a path.
	Leader func(context.Context) (string, error)
}

// ChangedHeader in a response of ValuesPath contains the time of the secret's last change, in nanoseconds since 1970.
const ChangedHeader = "Troupe-Secret-Changed"

// ForTask returns a value to the agent of a task that may use it, with the time in ChangedHeader.
func (c Client) ForTask(ctx context.Context, request TaskRequest) (value []byte, changed int64, err error) {
	body, _ := json.Marshal(request) // It has only texts.
	value, header, err := c.call(ctx, http.MethodPost, ValuesPath, body)
	changed, _ = strconv.ParseInt(header.Get(ChangedHeader), 10, 64)
	return value, changed, err
}

// Get returns a value to a service: one of its own, whose name begins with a dot, or a certificate with its key.
func (c Client) Get(ctx context.Context, name string) ([]byte, error) {
	return c.send(ctx, http.MethodGet, pathOf(name), nil)
}

// Passwords returns a value in the format of htpasswd to a service, if an app of the group may use it.
func (c Client) Passwords(ctx context.Context, name, group string, confined bool) ([]byte, error) {
	query := url.Values{"passwords_of": {group}, "confined": {strconv.FormatBool(confined)}}
	return c.send(ctx, http.MethodGet, pathOf(name)+"?"+query.Encode(), nil)
}

// Set stores a value.
func (c Client) Set(ctx context.Context, name string, value []byte) error {
	_, err := c.send(ctx, http.MethodPut, pathOf(name), value)
	return err
}

// Delete removes a secret.
func (c Client) Delete(ctx context.Context, name string) error {
	_, err := c.send(ctx, http.MethodDelete, pathOf(name), nil)
	return err
}

// Names returns the sorted names that begin with a prefix.
func (c Client) Names(ctx context.Context, prefix string) (names []string, err error) {
	list, err := c.list(ctx, prefix)
	for _, secret := range list.GetSecrets() {
		names = append(names, secret.Name)
	}
	return names, err
}

// checkTimeout is how long a change waits for the result of Missing.
const checkTimeout = 3 * time.Second

// Missing returns those of the names that are certainly unknown. It returns none if no master responds, or if agents may have resolvers.
func (c Client) Missing(ctx context.Context, names []string) []string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	list, err := c.list(ctx, "")
	if err != nil || list.Resolvers {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		if slices.ContainsFunc(list.Secrets, func(secret *local.SecretInfo) bool { return secret.Name == name }) {
			return true
		}
		_, err := c.Get(ctx, name) // The list omits the secrets that the service may not view.
		return !errors.Is(err, ErrNotFound)
	})
}

func (c Client) list(ctx context.Context, prefix string) (*local.SecretList, error) {
	body, err := c.send(ctx, http.MethodGet, Path+"?prefix="+url.QueryEscape(prefix), nil)
	if err != nil {
		return nil, err
	}
	list := &local.SecretList{}
	if err := codec.UnmarshalJSON(body, list); err != nil {
		return nil, refuse(http.StatusBadGateway, "invalid response of the leading master: %v", err)
	}
	return list, nil
}

func pathOf(name string) string { return (&url.URL{Path: Path + "/" + name}).EscapedPath() }

const requestTimeout = 30 * time.Second

func (c Client) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	answer, _, err := c.call(ctx, method, path, body)
	return answer, err
}

func (c Client) call(ctx context.Context, method, path string, body []byte) (answer []byte, header http.Header, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	header, err = rest.Client{HTTP: c.HTTP, Leader: c.Leader}.Call(ctx, method, path, body, &answer)
	switch refused := rest.Refusal(err); {
	case err == nil:
		return answer, header, nil
	case refused == nil:
		return nil, nil, refuse(http.StatusServiceUnavailable, "no response from a leading master: %v", err)
	case rest.CodeOf(err) == calls.CodeUnknownPath:
		return nil, nil, refuse(http.StatusNotImplemented, "the leading master stores no secrets, because it is one of Apache Mesos")
	default:
		return nil, nil, &Error{refused.StatusCode, refused.Text()}
	}
}
