package instances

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
func (s *Server) awaitVersions(w http.ResponseWriter, r *http.Request, framework string) *local.ClusterVersions {
	waiting, cancel := context.WithTimeout(r.Context(), calls.DigestWait)
	defer cancel()
	for {
		versions := s.allVersions(r.Context(), framework)
		versions.Quotas, versions.DeactivatedAgents = s.quotasFor(access.Rights(r)), s.View.DeactivatedAgents()
		versions.LimitedConfinement, versions.TaskPorts = s.View.Confinement()
		if s.KindByName(framework) == service.Marathon {
			versions.Firewalls = s.Firewalls()
			versions.FirewalledPortsOpen, versions.PrivatePortsClosed = s.View.PortFilters()
		}
		digest := digestOf(versions)
		if digest != r.Header.Get(calls.DigestHeader) || !sleep.UntilNext(waiting, digestInterval) {
			w.Header().Set(calls.DigestHeader, digest)
			return versions
		}
	}
}

// quotasFor returns the quotas for a framework with these permissions. It learns only the names of roles that it may not use.
func (s *Server) quotasFor(who rights.Set) (quotas []*local.RoleQuota) {
	for _, config := range s.View.QuotaStatus(nil).Configs {
		quota := &local.RoleQuota{Role: config.GetRole(), Limits: config.Limits}
		if err := who.Check(rights.RegisterFramework, quota.Role); err != nil {
			quota.Limits, quota.Refusal = nil, err.Error()
		}
		quotas = append(quotas, quota)
	}
	return quotas
}

func digestOf(versions *local.ClusterVersions) string {
	encoded, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(versions) // The master has decoded all parts.
	return fmt.Sprintf("%.16x", sha256.Sum256(encoded))
}

func (s *Server) allVersions(ctx context.Context, framework string) *local.ClusterVersions {
	versions := &local.ClusterVersions{}
	if s.Versions != nil {
		versions = s.Versions(ctx, framework)
	}
	versions.UsualVersion = version.Reported()
	versions.UsualAgents, versions.OtherAgents = s.View.AgentVersions(versions.UsualVersion)
	return versions
}
