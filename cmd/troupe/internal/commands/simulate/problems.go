package simulate

import (
	"context"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/scenarios"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
)

// problemLister lists the problems of a simulated cluster with the code of a real master.
type problemLister struct{ troubles *explain.Troubles }

func newProblemLister(now func() time.Time) scenarios.ProblemLister {
	return problemLister{&explain.Troubles{Explainer: &explain.Explainer{View: view.NewOfMaster(now), Messenger: noAllocator{}}}}
}

// Apply implements scenarios.ProblemLister.
func (l problemLister) Apply(changed *local.MasterViewChanged) {
	l.troubles.View.Receive(nil, actors.PID{}, changed)
}

// Find implements scenarios.ProblemLister.
func (l problemLister) Find(request *alerts.FindProblems) *alerts.ProblemsFound {
	if !l.troubles.View.Self().GetRecovered() {
		return nil
	}
	return l.troubles.Found(context.Background(), request)
}

// noAllocator fails all queries, because a simulated actor can't wait. Problems then don't say why a framework gets no offers.
type noAllocator struct{ actors.Messenger }

// Ask implements actors.Messenger.
func (noAllocator) Ask(context.Context, actors.PID, actors.Message) (actors.Message, error) {
	return nil, actors.ErrNoSuchActor
}
