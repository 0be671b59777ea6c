package marathon

import (
	"context"
	"net/http"
	"time"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// predictionTimeout limits how long a plan waits for the master's free resources. Without them, it predicts no wait.
const predictionTimeout = 2 * time.Second

// blockedUpdates returns the planned updates that would wait for the place of an old instance, by app ID.
func (g *Gateway) blockedUpdates(r *http.Request, changes []*pb.PlannedChange) map[string]*pb.BlockedUpdate {
	call := &pb.FindBlockedUpdates{}
	for _, change := range changes {
		if change.Restart && change.Replaced > 0 && change.After.GetInstances() >= change.Before.GetInstances() {
			call.Definitions = append(call.Definitions, change.After)
		}
	}
	if call.Definitions == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), predictionTimeout)
	defer cancel()
	blocked := map[string]*pb.BlockedUpdate{}
	for _, update := range lookUp[*pb.BlockedUpdatesFound](g, r.WithContext(ctx), call).GetUpdates() {
		blocked[update.Reason.GetSubject()] = update
	}
	return blocked
}
