package rollout

import (
	"slices"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// This file adds and advances slots for the events. Handle removes the entries that become empty.

// hold adds slots with a former version.
func hold(r *pb.RolloutRecord, name string, v *pb.AppVersion, count int) {
	switch slots := find(r.Held, name, v.Configuration); {
	case slots == nil:
		r.Held = append(r.Held, &pb.Slots{Name: name, Version: v.Version, Configuration: v.Configuration, Count: int32(count)})
	case name == "":
		slots.Count += int32(count)
	}
}

// holdOccupied adds the slots of the instances that don't have held ones yet.
func holdOccupied[I Instance](r *pb.RolloutRecord, app App[I]) {
	known := r.Held
	for _, i := range app.Instances {
		f := i.Facts()
		if app.Named == (f.Slot != "") && !f.Stopping && (app.Named || f.isActive()) && find(known, f.Slot, f.Configuration) == nil {
			hold(r, f.Slot, &pb.AppVersion{Version: f.Version, Configuration: f.Configuration}, 1)
		}
	}
}

// holdFormer is like holdOccupied, but leaves out the instances of the target.
func holdFormer[I Instance](r *pb.RolloutRecord, app App[I]) {
	holdOccupied(r, app)
	r.Held = slices.DeleteFunc(r.Held, func(slots *pb.Slots) bool { return slots.Configuration == r.Target.Configuration })
}

// advance gives the target to one of these slots, preferably to a broken one.
func advance(r *pb.RolloutRecord, slots *pb.Slots) {
	if slots.Count, slots.Broken = slots.Count-1, max(0, slots.Broken-1); slots.Name != "" {
		r.Advanced = append(r.Advanced, slots.Name)
	}
}

// shrink reduces the counted slots that are held to a limit. Those without a ready instance go first, and then those of the latest version.
func shrink(r *pb.RolloutRecord, limit int, ready map[*pb.Slots]int32) {
	excess := Count(r.Held) - limit
	for _, kept := range []map[*pb.Slots]int32{ready, nil} {
		for _, slots := range slices.Backward(r.Held) {
			for ; excess > 0 && slots.Count > kept[slots]; excess-- {
				advance(r, slots)
			}
		}
	}
}

// followNames gives a version to each new slot. A slot whose name disappears keeps its version, because its files may return.
func followNames[I Instance](r *pb.RolloutRecord, app App[I]) {
	known, hasTarget := map[string]bool{}, map[string]bool{}
	for _, i := range app.Instances {
		if f := i.Facts(); f.Configuration == r.Target.Configuration {
			hasTarget[f.Slot] = true
		}
	}
	for _, slot := range r.Held {
		if known[slot.Name] = true; hasTarget[slot.Name] { // An earlier version of Marathon has led in the meantime.
			advance(r, slot)
		}
	}
	for _, name := range r.Advanced {
		known[name] = true
	}
	for _, name := range app.Names {
		switch {
		case known[name]:
		case addsStable(r) && !hasTarget[name]:
			hold(r, name, r.Stable, 1)
		default:
			r.Advanced = append(r.Advanced, name)
		}
	}
}
