package api

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/notify"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/wire"
)

// registrarWith returns a registrar that stores no secrets, and accepts all changes.
func registrarWith(grantees ...*local.Grantee) func(context.Context, actors.Message) (actors.Message, error) {
	return func(_ context.Context, request actors.Message) (actors.Message, error) {
		switch request.(type) {
		case *local.ListGrantees:
			return &local.GranteesListed{Enforced: true, Grantees: grantees}, nil
		case *local.ListSecrets:
			return &local.SecretsListed{}, nil
		}
		return &local.RegistryOperationApplied{}, nil
	}
}

func slowRegistrar(ctx context.Context, _ actors.Message) (actors.Message, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// serviceFact returns a connected service of the principal "services".
func serviceFact(id int, name, kind string) *local.FrameworkChanged {
	info := &mesos.FrameworkInfo{Id: frameworkID(id), Name: &name, User: new("root"), Principal: new("services")}
	service.Declare(info, kind)
	return &local.FrameworkChanged{Framework: info, Active: true, Connected: true, References: references.State_COMPLETE}
}

func changeFramework(m *Master, fact *local.FrameworkChanged) {
	m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: []*local.MasterFact{{Fact: &local.MasterFact_Framework{Framework: proto.CloneOf(fact)}}}})
}

// A registrar that doesn't respond resolves no problems: neither those of this term, nor those that the alerter knows from an earlier one.
func TestProblemsLastWhileRegistrarIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMaster(MasterConfig{ServicePrincipals: []string{"services"}})
		task := sightTask("web", "root", 0, mesos.TaskState_TASK_RUNNING)
		task.GetTask().Task.Labels = secrets.Scope{Group: "/shop", Sources: []string{"shop/password"}}.AddTo(nil)
		m.View().Receive(nil, actors.PID{}, &local.MasterViewChanged{Facts: append(leading(), task, &local.MasterFact{Fact: &local.MasterFact_Agent{Agent: &local.AgentChanged{
			Agent: &mesos.AgentInfo{Id: agentID(0), Hostname: new("a")}, SecretAccess: &wire.SecretAccess{},
		}}})})
		changeFramework(m, serviceFact(0, "marathon", service.Marathon))
		token := &local.Grantee{Principal: "token:ci", Grants: []*local.Grant{{Group: "/shop"}}, Token: &local.AccessToken{Expires: time.Now().Unix(), InUse: true}}
		all := []string{"grants_unenforced", "secret_missing", "token_expiring"}
		for n, step := range []struct {
			registrar  func(context.Context, actors.Message) (actors.Message, error)
			want       []string
			isObserved bool
		}{{slowRegistrar, nil, false}, {registrarWith(token), all, true}, {slowRegistrar, all, true}, {registrarWith(), all[:2], true}} {
			// New stores have no copy of the registry, like those whose write has failed.
			m.config.Grants, m.secrets.Store = &access.Store{Ask: step.registrar}, secretstore.New(step.registrar, secretstore.Protection{})
			m.grants.Store = m.config.Grants
			unprotected := m.Unprotected(t.Context())
			found := m.AlertSender().(*notify.Sender).Find(t.Context(), &alerts.FindProblems{})
			got := web.Convert(append(unprotected, found.Troubles...), (*trouble.Trouble).GetKind)
			got = slices.DeleteFunc(got, func(kind string) bool { return !slices.Contains(all, kind) })
			if slices.Sort(got); !slices.Equal(got, step.want) {
				t.Errorf("step %d: got %v, want %v", n, got, step.want)
			}
			isAbsent := slices.ContainsFunc(found.Observers, func(one *alerts.Observer) bool { return one.Name == "master" && one.Session == "" })
			if isAbsent == step.isObserved {
				t.Errorf("step %d: the observers are %v", n, found.Observers)
			}
		}
	})
}
