package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/cluster/api/internal/revision"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// SecretToken returns the digest of the token with which a connected agent requests secrets, or nil.
func (v *OfMaster) SecretToken(agent string) []byte {
	fact := v.agentFact(agent)
	if !fact.GetConnected() { // Its host may have been revoked.
		return nil
	}
	return fact.GetSecretAccess().GetTokenDigest()
}

// SecretTokens returns SecretToken of all agents that have one.
func (v *OfMaster) SecretTokens() (digests [][]byte) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.agents.Read {
		if digest := node.fact.GetSecretAccess().GetTokenDigest(); node.fact.GetConnected() && len(digest) > 0 {
			digests = append(digests, digest)
		}
	}
	return digests
}

// MayHaveResolvers reports whether an agent has a secret resolver, or has not reported whether it has one.
func (v *OfMaster) MayHaveResolvers() bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.agents.Read {
		if node.fact != nil && (node.fact.SecretAccess == nil || node.fact.SecretAccess.GetHasResolver()) {
			return true
		}
	}
	return v.recovering.Len() > 0
}

// ActiveTask returns a task on an agent that has not terminated, or nil. Without the ID of a task, it returns one of
// those of the executor.
func (v *OfMaster) ActiveTask(agent, framework, task, executor string) *mesos.Task {
	v.mu.RLock()
	defer v.mu.RUnlock()
	node := v.frameworks.Get(framework)
	if node == nil {
		return nil
	}
	active := &node.tasks[local.TaskChanged_ACTIVE]
	if task != "" {
		if found := active.Get(taskKey{task, agent}); found != nil && !found.GetState().IsTerminal() {
			return found.Task
		}
		return nil
	}
	for found := range active.Read {
		if found.ExecutorId != nil && found.ExecutorId.GetValue() == executor && found.AgentId.GetValue() == agent && !found.GetState().IsTerminal() {
			return found.Task
		}
	}
	return nil
}

// AddSecretUsers adds the apps, pods and jobs with active tasks that use each of the secrets. It looks at the frameworks
// of these principals, and at those of groups.
func (v *OfMaster) AddSecretUsers(list []*local.SecretInfo, principals []string) {
	type use struct{ secret, kind, id string }
	byName, users := map[string]*local.SecretInfo{}, map[use]*local.SecretUser{}
	for _, secret := range list {
		byName[secret.Name] = secret
	}
	for _, task := range v.tasksWithSecrets(principals) {
		kind, id := definitionOf(task.Task)
		for _, name := range secrets.UsedBy(task.Labels) {
			secret := byName[name]
			if secret == nil || secrets.UserOf(task.TaskId.GetValue(), task.Labels).Check(name) != nil {
				continue
			}
			user := users[use{name, kind, id}]
			if user == nil {
				user = &local.SecretUser{Kind: kind, Id: id}
				users[use{name, kind, id}], secret.Users = user, append(secret.Users, user)
			}
			user.Tasks++
			changed := secret.Changed
			if !slices.Contains(secret.Revisions.GetHolders(), revision.KeyOf(task.Labels)) {
				changed = max(changed, secret.Revisions.GetCommitted())
			}
			if started, ok := task.FirstTimestamp(); ok && started < changed && !onlyPullsWith(task.Task, name) {
				user.Outdated++
			}
		}
	}
	for _, secret := range list {
		slices.SortFunc(secret.Users, func(a, b *local.SecretUser) int { return cmp.Or(cmp.Compare(a.Id, b.Id), cmp.Compare(a.Kind, b.Kind)) })
	}
}

// SecretsByAgent returns the secrets of the tasks that AddSecretUsers looks at, by the IDs of their agents.
func (v *OfMaster) SecretsByAgent(principals []string) map[string][]string {
	names := map[string][]string{}
	for _, task := range v.tasksWithSecrets(principals) {
		names[task.AgentId.GetValue()] = append(names[task.AgentId.GetValue()], secrets.UsedBy(task.Labels)...)
	}
	return names
}

func (v *OfMaster) tasksWithSecrets(principals []string) (found []*Task) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for node := range v.frameworks.Read {
		if !secrets.AreProvidedTo(node.fact.GetFramework(), principals) {
			continue
		}
		for _, shelf := range []local.TaskChanged_Shelf{local.TaskChanged_ACTIVE, local.TaskChanged_UNREACHABLE} {
			for task := range node.tasks[shelf].Read {
				if !task.GetState().IsTerminal() && len(secrets.UsedBy(task.Labels)) > 0 {
					found = append(found, task)
				}
			}
		}
	}
	return found
}

// definitionOf returns the app, pod or job of a task. The tasks of a pod share an executor with the ID of their instance.
func definitionOf(task *mesos.Task) (kind, id string) {
	id = AppOf(task)
	switch executor := task.GetExecutorId().GetValue(); {
	case !strings.HasPrefix(id, "/"):
		return "job", id
	case executor != "" && strings.HasPrefix(task.TaskId.GetValue(), executor+"."):
		return "pod", id
	}
	return "app", id
}

// SecretDemand is an app, pod or job whose next task needs a secret from the masters.
type SecretDemand struct{ Secret, Kind, ID, Group string }

// SecretDemands returns the secrets of active tasks, except on agents that may have a resolver of their own. It looks at the
// same frameworks as AddSecretUsers.
func (v *OfMaster) SecretDemands(principals []string) (demands []SecretDemand) {
	seen := map[SecretDemand]bool{}
	for _, task := range v.tasksWithSecrets(principals) {
		if access := v.agentFact(task.AgentId.GetValue()).GetSecretAccess(); access == nil || access.GetHasResolver() {
			continue
		}
		kind, id := definitionOf(task.Task)
		for _, name := range secrets.UsedBy(task.Labels) {
			demand := SecretDemand{name, kind, id, secrets.GroupOf(task.Labels)}
			if !seen[demand] && secrets.UserOf(task.TaskId.GetValue(), task.Labels).Check(name) == nil {
				seen[demand], demands = true, append(demands, demand)
			}
		}
	}
	return demands
}

// onlyPullsWith reports whether a secret is the login for the image of a task, and not also one of its files.
func onlyPullsWith(task *mesos.Task, name string) bool {
	isNamed := func(secret *mesos.Secret) bool { return secrets.Name(secret.GetReference().GetName()) == name }
	container := task.GetContainer()
	isMounted := slices.ContainsFunc(container.GetVolumes(), func(v *mesos.Volume) bool { return isNamed(v.GetSource().GetSecret()) })
	return isNamed(container.GetMesos().GetImage().GetDocker().GetConfig()) && !isMounted
}
