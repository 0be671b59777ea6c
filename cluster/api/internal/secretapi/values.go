package secretapi

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/internal/revision"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/htpasswd"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// sendToService returns a service's own secret, or a certificate for the load balancers. With passwords_of=GROUP, it
// returns hashes of passwords for an app of that group, under the rule for the app's tasks.
func (s *Server) sendToService(w http.ResponseWriter, r *http.Request, name string) error {
	refusal := handler.Forbid(errors.New("values of secrets are not shown"))
	if !s.isService(r) {
		return refusal
	}
	if name == hosttask.KeySecret {
		if err := s.provideEnvironmentKey(r); err != nil {
			return err
		}
	}
	value, err := s.Store.Get(r.Context(), name)
	if err != nil {
		return err
	}
	if query := web.Query(r); query.Has("passwords_of") {
		if err := secrets.CheckScope(name, query.Get("passwords_of"), query.Get("confined") != "false"); err != nil {
			return handler.Forbid(err)
		}
		if _, err := htpasswd.Parse(value); err != nil {
			return web.Refuse(http.StatusUnprocessableEntity, fmt.Sprintf("the secret %s is not in the format of htpasswd: %v", name, err))
		}
	} else if _, err := tls.X509KeyPair(value, value); err != nil && !secrets.IsInternal(name) {
		return handler.Forbid(notCertificate(name, err))
	}
	return sendValue(w, r, value)
}

// notCertificate explains an error of tls.X509KeyPair without its text, which can quote the secret.
func notCertificate(name string, err error) error {
	if text := err.Error(); strings.HasPrefix(text, "tls: private key") && strings.Contains(text, "does not match") {
		return fmt.Errorf("the key in the secret %s doesn't belong to its first certificate; check the key, and the order of the chain", name)
	}
	return fmt.Errorf("the secret %s is not a certificate with its key in PEM, and other values are not shown", name)
}

// ServeValue handles secretstore.ValuesPath, at which an agent gets a secret for a task.
func (s *Server) ServeValue(w http.ResponseWriter, r *http.Request) error {
	if !web.Allow(w, r, http.MethodPost) {
		return nil
	}
	var request secretstore.TaskRequest
	if err := json.NewDecoder(io.LimitReader(r.Body, secretstore.MaxValueBytes)).Decode(&request); err != nil {
		return errors.New("expected the request of an agent")
	}
	if refusal := s.Agents.CheckToken(request.AgentID, request.Token); refusal != nil {
		return refusal
	}
	task := s.activeTask(r.Context(), request)
	if task == nil {
		return handler.Forbid(errors.New("the masters provide secrets only to active tasks"))
	}
	if request.Name == secretstore.SchedulerSecret {
		return s.sendSchedulerSecret(w, r, task)
	}
	if request.NodesOf != "" {
		return s.sendNodeKey(w, r, request, task)
	}
	if info := s.View.FrameworkInfo(request.FrameworkID); !secrets.AreProvidedTo(info, s.ServicePrincipals) {
		return handler.Forbid(fmt.Errorf("the masters provide secrets only to frameworks in their --service_principals, which don't include '%s', "+
			"and to frameworks that belong to a group if that flag is set", info.GetPrincipal()))
	}
	if submitter := hosttask.Submitter(task.Labels); submitter != "" && request.Name == hosttask.KeySecret {
		return s.sendEnvironmentKey(w, r, submitter)
	}
	user := secrets.UserOf(task.TaskId.GetValue(), task.Labels)
	user.Confined = user.Confined || hosttask.IsRestricted(task.Labels)
	if err := user.Check(request.Name); err != nil {
		return handler.Forbid(err)
	}
	value, changed, err := s.Store.GetForRevision(r.Context(), secrets.Name(request.Name), secrets.GroupOf(task.Labels), revision.KeyOf(task.Labels))
	if err != nil {
		return err
	}
	w.Header().Set(secretstore.ChangedHeader, strconv.FormatInt(changed, 10))
	return sendValue(w, r, value)
}

// activeTask returns the task for which an agent asks, or nil. The master's actor sends a launch before it updates the view, so the
// agent's request can arrive first. The actor's response to any message shows that it has sent the update.
func (s *Server) activeTask(ctx context.Context, request secretstore.TaskRequest) *mesos.Task {
	find := func() *mesos.Task {
		return s.View.ActiveTask(request.AgentID, request.FrameworkID, request.TaskID, request.ExecutorID)
	}
	if task := find(); task != nil || s.Messenger == nil {
		return task
	}
	_, _ = s.Messenger.Ask(ctx, s.Actor, &local.CountFrameworks{})
	s.View.CatchUp(ctx)
	return find()
}

// sendValue sends the value of a secret, unless it would cross a network unencrypted.
func sendValue(w http.ResponseWriter, r *http.Request, value []byte) error {
	if !handler.IsConfidential(r) {
		return handler.Forbid(errors.New("the masters send secrets to other hosts only over TLS; see docs/operations/security.md"))
	}
	return sendBytes(w, value)
}

func sendBytes(w http.ResponseWriter, value []byte) error {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(value) // The client may have disconnected.
	return nil
}

// provideEnvironmentKey creates the secret for the environments of package hosttask when a service first asks for it.
func (s *Server) provideEnvironmentKey(r *http.Request) error {
	if _, err := s.Store.Get(r.Context(), hosttask.KeySecret); !errors.Is(err, secretstore.ErrNotFound) {
		return err
	}
	return s.Store.Generate(r.Context(), hosttask.KeySecret)
}

// sendEnvironmentKey sends the key of a submitter to the agent of its task.
func (s *Server) sendEnvironmentKey(w http.ResponseWriter, r *http.Request, submitter string) error {
	value, err := s.Store.Get(r.Context(), hosttask.KeySecret)
	if errors.Is(err, secretstore.ErrNotFound) {
		return web.Refuse(http.StatusNotFound, "the masters no longer have the key of the environment; submit the job again")
	} else if err != nil {
		return err
	}
	return sendValue(w, r, hosttask.Key(value, submitter))
}
