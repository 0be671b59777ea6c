package storage

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/internal/confine"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/rights"
)

// lookUpVolume returns the current generation for NAME, and any generation for NAME@GENERATION.
func (v View) lookUpVolume(id string) (*pb.VolumeRecord, *pb.Refused) {
	name := WithoutGeneration(id)
	g := v.ledger.Find(appid.Absolute(id))
	if g == nil {
		if status := ordered.First(v.Apps.Reclaimed(), func(other *pb.VolumeStatus) bool { return other.Name == name }); status != nil {
			return nil, refusal.Conflict("Volume %s was given back to the app %s; it is used and deleted with that app", name, status.Apps[0])
		}
		return nil, refusal.NotFound("Volume '%s' does not exist; `troupe volume list` shows all", appid.Absolute(id))
	}
	return g, nil
}

// WithoutGeneration returns the absolute name in NAME or NAME@GENERATION.
func WithoutGeneration(id string) string {
	name, _, _ := strings.Cut(appid.Absolute(id), "@") // The ledger also resolves ".." after the @ first.
	return name
}

// deferredCall is a request that waits for the master's next report, which shows the tasks and jobs that use a volume.
type deferredCall struct {
	from   actors.PID
	call   *pb.ChangeVolume
	needed uint64
}

// Defer keeps a request until the master's next report. Turn.Receive then passes it to its Handler, and sends the response.
func (v *Volumes) Defer(from actors.PID, call *pb.ChangeVolume) {
	v.deferred = append(v.deferred, deferredCall{from, call, v.link.Ask()})
}

// Handler returns the response to a deferred request. It calls Turn.Change with the permissions of the request's sender.
type Handler func(*pb.ChangeVolume) actors.Message

// RefuseUninformed refuses a request for which the master sends no report.
func RefuseUninformed(why string) *pb.Refused {
	return refusal.Unavailable("It is unknown whether the volume is in use; try again later: %s", why)
}

// resumeVolumeCalls handles the requests whose report has arrived.
func (t Turn) resumeVolumeCalls(handle Handler) {
	for ; len(t.deferred) > 0 && t.reported >= t.deferred[0].needed; t.deferred = t.deferred[1:] {
		next := t.deferred[0]
		t.Journal.Send(next.from, handle(next.call))
		t.hurryVolumes()
	}
}

// RefuseDeferred refuses all requests that wait for a report.
func (t Turn) RefuseDeferred(why string) {
	for _, next := range t.deferred {
		t.Journal.Send(next.from, RefuseUninformed(why))
	}
	t.deferred = nil
}

// Change returns the response to a request. If the request gives an orphaned volume back to its app, Change returns only that volume.
func (t Turn) Change(msg *pb.ChangeVolume) (response actors.Message, orphan *pb.VolumeRecord) {
	if msg.Kind == pb.ChangeVolume_MOVE {
		return t.moveVolumes(msg), nil
	} else if refused := t.refuseMoving(msg); refused != nil {
		return refused, nil
	}
	var g *pb.VolumeRecord
	var refused *pb.Refused
	if msg.Kind == pb.ChangeVolume_CREATE || msg.Kind == pb.ChangeVolume_RESTORE {
		g, refused = t.addGeneration(msg)
	} else if msg.Kind == pb.ChangeVolume_USE {
		if g, refused = t.useVolume(msg); refused == nil && g.State == pb.VolumeRecord_ORPHANED {
			return nil, g
		}
	} else if msg.Kind == pb.ChangeVolume_COMMIT {
		return t.commitVolumes(msg), nil
	} else if g, refused = t.lookUpVolume(msg.Id); refused == nil && msg.Online {
		return t.discardVolume(g, msg.Acceptance), nil
	} else if refused == nil {
		refused = t.deleteVolume(g, msg.Acceptance)
	}
	if refused != nil {
		return refused, nil
	}
	return t.Status(t.Session.Now(), g, t.Apps.Users()), nil
}

// addGeneration handles CREATE and RESTORE.
func (t Turn) addGeneration(msg *pb.ChangeVolume) (*pb.VolumeRecord, *pb.Refused) {
	name := appid.Absolute(msg.Id)
	if err := namedvolume.CheckName(name); err != nil {
		return nil, refusal.Invalid("%v", err)
	}
	if msg.Size < 0 || msg.Size > definition.MaxVolumeSize {
		return nil, refusal.Invalid("size: expected a number of megabytes from 1 to %d, not %d", definition.MaxVolumeSize, msg.Size)
	}
	if len(msg.Host) > confine.MaxName {
		return nil, refusal.Invalid("host: expected the name or ID of an agent, not a text of %d bytes", len(msg.Host))
	}
	if len(msg.SourceDigest) > 2*sha256.Size {
		return nil, refusal.Invalid("sourceDigest: expected a SHA-256 in hexadecimal, not a text of %d bytes", len(msg.SourceDigest))
	}
	if err := t.checkMaster(); err != nil {
		return nil, refusal.Invalid("%v", err)
	}
	if refused := t.refuseMemberHost(name, msg.Host); refused != nil {
		return nil, refused
	}
	current := t.ledger.Current(name)
	role, disk := t.Cluster.DefaultRole(name), &pb.PersistentVolume{Type: new(definition.DiskRoot)}
	if current != nil {
		role, disk = current.Role, proto.CloneOf(current.Disk)
	}
	if msg.Size > 0 {
		disk.Size = new(msg.Size)
	}
	if current == nil || msg.Kind == pb.ChangeVolume_RESTORE {
		if refused := t.Cluster.CheckLimits(t.Rights, additionOf(name, disk)); refused != nil {
			return nil, refused
		}
	}
	if msg.Kind == pb.ChangeVolume_CREATE {
		return t.createOnRequest(name, role, disk, msg.Host)
	}
	if refused := t.refuseMemberRequest(name, msg); refused != nil {
		return nil, refused
	}
	if refused := t.refuseMounted(name); refused != nil && !msg.Online {
		return nil, refused
	}
	earlier, host := t.ledger.Of(name), cmp.Or(msg.Host, t.hostOfRestore(name))
	g := t.newVolume(name, role, pb.VolumeRecord_RESTORING, disk)
	for _, interrupted := range earlier {
		if interrupted.State == pb.VolumeRecord_RESTORING {
			t.ledger.Abandon(ledgerEffects{t}, interrupted)
		}
	}
	g.Host, g.Restored, g.FormerWriter = host, !msg.Empty, t.ledger.LastWriter(current)
	g.SourceDigest = cmp.Or(msg.SourceDigest, g.SourceDigest)
	if g.Confirmed = t.isConfirmed(name, msg); g.Restored {
		g.Origin = t.originOfRestore(name)
	}
	return g, nil
}

// createOnRequest handles CREATE. It can be repeated, and can correct a volume for which no agent was found yet.
func (t Turn) createOnRequest(name, role string, disk *pb.PersistentVolume, host string) (*pb.VolumeRecord, *pb.Refused) {
	g := t.ledger.Current(name)
	switch {
	case g == nil:
		g = t.newVolume(name, role, pb.VolumeRecord_CURRENT, disk)
	case g.Id == "":
	case host != "" && !matchesHost(host, g.Host, g.AgentId):
		return nil, refusal.Conflict("Volume %s already exists on %s; `troupe volume move` takes it to another host", name, g.Host)
	case disk.GetSize() != g.Disk.GetSize():
		return nil, refusal.Conflict("Volume %s already exists with another size; the definitions of its apps can change the size", name)
	default:
		return g, nil
	}
	g.Host, g.Disk = host, disk
	t.keepVolume(g)
	return g, nil
}

// refuseMounted returns an error if tasks are known to use a volume. They could write data that a restore would hide.
func (v View) refuseMounted(name string) *pb.Refused {
	for _, i := range v.InstancesOn(name) {
		switch {
		case i.Unreachable:
		case i.App.definition() == nil:
			return refusal.Conflict("Volume %s is still in use by the deleted app %s on %s; wait until its instances have ended", name, i.App.id(), i.At.Host)
		case !v.ledger.Current(name).GetPresent():
			return refusal.Conflict("Volume %s may be in use by %s on %s; wait until `troupe agents` shows that host as unreachable, "+
				"or stop the app with `troupe app scale %[2]s 0`", name, i.App.id(), i.At.Host)
		default:
			return refusal.Conflict("Volume %s is in use by %s on %s; stop it first with `troupe app scale %[2]s 0`", name, i.App.id(), i.At.Host)
		}
	}
	switch unfinished, active := v.Apps.Runs(name); {
	case unfinished.GetActive():
		return refusal.Conflict("Volume %s is in use by the run %s; wait until it has ended", name, unfinished.Id)
	case active != nil:
		return refusal.Conflict("Volume %s is in use by the task %s; %s", name, active.TaskId, killAdvice(active.TaskId))
	}
	return v.RefuseUsed(v.ledger.Current(name))
}

// RefuseUsed returns an error if the master knows a task of any framework on a copy, which can be nil.
func (v View) RefuseUsed(g *pb.VolumeRecord) *pb.Refused {
	if tasks := v.ledger.Tasks(g); len(tasks) > 0 {
		return refusal.Conflict("Volume %s is in use by the task %s on %s; %s", v.ledger.ID(g), tasks[0], g.Host, killAdvice(tasks[0]))
	}
	return nil
}

// useVolume handles USE. It returns an orphaned volume unchanged.
func (t Turn) useVolume(msg *pb.ChangeVolume) (*pb.VolumeRecord, *pb.Refused) {
	name, _, numbered := strings.Cut(appid.Absolute(msg.Id), "@")
	if msg.Host == "" && !numbered {
		return nil, refusal.Invalid("host: expected the host of the copy to use; `troupe volume list` shows the copies")
	}
	found := slices.DeleteFunc(slices.Clone(t.ledger.Of(name)), func(g *pb.VolumeRecord) bool {
		return g.State == pb.VolumeRecord_DELETING || g.State == pb.VolumeRecord_DELETED || g.Id == "" || numbered && g != t.ledger.Find(appid.Absolute(msg.Id)) ||
			msg.Host != "" && !matchesHost(msg.Host, g.Host, g.AgentId) || msg.Generation != 0 && msg.Generation != g.Generation
	})
	if present := slices.DeleteFunc(slices.Clone(found), func(g *pb.VolumeRecord) bool { return !g.Present }); len(present) > 0 {
		found = present
	}
	switch {
	case len(found) == 0:
		return nil, refusal.NotFound("Volume '%s' has no such copy; `troupe volume list` shows all", name)
	case len(found) > 1:
		var ids []string
		for _, g := range found {
			ids = append(ids, fmt.Sprintf("%s (generation %d)", t.ledger.ID(g), g.Generation))
		}
		return nil, refusal.Conflict("Volume %s has several copies on %s: %s; choose one by its ID", name, msg.Host, strings.Join(ids, ", "))
	}
	g := found[0]
	if why := t.ledger.Unfit(g); why != "" {
		return nil, refusal.Conflict("Volume %s can't be used on %s: %s", t.ledger.ID(g), g.Host, why)
	}
	if g.State == pb.VolumeRecord_ORPHANED {
		return g, nil
	}
	if g.State != pb.VolumeRecord_CURRENT {
		if refused := t.refuseMounted(name); refused != nil {
			return nil, refused
		}
	}
	t.chooseGeneration(g)
	t.Effects.Wake(name)
	return g, nil
}

// chooseGeneration makes a generation the current one on request. Its apps may have failed because of the former files, so their
// delays end.
func (t Turn) chooseGeneration(g *pb.VolumeRecord) {
	t.ledger.Choose(ledgerEffects{t}, g)
	t.Effects.ResetDelays(g.Name)
}

// deleteVolume makes a generation be destroyed when its agent is offered.
func (t Turn) deleteVolume(g *pb.VolumeRecord, acceptance *consequence.Acceptance) *pb.Refused {
	if users := t.Apps.Users()[g.Name]; g.State == pb.VolumeRecord_CURRENT && len(users) > 0 {
		if !slices.ContainsFunc(users, func(a App) bool { return a.definition() != nil }) {
			return refusal.Conflict("Volume %s is in use by %s until its instances have ended; the app is already deleted", g.Name, users[0].id())
		}
		return refusal.Conflict("Volume %s is in use by %s; delete these apps or remove the volume from them first", g.Name, strings.Join(appIDs(users), ", "))
	}
	if r, _ := t.Apps.Runs(g.Name); g.State == pb.VolumeRecord_CURRENT && r != nil {
		return refusal.Conflict("Volume %s is in use by the run %s; wait until it has ended", g.Name, r.Id)
	}
	if g.State == pb.VolumeRecord_CURRENT && len(g.Claims) > 0 {
		claim := g.Claims[0]
		if t.Rights.Level("/") < rights.Viewer { // The jobs may be in other groups.
			return refusal.Conflict("Volume %s is in use by jobs; delete them or remove the volume from them first", g.Name)
		}
		return refusal.Conflict("Volume %s is in use by the jobs %s; delete them or remove the volume from them first. If their framework %s "+
			"won't run again, tear it down", g.Name, strings.Join(claim.Jobs, ", "), claim.FrameworkId)
	}
	if refused := cmp.Or(t.refuseRequested(g), t.RefuseUsed(g)); refused != nil {
		return refused
	}
	if t.ledger.IsHidden(g) {
		return refusal.Conflict("Volume %s may have the latest data, but its files are missing on %s; mount its disk. If that disk is lost, first choose "+
			"the data to continue with, by `troupe volume use` or `troupe volume restore`", t.ledger.ID(g), g.Host)
	}
	if refused := t.refuseDeletion(g, acceptance); refused != nil {
		return refused
	}
	t.ledger.Delete(ledgerEffects{t}, g)
	return nil
}

// refuseDeletion refuses to delete a generation that may have the only copy of some files, unless the request accepts that.
func (v View) refuseDeletion(g *pb.VolumeRecord, acceptance *consequence.Acceptance) *pb.Refused {
	if g.Id == "" || g.State == pb.VolumeRecord_RESTORING || g.State == pb.VolumeRecord_DELETING {
		return nil
	}
	id := v.ledger.ID(g)
	return refusal.Unaccepted(acceptance, []*consequence.Consequence{
		consequence.New(consequence.DeleteData, id, "the volume %s on %s is deleted with all its data", id, g.Host),
	})
}
