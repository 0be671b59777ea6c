package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/isolation/secret"
	"github.com/troupe-project/troupe/messages/durable"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// SecretKeys selects the key with which a master protects the secrets that it stores.
type SecretKeys struct {
	// File has random content, and is the same on all masters; empty: the key of the authority is used.
	File string
	// Authority is the directory of the cluster's authority, which is created when it is first needed; empty: authority/
	// below the WorkDir.
	Authority string
	// Shared means that all masters have this authority. Otherwise only a single master uses it for new secrets.
	Shared bool
}

// protection returns the files that protect the secrets. Those of earlier configurations can still read them.
func (o MasterOptions) protection() secretstore.Protection {
	var authorities []string
	if o.SecretKeys.Authority != "" {
		authorities = append(authorities, o.SecretKeys.Authority)
	}
	if o.WorkDir != "" {
		authorities = append(authorities, filepath.Join(o.WorkDir, "authority"))
	}
	p := secretstore.Protection{File: o.SecretKeys.File, Transient: o.WorkDir == "" && o.SecretKeys.File == ""}
	for _, folder := range authorities {
		folder, _ = filepath.Abs(folder) // `troupe secret export-key` has another working directory.
		key := filepath.Join(folder, "ca.key")
		if p.File != "" || !o.SecretKeys.Shared && (o.Election != nil || o.Quorum != nil) {
			p.Former = append(p.Former, key)
			continue
		}
		p.File, p.Create = key, func() error {
			if err := durable.MkdirAll(folder, 0o755); err != nil {
				return err
			}
			_, err := invitation.OpenAuthority(folder)
			return err
		}
	}
	p.Former = slices.Compact(p.Former)
	return p
}

// missingDataKey reports secrets that the leading master can't decrypt, as after a restore on new hosts.
func (f *front) missingDataKey(ctx context.Context) []*trouble.Trouble {
	if f.services.Load() == nil {
		return nil
	}
	err := f.secrets.Load().Check(ctx)
	if !errors.Is(err, secretstore.ErrConflict) {
		return nil
	}
	return []*trouble.Trouble{{
		Kind: "data_key_missing", Next: "troupe secret import-key FILE",
		Text: "tasks with secrets can't start: " + err.Error(),
	}}
}

const (
	// secretTimeout is how long a launch waits for a master that provides its secrets.
	secretTimeout = time.Minute
	secretRetry   = 500 * time.Millisecond
)

// secretClient gets the values of stored secrets for the containers of an agent.
type secretClient struct {
	// token authenticates the agent, which registers with its digest. It is in no message, so it isn't recorded.
	token string
	times *secretTimes
	// The remaining fields are set before the agent starts.
	masters secretstore.Client
	agent   *api.Agent
}

// useStoredSecrets extends the agent's resolver by the masters.
func useStoredSecrets(options *AgentOptions, config *local.AgentConfig) *secretClient {
	c := &secretClient{token: rand.Text(), times: openSecretTimes(config.WorkDir, options.Log)}
	digest := sha256.Sum256([]byte(c.token))
	config.SecretAccess = &wire.SecretAccess{TokenDigest: digest[:], HasResolver: new(options.Secrets != nil)}
	options.Secrets = secret.WithMasters(options.Secrets, c.get)
	return c
}

func (c *secretClient) connect(options AgentOptions, client *http.Client, agent *api.Agent) {
	c.agent = agent
	c.masters = secretstore.Client{HTTP: client, Leader: func(context.Context) (string, error) { return options.pageOf(agent.Master()) }}
}

// get implements secret.Masters. It waits for the end of a failover.
func (c *secretClient) get(ctx context.Context, order *local.LaunchContainer, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, secretTimeout)
	defer cancel()
	var unavailable error
	for {
		value, changed, err := c.masters.ForTask(ctx, secretstore.TaskRequest{
			Name: name, AgentID: c.agent.ID(), Token: c.token,
			FrameworkID: order.GetFrameworkId().GetValue(), TaskID: order.GetTaskId().GetValue(), ExecutorID: order.GetExecutorId().GetValue(),
		})
		switch {
		case errors.Is(err, secretstore.ErrConflict):
			return nil, fmt.Errorf("%w: %w", secret.ErrUnavailable, err)
		case !errors.Is(err, secretstore.ErrUnavailable):
			c.times.add(secrets.Name(name), changed)
			return value, err
		case ctx.Err() == nil:
			unavailable = err // It says more than the timeout.
		}
		if !sleep.For(ctx, secretRetry) {
			return nil, fmt.Errorf("%w: %w", secret.ErrUnavailable, cmp.Or(unavailable, err))
		}
	}
}
