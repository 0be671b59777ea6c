package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/ordered"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A move takes volumes and their apps to another host. volumemoveplan.go begins a move, each report of the master advances it, and the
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
func (m *Marathon) followMove(s *framework.Session, g *pb.VolumeRecord) {
	if g.Move == nil || g.State != pb.VolumeRecord_RESTORING {
		return
	}
	move := cmp.Or(m.volumes.moves.Get(g.Move.Id), &volumeMove{state: movePreparing, since: s.Now()})
	move.targets = append(move.targets, g)
	m.volumes.moves.Set(g.Move.Id, move)
}

// advanceMoves advances all moves after a report. It returns the pause until the next report; 0 if no move needs one.
func (m *Marathon) advanceMoves(s *framework.Session) (pause time.Duration) {
	for id, move := range m.volumes.moves.All() {
		group := m.movingGroup(move.names(), m.usersByVolume())
		done, failure := m.advanceMove(s, move, group)
		if done || failure != "" {
			m.volumes.moves.Delete(id)
			m.endMove(s, move, group, failure)
			continue
		}
		if m.volumes.link.Refresh(); move.isUrgent {
			pause = switchReports
		}
		pause = cmp.Or(pause, moveReports)
	}
	if m.volumes.rush > 0 && m.volumes.IsBusy() {
		m.volumes.rush--
		return switchReports
	}
	m.volumes.rush = 0
	return pause
}

func (m *Marathon) advanceMove(s *framework.Session, move *volumeMove, group movingGroup) (done bool, failure string) {
	if failure := m.checkMove(move, group); failure != "" {
		return false, failure
	}
	var seconds int64
	obstacle, isCopied, isComplete := "", true, true
	for _, g := range move.targets {
		p := m.volumes.Progress(g)
		if text := p.Status.GetError(); text != "" {
			return false, "copy " + g.Name + ": " + text
		}
		obstacle, seconds = cmp.Or(obstacle, p.Obstacle), seconds+p.Status.GetSeconds()
		isCopied, isComplete = isCopied && p.Status.GetDone(), isComplete && p.Complete
	}
	enter := func(state string) {
		move.state, move.since = state, s.Now()
	}
	if seconds != move.seconds && obstacle == "" {
		move.seconds, move.since = seconds, s.Now()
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
		isPulled, failure := m.pullForMove(s, move, group)
		if move.text = "copying the files to " + host; failure != "" || !isCopied {
			return false, cmp.Or(failure, move.timeout(s))
		}
		if move.since = s.Now(); !isPulled {
			move.text = "pulling the images on " + host
			return false, ""
		}
		if move.roomRequest == 0 {
			move.roomRequest = m.volumes.link.Ask()
		}
		if !m.volumes.link.Answered(move.roomRequest) {
			return false, ""
		}
		if why := m.recheckRoom(move, group); why != "" {
			return false, host + " " + why
		}
		for _, g := range move.targets {
			m.volumes.Hold(g)
		}
		enter(moveStopping)
		fallthrough
	case move.state == moveStopping:
		if move.since = s.Now(); !m.stopForMove(s, move) {
			return false, ""
		}
		for _, g := range move.targets {
			m.volumes.Close(volumeEffects{m, s}, g)
		}
		m.volumes.link.Ask()
		enter(moveFinishing)
		move.text = "stopping the remaining tasks"
	case isComplete:
		return true, ""
	default:
		move.text = "copying the changes to " + host
		for _, g := range move.targets {
			if tasks := m.volumes.Tasks(m.volumes.Source(g)); len(tasks) > 0 {
				move.text = "waiting for the end of the task " + tasks[0]
			}
		}
	}
	return false, move.timeout(s)
}

// timeout returns a failure if the move has made no progress for too long.
func (move *volumeMove) timeout(s *framework.Session) string {
	return ifText(s.Now().Sub(move.since).Abs() > stalledMove, fmt.Sprintf("no progress for %.0f seconds: %s", stalledMove.Seconds(), move.text))
}

// checkMove returns a failure if a request has changed the volumes or their apps since a move began.
func (m *Marathon) checkMove(move *volumeMove, group movingGroup) string {
	for _, g := range move.targets {
		if g.State != pb.VolumeRecord_RESTORING {
			return "it was canceled"
		} else if m.volumes.Source(g) == nil {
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

// pullForMove reports whether the target has the images of the apps. An update that pulls its own images has precedence.
func (m *Marathon) pullForMove(s *framework.Session, move *volumeMove, group movingGroup) (done bool, failure string) {
	done = true
	for _, a := range group.apps {
		if a.current().GetInstances() == 0 || m.pullsForUpdate(a) {
			continue
		}
		if a.pulls == nil || !a.pulls.forMove {
			m.stopPulls(s, a)
			a.pulls = &pulls{configuration: configurationOf(a.current()), images: pullDefinitions(a.current()), agents: map[string]bool{}, forMove: true}
		}
		at, _ := m.locationOf(move.targets[0])
		for _, image := range a.pulls.images {
			p := m.ensurePull(s, a, image, &agent{id: &mesos.AgentID{Value: new(move.targets[0].AgentId)}, location: at})
			if p.failure != "" {
				return false, fmt.Sprintf("pull the image %s of %s: %s", imageOf(image), a.id(), p.failure)
			}
			done = done && p.state >= pullDone
		}
	}
	return done, ""
}

// stopForMove stops the instances on the volumes of a move, and reports whether all have ended. A member needs the master's grant, which
// updateMembers requests. Until the member is being stopped, the other instances keep running.
func (m *Marathon) stopForMove(s *framework.Session, move *volumeMove) bool {
	var instances []*instance
	for _, name := range move.names() {
		instances = append(instances, slices.DeleteFunc(m.instancesOn(name), (*instance).isUnreachable)...)
	}
	if member := ordered.First(instances, func(i *instance) bool { return i.app.set != nil && !i.record.GetKilling() }); member != nil {
		m.markDirty(member.app.id())
		status, _ := s.StopStatus(member.taskID)
		if move.text = "the stop of its member waits for the master" + ifText(status.Error != "", ": "+status.Error); status.Obstacle != nil {
			move.text = "the stop of its member waits for " + status.Obstacle.Describe()
		}
		return false
	}
	move.isUrgent = true
	for _, i := range instances {
		if move.text = "stopping " + i.app.id(); !i.record.GetKilling() || i.record.GetRestarts() {
			m.decommission(s, i)
			m.markDirty(i.app.id())
		}
	}
	for _, name := range move.names() {
		for _, r := range m.runsOn(name) {
			m.stopRun(s, r, "its volume "+name+" is being moved")
		}
	}
	return len(instances) == 0
}

// isHeldByMove reports whether a move waits for the end of an instance.
func (m *Marathon) isHeldByMove(i *instance) bool {
	return m.volumes.moves.Len() > 0 && slices.ContainsFunc(volumeNames(i.definition()), m.volumes.IsHeld)
}

// endMove switches to all new generations in one turn, or abandons them after a failure.
func (m *Marathon) endMove(s *framework.Session, move *volumeMove, group movingGroup, failure string) {
	for _, g := range move.targets {
		switch m.volumes.Release(g); {
		case failure == "":
			m.volumes.Switch(volumeEffects{m, s}, g)
			m.sendVolumeEvent(s, "moved", g)
		case g.State == pb.VolumeRecord_RESTORING:
			s.Log().Warn().Str("volume", g.Name).Str("host", g.Host).Str("reason", failure).Msg("failed to move a volume")
			m.volumes.FailMove(volumeEffects{m, s}, g, failure)
		}
		m.wakeUsers(g.Name)
	}
	for _, a := range group.apps {
		if m.markDirty(a.id()); a.pulls != nil && a.pulls.forMove {
			m.stopPulls(s, a)
			a.pulls = nil
		}
	}
	m.hurryVolumes()
	m.volumes.rush = int(time.Second / switchReports)
}

// needsRoom reports whether the next report must show the room on the hosts.
func (m *Marathon) needsRoom() bool {
	for move := range m.volumes.moves.Values() {
		if move.roomRequest != 0 && !move.hasStopped() {
			return true
		}
	}
	return slices.ContainsFunc(m.volumes.deferred, func(d deferredCall) bool { return d.call.Kind == pb.ChangeVolume_MOVE })
}

// moveStatus returns the state of the current generation's move, or the failure of its last move; nil if there is neither.
func (m *Marathon) moveStatus(current *pb.VolumeRecord) *pb.VolumeMoveStatus {
	switch g := m.volumes.Incoming(current.Name); {
	case g != nil && m.volumes.Source(g) != nil && m.volumes.moves.Has(g.Move.Id):
		move, progress := m.volumes.moves.Get(g.Move.Id), m.volumes.Progress(g).Status
		status := &pb.VolumeMoveStatus{State: move.state, Host: g.Host, Text: move.text, Bytes: float64(progress.GetBytes()), TotalBytes: float64(progress.GetTotalBytes())}
		if !g.Created || status.Text == "" {
			status.Text = "creating the new generation on " + g.Host
		}
		return status
	case current.Move != nil:
		return &pb.VolumeMoveStatus{State: "switching", Host: current.Host, Text: m.volumes.Obstacle(current)}
	case current.MoveFailure != "":
		return &pb.VolumeMoveStatus{State: "failed", Text: current.MoveFailure}
	}
	return nil
}

// refuseMoving returns an error for a step of a restore while one of its volumes is being moved.
func (m *Marathon) refuseMoving(msg *pb.ChangeVolume) *pb.Refused {
	if msg.Kind != pb.ChangeVolume_RESTORE && msg.Kind != pb.ChangeVolume_COMMIT && !msg.Online {
		return nil
	}
	for _, id := range append([]string{msg.Id}, msg.With...) {
		if g := m.volumes.Incoming(withoutGeneration(id)); g != nil {
			return m.refuseIncoming(g)
		}
	}
	return nil
}
