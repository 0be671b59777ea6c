package volumes

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/messages/wire"
)

// Knowledge is what a master knows about the volumes with one name.
type Knowledge struct {
	Name, ClusterID string
	// Wanted is the last choice that Marathon has published; nil if there is none.
	Wanted *wire.WantedVolume
	// Copies are on connected agents. Lost are later records than theirs.
	Copies, Lost []*wire.VolumeCopy
	// Published means that Marathon has reached this master, which can't recognize an older disk before.
	Published bool
}

// Locate returns where tasks find a volume. Marathon may have stopped since it has published its choice.
func (k Knowledge) Locate() *wire.VolumeLocation {
	c, problem := k.choose()
	if problem != "" {
		return &wire.VolumeLocation{Name: k.Name, Problem: problem, AwaitedHosts: k.Wanted.GetAwaitedHosts()}
	}
	r := c.GetFound().GetRecord()
	return &wire.VolumeLocation{
		Name: k.Name, AgentId: c.AgentId, Host: c.Host, Id: ID(c), Size: k.Wanted.GetSize(), Filled: r.GetUsed(),
		Counter: r.GetCounter(), Period: LastPeriod(r), Decision: r.GetDecision(), SingleWriter: k.Wanted.GetSingleWriter(),
	}
}

func (k Knowledge) choose() (_ *wire.VolumeCopy, problem string) {
	switch {
	case k.Wanted.GetProblem() != "":
		return nil, k.Wanted.Problem
	case !k.Published:
		return nil, fmt.Sprintf("the host of volume %s is known when Marathon has connected to the leading master; start it if it is stopped", k.Name)
	case k.Wanted == nil:
		return nil, fmt.Sprintf("volume %s doesn't exist; create it with `troupe volume create %[1]s --host=HOST`", k.Name)
	}
	problem = fmt.Sprintf("volume %s is not on a connected host; see `troupe volume list`", k.Name)
	for _, c := range k.Copies {
		// Only Marathon moves a volume to another agent, because its tasks on the former one must end.
		if ID(c) != k.Wanted.Id || c.AgentId != k.Wanted.AgentId {
			continue
		}
		why := k.refusal(c)
		if why == "" {
			return c, ""
		}
		problem = fmt.Sprintf("volume %s can't be used on %s: %s; see `troupe volume list`", k.Name, c.Host, why)
	}
	return nil, problem
}

// refusal returns why tasks can't use a copy; empty if they can.
func (k Knowledge) refusal(c *wire.VolumeCopy) string {
	r := c.GetFound().GetRecord()
	if !c.Unrecorded {
		if why := Refusal(c.Found, k.ClusterID); why != "" {
			return why
		}
	}
	switch {
	case c.Unrecorded:
		return ""
	case r.MovingTo != "":
		return beingMoved
	case r.GetState() != wire.DiskRecord_CURRENT:
		return "Marathon hasn't confirmed this copy"
	case k.Wanted.GetSeen() != nil && !Supersedes(r, k.Wanted.Seen):
		return "it differs from the copy that was last used"
	}
	for _, other := range slices.Concat(k.Copies, k.Lost) {
		switch o := other.GetFound().GetRecord(); {
		case ShowsLaterDecision(o, r.Id, r.Decision, k.ClusterID):
			return "a later copy was chosen, as the disk of " + other.Host + " shows"
		case o.GetState() != wire.DiskRecord_CURRENT, IsForeign(o, k.ClusterID), Supersedes(r, o):
		case o.Decision < k.Wanted.Decision: // Marathon has replaced it.
		default:
			return "it lacks data of the copy on " + Describe(other.Host, o.Generation, o)
		}
	}
	return ""
}
