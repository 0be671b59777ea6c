package marathon

import (
	"fmt"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/appdata"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/messages/consequence"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An app can have data in a volume that it doesn't use: an orphaned one, or one that only a later definition names. Marathon
// may find such a volume at any time, also while the app runs. This file describes them for plans, problems and the app's status.
//
// Plans warn of these volumes. A change therefore counts as a decision only about those that Marathon had found before it.

// outdatedText describes the later volume of an app, and what to do.
func (m *Marathon) outdatedText(a *app, g *pb.VolumeRecord) string {
	advice := "Apply the latest definition"
	switch { // definition.CheckVolumes refuses to remove volumes without a name.
	case !definition.Resident(a.definition()):
	case slices.ContainsFunc(a.instances, func(i *instance) bool { return !m.lacksVolumes(i) }):
		advice = "To keep its volumes without a name, stop it and apply the latest definition with another ID"
	default:
		advice = fmt.Sprintf("Use `troupe app delete %s`, which gives up its volumes without a name, and then apply the latest definition", a.id())
	}
	finding := "is outdated, probably from a backup: a later"
	if a.definition().GetVersionInfo().GetLastConfigChangeAt() > g.Seen.WriterVersion { // It was changed while the volume's host was away.
		finding = "may be outdated, probably from a backup: an unknown"
	}
	target, loss := "the volume "+g.Name, "the volume "+g.Name
	if slices.Contains(definition.VolumeNames(a.definition()), g.Name) {
		target, loss = "other paths of "+target, "the files at those paths"
	}
	return fmt.Sprintf("its definition %s one of %s wrote to %s on %s. %s, or continue without %s with `troupe app restart %s`",
		finding, g.Seen.WriterVersion, target, volumes.Describe(g.Host, g.Generation, g.Seen), advice, loss, a.id())
}

// orphanAdvice returns how an app with this definition gets the data of an orphaned volume. No step deletes anything.
func orphanAdvice(def *pb.App, g *pb.VolumeRecord) string {
	use := fmt.Sprintf("`troupe volume use %s --host=%s`", g.Name, g.Host)
	switch {
	case !definition.Resident(def) || definition.IsPod(def):
		return fmt.Sprintf("save its files with `troupe volume backup %s FILE`", g.Name)
	case def.GetInstances() == 0:
		return "first choose it with " + use
	case def.GetInstances() == 1:
		return fmt.Sprintf("%s. To use both, only choose the data, and add an instance with `troupe app scale %s 2`", exchangeAdvice(def.GetId(), use), def.GetId())
	}
	return "choose it with " + use + ", and add an instance"
}

func exchangeAdvice(id, use string) string {
	return fmt.Sprintf("stop the app with `troupe app scale %s 0`, choose the data with %s, and start it with `troupe app scale %[1]s 1`, which keeps the present volume as orphaned", id, use)
}

// userOfOther returns the instance that runs on another copy of an orphaned volume; nil if there is none.
func (a *app) userOfOther(g *pb.VolumeRecord) *instance {
	return ordered.First(a.instances, func(i *instance) bool {
		return !i.awaitsVolumes() && slices.ContainsFunc(i.volumes(), func(own *pb.LocalVolume) bool { return own.GetPersistenceId() == g.Id })
	})
}

// orphanText describes an orphaned volume of an app, and what to do.
func orphanText(a *app, g *pb.VolumeRecord) string {
	if i := a.userOfOther(g); i != nil {
		return fmt.Sprintf("its volume on %s has the copy %s on %s, which may be older. `troupe volume delete %[2]s` deletes it. To use the copy instead, %[4]s",
			i.agent.Host, g.Name, g.Host, orphanAdvice(a.definition(), g))
	}
	verb := "runs"
	if len(active(a.instances)) == 0 {
		verb = "would start"
	}
	return fmt.Sprintf("it %s without the data in its orphaned volume %s on %s. To use that data, %s. If it isn't needed, `troupe volume delete %[2]s` deletes it",
		verb, g.Name, g.Host, orphanAdvice(a.definition(), g))
}

// unusedVolumes describes the volumes with data of an app that it doesn't use.
func (m *Marathon) unusedVolumes(a *app) (texts []string) {
	if g := m.volumeView().LaterVolume(a.id()); g != nil && m.sees(g.Name) {
		texts = append(texts, m.outdatedText(a, g))
	}
	for _, g := range m.orphansOf(a.id()) {
		texts = append(texts, orphanText(a, g))
	}
	for _, i := range a.instances {
		if i.isReclaimed() && definition.Resident(a.definition()) && a.queue.missing == 0 && len(a.instances) > 1 {
			text, _ := reclaimedText(i)
			texts = append(texts, "it "+text)
		}
	}
	return texts
}

// unusedVolumeTrouble returns a problem if an app should run, and doesn't use its data in a volume; nil otherwise. It is critical
// unless a plan has warned of it.
func (m *Marathon) unusedVolumeTrouble(g *pb.VolumeRecord) *trouble.Trouble {
	one := &trouble.Trouble{Kind: "volume_unused", Severity: trouble.Severity_CRITICAL, AffectedCount: 2}
	a := m.apps.Get(g.Seen.GetWriter())
	if id := m.ownerOfOrphan(g); id != "" {
		a = m.apps.Get(id)
	}
	switch {
	case a.definition().GetInstances() == 0:
		return nil
	case g.State == pb.VolumeRecord_ORPHANED:
		if one.Text = orphanText(a, g); a.definition().GetVersion() > g.Since || a.userOfOther(g) != nil {
			one.Severity = trouble.Severity_WARNING
		}
	case m.volumeView().LaterVolume(a.id()) == g && len(active(a.instances)) > 0: // Otherwise it is reported as waiting.
		one.Text = "it runs, but " + m.outdatedText(a, g)
	default:
		return nil
	}
	one.Text, one.Affected = "app "+a.id()+": "+one.Text, []string{"app " + a.id(), "volume " + g.Name}
	one.Step = reason.Do(reason.Explain, a.id())
	return one
}

// unusedVolumeEffects warns if a change starts an app without its data in such a volume, or accepts an outdated definition.
func (m *Marathon) unusedVolumeEffects(c definition.Change) (effects []*pb.VolumeEffect) {
	warn := func(g *pb.VolumeRecord, format string, args ...any) {
		effects = append(effects, appdata.Consequence(consequence.LeaveData, g.Name, format, args...))
	}
	if c.After == nil || c.After.GetInstances() == 0 && c.Before.GetInstances() > 0 && definition.SameConfiguration(c.Before, c.After) {
		return nil
	}
	if g := m.volumeView().LaterVolume(c.ID); g != nil && !slices.Contains(definition.VolumeNames(c.After), g.Name) {
		warn(g, "leaves the volume %s, to which a later definition than the stored one has written", g.Name)
	} else if g != nil && !storage.FindsData(c.After, g) {
		warn(g, "may start without its data in the volume %s, because a later definition than the stored one has used other paths there", g.Name)
	}
	added := int(c.After.GetInstances() - c.Before.GetInstances())
	if a := m.apps.Get(c.ID); a != nil && added > 0 {
		waiting := a.resumable()
		if due := waiting[:min(len(waiting), added)]; len(due) == added && !slices.ContainsFunc(due, func(i *instance) bool { return !i.isReclaimed() }) {
			return effects // A request has chosen their volumes.
		}
	}
	if !c.After.IsStateful() || c.After.GetInstances() == 0 {
		return effects
	}
	for _, g := range m.orphansOf(c.ID) {
		switch {
		case c.Before == nil && definition.Resident(c.After) && !definition.IsPod(c.After):
			warn(g, "starts on empty volumes instead of the orphaned %s on %s; to use that one, create the app with 0 instances, and choose it with `troupe volume use`", g.Name, g.Host)
		case c.Before == nil:
			warn(g, "starts without the data in the orphaned volume %s on %s; to use that data, %s", g.Name, g.Host, orphanAdvice(c.After, g))
		case added > 0:
			warn(g, "starts without the data in the orphaned volume %s on %s; to use that data, %s", g.Name, g.Host, orphanAdvice(c.Before, g))
		case c.Before.GetVersion() <= g.Since:
			warn(g, "continues without the data in the orphaned volume %s on %s; to use that data, %s", g.Name, g.Host, orphanAdvice(c.Before, g))
		}
	}
	return effects
}
