package storage

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A move takes volumes and their apps to another host. moveplan.go begins a move, each report of the master advances it, and the
// ledger changes the records on the disks. A move has these states:
//
//	preparing  the new generations are created
//	copying    the target fetches the files and pulls the images, while the apps run
//	stopping   the instances stop, a member only with the master's grant
//	finishing  the source stops all other tasks, and the target fetches the changes
//
// A fault ends the move, and the apps then start on the source again. If the apps haven't stopped yet, the move first waits up to
// stalledMove for a missing agent.
const (
	movePreparing = "preparing"
	moveCopying   = "copying"
	moveStopping  = "stopping"
	moveFinishing = "finishing"
)

// stalledMove is how long a move waits for an agent that doesn't make progress.
const stalledMove = time.Minute

// The pauses between the master's reports during a move. switchReports applies while the apps are down.
const (
	switchReports = 25 * time.Millisecond
	moveReports   = 250 * time.Millisecond
)

// volumeMove is the state of a move that isn't stored. A new leader begins again with the first pass.
type volumeMove struct {
	// targets are the new generations, which have the same agent.
	targets     []*pb.VolumeRecord
	state, text string
	// seconds is the total copying time that the target has reported. since is the time of the last progress.
	seconds int64
	since   time.Time
	// roomRequest is the number of the request whose response shows whether the apps still fit on the target; 0 until the first pass is
	// done.
	roomRequest uint64
	// isUrgent means that an app is down.
	isUrgent bool
}

func (move *volumeMove) names() (names []string) {
	for _, g := range move.targets {
		names = append(names, g.Name)
	}
	return names
}

func (move *volumeMove) hasStopped() bool {
	return move.state == moveStopping || move.state == moveFinishing
}

// followMove adds a generation to the state of its move. It ignores generations that aren't the target of a move.
func (t Turn) followMove(g *pb.VolumeRecord) {
	if g.Move == nil || g.State != pb.VolumeRecord_RESTORING {
		return
	}
	move := cmp.Or(t.moves.Get(g.Move.Id), &volumeMove{state: movePreparing, since: t.Session.Now()})
	move.targets = append(move.targets, g)
	t.moves.Set(g.Move.Id, move)
}

// advanceMoves advances all moves after a report. It returns the pause until the next report; 0 if no move needs one.
func (t Turn) advanceMoves() (pause time.Duration) {
	for id, move := range t.moves.All() {
		group := t.movingGroup(move.names(), t.Apps.Users())
		done, failure := t.advanceMove(move, group)
		if done || failure != "" {
			t.moves.Delete(id)
			t.endMove(move, group, failure)
			continue
		}
		if t.link.Refresh(); move.isUrgent {
			pause = switchReports
		}
		pause = cmp.Or(pause, moveReports)
	}
	if t.rush > 0 && t.ledger.IsBusy() {
		t.rush--
		return switchReports
	}
	t.rush = 0
	return pause
}

func (t Turn) advanceMove(move *volumeMove, group movingGroup) (done bool, failure string) {
	if failure := t.checkMove(move, group); failure != "" {
		return false, failure
	}
	var seconds int64
	obstacle, isCopied, isComplete := "", true, true
	for _, g := range move.targets {
		p := t.ledger.Progress(g)
		if text := p.Status.GetError(); text != "" {
			return false, "copy " + g.Name + ": " + text
		}
		obstacle, seconds = cmp.Or(obstacle, p.Obstacle), seconds+p.Status.GetSeconds()
		isCopied, isComplete = isCopied && p.Status.GetDone(), isComplete && p.Complete
	}
	enter := func(state string) {
		move.state, move.since = state, t.Session.Now()
	}
	if seconds != move.seconds && obstacle == "" {
		move.seconds, move.since = seconds, t.Session.Now()
	}
	host := move.targets[0].Host
	switch {
	case obstacle != "" && move.hasStopped():
		return false, obstacle
	case obstacle != "":
		move.text = obstacle
	case move.state == movePreparing:
		enter(moveCopying)
		fallthrough
	case move.state == moveCopying:
		isPulled, failure := t.pullForMove(move, group)
		if move.text = "copying the files to " + host; failure != "" || !isCopied {
			return false, cmp.Or(failure, move.timeout(t.Session.Now()))
		}
		if move.since = t.Session.Now(); !isPulled {
			move.text = "pulling the images on " + host
			return false, ""
		}
		if move.roomRequest == 0 {
			move.roomRequest = t.link.Ask()
		}
		if t.reported < move.roomRequest {
			return false, ""
		}
		if why := t.recheckRoom(move, group); why != "" {
			return false, host + " " + why
		}
		for _, g := range move.targets {
			t.ledger.Hold(g)
		}
		enter(moveStopping)
		fallthrough
	case move.state == moveStopping:
		progress := t.Effects.Vacate(move.names())
		move.since, move.text, move.isUrgent = t.Session.Now(), cmp.Or(progress.Awaited, move.text), move.isUrgent || progress.Begun
		if !progress.Done {
			return false, ""
		}
		for _, g := range move.targets {
			t.ledger.Close(ledgerEffects{t}, g)
		}
		t.link.Ask()
		enter(moveFinishing)
		move.text = "stopping the remaining tasks"
	case isComplete:
		return true, ""
	default:
		move.text = "copying the changes to " + host
		for _, g := range move.targets {
			if tasks := t.ledger.Tasks(t.ledger.Source(g)); len(tasks) > 0 {
				move.text = "waiting for the end of the task " + tasks[0]
			}
		}
	}
	return false, move.timeout(t.Session.Now())
}

// timeout returns a failure if the move has made no progress for too long.
func (move *volumeMove) timeout(now time.Time) string {
	return values.IfText(now.Sub(move.since).Abs() > stalledMove, fmt.Sprintf("no progress for %.0f seconds: %s", stalledMove.Seconds(), move.text))
}

// checkMove returns a failure if a request has changed the volumes or their apps since a move began.
func (v View) checkMove(move *volumeMove, group movingGroup) string {
	for _, g := range move.targets {
		if g.State != pb.VolumeRecord_RESTORING {
			return "it was canceled"
		} else if v.ledger.Source(g) == nil {
			return "the volume " + g.Name + " was replaced or deleted"
		}
	}
	for _, g := range group.volumes {
		if !slices.Contains(move.names(), g.Name) && g.AgentId != move.targets[0].AgentId {
			return "its apps or jobs now also use the volume " + g.Name + "; repeat the command to move that one too"
		}
	}
	return ""
}

// pullForMove reports whether the target has the images of the apps.
func (t Turn) pullForMove(move *volumeMove, group movingGroup) (done bool, failure string) {
	at, _ := t.locationOf(move.targets[0])
	done = true
	for _, a := range group.apps {
		isPulled, failure := t.Effects.Pull(a.id(), move.targets[0].AgentId, at)
		if failure != "" {
			return false, failure
		}
		done = done && isPulled
	}
	return done, ""
}

// endMove switches to all new generations in one turn, or abandons them after a failure.
func (t Turn) endMove(move *volumeMove, group movingGroup, failure string) {
	for _, g := range move.targets {
		switch t.ledger.Release(g); {
		case failure == "":
			t.ledger.Switch(ledgerEffects{t}, g)
			t.Effects.Announce("moved", g)
		case g.State == pb.VolumeRecord_RESTORING:
			t.Session.Log().Warn().Str("volume", g.Name).Str("host", g.Host).Str("reason", failure).Msg("failed to move a volume")
			t.ledger.FailMove(ledgerEffects{t}, g, failure)
		}
		t.Effects.Wake(g.Name)
	}
	for _, a := range group.apps {
		t.Effects.EndMove(a.id())
	}
	t.hurryVolumes()
	t.rush = int(time.Second / switchReports)
}

// needsRoom reports whether the next report must show the room on the hosts.
func (v View) needsRoom() bool {
	for move := range v.moves.Values() {
		if move.roomRequest != 0 && !move.hasStopped() {
			return true
		}
	}
	return slices.ContainsFunc(v.deferred, func(d deferredCall) bool { return d.call.Kind == pb.ChangeVolume_MOVE })
}

// moveStatus returns the state of the current generation's move, or the failure of its last move; nil if there is neither.
func (v View) moveStatus(current *pb.VolumeRecord) *pb.VolumeMoveStatus {
	switch g := v.ledger.Incoming(current.Name); {
	case g != nil && v.ledger.Source(g) != nil && v.moves.Has(g.Move.Id):
		move, progress := v.moves.Get(g.Move.Id), v.ledger.Progress(g).Status
		status := &pb.VolumeMoveStatus{State: move.state, Host: g.Host, Text: move.text, Bytes: float64(progress.GetBytes()), TotalBytes: float64(progress.GetTotalBytes())}
		if !g.Created || status.Text == "" {
			status.Text = "creating the new generation on " + g.Host
		}
		return status
	case current.Move != nil:
		return &pb.VolumeMoveStatus{State: "switching", Host: current.Host, Text: v.ledger.Obstacle(current)}
	case current.MoveFailure != "":
		return &pb.VolumeMoveStatus{State: "failed", Text: current.MoveFailure}
	}
	return nil
}

// refuseMoving returns an error for a step of a restore while one of its volumes is being moved.
func (v View) refuseMoving(msg *pb.ChangeVolume) *pb.Refused {
	if msg.Kind != pb.ChangeVolume_RESTORE && msg.Kind != pb.ChangeVolume_COMMIT && !msg.Online {
		return nil
	}
	for _, id := range append([]string{msg.Id}, msg.With...) {
		if g := v.ledger.Incoming(WithoutGeneration(id)); g != nil {
			return v.refuseIncoming(g)
		}
	}
	return nil
}

// HasMoves reports whether a move is in progress.
func (v *Volumes) HasMoves() bool { return v.moves.Len() > 0 }
