package secretapi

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
	"github.com/troupe-project/troupe/messages/local"
)

// A task is outdated if it has started before the last change of a secret. A restore changes values too, but moves their times back.
// Each agent therefore records the time of the latest value that it has received. A new leader reads these records before it reports
// outdated tasks. If one is later than the registry, the secret counts as changed now.

const (
	// TimesPath is the endpoint of TimesHandler.
	TimesPath = "/secret-times"
	// tokenDigestHeader authenticates the master, with the digest that the agent has sent to it in its registration.
	tokenDigestHeader = "Troupe-Token-Digest"
	// timesTimeout limits how long a request waits for agents that don't respond. After a failure, an agent isn't asked again for
	// timesRetry.
	timesTimeout = 3 * time.Second
	timesRetry   = 30 * time.Second
)

// TimesHandler sends an agent's records to the master that knows the digest of its token. times can be nil.
func TimesHandler(times func() map[string]int64, tokenDigest []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		digest, _ := hex.DecodeString(r.Header.Get(tokenDigestHeader))
		if times == nil || subtle.ConstantTimeCompare(digest, tokenDigest) != 1 {
			web.Refuse(http.StatusForbidden, "expected a request of the leading master").Send(w)
			return
		}
		web.Value(w, http.StatusOK, times())
	}
}

// Current lists the secrets. A secret whose value was replaced by a restore counts as changed.
func (s *Server) Current(ctx context.Context) ([]*local.SecretInfo, error) {
	s.noticeRestored(ctx)
	return s.Store.List(ctx)
}

// survey contains the progress of noticeRestored in a term.
type survey struct {
	mu     sync.Mutex
	done   sync.Map // IDs of agents
	failed sync.Map // times by the IDs of agents
}

// noticeRestored compares the secrets with the records of the agents whose tasks use any, once per term.
func (s *Server) noticeRestored(ctx context.Context) {
	survey := &s.survey
	survey.mu.Lock()
	defer survey.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timesTimeout)
	defer cancel()
	var requests errgroup.Group
	requests.SetLimit(agentapi.Concurrency)
	for agent, names := range s.View.SecretsByAgent(s.ServicePrincipals) {
		_, done := survey.done.Load(agent)
		at, failed := survey.failed.Load(agent)
		if done || failed && time.Since(at.(time.Time)) < timesRetry || s.View.SecretToken(agent) == nil || ctx.Err() != nil {
			continue
		}
		requests.Go(func() error {
			if err := s.compareTimes(ctx, agent, names); err != nil {
				s.Log.Warn().Err(err).Str("agent", agent).Msg("failed to check whether tasks have later secrets than the masters")
				survey.failed.Store(agent, time.Now())
			} else {
				survey.done.Store(agent, true)
			}
			return nil
		})
	}
	requests.Wait()
}

func (s *Server) compareTimes(ctx context.Context, agent string, names []string) error {
	client := rest.Client{
		HTTP: &http.Client{Transport: s.Agents}, URL: "http://" + s.Agents.Address(agent),
		Header: http.Header{tokenDigestHeader: {hex.EncodeToString(s.View.SecretToken(agent))}, "Connection": {"close"}},
	}
	var received map[string]int64
	if _, err := client.Call(ctx, http.MethodGet, TimesPath, nil, &received); err != nil {
		return err
	}
	for _, name := range names {
		if err := s.Store.Supersede(ctx, name, received[name]); err != nil {
			return err
		}
	}
	return nil
}

// awaitAgents waits briefly for the agents that haven't reported their tasks to this master yet.
func (s *Server) awaitAgents(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, timesTimeout)
	defer cancel()
	for len(s.View.RecoveringAgents(nil)) > 0 && sleep.For(ctx, 50*time.Millisecond) {
	}
}
