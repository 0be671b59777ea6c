package access

import (
	"context"
	"errors"
	"strings"

	"github.com/troupe-project/troupe/messages/rights"
)

// A task that is a scheduler has a token that isn't stored. Its principal contains its group, as in token:/shop. It runs frameworks as a
// deployer of that group, and is valid while the task is active.

// TaskSecretPrefix begins the secrets of such tokens.
const TaskSecretPrefix = secretPrefix + "task."

// TaskPrincipal returns the principal of the schedulers in a group. The names of stored tokens contain no slash.
func TaskPrincipal(group string) string { return tokenPrefix + group }

// TaskVerifier returns the group of the active task with a secret; empty if there is none.
type TaskVerifier func(ctx context.Context, secret string) (group string)

// VerifyTasks makes the master accept the tokens of tasks during the term of the store.
func (s *Store) VerifyTasks(verify TaskVerifier) { s.tasks.Store(&verify) }

func (s *Store) authenticateTask(ctx context.Context, secret string) (Principal, error) {
	verify := s.tasks.Load()
	if verify == nil {
		return Principal{}, errUndecided
	}
	group := (*verify)(ctx, secret)
	if group == "" {
		return Principal{}, errTokenInvalid
	}
	return Principal{Name: TaskPrincipal(group), taskSecret: secret}, nil
}

// limitTask returns the principal of a task with its level, which it loses when the task ends.
func (s *Store) limitTask(ctx context.Context, who Principal, services []string) Principal {
	who.limited, who.limits = true, &limits{levels: map[string]rights.Level{}, services: services}
	if _, err := s.authenticateTask(ctx, who.taskSecret); err == nil {
		who.limits.levels[strings.TrimPrefix(who.Name, tokenPrefix)] = rights.Deployer
	}
	return who
}

// checkTask limits the token of a task to what a scheduler needs. Otherwise, a user who has copied it could still change the group's apps
// after losing the own grant. Standby masters check a token at /rights.
func checkTask(who Principal, rule Rule, endpoint string) error {
	if !strings.HasPrefix(who.Name, TaskPrincipal("/")) || rule.Realm == Scheduler || endpoint == "/rights" || endpoint == "/explain" {
		return nil
	}
	return errors.New("the credential of a task can only run frameworks; create a token for other requests")
}
