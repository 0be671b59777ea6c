package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/libprocess"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/node/internal/sockets"
	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/backoff"
	"github.com/troupe-project/troupe/messages/durable"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// executorVerifier decides whether a request comes from the executor that it names, for HTTP and for libprocess. An executor
// receives the variables of its tasks and reports their states. Many executors support neither tokens nor TLS, so the
// owner of a connection also counts.
type executorVerifier struct {
	tokens *access.Tokens // nil: all requests are accepted
	// hasTLS means that requests from other hosts must be encrypted.
	hasTLS    bool
	container func(framework, executor string) (id *mesos.ContainerID, recovered bool)
	status    func(*mesos.ContainerID) (*mesos.ContainerStatus, bool)
}

// executorKeyFile is the file in an agent's work directory with the key for the tokens of executors.
const executorKeyFile = "executor_key"

// newExecutorVerifier also sets the agent's ExecutorTokens, if it needs them and has none.
func newExecutorVerifier(options *AgentOptions) *executorVerifier {
	if !options.VerifyExecutors {
		return &executorVerifier{}
	}
	if options.ExecutorTokens == nil {
		key, err := executorKey(filepath.Join(options.Agent.GetWorkDir(), executorKeyFile))
		if err != nil {
			// An agent with a full disk must start. Its next start invalidates the tokens, but not the connections of executors.
			options.Log.Warn().Err(err).Msg("failed to store the key for the tokens of executors")
		}
		options.ExecutorTokens = access.NewTokens(key)
	}
	return &executorVerifier{tokens: options.ExecutorTokens, hasTLS: options.TLS != nil && !options.TLS.Downgrade}
}

// executorKey returns the key in a file, or a new one. The error is the reason why that isn't stored.
func executorKey(path string) ([]byte, error) {
	if key, _ := os.ReadFile(path); len(key) > 0 {
		return key, nil
	}
	key := []byte(rand.Text() + rand.Text())
	return key, durable.File{Path: path, Mode: 0o600, FolderMode: 0o755}.Write(key) // The users of tasks must reach their sandboxes.
}

// isFromExecutor reports whether a request reaches only code that calls verify.
func isFromExecutor(r *http.Request) bool {
	if libprocess.IsMessage(r) {
		return libprocess.IsFromExecutor(r)
	}
	return r.URL.Path == "/api/v1/executor" || r.URL.Path == "/slave(1)/api/v1/executor" || r.URL.Path == nodekey.Path
}

// executorName identifies an executor on its agent.
type executorName struct{ framework, executor string }

type verifiedKey struct{}

// rememberVerification gives each connection a place for the executor that owns it. Finding the owner takes milliseconds,
// and is impossible after an executor has sent its last message and exited.
func rememberVerification(server *http.Server) {
	former := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(former(ctx, conn), verifiedKey{}, new(atomic.Value))
	}
}

var errNotExecutor = errors.New("the client is not this executor of the agent; an executor must connect from its container or as its user, " +
	"or send the token in MESOS_EXECUTOR_AUTHENTICATION_TOKEN, which requires TLS from another host")

// verify returns an error unless a request comes from this executor.
func (v *executorVerifier) verify(r *http.Request, framework, executor string) error {
	name := executorName{framework, executor}
	verified := r.Context().Value(verifiedKey{}).(*atomic.Value)
	if v.tokens == nil || verified.Load() == name {
		return nil
	}
	id, pid := v.await(r.Context(), name)
	if pid == 0 {
		return errNotExecutor
	}
	var connection sockets.Connection
	connection.Client, _ = netip.ParseAddrPort(r.RemoteAddr) // An invalid address belongs to no process.
	connection.Server, _ = netip.ParseAddrPort(r.Context().Value(http.LocalAddrContextKey).(net.Addr).String())
	who, err := access.ExecutorTokens{Tokens: v.tokens}.Authenticate(r)
	if err == nil && who.Container() == id.GetValue() && (r.TLS != nil || !v.hasTLS || connection.IsFromHostOf(pid)) {
		return nil // Through a proxy, the next request of this connection can be that of another client.
	}
	switch owns, err := connection.BelongsTo(pid); {
	case err != nil:
		return fmt.Errorf("find the owner of the connection: %w", err)
	case !owns:
		return errNotExecutor
	}
	verified.Store(name)
	return nil
}

// How long a request waits for its executor.
const (
	unknownExecutorWait  = time.Second      // until it appears in the agent's view
	startingExecutorWait = 30 * time.Second // until the containerizer has recorded its process
	executorPoll         = 10 * time.Millisecond
)

// await returns the container of an executor and its first process; 0: it doesn't run. An executor can connect before the
// agent has recorded or recovered these, and would exit after a refusal.
func (v *executorVerifier) await(ctx context.Context, name executorName) (*mesos.ContainerID, int) {
	for began, pause := time.Now(), executorPoll; ; pause = backoff.Next(pause, executorPoll, 10*executorPoll) {
		id, recovered := v.container(name.framework, name.executor)
		limit := unknownExecutorWait
		if id != nil {
			if status, _ := v.status(id); status.GetExecutorPid() != 0 {
				return id, int(status.GetExecutorPid())
			}
			limit = startingExecutorWait
		}
		if recovered && time.Since(began) > limit || !sleep.For(ctx, pause) {
			return nil, 0
		}
	}
}

// tokens gives each executor a token with which it authenticates to its agent. Tokens are added at the launch instead
// of by the agent's actor, because the actor's messages are recorded.
type tokens struct {
	container.Defaults
	*access.Tokens
	agent string // host:port
}

// Name implements container.Isolator.
func (tokens) Name() string { return "executor authentication" }

// Shape implements container.Shaper. The task of a group gets a token only to connect to the group's frameworks. Other tasks and nested
// containers get none.
func (t tokens) Shape(_ context.Context, launch *container.Launch) error {
	order := launch.Order
	isTask := order.GetTaskId() != nil
	if order.GetContainerId().GetParent() != nil || order.GetExecutorId() == nil || isTask && secrets.GroupOf(order.Labels) == "/" {
		return nil
	}
	create := t.ForExecutor
	if isTask || secrets.IsConfined(order.Labels) {
		create = t.ForExecutorAPI
	}
	framework, executor := order.GetFrameworkId().GetValue(), order.GetExecutorId().GetValue()
	token, err := create(framework, executor, order.GetContainerId().GetValue())
	if !isTask {
		launch.SetVariable("MESOS_EXECUTOR_AUTHENTICATION_TOKEN", token)
		return err
	}
	query := url.Values{"framework_id": {framework}, "executor_id": {executor}}
	issuer := url.URL{Scheme: "http", User: url.User(token), Host: t.agent, Path: nodekey.Path, RawQuery: query.Encode()}
	if hasRelay(order) {
		issuer.Host = relayedAgent
	}
	launch.SetVariable(nodekey.IssuerVariable, issuer.String())
	return err
}
