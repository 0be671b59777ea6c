package api

import (
	"context"
	"crypto/subtle"
	"encoding/hex"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
)

// A task is outdated if it has started before the last change of a secret. A restore changes values too, but moves their times back.
// Each agent therefore records the time of the latest value that it has received. A new leader reads these records before it reports
// outdated tasks. If one is later than the registry, the secret counts as changed now.

const (
	secretTimesPath = "/secret-times"
	// tokenDigestHeader authenticates the master, with the digest that the agent has sent to it in its registration.
	tokenDigestHeader = "Troupe-Token-Digest"
	// secretTimesTimeout limits the delay of a request by agents that don't respond, and secretTimesRetry how often that happens.
	secretTimesTimeout = 3 * time.Second
	secretTimesRetry   = 30 * time.Second
)

// secretTimes handles /secret-times, which Mesos doesn't have.
func (a *Agent) secretTimes(w http.ResponseWriter, r *http.Request) {
	digest, _ := hex.DecodeString(r.Header.Get(tokenDigestHeader))
	if a.config.SecretTimes == nil || subtle.ConstantTimeCompare(digest, a.config.TokenDigest) != 1 {
		web.Refuse(http.StatusForbidden, "expected a request of the leading master").Send(w)
		return
	}
	web.Value(w, http.StatusOK, a.config.SecretTimes())
}

// secretSurvey contains the progress of noticeRestoredSecrets in a term.
type secretSurvey struct {
	mu     sync.Mutex
	done   sync.Map // IDs of agents
	failed sync.Map // times by the IDs of agents
}

// noticeRestoredSecrets compares the secrets with the records of the agents whose tasks use any, once per term.
func (m *Master) noticeRestoredSecrets(ctx context.Context) {
	survey := &m.secretSurvey
	survey.mu.Lock()
	defer survey.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), secretTimesTimeout)
	defer cancel()
	var requests errgroup.Group
	requests.SetLimit(agentapi.Concurrency)
	for agent, names := range m.view.SecretsByAgent(m.config.ServicePrincipals) {
		_, done := survey.done.Load(agent)
		at, failed := survey.failed.Load(agent)
		if done || failed && time.Since(at.(time.Time)) < secretTimesRetry || m.view.SecretToken(agent) == nil || ctx.Err() != nil {
			continue
		}
		requests.Go(func() error {
			if err := m.compareSecretTimes(ctx, agent, names); err != nil {
				m.config.Log.Warn().Err(err).Str("agent", agent).Msg("failed to check whether tasks have later secrets than the registry")
				survey.failed.Store(agent, time.Now())
			} else {
				survey.done.Store(agent, true)
			}
			return nil
		})
	}
	requests.Wait()
}

func (m *Master) compareSecretTimes(ctx context.Context, agent string, names []string) error {
	client := rest.Client{
		HTTP: &http.Client{Transport: m.toAgents}, URL: "http://" + m.toAgents.Address(agent),
		Header: http.Header{tokenDigestHeader: {hex.EncodeToString(m.view.SecretToken(agent))}, "Connection": {"close"}},
	}
	var received map[string]int64
	if _, err := client.Call(ctx, http.MethodGet, secretTimesPath, nil, &received); err != nil && rest.StatusOf(err) != http.StatusNotFound { // an earlier version
		return err
	}
	for _, name := range names {
		if err := m.config.Secrets.Supersede(ctx, name, received[name]); err != nil {
			return err
		}
	}
	return nil
}

// awaitAgents waits briefly for the agents that haven't reported their tasks to this master yet.
func (m *Master) awaitAgents(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, secretTimesTimeout)
	defer cancel()
	for len(m.view.RecoveringAgents(nil)) > 0 && sleep.For(ctx, 50*time.Millisecond) {
	}
}
