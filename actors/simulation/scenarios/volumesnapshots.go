package scenarios

import (
	"fmt"
	"path"
	"slices"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation/internal/engine"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// With Snapshots, the operator of volumes also takes snapshots, and restores them while the apps run. It sends the requests of
// `troupe volume restore --snapshot`. A list of rows stands for the repository, so restic and the snapshotter aren't simulated.

// Snapshots is a variant of Volumes.
var Snapshots = Spec{
	Name: "snapshots", Usage: "let the operator of --volumes also restore snapshots while the apps run", VariantOf: "volumes",
}

type volumeSnapshots struct {
	// saved contains the rows of each snapshot, by name.
	saved map[string][][]int
	// unchosen contains the persistence IDs of filled generations that were never ready, and never had a writer. They have only the
	// rows of a snapshot, so a restore that overtakes theirs may delete them.
	unchosen map[string]bool
	// restoration is the running command; nil if there is none.
	restoration *restoration
}

type restoration struct {
	name string
	rows []int
	// generation is 0 until Marathon has added it.
	generation int32
	// discard is the persistence ID of the generation to delete first; empty if it is kept.
	discard string
	filled  bool
}

// drawSnapshot returns the next request of a restore; nil if there is none.
func (w *volumeWorkload) drawSnapshot() actors.Message {
	if r := w.restoration; r != nil {
		switch n := w.dice.Intn(40); {
		case r.generation == 0, !w.resting() && (n == 0 || r.filled && n < 5): // The command has got no response, or is killed.
			w.restoration = nil
		case n < 30:
			return w.continueRestore(r)
		case n == 30 || w.data[r.name].awaited: // Somebody else deploys meanwhile.
			return w.define(path.Dir(r.name), w.appOf(path.Dir(r.name)), 1)
		}
		return nil
	}
	name := w.names[w.dice.Intn(len(w.names))]
	current := w.find(name)
	// An older backup of Marathon's state can bring back a restore that had finished.
	unfinished := slices.ContainsFunc(w.listed, func(v *pb.VolumeStatus) bool { return v.Name == name && v.State == "restoring" })
	switch n := w.dice.Intn(60); {
	case current == nil && n < 4 && (w.data[name].discarded || unfinished): // Its apps wait until the command is repeated.
		return w.beginRestore(name, "", "")
	case w.resting() || !current.GetAvailable():
	case n < 4:
		if hosts := w.hostsAt(place{current.AgentId, current.PersistenceId}); len(hosts) == 1 && current.State == "ready" {
			if rows := hosts[0].Machine.Disk().Volumes()[current.PersistenceId].Rows; len(rows) > 0 {
				w.saved[name] = append(w.saved[name], slices.Clip(rows))
			}
		}
	case n == 4 && w.dice.Intn(2) == 0:
		return w.beginRestore(name, "", current.PersistenceId)
	case n == 4:
		return w.beginRestore(name, w.cluster.Storm.AnyAgent().Hostname, "")
	}
	return nil
}

func (w *volumeWorkload) beginRestore(name, host, discard string) actors.Message {
	saved := w.saved[name]
	if len(saved) == 0 {
		return nil
	}
	w.restoration = &restoration{name: name, rows: saved[w.dice.Intn(len(saved))], discard: discard}
	return &pb.ChangeVolume{Kind: pb.ChangeVolume_RESTORE, Id: name, Host: host, Online: true}
}

func (w *volumeWorkload) continueRestore(r *restoration) actors.Message {
	current := w.find(r.name)
	next := w.anyVolume(func(v *pb.VolumeStatus) bool {
		return v.Name == r.name && v.Generation == r.generation && v.State == "restoring"
	})
	switch {
	case next == nil:
		w.restoration = nil
	case r.discard != "" && current.GetPersistenceId() == r.discard:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_DELETE, Id: fmt.Sprintf("%s@%d", r.name, current.Generation), Online: true}
	case r.filled:
		return &pb.ChangeVolume{Kind: pb.ChangeVolume_COMMIT, Id: next.Id, Online: true}
	case next.Available:
		if r.filled = fillVolume(w.cluster, next, r.rows); r.filled {
			w.unchosen[next.PersistenceId] = true
		}
	case w.dice.Intn(30) == 0: // The command gives up.
		w.restoration = nil
	}
	return nil
}

// fillVolume writes the rows of a snapshot to a new generation. It returns false if its agent doesn't run or doesn't have it.
func fillVolume(c *engine.Cluster, next *pb.VolumeStatus, rows []int) bool {
	for _, h := range c.Agents {
		volumes := h.Machine.Disk().Volumes()
		if v := volumes[next.PersistenceId]; h.Machine.AgentID() == next.AgentId && h.Running() && v.Record != nil {
			v.HasFiles, v.Rows = true, rows
			volumes[next.PersistenceId] = v
			return true
		}
	}
	return false
}

// restoreAnswered handles the response to a request of a restore. It returns false if the request has only begun to stop the tasks.
func (w *volumeWorkload) restoreAnswered(request *pb.ChangeVolume, status *pb.VolumeStatus) (done bool) {
	switch request.Kind {
	case pb.ChangeVolume_RESTORE:
		w.restoration.generation = status.Generation
	case pb.ChangeVolume_COMMIT:
		return status.State != "restoring"
	case pb.ChangeVolume_DELETE:
		done = status.State == "deleting" || status.State == "deleted"
		w.data[status.Name].awaited = done
		return done
	}
	return true
}
