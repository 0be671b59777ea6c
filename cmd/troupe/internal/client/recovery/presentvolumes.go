package recovery

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
)

// A restore can replace a later state of the same cluster. This file keeps what only that state knows about the volumes.

// laterVolumes returns the volumes in the present state of a saved framework; none if the framework has another ID by now.
func laterVolumes(saved *local.FrameworkData, present []*local.FrameworkData) (volumes []*marathon.VolumeRecord, err error) {
	for _, current := range present {
		if id, entries := frameworkID(saved), current.Entries; id != nil && bytes.Equal(id, frameworkID(current)) {
			err = each(&entries, keyVolume, func(volume *marathon.VolumeRecord) bool { volumes = append(volumes, volume); return false })
		}
	}
	return volumes, err
}

// putVolume adds a volume to a state, in place of the entry for the same copy.
func putVolume(state *local.FrameworkData, volume *marathon.VolumeRecord) error {
	if err := each(&state.Entries, keyVolume, func(other *marathon.VolumeRecord) bool {
		return other.Uuid != volume.Uuid && (other.Id != volume.Id || other.Host != volume.Host)
	}); err != nil {
		return err
	}
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(volume)
	state.Entries = append(state.Entries, &local.Entry{Key: keyVolume + volume.Uuid, Value: value})
	sortEntries(state.Entries)
	return err
}

// keepDeletions adds the generations that were deleted after a state was saved, except its current ones.
func keepDeletions(saved *local.FrameworkData, present []*local.FrameworkData) error {
	later, err := laterVolumes(saved, present)
	if err != nil {
		return err
	}
	var current []string
	if err := each(&saved.Entries, keyVolume, func(volume *marathon.VolumeRecord) bool {
		if volume.State == marathon.VolumeRecord_CURRENT {
			current = append(current, volume.Id, volume.Uuid)
		}
		return true
	}); err != nil {
		return err
	}
	for _, volume := range later {
		isDeleted := volume.State == marathon.VolumeRecord_DELETED || volume.State == marathon.VolumeRecord_DELETING
		if isDeleted && !slices.Contains(current, volume.Id) && !slices.Contains(current, volume.Uuid) {
			if err := putVolume(saved, volume); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepPresentFiles gives each volume without a snapshot the generation that the cluster has chosen since the state was saved. Marathon
// would otherwise wait for the saved one, if that was on a former host. It also notes which volumes Marathon will find by itself.
func (p *Plan) keepPresentFiles(present []*local.FrameworkData, isDrill bool) error {
	for _, saved := range p.State.Frameworks {
		later, err := laterVolumes(saved, present)
		if err != nil {
			return err
		}
		for _, record := range later {
			at := slices.IndexFunc(p.volumes, func(v volume) bool { return v.Name == record.Name })
			if at < 0 || record.State != marathon.VolumeRecord_CURRENT || !record.Used || record.Lost || record.Decision < p.volumes[at].Decision {
				continue
			}
			v := &p.volumes[at]
			if v.continued = true; v.source != nil || v.awaited || !v.Lost && v.Id == record.Id || p.contents.agents[record.AgentId] == "" {
				continue
			}
			if isDrill && !p.contents.record.Recovery.Drill { // Its files are from a test.
				continue
			}
			if err := each(&saved.Entries, keyVolume, func(other *marathon.VolumeRecord) bool { return other.Uuid != v.Uuid }); err != nil {
				return err
			}
			record.Claims, v.VolumeRecord = v.Claims, record
			if err := putVolume(saved, record); err != nil {
				return err
			}
		}
	}
	return nil
}

// restoreDeleted plans the restore of the volumes that the cluster has deleted since the state was saved, as in an accidental purge.
func (p *Plan) restoreDeleted(present []*local.FrameworkData) error {
	for _, saved := range p.State.Frameworks {
		later, err := laterVolumes(saved, present)
		if err != nil {
			return err
		}
		for i := range p.volumes {
			v := &p.volumes[i]
			isDeletion := func(record *marathon.VolumeRecord) bool {
				return record.Id == v.Id && record.State == marathon.VolumeRecord_DELETED
			}
			isSuccessor := func(record *marathon.VolumeRecord) bool {
				return record.Name == v.Name && record.State != marathon.VolumeRecord_DELETED
			}
			if v.source != nil && !v.Lost && slices.ContainsFunc(later, isDeletion) && !slices.ContainsFunc(later, isSuccessor) {
				v.deleted, v.rolledBack = true, true
			}
		}
	}
	p.chooseMembers()
	return nil
}
