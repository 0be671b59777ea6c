package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/restic"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/snapshotapi"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/units"
)

// Options are the flags of the command.
type Options struct {
	// At is the time up to which snapshots are used; zero: the latest ones.
	At    time.Time
	Drill bool
	// WaitFor contains the hosts whose volumes are not restored.
	WaitFor []string
	// Force replaces a cluster that isn't empty, and begins an interrupted restore again.
	Force bool
	// DryRun allows a plan for a cluster that isn't empty.
	DryRun bool
}

// Plan is what a restore will do.
type Plan struct {
	// State is what the masters should have. With Resumed, they already have it.
	State   statestore.Backup
	Resumed bool
	// Obstacles describe what won't run until the operator acts. They are printed with the plan, and again at the end.
	Obstacles []string

	kit      *snapshotapi.Kit
	contents *contents
	// finished means that an earlier command has left neither the target nor a volume to restore.
	finished bool
	// rollsBack means that the volumes on the present hosts are restored too. A resumed restore would hide their later writes again.
	rollsBack bool
	// restoring means that Finish has begun to restore volumes, so apps may have written to their new generations.
	restoring bool
	// since is the time at which the saved cluster began to use the repository; 0 if it is unknown.
	since int64
	// source is the snapshot of the state; nil with Resumed.
	source   *snapshots.Snapshot
	volumes  []volume
	warnings []string
	// images are the snapshots whose images are restored.
	images       []*snapshots.Snapshot
	imagesFailed error
}

// volume is the plan for one volume.
type volume struct {
	*marathon.VolumeRecord
	// source is nil if it has no snapshot.
	source *snapshots.Snapshot
	// companions are the other volumes that must be restored to the same moment, according to the restored definitions.
	companions []string
	// awaited means that its host is in Options.WaitFor.
	awaited bool
	// rolledBack means that it isn't lost, and gets the files of its snapshot because of Options.At, or because it was deleted.
	rolledBack, deleted bool
	// outdated means that an earlier command should have rolled it back. Its apps may have written since, so the operator decides.
	outdated bool
	// continued means that the present cluster uses the saved generation or a successor, which Marathon finds again.
	continued bool
	// displaces means that apps leave the files that they use in the present cluster.
	displaces bool
	// set is the ID of the app whose member writes to the volume, and member is that member's number. set is empty for other volumes. See
	// members.go.
	set    string
	member int
	// emptied means that the restore of another member gives the volume an empty generation. hasSurvivor means that the volume is lost,
	// but isn't restored, because another member still has its files.
	emptied, hasSurvivor bool
}

// isRestored reports whether the command requests a new generation for the volume.
func (v volume) isRestored() bool { return v.isReplaceable() && !v.emptied && !v.hasSurvivor }

// isReplaceable reports whether the volume would be restored if it didn't belong to a set. A volume without a snapshot is replaced only if
// it never had data.
func (v volume) isReplaceable() bool {
	return v.rolledBack || v.Lost && !v.awaited && (v.source != nil || !v.Used)
}

func (v volume) isOutdated() bool { return v.outdated }

// NewPlan reads the repository, and compares it with the present state of the masters. It changes neither.
func NewPlan(ctx context.Context, kit *snapshotapi.Kit, present statestore.Backup, options Options) (*Plan, error) {
	p, repository := &Plan{kit: kit}, restic.Repository{Target: kit.Target}
	current, err := read(present)
	if err != nil {
		return nil, fmt.Errorf("read the state of the masters: %w", err)
	}
	if len(current.agents) == 0 {
		return nil, cli.Refused(errors.New("the cluster has no agent to restore volumes on; start troupe-agent, and let the other hosts join first"))
	}
	recovery := current.record.Recovery
	p.Resumed = recovery != nil && !options.Force && p.checkKey(present) == nil
	switch {
	case !current.isEmpty() && p.hasOtherKey(present):
		err := fmt.Errorf("this cluster is not empty (%s), and the kit belongs to another cluster or an earlier data key; check --kit and --context", current)
		if !options.Force && !options.DryRun {
			return nil, cli.Refused(err)
		}
		p.warn("%v", err)
	case p.Resumed && (recovery.Drill != options.Drill || !options.At.IsZero() && options.At.Unix() != recovery.Until):
		return nil, cli.Refused(fmt.Errorf("this cluster was restored with other flags: --at=%s --drill=%t; use those to continue, or add --force to begin again",
			formatTime(recovery.Until), recovery.Drill))
	case !p.Resumed && !options.Force && !current.isEmpty():
		err := fmt.Errorf("this cluster is not empty (%s); restore on new hosts, or add --force to replace its state", current)
		if !options.DryRun {
			return nil, cli.Refused(err)
		}
		p.warn("%v", err)
	}
	list, incomplete, err := repository.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", snapshots.Redact(kit.Target.Repository), err)
	}
	if incomplete != "" {
		p.warn("some snapshots can't be read, so later ones may exist: %s", incomplete)
	}
	var restored statestore.Backup
	if p.Resumed {
		p.State, p.contents = present, current
		if source := last(list, "", recovery.Until); source != nil {
			if restored, err = p.readSaved(ctx, repository, source); err != nil {
				p.warn("the snapshots of another cluster may not be recognized: %v", err)
			}
		}
	} else {
		p.warnOfDrill(current, options.Drill)
		p.rollsBack = !options.At.IsZero()
		if p.rollsBack && recovery.GetUntil() == options.At.Unix() {
			p.warn("this cluster was already restored to that time; apps no longer get what they have written since to the volumes that are restored again")
		}
		if recovery = (&snapshots.Recovery{Until: options.At.Unix(), Drill: options.Drill}); options.At.IsZero() && len(list) > 0 {
			recovery.Until = list[len(list)-1].Time
		}
		if err := p.chooseState(ctx, repository, list, present, current.agents, recovery); err != nil {
			return nil, err
		}
		if !current.isEmpty() {
			names, err := removeReplaced(&p.State, present)
			if err != nil {
				return nil, fmt.Errorf("read the state of the masters: %w", err)
			}
			if len(names) > 0 {
				p.warn("%s", replacedWarning(names))
			}
		}
	}
	all := &snapshots.Status{Snapshots: list, Settings: p.contents.record.Settings}
	list = p.ofOneCluster(slices.DeleteFunc(slices.Clone(list), func(one *snapshots.Snapshot) bool { return one.Time > recovery.Until }))
	p.chooseImages(list, recovery.Until)
	if err := p.chooseVolumes(list, options.WaitFor); err != nil {
		return nil, err
	}
	p.findCrowdedSets(options.WaitFor)
	if p.Resumed {
		return p, p.checkRepetition(ctx, repository, all, restored, options.DryRun)
	}
	if err := cmp.Or(p.keepPresentFiles(present.Frameworks, current.record.Recovery.GetDrill()), p.restoreDeleted(present.Frameworks)); err != nil {
		return nil, fmt.Errorf("read the state of the masters: %w", err)
	}
	p.noteOutdated(current.volumes)
	p.findDisplaced(current.volumes)
	p.findHostPaths(list)
	return p, nil
}

// hasOtherKey reports whether a state has a data key that isn't the kit's.
func (p *Plan) hasOtherKey(state statestore.Backup) bool {
	stored, err := registrar.Secrets(state.Entries)
	return err == nil && stored.Key.GetId() != "" && stored.Key.GetId() != p.kit.DataKey.ID()
}

// warnOfDrill warns if a drill replaces a cluster that may be in use.
func (p *Plan) warnOfDrill(current *contents, drill bool) {
	if drill && !current.isEmpty() && !current.record.Recovery.GetDrill() {
		p.warn("this cluster is not empty, and --drill turns it into a drill: its apps wait, its jobs are disabled, and it takes no snapshots " +
			"and sends no notifications; rehearse on other hosts")
	}
}

// NextStep returns the advice for a restore that has failed after the state was restored. It never restores a volume twice.
func (p *Plan) NextStep() string {
	switch {
	case p.finished:
		return "No state or volume was restored, because the restore of this cluster has already finished; " + beginAgain
	case slices.ContainsFunc(p.volumes, volume.isOutdated):
		return "The restore hasn't finished. Follow the steps above, or repeat the command with --force and --at=" +
			formatTime(p.contents.record.Recovery.Until) + ", which rolls back the state and all volumes again"
	case !slices.ContainsFunc(p.volumes, func(v volume) bool { return v.rolledBack }):
		return "The state is restored; repeat the command without --force to continue"
	case p.restoring: // The error has the command for each volume that wasn't rolled back.
		return "The state and the other volumes are restored. Follow the steps above, then repeat the command without --force. " +
			"With --force, it would roll back the volumes again, and hide what their apps have written since"
	}
	// A resumed restore keeps existing volumes.
	return "The state is restored, but volumes may still have their later files; repeat the command with the same flags"
}

func (p *Plan) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

func formatTime(seconds int64) string { return time.Unix(seconds, 0).Format(time.RFC3339) }

// checkKey returns an error unless the kit has the data key of a state.
func (p *Plan) checkKey(state statestore.Backup) error {
	stored, err := registrar.Secrets(state.Entries)
	if err == nil && stored.Key.GetId() != p.kit.DataKey.ID() {
		err = fmt.Errorf("the kit contains the data key %s, but the state needs %s", p.kit.DataKey.ID(), stored.Key.GetId())
	}
	return err
}

func readState(ctx context.Context, repository restic.Repository, one *snapshots.Snapshot) (statestore.Backup, error) {
	file, err := repository.ReadState(ctx, one)
	if err != nil {
		return statestore.Backup{}, err
	}
	state, err := statestore.ReadBackup(bytes.NewReader(file))
	if err == nil {
		err = registrar.Check(state.Entries)
	}
	return state, err
}

// readSaved reads the state to restore, and sets since.
func (p *Plan) readSaved(ctx context.Context, repository restic.Repository, one *snapshots.Snapshot) (statestore.Backup, error) {
	state, err := readState(ctx, repository, one)
	if err != nil {
		return state, err
	}
	saved, err := read(state)
	p.since = saved.record.Settings.GetSince()
	return state, err
}

func (p *Plan) chooseState(ctx context.Context, repository restic.Repository, list []*snapshots.Snapshot, present statestore.Backup, agents map[string]string,
	recovery *snapshots.Recovery) (err error) {
	if p.source = last(list, "", recovery.Until); p.source == nil {
		if first := ordered.First(list, func(one *snapshots.Snapshot) bool { return one.Volume == "" }); first != nil {
			return cli.NotFound(fmt.Errorf("flag --at: the first snapshot of the state is from %s", formatTime(first.Time)))
		}
		return cli.NotFound(errors.New("the repository has no snapshot of the masters' state"))
	}
	if p.State, err = p.readSaved(ctx, repository, p.source); err == nil {
		err = cmp.Or(p.checkKey(p.State), adapt(&p.State, present, agents, snapshots.Redact(p.kit.Target.Repository), recovery))
	}
	if err == nil {
		p.contents, err = read(p.State)
	}
	if err != nil {
		return fmt.Errorf("read the %s: %w\nIf it is damaged, choose an earlier time with --at", snapshotapi.Describe(p.source), err)
	}
	return nil
}

// last returns the last snapshot of a volume, or of the state, up to a time; nil if there is none.
func last(list []*snapshots.Snapshot, volume string, until int64) *snapshots.Snapshot {
	for _, one := range slices.Backward(list) {
		if one.Volume == volume && one.Time <= until {
			return one
		}
	}
	return nil
}

// ofOneCluster returns the snapshots of the cluster that has saved the last state, and those from before its setup. Another cluster
// that ran at the same time has other data under the same names.
func (p *Plan) ofOneCluster(list []*snapshots.Snapshot) (own []*snapshots.Snapshot) {
	state, begun := last(list, "", math.MaxInt64), false
	hasState := map[string]bool{} // by owner
	for _, one := range list {
		hasState[one.Owner] = hasState[one.Owner] || one.Volume == ""
	}
	var foreign *snapshots.Snapshot
	stateless := map[string]*snapshots.Snapshot{} // by volume; no value of --at selects them
	for _, one := range list {
		isOwn := one.Owner == state.GetOwner()
		switch begun = begun || isOwn || p.since > 0 && one.Time > p.since; {
		case !begun || isOwn:
			own = append(own, one)
		case hasState[one.Owner]:
			foreign = one
		default:
			stateless[one.Volume] = one
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stateless)) {
		one := stateless[name]
		p.warn("%s also has a snapshot from %s, taken on %s after a restore whose state wasn't saved; if that data should count, "+
			"run `%s` afterwards", name, formatTime(one.Time), one.Host, one.RestoreCommand())
	}
	if foreign != nil {
		p.warn("two clusters have written to the repository; this plan uses the snapshots of the one with the host %s. The other one last wrote from %s at %s; "+
			"--at selects the cluster that had saved its state last at that time", state.GetHost(), foreign.Host, formatTime(foreign.Time))
	}
	return own
}

// lastComplete returns the last snapshot of a volume that is complete, or nil. A snapshot is complete if each volume that needs returns
// has a snapshot of the same moment.
func lastComplete(list []*snapshots.Snapshot, volume string, needs func(*snapshots.Snapshot) []string) *snapshots.Snapshot {
	for _, one := range slices.Backward(list) {
		if one.Volume != volume {
			continue
		}
		if _, missing := restoreplan.AtMomentOf(list, one, needs(one)); len(missing) == 0 {
			return one
		}
	}
	return nil
}

// findDisplaced warns of the volumes of the present cluster that its apps will no longer use.
func (p *Plan) findDisplaced(present []*marathon.VolumeRecord) {
	for _, record := range present {
		at := slices.IndexFunc(p.volumes, func(v volume) bool { return v.Name == record.Name })
		if !record.Used || record.Lost || at < 0 {
			continue
		}
		v := &p.volumes[at]
		if v.displaces = v.rolledBack || v.emptied || v.Id != record.Id && (v.Lost || !v.continued); v.displaces {
			p.warn("apps may no longer use the present files of %s; they stay on %s, and `troupe volume use %[1]s --host=%[2]s --generation=%d` returns to them",
				record.Name, record.Host, record.Generation)
		}
	}
}

// findHostPaths warns of the apps that write to a folder of their host, and adds those that may have lost it to the state.
func (p *Plan) findHostPaths(list []*snapshots.Snapshot) {
	var paths []*snapshots.HostPath
	for _, id := range slices.Sorted(maps.Keys(p.contents.apps)) {
		for _, v := range p.contents.apps[id].GetContainer().GetVolumes() {
			if folder := namedvolume.WrittenHostPath(v.GetHostPath(), v.GetMode()); path.IsAbs(folder) {
				p.warn("%s writes to the host path %s; on a new host, it starts without those files. %s", id, folder, hostPathAdvice(list, folder))
				if !p.contents.placed[id] {
					paths = append(paths, &snapshots.HostPath{App: id, Path: folder})
				}
			}
		}
	}
	// The entry was just encoded.
	_ = each(&p.State.Entries, snapshots.RegistryKey, func(record *snapshots.Record) bool {
		record.Recovery.Began, record.Recovery.HostPaths = time.Now().Unix(), paths
		return true
	})
}

// hostPathAdvice says how to get back the files of a host path.
func hostPathAdvice(list []*snapshots.Snapshot, folder string) string {
	for _, one := range slices.Backward(list) {
		if one.Path == folder {
			return fmt.Sprintf("Afterwards, `%s --host=HOST` restores those of %s from %s", one.RestoreCommand(), one.Host, formatTime(one.Time))
		}
	}
	return "The path has no snapshot, so copy them first"
}

func (p *Plan) chooseVolumes(list []*snapshots.Snapshot, awaited []string) error {
	list = p.withoutLaggingMembers(list)
	latest := map[string]*snapshots.Snapshot{}
	for _, one := range list {
		latest[one.Volume] = one
	}
	var hosts []string
	for _, record := range p.contents.volumes {
		v := volume{VolumeRecord: record, companions: p.contents.apps.Companions(record.Name), awaited: slices.Contains(awaited, record.Host)}
		// A snapshot is skipped only if the job that took it has failed for a companion. Requiring all companions could select a snapshot
		// that is months old, because a companion's snapshots can be turned off.
		v.source = cmp.Or(lastComplete(list, v.Name, func(one *snapshots.Snapshot) []string {
			return slices.DeleteFunc(slices.Clone(v.companions), func(name string) bool {
				return !slices.Contains(one.Together, name) || last(list, name, math.MaxInt64) == nil
			})
		}), latest[v.Name])
		v.rolledBack = p.rollsBack && !v.Lost && !v.awaited && v.source != nil
		v.set, v.member = p.contents.apps.Writer(v.Name)
		p.volumes, hosts = append(p.volumes, v), append(hosts, v.Host)
	}
	p.chooseMembers()
	for _, v := range p.volumes {
		if skipped := latest[v.Name]; v.isRestored() && v.source != skipped {
			p.warn("the later snapshot %s of %s is not used, because another volume of its app has none of that moment", skipped.Id, v.Name)
		}
		if v.isRestored() && v.source != nil {
			if text := snapshotapi.Shrinking(list, v.source); text != "" {
				p.warn("%s afterwards", text)
			}
		}
		delete(latest, v.Name)
		isSuccessor := v.source.GetGeneration() > v.Generation && p.source != nil && v.source.Time >= p.source.Time
		if v.isRestored() && v.source != nil && v.source.PersistenceId != v.Id && !isSuccessor {
			p.warn("the last snapshot of %s is of its generation %d, but generation %d had replaced that; if you had gone back to an earlier snapshot, "+
				"repeat this afterwards with `troupe volume restore %[1]s --snapshot=ID`", v.Name, v.source.Generation, v.Generation)
		}
	}
	p.findSeparated(list)
	p.findChanges(list)
	for _, host := range awaited {
		if !slices.Contains(hosts, host) {
			return cli.NotFound(fmt.Errorf("flag --wait_for: no volume was on %q%s; --dry_run shows the hosts", host, cli.DidYouMean(host, hosts)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(latest)) {
		if !p.Resumed && name != "" && latest[name].Time > p.source.Time {
			p.warn("%s is newer than the state; restore it afterwards with `troupe volume restore %[1]s --snapshot=%s`", name, latest[name].Id)
		}
	}
	for _, app := range p.contents.unnamed {
		p.warn("%s has volumes without a name, which have no snapshots; it waits for their host until `troupe app wipe`", app)
	}
	return nil
}

// findSeparated warns of companions whose files will be from different moments, for example because the snapshots of one are off.
func (p *Plan) findSeparated(list []*snapshots.Snapshot) {
	for _, v := range p.volumes {
		for _, other := range p.volumes {
			if !v.isRestored() || v.source == nil || !slices.Contains(v.companions, other.Name) {
				continue
			}
			keepsFiles := !other.isRestored() && other.Used && !other.Lost
			if !keepsFiles && (!other.isRestored() || other.source == nil || other.Name < v.Name || restoreplan.SameMoment(v.source, other.source)) {
				continue
			}
			advice := "they have no snapshots of a common one"
			if common := lastComplete(list, v.Name, func(*snapshots.Snapshot) []string { return v.companions }); common != nil {
				advice = fmt.Sprintf("if they must fit together, return to %s afterwards with `troupe volume restore %s --snapshot=%s --together`",
					formatTime(common.Time), v.Name, common.Id)
			}
			p.warn("an app uses both %s and %s, but their files will be from different moments; %s", v.Name, other.Name, advice)
		}
	}
}

// findChanges warns of the secrets and definitions that are newer than the data of their apps.
func (p *Plan) findChanges(list []*snapshots.Snapshot) {
	changed := map[string]int64{}
	for name, secret := range p.contents.secrets {
		changed[name] = time.Unix(0, secret.ChangedNanos).Unix()
	}
	for _, set := range switchedTogether(slices.DeleteFunc(slices.Clone(p.volumes), func(v volume) bool { return !v.isRestored() || v.source == nil })) {
		var names []string
		for _, v := range set {
			names = append(names, v.Name)
		}
		moment := set[0].source.Time
		apps := slices.DeleteFunc(p.contents.apps.Users(names...), func(id string) bool { return !p.contents.hasChanged(id, moment) })
		if text := p.contents.apps.ChangedSecrets(names, moment, changed); text != "" {
			p.warn("%s%s", text, p.adviseEarlier(list, moment))
		}
		if len(apps) > 0 {
			p.warn("changed since the snapshots of %s: app %s. The data may need the former definition, which `troupe app rollback` restores%s",
				strings.Join(names, ", "), strings.Join(apps, ", app "), p.adviseEarlier(list, moment))
		}
	}
}

// adviseEarlier returns a sentence with the flag that restores the state of a moment. It is empty if a volume of the restored apps
// has snapshots only with later states, because the flag would drop its data.
func (p *Plan) adviseEarlier(list []*snapshots.Snapshot, moment int64) string {
	until := moment
	for _, v := range p.volumes {
		if len(p.contents.apps.Users(v.Name)) > 0 {
			until = max(until, ordered.First(list, func(one *snapshots.Snapshot) bool { return one.Volume == v.Name }).GetTime())
		}
	}
	if p.Resumed || last(list, "", until) != last(list, "", moment) {
		return ""
	}
	return ". Or restore everything as it was then, without any later data, with --at=" + formatTime(until)
}

var columns = []cli.Column[volume]{
	{Name: "VOLUME", Text: func(v volume) string { return v.Name }},
	{Name: "FROM", Text: func(v volume) string { return cmp.Or(v.Host, "-") }},
	{Name: "SNAPSHOT", Text: func(v volume) string { return cmp.Or(v.source.GetId(), "-") }},
	{Name: "AGE", Text: func(v volume) string { return cmp.Or(cli.Age(float64(v.source.GetTime())), "-") }, Right: true},
	{Name: "ACTION", Text: volume.action},
}

func (v volume) action() string {
	switch {
	case v.outdated:
		return "none: it wasn't rolled back"
	case v.emptied:
		return "create empty: it joins the restored member"
	case v.hasSurvivor:
		return "none: another member has its files"
	case !v.Lost && !v.rolledBack && v.displaces:
		return fmt.Sprint("return to generation ", v.Generation)
	case !v.Lost && !v.rolledBack:
		return "keep its present files"
	case v.awaited:
		return "wait for its host"
	case v.source != nil:
		return "restore " + units.FormatSize(v.source.Bytes)
	case v.isRestored():
		return "create empty"
	}
	return "none: it has no snapshot"
}

// Print shows the plan.
func (p *Plan) Print(out io.Writer) error {
	switch {
	case p.finished:
		fmt.Fprintln(out, "the restore of this cluster to", formatTime(p.contents.record.Recovery.Until), "has already finished")
	case p.Resumed:
		fmt.Fprintln(out, "the state is already restored; continuing with the volumes")
	default:
		fmt.Fprintf(out, "state: snapshot %s from %s, %s old (%s)\n", p.source.Id, formatTime(p.source.Time), cli.Age(float64(p.source.Time)), p.contents)
	}
	for _, one := range p.images {
		fmt.Fprintf(out, "images: %d in the snapshot %s, %s\n", one.Images, one.Id, units.FormatSize(one.Bytes))
	}
	fmt.Fprintln(out, "hosts:", cli.Printable(strings.Join(slices.Sorted(maps.Values(p.contents.agents)), ", ")))
	if len(p.volumes) > 0 {
		if err := cli.WriteTable(out, columns, p.volumes, false); err != nil {
			return err
		}
	}
	Warn(out, slices.Concat(p.warnings, p.Obstacles))
	return nil
}
