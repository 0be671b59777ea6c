package node

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// The members of a quorum send the problems of their hosts to the leader, so that a failover doesn't hide them.

// troubles implements api.MasterConfig.Troubles.
func (f *front) troubles() []*trouble.Trouble {
	q, hasQuorum := f.agreement.(*ownQuorum)
	if !hasQuorum {
		return f.monitor.all()
	}
	return slices.Concat(slices.DeleteFunc(slices.Clone(f.monitor.all()), isOfHost), f.hostTroubles(q), q.Now().GetTroubles())
}

func isOfHost(one *trouble.Trouble) bool {
	return one.OnHost && kinds.Of(one).Grouping != kinds.Cluster
}

func (f *front) hostTroubles(q *ownQuorum) (found []*trouble.Trouble) {
	for _, one := range f.monitor.all() {
		if isOfHost(one) {
			one = proto.CloneOf(one)
			one.Observer, one.Hosts = masterService+q.options.Self, []string{f.options.Hostname}
			found = append(found, one)
		}
	}
	return found
}

// shareTroubles passes the problems of this host to its member of the quorum, until ctx ends. It repeats them for a restarted member.
func (f *front) shareTroubles(ctx context.Context, q *ownQuorum, member actors.PID) {
	var shared []*trouble.Trouble
	for sleep.UntilNext(ctx, monitorInterval) {
		if found := f.hostTroubles(q); len(found)+len(shared) > 0 {
			shared = found
			f.node.runtime.Messenger().Send(member, &local.ProblemsFound{Troubles: found})
		}
	}
}
