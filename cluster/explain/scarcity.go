package explain

import (
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/resources"
)

// scarce contains the resources that every task needs, with the amount below which an agent can hardly run another
// task.
var scarce = []struct {
	name, unit string
	least      resources.Milli
}{{"cpus", "CPUs", 1000}, {"mem", "MB of memory", 128_000}}

// taken explains why no agent has CPUs or memory left for a framework: they are reserved for roles that it doesn't
// have, or in use.
func (s *snapshot) taken(f *view.Framework) []*Reason {
	for _, kind := range scarce {
		var total, most resources.Milli
		for _, a := range s.agents {
			total += a.Total.Scalar(kind.name)
			free := a.Total.Subtract(a.Used.Unallocate()).Filter(func(r *resources.Resource) bool {
				return resources.Unreserved(r) || canUseRole(f, r.ReservationRole())
			})
			most = max(most, free.Scalar(kind.name))
		}
		if most >= kind.least {
			continue
		}
		if reserved, _ := s.reservedForOthers(f, kind.name); reserved != nil {
			return []*Reason{reserved}
		}
		var user *view.Framework
		var used resources.Milli
		for _, other := range s.registered {
			if amount := other.Used.Scalar(kind.name); amount > used {
				user, used = other, amount
			}
		}
		if user != nil {
			reason := because("in_use", "framework %s uses %v of %v %s, and no agent has more than %v left", frameworkName(user), used.Float(), total.Float(), kind.unit, most.Float())
			reason.Frameworks, reason.Framework = 1, user.ID()
			return []*Reason{reason}
		}
	}
	return nil
}
