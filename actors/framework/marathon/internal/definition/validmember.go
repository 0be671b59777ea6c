package definition

import (
	"fmt"
	"strings"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/routing"
)

// longestMemberName is the limit of a label in DNS.
const longestMemberName = 63

func (s Settings) validateMembers(p *refusal.Problems, a *pb.App) {
	if a.Members == nil {
		if a.MemberPolicy != nil {
			p.Add("/memberPolicy", "requires members")
		}
		if HasPrimary(a) {
			p.Add("/primary", "requires members")
		}
		return
	}
	if !HasMembers(a) || a.GetMembers() > appid.MaxMembers {
		p.Add("/members", "expected a number from 1 to %d, not %d", appid.MaxMembers, a.GetMembers())
		return
	}
	refuseIf := func(conflict bool, what string) {
		if conflict {
			p.Add("/members", "can't be combined with %s", what)
		}
	}
	refuseIf(a.Autoscale != nil, "autoscale: the database must be informed of each added or removed member")
	refuseIf(a.GetEveryAgent(), "everyAgent")
	refuseIf(a.GetUpgradeStrategy().GetCanary() != nil, "canaries: an update already replaces one member at a time")
	refuseIf(s.OwnExecutor(a) != "", "a custom executor: the agent must run the health check")
	refuseIf(appdata.Parameter(a, "hostname") != "", "the parameter hostname: each member has its own name")
	refuseIf(SharedNetwork(a).GetLabels()[routing.AddressesLabel] != "", "fixed addresses: each member needs its own")
	refuseIf(strings.HasPrefix(a.Networks[0].GetName(), routing.SharedPrefix), "the network of another app")
	for _, name := range []string{MemberVariable, MembersVariable, MemberStateVariable} {
		if a.Env[name] != nil {
			p.Add("/env/"+name, "Marathon sets this variable for each member; leave it out")
		}
	}
	if last := MemberName(a.GetId(), a.GetMembers()-1); len(last) > longestMemberName {
		p.Add("/id", "the host name %s has %d characters, over the limit of %d", last, len(last), longestMemberName)
	}
	if check := ordered.First(a.HealthChecks, IsPerformedByExecutor); check == nil || check.IsOfImage() {
		p.Add("/healthChecks", "members need a check that the agent runs, with one of the protocols %s; in a Compose file, add a healthcheck with a test",
			strings.Join(protocols[3:7], ", "))
	}
	validateMemberVolumes(p, a)
	validatePrimary(p, a)
}

func validatePrimary(p *refusal.Problems, a *pb.App) {
	switch {
	case !HasPrimary(a):
	case strings.TrimSpace(a.GetPrimary()) == "" || strings.ContainsRune(a.GetPrimary(), 0):
		p.Add("/primary", "expected a command that succeeds only in the primary, such as curl -fs localhost:8008/primary")
	case a.Check != nil:
		p.Add("/primary", "can't be combined with check: a task has only one; remove check")
	case a.GetMemberPolicy().GetCommonName():
		p.Add("/primary", "can't be combined with commonName, which leads the same name to any member; remove one of them")
	}
}

func validateMemberVolumes(p *refusal.Problems, a *pb.App) {
	if len(appdata.Mounts(a)) == 0 && !Resident(a) {
		p.Add("/container/volumes", "members need a writable volume with a name, such as {containerPath: /data, persistent: {name: data}}")
	}
	for i, volume := range a.GetContainer().GetVolumes() {
		switch at := fmt.Sprintf("/container/volumes(%d)/persistent", i); {
		case IsUnnamed(volume):
			p.Add(at+"/name", "the volumes of members need a name, to which each member adds its number")
		case volume.GetPersistent().GetShared():
			p.Add(at+"/shared", "each member has its own volume; leave it out")
		case IsNamed(volume):
			name := appid.Volume(a.GetId(), volume.Persistent.GetName())
			if namedvolume.CheckName(name) == nil { // validatePersistent reports an invalid name.
				p.Report(at+"/name", namedvolume.CheckName(appid.Member(name, a.GetMembers()-1)))
			}
		}
	}
}
