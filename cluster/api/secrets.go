package api

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/htpasswd"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/hosttask"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/version"
)

// secretEndpoints returns the endpoints of stored secrets, which Mesos doesn't have.
func (m *Master) secretEndpoints() []endpoint {
	users := access.Rule{Realm: access.ReadOnly, Identify: true}.ByGroup()
	return []endpoint{
		{secretstore.Path, users, "The names and users of secrets; prefix=TEXT selects some. PUT /secrets/NAME sets a value, or with dry_run=true compares it. " +
			"With keep_previous=true, it doesn't replace the previous value. " +
			"POST with rollback=true restores the previous one, and DELETE removes the secret, with force=true also while tasks use it.", m.withSecrets(m.secrets)},
		{secretstore.KeyPath, users, "POST returns the wrapped data key of the secrets, or with exported=ID records its export. PUT imports the key, " +
			"and DELETE replaces a lost one.",
			m.withSecrets(m.secretsKey)},
		{secretstore.ValuesPath, access.Rule{}, "POST returns the value of a secret to the agent of a task, which authenticates with a token from its registration.",
			m.withSecrets(m.secretForTask)},
	}
}

// withSecrets returns a handler that needs the store of the leading master, and that sends the error of serve.
func (m *Master) withSecrets(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !m.ready(w, r) {
			return
		}
		var err error = web.Refuse(http.StatusNotImplemented, "this master stores no secrets")
		if m.config.Secrets != nil {
			w.Header().Set("Cache-Control", "no-store")
			err = serve(w, r)
		}
		if refusal, is := errors.AsType[*web.Refusal](err); is {
			refusal.Send(w)
		} else if refusal, is := errors.AsType[*secretstore.Error](err); is {
			web.Refuse(refusal.Status, refusal.Text).Send(w)
		} else if err != nil {
			web.BadRequest("%v", err).Send(w)
		}
	}
}

func (m *Master) secrets(w http.ResponseWriter, r *http.Request) error {
	name := handler.NameBelow(r, secretstore.Path)
	if name == "" {
		return m.listSecrets(w, r)
	}
	if err := secrets.CheckName(name); err != nil {
		return web.Refuse(http.StatusUnprocessableEntity, err.Error())
	}
	switch r.Method {
	case http.MethodGet:
		return m.secretForService(w, r, name)
	case http.MethodDelete:
		return m.deleteSecret(w, r, name)
	}
	if !secrets.IsInternal(name) {
		if web.Query(r).Get("dry_run") != "true" {
			m.awaitAgents(r.Context()) // The client restarts the outdated tasks in the response.
		}
		m.noticeRestoredSecrets(r.Context())
	}
	info, err := m.changeSecret(r, name)
	if err == nil {
		m.view.AddSecretUsers([]*local.SecretInfo{info}, m.config.ServicePrincipals)
		handler.SendMessage(w, r, info)
	}
	return err
}

// mayUseSecret returns an error unless the caller may change a secret. One without a group serves only unconfined
// apps, which belong to the admins of /.
func (m *Master) mayUseSecret(r *http.Request) error {
	name := handler.NameBelow(r, secretstore.Path)
	switch owner := secrets.Owner(name); {
	case strings.HasPrefix(name, alerts.SecretPrefix):
		return errors.New("this secret belongs to a receiver of notifications; see `troupe alert`")
	case strings.HasPrefix(name, snapshots.SecretPrefix):
		return errors.New("this secret belongs to the repository of snapshots; see `troupe snapshot setup`")
	case secrets.IsInternal(name) && !m.isService(r):
		return errors.New("names that begin with a dot are for the services in --service_principals")
	case secrets.IsInternal(name), owner == "/":
		return adminOfRoot(r)
	default:
		return access.Rights(r).Require(rights.Deployer, owner)
	}
}

// isService reports whether the caller is a service, as far as this cluster can tell.
func (m *Master) isService(r *http.Request) bool {
	return !m.config.Access.IsClosed() || slices.Contains(m.config.ServicePrincipals, m.config.Principal(r))
}

func (m *Master) listSecrets(w http.ResponseWriter, r *http.Request) error {
	m.noticeRestoredSecrets(r.Context())
	all, err := m.config.Secrets.List(r.Context())
	if err != nil {
		return err
	}
	prefix, who := web.Query(r).Get("prefix"), access.Rights(r)
	internal := secrets.IsInternal(prefix) && m.isService(r)
	list := &local.SecretList{Resolvers: m.view.MayHaveResolvers()}
	list.Secrets = slices.DeleteFunc(all, func(secret *local.SecretInfo) bool {
		return !strings.HasPrefix(secret.Name, prefix) || secrets.IsInternal(secret.Name) != internal || who.Level(secrets.Owner(secret.Name)) < rights.Viewer
	})
	m.view.AddSecretUsers(list.Secrets, m.config.ServicePrincipals)
	if err := m.config.Secrets.Check(r.Context()); err != nil {
		list.Problem = err.Error()
	}
	handler.SendMessage(w, r, list)
	return nil
}

// changeSecret sets a value or rolls it back.
func (m *Master) changeSecret(r *http.Request, name string) (*local.SecretInfo, error) {
	if r.Method == http.MethodPost {
		if web.Query(r).Get("rollback") != "true" {
			return nil, errors.New("expected PUT to set a value, or POST with rollback=true")
		}
		if err := m.workloads.MayChange(r, exposure.Secret, name); err != nil {
			return nil, err
		}
		return m.config.Secrets.Rollback(r.Context(), name, m.config.Principal(r))
	}
	if err := m.versions.Require(r.Context(), version.StoredSecrets); err != nil {
		return nil, err
	}
	value, err := io.ReadAll(io.LimitReader(r.Body, secretstore.MaxValueBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the value: %w", err)
	}
	if web.Query(r).Get("dry_run") == "true" {
		return m.config.Secrets.Compare(r.Context(), name, value)
	}
	if err := m.workloads.MayChange(r, exposure.Secret, name); err != nil {
		if info, _ := m.config.Secrets.Compare(r.Context(), name, value); info.GetUnchanged() {
			return info, nil
		}
		return nil, err
	}
	if web.Query(r).Get("keep_previous") == "true" {
		return m.config.Secrets.Correct(r.Context(), access.Rights(r), name, value, m.config.Principal(r))
	}
	return m.config.Secrets.SetAs(r.Context(), access.Rights(r), name, value, m.config.Principal(r))
}

func (m *Master) deleteSecret(w http.ResponseWriter, r *http.Request, name string) error {
	if err := m.workloads.MayChange(r, exposure.Secret, name); err != nil {
		return err
	}
	info := &local.SecretInfo{Name: name}
	m.view.AddSecretUsers([]*local.SecretInfo{info}, m.config.ServicePrincipals)
	if len(info.Users) > 0 && web.Query(r).Get("force") != "true" {
		users := web.Convert(info.Users, (*local.SecretUser).GetId)
		return web.Refuse(http.StatusConflict, fmt.Sprintf("the secret %s is used by tasks of %s", name, strings.Join(users, ", ")))
	}
	if err := m.config.Secrets.Delete(r.Context(), name); err != nil {
		return err
	}
	web.Empty(w, http.StatusOK)
	return nil
}

func (m *Master) secretsKey(w http.ResponseWriter, r *http.Request) error {
	if r.Method == http.MethodDelete {
		return m.config.Secrets.ResetKey(r.Context())
	}
	if exported := web.Query(r).Get("exported"); exported != "" {
		return m.config.Secrets.MarkExported(r.Context(), exported)
	}
	if r.Method == http.MethodPut {
		content, err := io.ReadAll(io.LimitReader(r.Body, secretstore.MaxValueBytes))
		if err != nil {
			return err
		}
		key, err := secretstore.ParseKey(content)
		if err != nil {
			return err
		}
		return m.config.Secrets.ImportKey(r.Context(), key)
	}
	if err := m.versions.Require(r.Context(), version.StoredSecrets); err != nil {
		return err
	}
	wrapped, err := m.config.Secrets.WrappedKey(r.Context())
	if err == nil {
		handler.SendMessage(w, r, wrapped)
	}
	return err
}

// secretForService returns a service's own secret, or a certificate for the load balancers. With passwords_of=GROUP, it
// returns hashes of passwords for an app of that group, under the rule for the app's tasks.
func (m *Master) secretForService(w http.ResponseWriter, r *http.Request, name string) error {
	refusal := handler.Forbid(errors.New("values of secrets are not shown"))
	if !m.isService(r) {
		return refusal
	}
	if name == hosttask.KeySecret {
		if err := m.provideEnvironmentKey(r); err != nil {
			return err
		}
	}
	value, err := m.config.Secrets.Get(r.Context(), name)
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

func (m *Master) secretForTask(w http.ResponseWriter, r *http.Request) error {
	if !web.Allow(w, r, http.MethodPost) {
		return nil
	}
	var request secretstore.TaskRequest
	if err := json.NewDecoder(io.LimitReader(r.Body, secretstore.MaxValueBytes)).Decode(&request); err != nil {
		return errors.New("expected the request of an agent")
	}
	if refusal := m.toAgents.CheckToken(request.AgentID, request.Token); refusal != nil {
		return refusal
	}
	task := m.activeTask(r.Context(), request)
	if task == nil {
		return handler.Forbid(errors.New("the masters provide secrets only to active tasks"))
	}
	if info := m.view.FrameworkInfo(request.FrameworkID); !secrets.AreProvidedTo(info, m.config.ServicePrincipals) {
		return handler.Forbid(fmt.Errorf("the masters provide secrets only to frameworks in their --service_principals, which don't include '%s', "+
			"and to frameworks that belong to a group if that flag is set", info.GetPrincipal()))
	}
	if submitter := hosttask.Submitter(task.Labels); submitter != "" && request.Name == hosttask.KeySecret {
		return m.sendEnvironmentKey(w, r, submitter)
	}
	if err := secrets.CheckScope(request.Name, secrets.GroupOf(task.Labels), secrets.IsConfined(task.Labels) || hosttask.IsRestricted(task.Labels)); err != nil {
		return handler.Forbid(err)
	}
	value, changed, err := m.config.Secrets.GetWithTime(r.Context(), secrets.Name(request.Name))
	if err != nil {
		return err
	}
	w.Header().Set(secretstore.ChangedHeader, strconv.FormatInt(changed, 10))
	return sendValue(w, r, value)
}

// activeTask returns the task for which an agent asks, or nil. The master sends a launch during its turn and updates the view at the
// end of it, so the agent can be faster. A response of the master to any question shows that this turn is over.
func (m *Master) activeTask(ctx context.Context, request secretstore.TaskRequest) *mesos.Task {
	find := func() *mesos.Task {
		return m.view.ActiveTask(request.AgentID, request.FrameworkID, request.TaskID, request.ExecutorID)
	}
	if task := find(); task != nil || m.config.Messenger == nil {
		return task
	}
	_, _ = m.config.Messenger.Ask(ctx, m.config.Actor, &local.CountFrameworks{})
	m.view.CatchUp(ctx)
	return find()
}

// sendValue sends the value of a secret, unless it would cross a network unencrypted.
func sendValue(w http.ResponseWriter, r *http.Request, value []byte) error {
	if !handler.IsConfidential(r) {
		return handler.Forbid(errors.New("the masters send secrets to other hosts only over TLS; see docs/security.md"))
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(value) // The client may have disconnected.
	return nil
}
