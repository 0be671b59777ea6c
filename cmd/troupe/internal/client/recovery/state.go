// Package recovery restores a whole cluster from its snapshots, for `troupe restore --kit`.
//
//	plan, err := recovery.NewPlan(ctx, kit, present, options)
//	plan.Print(out)
//	plan.RestoreImages(ctx, out, leader)
//	// unless plan.Resumed: give the masters and schedulers plan.State
//	err = plan.Finish(ctx, out, leader, marathon)
//
// The saved state describes hosts that no longer exist, so it is adapted to the present ones before the masters get it (state.go).
// Its volumes are marked as lost, which makes their apps wait. The cluster itself thus knows what is left to do, and a repeated
// command continues there, or finds that nothing is left (repetition.go).
package recovery

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/cluster/restoreplan"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Keys in the stored formats of the masters, Marathon, Chronos and the batch queue.
const (
	keyAgent           = "agent/"
	keyUnreachable     = "unreachable/"
	keyFramework       = "framework/"
	keyReference       = references.KeyPrefix + "1/"
	keyGrantee         = "grantee/"
	keyNetworkHost     = "network-host/"
	keyMaintenance     = "maintenance"
	keyHostMaintenance = "host-maintenance/"
	keyMaster          = "master"
	keySecret          = "secret/"
	keyDataKey         = "data-key"
	keyAlert           = "alert-1/"
	keyApp             = "marathon/app"
	keyInstance        = "marathon/instance/"
	keyVolume          = "marathon/volume/"
	keyIngress         = "marathon/lost/"        // the load balancers of the former hosts, and the problems that they have seen
	keySeal            = keyIngress + "seal/"    // shows that the slots of a rollout are valid
	keyStop            = keyIngress + "message/" // tells a stopped app from a sleeping one
	keyJobDrill        = "chronos/drill"
	keyJob             = "chronos/job/"
	keyBatchHeader     = "batch/header"
	keyBatchJob        = "batch/job/"
)

// contents is what a restore has to know about a state.
type contents struct {
	record *snapshots.Record
	// agents contains the host names by ID.
	agents  map[string]string
	secrets map[string]*local.StoredSecret // without those of Troupe itself
	apps    restoreplan.Definitions
	// versions contains the stored definitions of each app, oldest first.
	versions map[string][]*marathon.App
	jobs     int
	// scheduled are the names of the jobs of Chronos.
	scheduled []string
	// volumes are the current generations, ordered by name.
	volumes []*marathon.VolumeRecord
	// unnamed are the apps whose instances have volumes without a name.
	unnamed []string
	// placed are the apps that have an instance on one of the agents.
	placed map[string]bool
}

// each calls visit with the entries that have a prefix. Entries for which it returns false are removed, and changes are stored.
func each[T any, M interface {
	*T
	proto.Message
}](entries *[]*local.Entry, prefix string, visit func(M) (keep bool)) error {
	var kept []*local.Entry
	for _, entry := range *entries {
		if strings.HasPrefix(entry.Key, prefix) {
			message := M(new(T))
			if err := proto.Unmarshal(entry.Value, message); err != nil {
				return fmt.Errorf("entry %q: %w", entry.Key, err)
			}
			if !visit(message) {
				continue
			}
			value, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
			if err != nil {
				return fmt.Errorf("entry %q: %w", entry.Key, err)
			}
			entry = &local.Entry{Key: entry.Key, Value: value}
		}
		kept = append(kept, entry)
	}
	*entries = kept
	return nil
}

// hasPrefix matches the entries of Marathon's records in all formats.
func hasPrefix(prefixes ...string) func(*local.Entry) bool {
	return func(entry *local.Entry) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(stored.RecordKey(entry.Key), prefix) })
	}
}

func sortEntries(entries []*local.Entry) {
	slices.SortFunc(entries, func(a, b *local.Entry) int { return strings.Compare(a.Key, b.Key) })
}

func read(state statestore.Backup) (*contents, error) {
	c := &contents{record: &snapshots.Record{}, agents: map[string]string{}, secrets: map[string]*local.StoredSecret{}, apps: restoreplan.Definitions{}}
	c.placed, c.versions = map[string]bool{}, map[string][]*marathon.App{}
	own, ofFrameworks := state.Entries, []*local.Entry{}
	for _, framework := range state.Frameworks {
		ofFrameworks = append(ofFrameworks, framework.Entries...)
	}
	apps, err := appsIn(ofFrameworks)
	for id, app := range apps {
		if n := len(app.Versions); n > 0 && !app.GetDeleted() {
			c.apps[id], c.versions[id] = app.Versions[n-1], app.Versions
		}
	}
	err = cmp.Or(
		err,
		each(&own, snapshots.RegistryKey, func(record *snapshots.Record) bool { c.record = record; return false }),
		each(&own, keyAgent, func(agent *local.RegisteredAgent) bool {
			c.agents[agent.Info.GetId().GetValue()] = agent.Info.GetHostname()
			return false
		}),
		each(&own, keySecret, func(secret *local.StoredSecret) bool {
			if !secrets.IsInternal(secret.Name) {
				c.secrets[secret.Name] = secret
			}
			return false
		}),
		each(&ofFrameworks, keyInstance, func(instance *marathon.InstanceRecord) bool {
			if task := instance.GetTask(); len(task.GetLocalVolumes()) > 0 && !slices.Contains(c.unnamed, task.GetAppId()) {
				c.unnamed = append(c.unnamed, task.GetAppId())
			}
			if c.agents[instance.GetTask().GetSlaveId()] != "" {
				c.placed[instance.GetTask().GetAppId()] = true
			}
			return false
		}),
		each(&ofFrameworks, keyVolume, func(volume *marathon.VolumeRecord) bool {
			if volume.State == marathon.VolumeRecord_CURRENT {
				c.volumes = append(c.volumes, volume)
			}
			return false
		}),
		each(&ofFrameworks, keyJob, func(job *chronos.JobRecord) bool {
			c.jobs, c.scheduled = c.jobs+1, append(c.scheduled, job.GetJob().GetName())
			return false
		}),
	)
	for _, entry := range ofFrameworks {
		if id, isBatch := strings.CutPrefix(entry.Key, keyBatchJob); isBatch && !strings.Contains(id, "/") {
			c.jobs++
		}
	}
	slices.SortFunc(c.volumes, func(a, b *marathon.VolumeRecord) int { return strings.Compare(a.Name, b.Name) })
	return c, err
}

func (c *contents) String() string {
	return fmt.Sprintf("apps: %d, jobs: %d, secrets: %d, volumes: %d", len(c.apps), c.jobs, len(c.secrets), len(c.volumes))
}

func (c *contents) isEmpty() bool { return len(c.apps)+c.jobs+len(c.secrets)+len(c.volumes) == 0 }

// hasChanged reports whether an app has another definition than at a time. Restarts and scaling add versions too, but don't count.
func (c *contents) hasChanged(id string, since int64) bool {
	configuration := func(app *marathon.App) *marathon.App {
		app = proto.CloneOf(app)
		app.Version, app.VersionInfo, app.Instances = nil, nil, nil
		return app
	}
	isLater := func(version string) bool {
		at, _ := time.Parse(time.RFC3339, version)
		return at.Unix() > since
	}
	for _, former := range slices.Backward(c.versions[id]) {
		if !isLater(former.GetVersion()) {
			return !proto.Equal(configuration(former), configuration(c.apps[id]))
		}
	}
	return isLater(c.apps[id].GetVersionInfo().GetLastConfigChangeAt())
}

// adapt makes a saved state that of the present hosts, and of the kit's repository.
func adapt(state *statestore.Backup, present statestore.Backup, agents map[string]string, repository string, recovery *snapshots.Recovery) error {
	if err := adaptRegistry(state, present, agents, repository, recovery); err != nil {
		return err
	}
	MarkBatchQueue(state, present.Frameworks)
	for _, framework := range state.Frameworks {
		if recovery.Drill { // Batch jobs would run a second time.
			framework.Entries = slices.DeleteFunc(framework.Entries, func(entry *local.Entry) bool { return strings.HasPrefix(entry.Key, keyBatchJob) })
		}
		if err := cmp.Or(adaptMarathon(&framework.Entries, agents, recovery.Drill), keepDeletions(framework, present.Frameworks),
			adaptChronos(framework, recovery.Drill)); err != nil {
			return fmt.Errorf("state of %s: %w", framework.Framework, err)
		}
	}
	return AdaptServices(state)
}

// adaptRegistry replaces the agents and the instances of services, so that the masters don't miss the lost ones. A surviving agent is
// still admitted under its ID.
func adaptRegistry(state *statestore.Backup, present statestore.Backup, agents map[string]string, repository string, recovery *snapshots.Recovery) error {
	record, services := &snapshots.Record{}, []*local.KnownService{}
	if err := cmp.Or(
		each(&state.Entries, snapshots.RegistryKey, func(saved *snapshots.Record) bool { record = saved; return false }),
		each(&state.Entries, keyNetworkHost, func(host *routing.Host) bool { return agents[host.AgentId] != "" }),
		each(&present.Entries, keyMaster, func(known *local.KnownServices) bool { services = known.Services; return true }),
		each(&state.Entries, keyMaster, func(known *local.KnownServices) bool { known.Services = services; return true }),
	); err != nil {
		return err
	}
	settings := cmp.Or(record.Settings, &snapshots.Settings{Defaults: snapshots.Defaults()})
	state.Entries = slices.DeleteFunc(state.Entries, func(entry *local.Entry) bool {
		return hasPrefix(keyAgent, keyUnreachable, keyMaintenance, keyHostMaintenance)(entry) || entry.Key == keySecret+settings.Secret || recovery.Drill && hasPrefix(keyAlert)(entry)
	})
	for _, entry := range present.Entries {
		if hasPrefix(keyAgent, keyMaintenance)(entry) {
			state.Entries = append(state.Entries, entry)
		}
	}
	// The repository may have been moved or copied. Finish must not change its address, because the masters would then forget the recovery.
	if now := time.Now().Unix(); settings.Repository != repository {
		settings.Repository, record = repository, &snapshots.Record{Pruned: now, Checked: now}
	}
	// Damage may have been found after the state was saved.
	record.Unverified = true
	if known := recordIn(present.Entries); known.Settings.GetRepository() == repository && known.Damage != "" {
		record.Checked, record.Damage = known.Checked, known.Damage
	}
	// With another owner, the former cluster notices this one, if it still runs. The kit may have later credentials than the state.
	settings.Owner, settings.Since, settings.Secret, settings.ReadOnly = rand.Text(), time.Now().Unix(), "", recovery.Drill
	record.Settings, record.Recovery = settings, recovery
	value, err := proto.Marshal(record)
	state.Entries = append(state.Entries, &local.Entry{Key: snapshots.RegistryKey, Value: value})
	sortEntries(state.Entries)
	return err
}

// removeReplaced marks the present frameworks as removed whose stored state is replaced by that of other ones, and returns their names.
// The masters then stop their tasks, which would otherwise serve clients next to the restored ones, with other data. Earlier removals
// are kept, because their agents may not have registered since.
func removeReplaced(state *statestore.Backup, present statestore.Backup) (names []string, err error) {
	isStored := map[string]bool{}
	for _, data := range present.Frameworks {
		for _, entry := range data.Entries {
			if entry.Key == frameworksdk.KeyFrameworkID {
				isStored[string(entry.Value)] = true
			}
		}
	}
	removed := slices.DeleteFunc(slices.Clone(present.Entries), func(entry *local.Entry) bool {
		return !hasPrefix(keyFramework)(entry) || slices.ContainsFunc(state.Entries, func(saved *local.Entry) bool { return saved.Key == entry.Key })
	})
	err = each(&removed, keyFramework, func(f *local.RegisteredFramework) bool {
		if f.UnregisteredTime == nil && isStored[f.Info.GetId().GetValue()] {
			f.UnregisteredTime, names = &mesos.TimeInfo{Nanoseconds: new(time.Now().UnixNano())}, append(names, f.Info.GetName())
		}
		return f.UnregisteredTime != nil
	})
	state.Entries = append(state.Entries, removed...)
	sortEntries(state.Entries)
	return names, err
}

// adaptMarathon removes what was on other agents. Only the current volumes remain, and the instances that wait for their own. Deletions
// are remembered too: Marathon would adopt the files if their disk returned, and start apps on them unless it knows a later generation.
func adaptMarathon(entries *[]*local.Entry, agents map[string]string, drill bool) error {
	latest := "0" // precedes all versions
	apps, err := appsIn(*entries)
	for _, app := range apps {
		for _, version := range app.Versions {
			latest = max(latest, version.GetVersion())
		}
	}
	*entries = slices.DeleteFunc(*entries, func(entry *local.Entry) bool {
		return hasPrefix(snapshots.DrillKey, keyIngress)(entry) && !hasPrefix(keySeal, keyStop)(entry)
	})
	err = cmp.Or(
		err,
		keepInterrupted(entries, agents),
		each(entries, keyInstance, func(instance *marathon.InstanceRecord) bool {
			return agents[instance.GetTask().GetSlaveId()] != "" || len(instance.GetTask().GetLocalVolumes()) > 0
		}),
		each(entries, keyVolume, func(volume *marathon.VolumeRecord) bool {
			switch {
			case agents[volume.AgentId] != "", volume.State == marathon.VolumeRecord_DELETED:
			case volume.State == marathon.VolumeRecord_DELETING:
				volume.State, volume.Present, volume.DeletedAt = marathon.VolumeRecord_DELETED, false, time.Now().UTC().Format(time.RFC3339)
			case volume.State != marathon.VolumeRecord_CURRENT:
				return false
			case volume.Id != "":
				volume.Lost, volume.Present = true, false
			default: // It wasn't created yet, and may have been requested for a lost host.
				volume.Host = ""
			}
			return true
		}),
	)
	if drill && len(apps) > 0 {
		*entries = append(*entries, &local.Entry{Key: snapshots.DrillKey, Value: []byte(latest)})
		sortEntries(*entries)
	}
	return err
}

// keepInterrupted adds a current generation for each volume that had only a restore in progress, as after --discard_current. Its apps
// would otherwise get an empty volume. The ID is new, so the incomplete files on a surviving host aren't taken for it.
func keepInterrupted(entries *[]*local.Entry, agents map[string]string) error {
	var interrupted []*marathon.VolumeRecord
	hasCurrent := map[string]bool{}
	if err := each(entries, keyVolume, func(volume *marathon.VolumeRecord) bool {
		if volume.State == marathon.VolumeRecord_CURRENT {
			hasCurrent[volume.Name] = true
		} else if volume.State == marathon.VolumeRecord_RESTORING && volume.Restored && agents[volume.AgentId] == "" {
			interrupted = append(interrupted, volume)
		}
		return true
	}); err != nil {
		return err
	}
	for _, volume := range interrupted {
		if hasCurrent[volume.Name] {
			continue
		}
		if volume.Id == "" && volume.Disk != nil { // No host had room for this size, so that of the snapshot applies.
			volume.Disk.Size = nil
		}
		id := rand.Text()
		value, err := proto.Marshal(&marathon.VolumeRecord{
			Id: id, Uuid: id, Name: volume.Name, Generation: volume.Generation, State: marathon.VolumeRecord_CURRENT, Role: volume.Role,
			Host: volume.Host, Disk: volume.Disk, Since: volume.Since, Created: true, Used: true,
		})
		if err != nil {
			return err
		}
		*entries, hasCurrent[volume.Name] = append(*entries, &local.Entry{Key: keyVolume + id, Value: value}), true
	}
	sortEntries(*entries)
	return nil
}

// adaptChronos disables the jobs of a drill, including those that are added later.
func adaptChronos(framework *local.FrameworkData, drill bool) error {
	entries := &framework.Entries
	isChronos := framework.Framework == "chronos" || slices.ContainsFunc(*entries, hasPrefix("chronos/"))
	*entries = slices.DeleteFunc(*entries, hasPrefix(keyJobDrill))
	if !drill || !isChronos {
		return nil
	}
	*entries = append(*entries, &local.Entry{Key: keyJobDrill, Value: []byte("true")})
	sortEntries(*entries)
	return each(entries, keyJob, func(job *chronos.JobRecord) bool {
		if job.Wishes, job.Runs = nil, nil; job.Job != nil {
			job.Job.Disabled = true
		}
		return true
	})
}
