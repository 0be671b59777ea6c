// Package references describes the images, secrets and volumes that the stored definitions of a framework need. A scheduler
// publishes them for each of its groups:
//
//	s.PublishReferences("/lab", &references.Definition{Kind: "job", Id: "train", Images: []string{"troupe.internal/lab/train:3"}})
//
// The master then keeps these images, and lets no deployer change what a definition with access to its host uses. A definition can
// also declare a set of tasks; see package sets.
package references

import (
	"fmt"
	"slices"
)

// KeyPrefix begins the keys of the registry's entries of the type Stored.
const KeyPrefix = "reference/"

// OwnerLabel is the label of a framework with the ID of the definition that runs its scheduler; see Definition.Scheduler.
const OwnerLabel = "troupe-owner"

// IsEmpty reports whether a definition refers to nothing.
func (d *Definition) IsEmpty() bool {
	images := len(d.GetImages()) + len(d.GetCachedImages()) + len(d.GetEarlierVersions())
	data := len(d.GetVolumes()) + len(d.GetHostPaths())
	declares := d.GetSet() != nil || d.GetRevision() != nil || d.GetScheduler()
	return images+data+len(d.GetSecrets())+len(d.GetPrepared())+len(d.GetSteps()) == 0 && !declares
}

// AllImages returns the images of a definition and of its earlier versions.
func (d *Definition) AllImages() []string {
	all := slices.Clone(d.GetImages())
	for _, version := range d.GetEarlierVersions() {
		all = append(all, version.Images...)
	}
	return all
}

// NeedConfirmation reports whether the master must know a new list before its definitions are stored. This is the case if the list adds
// an image, because the master could otherwise remove it. It is also the case if the list adds or changes a set, adds a revision, or adds
// an input of a definition with access to its host.
func NeedConfirmation(before, after []*Definition) bool {
	old := make(map[*Definition]bool, len(before))
	for _, d := range before {
		old[d] = true
	}
	var added []protection
	for _, d := range after {
		if !old[d] {
			added = append(added, protectionsOf(d)...)
		}
	}
	if len(added) == 0 {
		return false
	}
	known := map[protection]bool{}
	for _, d := range before {
		for _, p := range protectionsOf(d) {
			known[p] = true
		}
	}
	return slices.ContainsFunc(added, func(p protection) bool { return !known[p] })
}

// protection is something that the master refuses because of a definition.
type protection struct{ from, name string }

func protectionsOf(d *Definition) (list []protection) {
	for _, image := range d.AllImages() {
		list = append(list, protection{"removal of the image", image})
	}
	if set := d.GetSet(); set != nil {
		list = append(list, protection{fmt.Sprintf("stop of more than %d of %d members", set.MaxUnavailable, set.Size), d.Id})
	}
	if revision := d.GetRevision(); revision != nil {
		list = append(list, protection{"expiry of the revision", revision.Key})
	}
	if d.GetHostAccess() == "" {
		return list
	}
	for _, image := range d.Images {
		list = append(list, protection{"change of the image", image})
	}
	for _, secret := range d.Secrets {
		list = append(list, protection{"change of the secret", secret})
	}
	for _, volume := range d.Volumes {
		list = append(list, protection{"change of the volume", volume.GetName()})
	}
	return list
}
