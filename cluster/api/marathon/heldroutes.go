package marathon

import (
	"context"
	"io"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/troupe-project/troupe/cluster/api/gateway"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// An idle balancer asks the gateway to hold its request for routes. The gateway then repeats the request to the scheduler, and sends
// a space instead of each response without changes. The leading master forwards that byte for a fraction of the cost of a request,
// and the balancer still notices within seconds when Marathon or the master is lost.

const (
	// heartbeatInterval is the time between two spaces. It is the longest time for which the scheduler delays a response.
	heartbeatInterval = 2 * time.Second
	// maxHold limits the time for which a balancer on a lost host seems to repeat its request.
	maxHold = 30 * time.Second
)

// isUneventful reports whether the scheduler has waited until due without a change. It responds earlier if the balancer has sent
// another request.
func isUneventful(request *pb.FetchRoutes, fetched *pb.RoutesFetched, due time.Time) bool {
	return fetched.Term == request.Term && fetched.Number == request.Number && !time.Now().Before(due)
}

// holdRoutes repeats a request while it is uneventful, and returns the last response. The next request of the balancer gets any
// error, because the status of this one has been sent.
func (g *Gateway) holdRoutes(ctx context.Context, w http.ResponseWriter, request *pb.FetchRoutes, last *pb.RoutesFetched, hold time.Duration) *pb.RoutesFetched {
	ctx, cancel := context.WithTimeout(ctx, hold+gateway.Timeout)
	defer cancel()
	for end := time.Now().Add(hold); time.Now().Before(end) && ctx.Err() == nil; {
		io.WriteString(w, " ")
		http.NewResponseController(w).Flush() // A failure cancels ctx.

		// All balancers get their spaces at the same moment, so that the master wakes up once.
		now := time.Now()
		wait := heartbeatInterval - now.Sub(now.Truncate(heartbeatInterval))
		request = proto.CloneOf(request)
		request.Wait = durationpb.New(wait)
		response, _ := g.Messenger.Ask(ctx, g.Scheduler, request)
		fetched, ok := response.(*pb.RoutesFetched)
		if !ok {
			break
		}
		if last = fetched; !isUneventful(request, fetched, now.Add(wait)) {
			break
		}
	}
	return last
}
