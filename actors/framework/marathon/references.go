package marathon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/exposure"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/references"
)

// With Config.PublishReferences, Marathon publishes two references for each app. The first describes its latest definition, and the second
// lists the pushed images of all its versions, and the images that agents should keep.

// reviewReferences marks an app whose record has changed.
func (m *Marathon) reviewReferences(id string) {
	if m.config.PublishReferences {
		m.unreviewed.Set(id, true)
	}
}

// reviewVersions marks an app whose instances, runs or deployment have changed. This can change which versions of its images are in use.
func (m *Marathon) reviewVersions(id string) {
	if slices.ContainsFunc(m.journal.References(id), func(d *references.Definition) bool { return len(d.Images)+len(d.EarlierVersions)+len(d.Prepared) > 0 }) {
		m.unreviewed.Set(id, true)
	}
}

// restoreReferences is called when the stored state was loaded.
func (m *Marathon) restoreReferences(s *framework.Session) {
	if !m.config.PublishReferences {
		return
	}
	s.PublishReferences("/")
	for _, record := range m.histories("/") {
		m.reviewReferences(record.GetId())
	}
}

// updateReferences derives the references of the marked apps. It must be called before the journal's Write.
func (m *Marathon) updateReferences() {
	for id := range m.unreviewed.All() {
		m.unreviewed.Delete(id)
		a, record := m.apps.Get(id), m.past.Get(id)
		if a != nil {
			record = a.record
		}
		versions := &references.Definition{Kind: images.App, Id: id, Prepared: m.preparedKeys(record), CachedImages: m.cachedImages(a)}
		versions.Scheduler = a.hasSchedulers()
		for _, one := range m.imagesOfVersions(record) {
			if one.Current {
				versions.Images = append(versions.Images, one.Images...)
			} else {
				versions.EarlierVersions = append(versions.EarlierVersions, &references.Version{Version: one.Version, Images: one.Images})
			}
		}
		slices.Sort(versions.Images)
		versions.Images = slices.Compact(versions.Images)
		var latest *references.Definition
		if len(record.GetVersions()) > 0 {
			latest = referencesOf(a.definition())
		}
		m.journal.Refer(id, appid.Parent(id), latest, versions)
	}
}

// cachedImages returns the images of the latest, the stable and the previous working version of an app, which can be nil.
func (m *Marathon) cachedImages(a *app) (cached []string) {
	if a.definition() == nil {
		return nil
	}
	history, stable := m.historyOf(a), a.record.GetRollout().GetStable().GetVersion()
	all := history.Versions
	if at := slices.IndexFunc(all, func(def *pb.App) bool { return def.GetVersion() == stable }); at > 0 {
		history.Versions = all[at:] // The previous version stays until the deployment has succeeded.
	}
	previous := history.LastWorking(false)
	versions := []string{a.definition().GetVersion(), a.record.GetRunning(), stable, previous, history.BeforeScaling(previous)}
	for _, def := range all {
		if !slices.Contains(versions, def.GetVersion()) {
			continue
		}
		for _, name := range allImages(def) {
			if image := pinned(a.record, def, name); image != nil {
				name += "@" + image.GetDigest()
			}
			cached = append(cached, name)
		}
	}
	slices.Sort(cached)
	return slices.Compact(cached)
}

// referToWaitingImages keeps the master from removing the pushed images of definitions that an operation hasn't deployed yet.
func (m *Marathon) referToWaitingImages(op *pb.Operation) {
	if !m.config.PublishReferences {
		return
	}
	for n, part := range op.Parts {
		for _, t := range part.Targets {
			waiting := &references.Definition{Kind: images.App, Id: t.Id}
			if part.State == pb.Part_WAITING {
				for _, name := range pushedImages(t.Change.GetApp()) {
					waiting.Images = append(waiting.Images, name)
					for _, image := range op.Request.Settings.GetImages() {
						if strings.HasPrefix(image, name+"@") {
							waiting.Images = append(waiting.Images, image)
						}
					}
				}
			}
			m.journal.Refer(fmt.Sprint(keyOperation, op.Id, "/", n, t.Id), appid.Parent(t.Id), waiting)
		}
	}
}

// referencesOf returns nil for a deleted app.
func referencesOf(def *pb.App) *references.Definition {
	switch {
	case def == nil:
		return nil
	case definition.IsPod(def):
		return exposure.ReferencesOfPod(def.Pod)
	}
	found := exposure.ReferencesOfApp(def)
	if definition.HasMembers(def) {
		found.Set = &references.Set{Size: uint32(def.GetMembers()), MaxUnavailable: 1}
	}
	return found
}

// requireMaster refuses changes whose references the master must confirm while Marathon is disconnected. Such a change couldn't be stored
// until the next subscription, and all later requests would wait behind it.
func (m *Marathon) requireMaster(changes []definition.Change) *pb.Refused {
	for _, c := range changes {
		if m.config.PublishReferences && !m.connected && references.NeedConfirmation(m.journal.References(c.ID), []*references.Definition{referencesOf(c.After)}) {
			return refusal.Unavailable("The master must confirm the images, secrets and volumes of %s, but Marathon is not connected to it; see `troupe trouble`", c.ID)
		}
	}
	return nil
}
