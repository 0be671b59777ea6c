package scenarios

import (
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	"github.com/troupe-project/troupe/actors/simulation/internal/volumedisk"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The operator of volumes also moves them. The check "move" is stricter than "rows": the first writer of the new generation must find
// all rows of the former generation, even unacknowledged ones. The check doesn't apply if a request has chosen the copy.

type volumeMoves struct {
	// These maps have persistence IDs as keys. outdated contains the generations whose source was written after their last pass. entered
	// contains the generations that have had a writer, or that a request may have chosen. received contains the generations that a move
	// has filled.
	outdated, entered, received map[string]bool
}

// drawMove returns the request of `troupe volume move`, with or without a host.
func (w *volumeWorkload) drawMove(name string, withHost bool) *pb.ChangeVolume {
	request := &pb.ChangeVolume{Kind: pb.ChangeVolume_MOVE, Id: name}
	if withHost {
		request.Host = w.cluster.Storm.AnyAgent().Hostname
	}
	return request
}

// checkMove is called before a writer appends a row.
func (w *volumeWorkload) checkMove(h *engine.AgentHost, user volumedisk.User, v volumedisk.Volume) {
	if w.outdated[user.Volume] && !w.entered[user.Volume] {
		w.fail("move", "%s starts on %s at %s, which lacks the last rows of the former generation", user.Task, user.Volume, h.Hostname)
	}
	if w.entered[user.Volume] = true; v.SentTo != "" {
		w.outdated[v.SentTo] = true
	}
}
