package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/rest"
)

// Prove is the nodekey.Issuer of a scheduler, which asks the leading master.
func (s *Scheduler) Prove(ctx context.Context, request nodekey.Request) (proof nodekey.Proof, err error) {
	body, _ := json.Marshal(request) // It has only texts and bytes.
	e := s.send(callTimeout)
	defer s.end(e)
	defer context.AfterFunc(ctx, e.cancel)()
	response, err := s.post(e, nodekey.Path, http.Header{"Content-Type": {JSON.contentType}}, body, "")
	if err != nil {
		return proof, explainProofError("master", int(statusOf(err)), err)
	}
	defer response.Body.Close()
	return proof, json.NewDecoder(io.LimitReader(response.Body, nodekey.MaxRequest)).Decode(&proof)
}

// Issuer returns the nodekey.Issuer of an executor or a task, which asks its agent.
func (e *Executor) Issuer(framework, executor string) nodekey.Issuer {
	agent := rest.Client{HTTP: e.http, URL: e.config.Scheme + "://" + e.config.Agent}
	if e.config.Token != "" {
		agent.Header = http.Header{"Authorization": {"Bearer " + e.config.Token}}
	}
	path := nodekey.Path + "?" + url.Values{"framework_id": {framework}, "executor_id": {executor}}.Encode()
	return func(ctx context.Context, request nodekey.Request) (proof nodekey.Proof, err error) {
		_, err = agent.Call(ctx, http.MethodPost, path, request, &proof)
		if refused := rest.Refusal(err); refused != nil {
			err = explainProofError("agent", refused.StatusCode, err)
		}
		return proof, err
	}
}

func explainProofError(daemon string, status int, err error) error {
	if status == http.StatusNotFound {
		return fmt.Errorf("the %s doesn't connect the nodes of frameworks; upgrade it, or use SendToExecutor and SendToScheduler", daemon)
	}
	return err
}
