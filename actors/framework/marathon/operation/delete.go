package operation

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file contains the operation that deletes a group. Marathon lists its apps and pods in the request's field remove.

// planDelete deletes each app after the apps that depend on it, so that these can still save their data.
func (o *operation) planDelete() *pb.Refused {
	var left []*pb.App
	for _, id := range o.Request.Remove {
		left = append(left, o.cluster.Definition(id))
	}
	var previous []int32
	for len(left) > 0 {
		var needed []string
		for _, def := range left {
			needed = append(needed, def.GetDependencies()...)
		}
		needed = distinct(needed)
		isNeeded := func(def *pb.App) bool {
			return slices.ContainsFunc(needed, func(id string) bool { return isWithin(def.GetId(), id) })
		}
		isCycle := !slices.ContainsFunc(left, func(def *pb.App) bool { return !isNeeded(def) })
		part := &pb.Part{After: previous}
		left = slices.DeleteFunc(left, func(def *pb.App) bool {
			if isNeeded(def) && !isCycle {
				return false
			}
			part.Targets = append(part.Targets, removal(def.GetId(), def.Pod != nil))
			return true
		})
		previous = []int32{o.add(part)}
	}
	return o.checkUnlocked(o.Request.Remove)
}

// RepeatsDeletion reports whether an earlier operation is about to delete all apps of a later one. The later one lacks the apps that are
// still stopping, so it wouldn't wait for them. With force, it needn't.
func RepeatsDeletion(earlier, later *pb.Operation) bool {
	var waiting []string
	for _, part := range earlier.Parts {
		for _, t := range part.Targets {
			if part.State == pb.Part_WAITING {
				waiting = append(waiting, t.Id)
			}
		}
	}
	isSame := earlier.Request.Kind == pb.StartOperation_DELETE && earlier.Request.Group == later.Request.Group
	return isSame && waiting != nil && !later.Request.Settings.GetForce() && slices.Equal(distinct(waiting), distinct(later.Request.Remove))
}

// endPartsIn ends the open parts with apps in a group that is being deleted, so that neither they nor their rollbacks create any.
func endPartsIn(op *pb.Operation, group string) (changed bool) {
	for _, part := range op.Parts {
		at := slices.IndexFunc(part.Targets, func(t *pb.Target) bool { return isWithin(t.Id, group) && !isRemoved(t) })
		if !IsOpen(part) || at < 0 {
			continue
		}
		failure := &pb.Failure{Kind: pb.Failure_DELETED, AppId: part.Targets[at].Id}
		if changed = true; part.State == pb.Part_WAITING {
			skip(part, failure)
		} else {
			part.State, part.Failure, part.Hold = pb.Part_FAILED, failure, nil
		}
	}
	return changed
}
