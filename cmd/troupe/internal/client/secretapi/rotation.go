package secretapi

import (
	"context"
	"slices"
	"time"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/apps"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/jobs"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/secrets"
)

// Kinds of the users of secrets.
const (
	KindApp = "app"
	kindPod = "pod"
	KindJob = "job"
)

// Services finds the definitions that use a secret. The masters only know the tasks that are active now.
type Services struct {
	Marathon apps.Declared
	chronos  jobs.Chronos
}

// Define defines the flags for Marathon and Chronos.
func (s *Services) Define(set *flags.Set, cluster *cli.Cluster) {
	s.Marathon, s.chronos = apps.DefineDeclared(set, cluster), jobs.DefineChronos(set).In(cluster)
}

// AppsUsing returns the apps and pods in the scope of a secret, each after its dependencies.
func (s *Services) AppsUsing(ctx context.Context, name string) ([]apps.Definition, error) {
	existing, err := s.Marathon.Existing(ctx)
	if cli.IsNotFound(err) { // A cluster can have only jobs.
		return nil, nil
	}
	return slices.DeleteFunc(existing.Services, func(one apps.Definition) bool {
		return secrets.User{Group: appid.Parent(one.ID), Service: one.ID, Confined: one.Fields["confined"] == true}.Check(name) != nil
	}), err
}

// TasksGet reports whether the tasks of an app or pod get a secret, so that a new value requires a restart.
func TasksGet(one apps.Definition, name string) bool {
	return slices.Contains(document.TaskSecrets(one.Fields), name)
}

// refersTo also reports the logins for images.
func refersTo(one apps.Definition, name string) bool {
	declared, _ := one.Fields["secrets"].(map[string]any)
	for _, secret := range declared {
		fields, _ := secret.(map[string]any)
		if source, _ := fields["source"].(string); secrets.Name(source) == name {
			return true
		}
	}
	return false
}

// Protects reports whether load balancers use a secret for an app, as its certificate or its passwords. The app then needs no restart.
func Protects(one apps.Definition, name string) bool {
	labels, _ := one.Fields["labels"].(map[string]any)
	return slices.ContainsFunc([]string{pb.CertificateLabel, pb.PasswordLabel}, func(label string) bool {
		value, _ := labels[label].(string)
		return value != "" && secrets.Name(value) == name
	})
}

// UserOf describes an app or a pod as the user of a secret.
func UserOf(one apps.Definition) *local.SecretUser {
	if one.Pod {
		return &local.SecretUser{Kind: kindPod, Id: one.ID}
	}
	return &local.SecretUser{Kind: KindApp, Id: one.ID}
}

// AllUsers returns the apps, pods and jobs whose definitions need a secret.
func (s *Services) AllUsers(ctx context.Context, name string) (users []*local.SecretUser, err error) {
	definitions, err := s.AppsUsing(ctx, name)
	if err != nil {
		return nil, err
	}
	for _, one := range definitions {
		if refersTo(one, name) || Protects(one, name) {
			users = append(users, UserOf(one))
		}
	}
	scheduled, err := jobs.All(ctx, s.chronos)
	for _, job := range scheduled {
		uses := slices.ContainsFunc(job.Secrets(), func(use chronos.SecretUse) bool { return secrets.Name(use.Source) == name })
		user := secrets.User{Group: job.Group(), Service: secrets.ServiceOfJob(job.Name), Confined: job.GetConfined()}
		if uses && user.Check(name) == nil {
			users = append(users, &local.SecretUser{Kind: KindJob, Id: job.Name})
		}
	}
	return users, err
}

// ChangeTime returns the time of a secret's last change in the format of Marathon's versions.
func ChangeTime(secret *local.SecretInfo) string {
	return time.UnixMilli(int64(secret.Changed * 1000)).UTC().Format(apps.VersionFormat)
}

// LookupTimeout keeps an unavailable Marathon from delaying the change of a secret.
const LookupTimeout = 5 * time.Second

// IsRejected reports whether an app has never accepted the current value of a secret, which has an earlier one. It returns
// false if that is unknown.
func IsRejected(ctx context.Context, marathon apps.Declared, secret *local.SecretInfo) bool {
	if !secret.GetHasPrevious() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	definitions, _ := (&Services{Marathon: marathon}).AppsUsing(ctx, secret.Name)
	return slices.ContainsFunc(definitions, func(one apps.Definition) bool {
		hasNewTasks := slices.ContainsFunc(secret.Users, func(user *local.SecretUser) bool { return user.Id == one.ID && user.Tasks > user.Outdated })
		return !one.Pod && TasksGet(one, secret.Name) && marathon.HasRejected(ctx, one.ID, ChangeTime(secret), hasNewTasks)
	})
}
