package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/version"
)

// digestInterval is the time between two comparisons for a waiting request. One costs a tenth of a request.
const digestInterval = 2 * time.Second

// awaitVersions returns the versions of all nodes, and sets calls.DigestHeader in the response. While the digest is that
// of the request, it waits for a change.
func (m *Master) awaitVersions(w http.ResponseWriter, r *http.Request, framework string) *local.ClusterVersions {
	waiting, cancel := context.WithTimeout(r.Context(), calls.DigestWait)
	defer cancel()
	for {
		versions := m.allVersions(r.Context(), framework)
		versions.Quotas, versions.DeactivatedAgents = m.quotasFor(access.Rights(r)), m.view.DeactivatedAgents()
		if m.ServiceKind(framework) == service.Marathon {
			versions.Firewalls = m.firewalls()
		}
		digest := digestOf(versions, m.namedVolumes(access.Rights(r), framework))
		if digest != r.Header.Get(calls.DigestHeader) || !sleep.UntilNext(waiting, digestInterval) {
			w.Header().Set(calls.DigestHeader, digest)
			return versions
		}
	}
}

// quotasFor returns the quotas for a framework with these permissions. It learns only the names of roles that it may not use.
func (m *Master) quotasFor(who rights.Set) (quotas []*local.RoleQuota) {
	for _, config := range m.view.QuotaStatus(nil).Configs {
		quota := &local.RoleQuota{Role: config.GetRole(), Limits: config.Limits}
		if err := who.Check(rights.RegisterFramework, quota.Role); err != nil {
			quota.Limits, quota.Refusal = nil, err.Error()
		}
		quotas = append(quotas, quota)
	}
	return quotas
}

func digestOf(messages ...proto.Message) string {
	hash := sha256.New()
	for _, message := range messages {
		encoded, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(message) // The master has decoded all parts.
		fmt.Fprintf(hash, "%d %s", len(encoded), encoded)
	}
	return fmt.Sprintf("%.16x", hash.Sum(nil))
}

// allVersions returns the versions of all nodes.
func (m *Master) allVersions(ctx context.Context, framework string) *local.ClusterVersions {
	versions := &local.ClusterVersions{}
	if m.config.Versions != nil {
		versions = m.config.Versions(ctx, framework)
	}
	versions.UsualVersion = version.Reported()
	versions.UsualAgents, versions.OtherAgents = m.view.AgentVersions(versions.UsualVersion)
	return versions
}
