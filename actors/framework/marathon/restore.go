package marathon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/ingress"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/rollout"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/storage"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// Restored loads the stored state. The keys are sorted, so apps precede their instances.
func (m *Marathon) Restored(s *framework.Session, entries []*local.Entry) error {
	m.placer.Seed(s.NewID())
	state := stored.NewState(entries)
	records := m.records.Load(state)
	for _, key := range state.Keys("") {
		if err := m.restore(s, records, cmp.Or(state.Entry(key), &local.Entry{Key: key})); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	records.Finish(&m.journal)
	m.restorePast()
	m.migrate(s)
	m.restoreServices()
	m.restoreReferences(s)
	m.auditApps()
	m.restored, m.rolesChanged = true, true
	for _, a := range m.apps {
		a.ready = a.readyInstances()
		m.keepLevel(a) // An earlier version may have stored a higher one than necessary.
		m.resumeShortfall(s, a)
		m.indexServicePorts(a)
		m.watchPublishedPorts(a)
		for _, i := range a.instances {
			if i.record.GetUnreachableSince() != "" { // The task may have returned. The master's answer is handled earlier.
				i.reach = s.After(answerTimeout, &pb.UnreachableDue{TaskId: i.taskID})
			}
			if i.runs() || i.isUnreachable() {
				m.watchHealth(s, i)
				m.readinessDue(s, i.taskID)
				m.minRunningDue(s, i.taskID)
				m.schedulerReportDue(s, i.taskID)
			}
			if i.record.GetUnconfirmed() {
				m.unconfirmed.Set(i.reservation(), true)
			}
			if i.record.GetKilling() {
				s.After(killRetryDelay, &pb.KillDue{TaskId: i.taskID})
			}
		}
	}
	m.resumeRuns(s)
	for _, instance := range values.SortedKeys(m.releases) {
		m.releaseSoon(s, instance)
	}
	m.settle(s)
	return nil
}

// answerTimeout is how long the master may take after a restart to report the state of unreachable tasks.
const answerTimeout = 2 * time.Minute

// restore loads one record. The entry has no value if the record has format 2.
func (m *Marathon) restore(s *framework.Session, records stored.Loader, entry *local.Entry) (err error) {
	reads := func(into proto.Message) bool {
		err = records.Read(entry.Key, into)
		return err == nil
	}
	decodes := func(into proto.Message) bool {
		err = codec.UnmarshalWire(entry.Value, into)
		return err == nil
	}
	switch {
	case strings.HasPrefix(entry.Key, keyApp):
		a := newApp(&pb.AppRecord{})
		if !reads(a.record) {
			return err
		}
		if format := a.record.Rollout.GetFormat(); format > rollout.Format {
			return fmt.Errorf("its rollout has the format %d of a newer version; upgrade this instance", format)
		}
		m.apps.Add(a)
		m.markDirty(a.id())
		for _, version := range a.record.GetVersions() {
			at, err := time.Parse(values.TimeFormat, version.GetVersion())
			if err != nil {
				return err
			}
			if at.After(m.latest) {
				m.latest = at
			}
		}
	case strings.HasPrefix(entry.Key, keyInstance):
		whole := &pb.InstanceRecord{}
		if !decodes(whole) {
			return err
		}
		a := m.apps.Get(whole.GetTask().GetAppId())
		if a == nil {
			return fmt.Errorf("its app %s doesn't exist", whole.GetTask().GetAppId())
		}
		m.add(a, m.restoreInstance(a, whole))
	case strings.HasPrefix(entry.Key, keyGroup):
		if group := (&pb.GroupRecord{}); decodes(group) {
			m.groups[group.Id] = group
		}
	case strings.HasPrefix(entry.Key, keyDeployment):
		if d := (&pb.DeploymentRecord{}); reads(d) {
			m.addDeployment(d)
		}
	case strings.HasPrefix(entry.Key, keyRun):
		if r := (&run{record: &pb.RunRecord{}}); reads(r.record) {
			m.runs.Set(r.id(), r)
		}
	case strings.HasPrefix(entry.Key, keyLevel):
		if level := (&wrapperspb.Int32Value{}); decodes(level) {
			return m.restoreLevel(strings.TrimPrefix(entry.Key, keyLevel), int(level.Value))
		}
	case strings.HasPrefix(entry.Key, storage.KeyPrefix):
		if volume := (&pb.VolumeRecord{}); decodes(volume) {
			m.volumeTurn(s).Load(volume)
		}
	case entry.Key == snapshots.DrillKey:
		m.drill, m.ingress.ReadOnly = string(entry.Value), true
	case strings.HasPrefix(entry.Key, snapshots.DrillKey+"/"):
		m.startedInDrill.Set(strings.TrimPrefix(entry.Key, snapshots.DrillKey), true)
	case strings.HasPrefix(entry.Key, keyProject):
		if project := (&pb.ProjectRecord{}); reads(project) {
			return m.restoreProject(project)
		}
	case strings.HasPrefix(entry.Key, keyOperation):
		if op := (&pb.Operation{}); reads(op) {
			return m.restoreOperation(s, op)
		}
	case strings.HasPrefix(entry.Key, keySeal+"/") && m.apps.Get(entry.Key[len(keySeal):]) != nil:
		m.apps.Get(entry.Key[len(keySeal):]).isSealed = true
	case strings.HasPrefix(entry.Key, ingress.KeyPrefix):
		return m.ingress.Restore(s.Now(), &m.journal, entry)
	case strings.HasPrefix(entry.Key, keyRelease):
		if release := (&pb.ReleaseRecord{}); decodes(release) {
			m.releases[release.GetInstanceId()] = release
		}
	default:
		return fmt.Errorf("unknown type of entry; it was written by a newer version")
	}
	return err
}

// Key prefixes of the different types of entries.
const (
	keyApp        = "marathon/app"
	keyGroup      = "marathon/group"
	keyInstance   = "marathon/instance/"
	keyDeployment = "marathon/deployment/"
	keyRelease    = "marathon/release/"
	keyRun        = "marathon/run/"
	keyLevel      = "marathon/level"
	keyProject    = "marathon/project"
	// These entries share the prefix of the ingress. Other keys would need a migration.
	keyOperation = ingress.KeyPrefix + "operation/"
	keySeal      = ingress.KeyPrefix + "seal"
)

// Whole implements journal.Source.
func (i *instance) Whole() proto.Message { return i.whole() }

// Removed starts again with the same apps. The master has killed all their tasks. Persistent volumes still exist, so
// their instances are kept.
func (m *Marathon) Removed(s *framework.Session) {
	s.Log().Warn().Int("apps", len(m.apps)).Int("tasks", len(m.instances)).Msg("all tasks have been removed; restarting the apps")
	m.loseRuns(s)
	ended := &mesos.TaskStatus{State: mesos.TaskState_TASK_KILLED.Enum()}
	for _, a := range m.apps {
		for _, i := range slices.Clone(a.instances) {
			if !m.suspend(a, i, ended) {
				m.drop(s, a, i)
			}
		}
		m.markDirty(a.id())
	}
	m.settle(s)
}

// Adopt converts apps and instances from another program to entries that a scheduler can restore. Each definition must
// be complete and contain its version. The other fields of instances follow from their definitions.
func Adopt(config Config, apps []*pb.AppRecord, groups []*pb.GroupRecord, instances []*pb.InstanceRecord) []*local.Entry {
	m := New(config)
	var entries []*local.Entry
	keep := func(key string, message proto.Message) {
		value, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
		if err != nil {
			// The caller has checked that the record is complete.
			panic("marathon: " + key + " can't be encoded: " + err.Error())
		}
		entries = append(entries, &local.Entry{Key: key, Value: value})
	}
	byID := map[string]*app{}
	for _, record := range apps {
		for i, given := range record.Versions {
			record.Versions[i] = m.settings.Adopt(record.GetId(), given, m.config.Role)
		}
		byID[record.GetId()] = newApp(record)
		keep(keyApp+record.GetId(), record)
	}
	for _, group := range groups {
		keep(keyGroup+group.Id, group)
	}
	for _, instance := range instances {
		a := byID[instance.GetTask().GetAppId()]
		made := a.at(instance.GetTask().GetVersion())
		if made == nil {
			made = a.definition()
		}
		instance.Configuration = made.GetVersionInfo().LastConfigChangeAt
		instance.HealthChecks = new(definition.EffectiveChecks(made))
		instance.Task.Version = made.Version
		if instance.Task.Role == nil {
			instance.Task.Role = made.Role
		}
		for _, port := range definition.ServicePortsOf(made) {
			instance.Task.ServicePorts = append(instance.Task.ServicePorts, *port)
		}
		keep(keyInstance+instance.GetTask().GetId(), instance)
	}
	return entries
}
