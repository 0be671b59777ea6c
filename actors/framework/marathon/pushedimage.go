package marathon

import (
	"slices"
	"strings"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/messages/images"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// The masters keep a pushed image as long as a stored definition names it. To prune one, they first have its versions removed.

// pushedImages returns those of an app or a pod, including the images of its volumes.
func pushedImages(def *pb.App) []string {
	return slices.DeleteFunc(allImages(def), func(name string) bool { return !images.IsPushed(name) })
}

// allImages is like pushedImages, and includes the images of other registries.
func allImages(def *pb.App) []string {
	names := []string{definition.ImageOf(def)}
	for _, container := range def.GetPod().GetContainers() {
		names = append(names, container.GetImage().GetId())
	}
	for _, volume := range def.GetContainer().GetVolumes() {
		names = append(names, volume.GetImage())
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// builtDigest returns the digest by which an app names a pushed image, as it does after a build; empty for other images.
func builtDigest(def *pb.App) string {
	if name, digest, _ := strings.Cut(definition.ImageOf(def), "@"); images.IsPushed(name) {
		return digest
	}
	return ""
}

// currentVersions returns the versions that the instances, the runs and the deployment of an app need.
func (m *Marathon) currentVersions(record *pb.AppRecord) []string {
	current := neededVersions(record, m.apps.Get(record.GetId()))
	if d := m.locks[record.GetId()]; d != nil {
		for _, before := range d.record.Before {
			if before.GetId() == record.GetId() {
				current = append(current, before.GetVersion())
			}
		}
	}
	for _, r := range m.runs.All() {
		if r.record.Definition != nil && r.record.Run.AppId == record.GetId() {
			current = append(current, r.record.Definition.GetVersion())
		}
	}
	return current
}

// imagesOfVersions returns the versions of an app that name pushed images. Those of a deleted app count only while its tasks run.
func (m *Marathon) imagesOfVersions(record *pb.AppRecord) (found []*images.Definition) {
	var current []string
	for _, definition := range record.GetVersions() {
		names := pushedImages(definition)
		if len(names) == 0 {
			continue
		}
		if current == nil {
			current = m.currentVersions(record)
		}
		one := &images.Definition{Id: record.GetId(), Version: definition.GetVersion(), Current: slices.Contains(current, definition.GetVersion())}
		if !one.Current && m.apps.Get(record.GetId()).definition() == nil {
			continue
		}
		for _, name := range names {
			image := pinned(record, definition, name)
			if image != nil {
				one.Images = append(one.Images, name+"@"+image.GetDigest())
			}
			if image == nil || one.Current { // The next change of the app can look up the tag again.
				one.Images = append(one.Images, name)
			}
		}
		found = append(found, one)
	}
	return found
}

// findDefinitions lists the versions that use pushed images.
func (m *Marathon) findDefinitions(s *framework.Session) {
	found := &images.DefinitionsFound{}
	for _, record := range m.histories("/") {
		found.Definitions = append(found.Definitions, m.imagesOfVersions(record)...)
	}
	s.Reply(found)
}

func (m *Marathon) forgetVersions(s *framework.Session, msg *images.ForgetVersions) {
	byApp := map[string][]string{}
	for _, definition := range msg.Definitions {
		byApp[definition.Id] = append(byApp[definition.Id], definition.Version)
	}
	for _, record := range m.histories("/") {
		for _, version := range byApp[record.GetId()] {
			if !slices.Contains(m.currentVersions(record), version) {
				m.removeVersion(record, version)
			}
		}
	}
	m.findDefinitions(s)
}
