package recovery

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	frameworksdk "github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/stored"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// KeepInstances adds the instances that started after a backup to it. Marathon would otherwise kill them all at once, because it doesn't
// know them. Those of another configuration are marked as leaving, so Marathon replaces them within the app's upgradeStrategy. It warns
// of the apps whose instances can't be kept. present is the state that the backup replaces, if it is known.
func KeepInstances(out io.Writer, backup *statestore.Backup, present []*local.FrameworkData) {
	var stopped []string
	for _, current := range present {
		for _, saved := range backup.Frameworks {
			if id := frameworkID(saved); id != nil && bytes.Equal(id, frameworkID(current)) {
				stopped = append(stopped, keepInstances(&saved.Entries, current.Entries)...)
			}
		}
	}
	if slices.Sort(stopped); len(stopped) > 0 {
		fmt.Fprintf(out, "warning: the restore stops the instances of these apps that started after the backup: %s\n"+
			"Apps that are in the backup start again, and can be unavailable until then\n", cli.Printable(strings.Join(slices.Compact(stopped), ", ")))
	}
}

// WarnOfLaterInstances warns of the effect of a restore for which KeepInstances can't be used.
func WarnOfLaterInstances(out io.Writer, backup statestore.Backup) {
	if slices.ContainsFunc(backup.Frameworks, func(saved *local.FrameworkData) bool { return slices.ContainsFunc(saved.Entries, hasPrefix(keyApp)) }) {
		fmt.Fprintln(out, "warning: without the present state from a leading master, the restore stops all instances that started after the backup\n"+
			"Their apps are unavailable until new ones are ready")
	}
}

func frameworkID(data *local.FrameworkData) []byte {
	if i := slices.IndexFunc(data.GetEntries(), func(entry *local.Entry) bool { return entry.Key == frameworksdk.KeyFrameworkID }); i >= 0 {
		return data.Entries[i].Value
	}
	return nil
}

// keepInstances returns the app of each later instance that it hasn't kept. It does nothing if an instance is damaged.
func keepInstances(saved *[]*local.Entry, present []*local.Entry) (stopped []string) {
	savedApps, _ := appsIn(*saved) // No instance can stand in for a damaged app.
	presentApps, _ := appsIn(present)
	isSaved, isPresent, hasLater := instancesIn(*saved), instancesIn(present), map[string]bool{}
	if isSaved == nil || isPresent == nil {
		return nil
	}
	_ = each(&present, keyInstance, func(instance *marathon.InstanceRecord) bool {
		task := instance.GetTask()
		if isSaved[task.GetId()] || task.GetState() != mesos.TaskState_TASK_RUNNING.String() || instance.GetKilling() || instance.GetSuspended() {
			return false
		}
		target := settledVersion(savedApps[task.GetAppId()])
		if instance.GetCanary() || !canStandIn(versionOf(presentApps[task.GetAppId()], task.GetVersion()), target) {
			stopped = append(stopped, task.GetAppId())
			return false
		}
		if instance.GetConfiguration() != target.GetVersionInfo().GetLastConfigChangeAt() {
			instance.Leaving = &marathon.Leaving{}
		}
		task.Version, hasLater[task.GetAppId()] = target.Version, true // The backup may lack the instance's own version.
		return true
	})
	// Instances that have ended would count as ready until the master reports them, so the later ones would be killed too early.
	_ = each(saved, keyInstance, func(instance *marathon.InstanceRecord) bool {
		return !hasLater[instance.GetTask().GetAppId()] || isPresent[instance.GetTask().GetId()]
	})
	for _, entry := range present {
		if strings.HasPrefix(entry.Key, keyInstance) {
			*saved = append(*saved, entry)
		}
	}
	sortEntries(*saved)
	return stopped
}

// appsIn returns the apps by ID.
func appsIn(entries []*local.Entry) (map[string]*marathon.AppRecord, error) {
	state, apps := stored.NewState(entries), map[string]*marathon.AppRecord{}
	for _, key := range state.Keys(keyApp) {
		app := &marathon.AppRecord{}
		if err := state.Read(key, app); err != nil {
			return nil, fmt.Errorf("entry %q: %w", key, err)
		}
		apps[app.GetId()] = app
	}
	return apps, nil
}

// instancesIn returns the task IDs of the instances; nil if an entry is damaged.
func instancesIn(entries []*local.Entry) map[string]bool {
	ids := map[string]bool{}
	if each(&entries, keyInstance, func(instance *marathon.InstanceRecord) bool { ids[instance.GetTask().GetId()] = true; return false }) != nil {
		return nil
	}
	return ids
}

func versionOf(app *marathon.AppRecord, version string) *marathon.App {
	if i := slices.IndexFunc(app.GetVersions(), func(one *marathon.App) bool { return one.GetVersion() == version }); i >= 0 {
		return app.Versions[i]
	}
	return nil
}

// settledVersion returns the latest definition of an app; nil if the app is missing or deleted, or that version doesn't run yet.
func settledVersion(app *marathon.AppRecord) *marathon.App {
	if n := len(app.GetVersions()); n > 0 && !app.GetDeleted() && app.Versions[n-1].GetVersion() == app.GetRunning() {
		return app.Versions[n-1]
	}
	return nil
}

// canStandIn reports whether Marathon can check an instance of one definition, route requests to it and replace it, as if it had the other.
func canStandIn(own, target *marathon.App) bool {
	canMove := func(app *marathon.App) bool {
		return app != nil && app.Pod == nil && !app.GetEveryAgent() &&
			!slices.ContainsFunc(app.GetContainer().GetVolumes(), func(v *marathon.Volume) bool { return v.Persistent != nil || v.External != nil })
	}
	relevant := func(app *marathon.App) *marathon.App {
		return &marathon.App{
			Role: app.Role, Confined: app.Confined, Labels: app.Labels, Networks: app.Networks, PortDefinitions: app.PortDefinitions,
			HealthChecks: app.HealthChecks, ReadinessChecks: app.ReadinessChecks, Check: app.Check,
			Container: &marathon.Container{PortMappings: app.GetContainer().GetPortMappings()},
		}
	}
	return canMove(own) && canMove(target) && proto.Equal(relevant(own), relevant(target))
}
