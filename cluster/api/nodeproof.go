package api

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/troupe-project/troupe/cluster/api/internal/secretapi"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/secretstore"
)

// nodeProof handles nodekey.Path at an agent, for its running executors and tasks.
func (a *Agent) nodeProof(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) {
		return
	}
	request, err := secretapi.ReadProofRequest(r)
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	caller := secretstore.TaskRequest{
		FrameworkID: web.Query(r).Get("framework_id"), ExecutorID: web.Query(r).Get("executor_id"),
		NodesOf: request.Framework, AsClient: request.Role == nodekey.Client,
	}
	if refusal := a.executors.CheckCaller(r, caller.FrameworkID, caller.ExecutorID); refusal != nil {
		refusal.Send(w)
		return
	}
	executor := a.activeExecutor(caller.FrameworkID, caller.ExecutorID)
	if executor == nil || executor.State == "TERMINATED" {
		web.Refuse(http.StatusForbidden, "Not authorized: the executor or task doesn't run on this agent").Send(w)
		return
	}
	if executor.CommandExecutor {
		caller.TaskID = caller.ExecutorID
	}
	key, err := a.nodeKey(r.Context(), executor.ContainerId.GetValue(), caller)
	if refusal, is := errors.AsType[*secretstore.Error](err); is {
		web.Refuse(refusal.Status, refusal.Text).Send(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(key.Prove(request)) // The client may have disconnected.
}

// nodeKeys contains the keys that the masters have provided for each container, so that its process can connect while no master leads.
type nodeKeys struct {
	mu    sync.Mutex
	known map[nodeKeyUse]knownNodeKey
}

type nodeKeyUse struct {
	container string
	request   secretstore.TaskRequest
}

type knownNodeKey struct {
	key     nodekey.Key
	checked time.Time
}

// A known key is requested again after nodeKeyAge, because the masters replace a data key that they have lost. The connection waits for
// at most nodeKeyPatience then.
const nodeKeyAge, nodeKeyPatience = time.Minute, time.Second

// nodeKey returns the key for a request from a container. Its errors are of the type *secretstore.Error.
func (a *Agent) nodeKey(ctx context.Context, container string, request secretstore.TaskRequest) (nodekey.Key, error) {
	use, keys := nodeKeyUse{container, request}, &a.nodeKeys
	keys.mu.Lock()
	known, isKnown := keys.known[use]
	keys.mu.Unlock()
	if time.Since(known.checked) < nodeKeyAge {
		return known.key, nil
	}
	if isKnown {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, nodeKeyPatience)
		defer cancel()
	}
	masters, token := a.config.Masters()
	request.AgentID, request.Token = a.ID(), token
	if key, _, err := (secretstore.Client{HTTP: masters.HTTP, Leader: masters.Leader}).ForTask(ctx, request); err == nil {
		known.key = key
	} else if !isKnown {
		return nil, err
	}
	keys.mu.Lock()
	defer keys.mu.Unlock()
	kept := map[nodeKeyUse]knownNodeKey{use: {known.key, time.Now()}}
	for other, key := range keys.known {
		running, _ := a.ExecutorContainer(other.request.FrameworkID, other.request.ExecutorID)
		if other != use && running.GetValue() == other.container {
			kept[other] = key
		}
	}
	keys.known = kept
	return known.key, nil
}
