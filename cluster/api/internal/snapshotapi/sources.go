package snapshotapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// The master asks Marathon which volumes are current, and Marathon and Chronos for their state unless it stores that itself.

// volumeLabels returns the labels of the named volumes on each agent, by persistence ID.
func volumeLabels(total resources.Resources) map[string]namedvolume.Label {
	labels := map[string]namedvolume.Label{}
	for r := range total.Filter(resources.PersistentVolumes).All() {
		if label, ok := namedvolume.LabelOf(r); ok {
			labels[r.PersistenceID()] = label
		}
	}
	return labels
}

// volumeManagers returns the names of the Marathon frameworks that are connected or have volumes on an agent. The name "marathon"
// comes first. If there is no such framework, the result is that name, so that a request to it fails with an explanation.
func (s *Server) volumeManagers() (names []string, haveVolumes bool) {
	owners := map[string]bool{}
	for _, a := range s.View.Agents(nil) {
		for _, label := range volumeLabels(a.Total) {
			owners[label.Framework] = true
		}
	}
	for _, fact := range s.View.RegisteredFrameworks() {
		if name := fact.Framework.GetName(); s.Services.KindOf(fact.Framework) == service.Marathon && (fact.Connected || owners[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) == 0 || slices.Contains(names, service.Marathon) {
		names = append([]string{service.Marathon}, slices.DeleteFunc(names, func(name string) bool { return name == service.Marathon })...)
	}
	return names, len(owners) > 0
}

// capableAgents returns the connected agents that can run jobs.
func (s *Server) capableAgents() (agents []*snapshots.Agent) {
	for _, a := range s.View.Agents(nil) {
		if a.Fact.Connected && !a.IsMesos() {
			agents = append(agents, &snapshots.Agent{Id: a.ID(), Host: a.Fact.Agent.GetHostname()})
		}
	}
	slices.SortFunc(agents, func(a, b *snapshots.Agent) int {
		return cmp.Or(strings.Compare(a.Host, b.Host), strings.Compare(a.Id, b.Id))
	})
	return agents
}

// survey implements snapshots.Survey.
func (s *Server) survey(ctx context.Context, beforeSetup bool) *snapshots.Surveyed {
	managers, haveVolumes := s.volumeManagers()
	if beforeSetup && !haveVolumes {
		managers = nil
	}
	survey, managerOf := &snapshots.Surveyed{Agents: s.capableAgents()}, map[string]string{}
	var all []*marathon.VolumeStatus
	for _, name := range managers {
		found := &marathon.VolumesFound{}
		if err := s.Services.Ask(ctx, name, "/v2/volumes", found); err != nil && haveVolumes {
			survey.Error = "the volumes are unknown: " + strings.ToValidUTF8(err.Error(), "?")
			return survey
		}
		// A snapshot doesn't record the framework of its volume. If several frameworks use a name, only the first one's volume is
		// saved.
		for _, v := range found.Volumes {
			if managerOf[v.Name] = cmp.Or(managerOf[v.Name], name); managerOf[v.Name] == name {
				all = append(all, v)
			}
		}
	}
	for _, v := range all {
		if v.State != "ready" && v.State != "unavailable" {
			continue
		}
		created, _ := time.Parse(time.RFC3339, v.CreatedAt) // Without it, the time of the setup counts.
		volume := &snapshots.Volume{
			Name: v.Name, Generation: v.Generation, PersistenceId: v.PersistenceId, Agent: &snapshots.Agent{Id: v.AgentId, Host: v.Host}, Size: v.Size,
			Apps: v.Apps, Created: created.Unix(), Policy: policyOf(v.Backup), Unused: !v.Used, Member: v.MemberName, Behind: v.Behind,
		}
		if volume.Moving = v.State == "ready" && v.Move != nil && v.Move.State != "failed"; !volume.Moving && (v.State != "ready" || !v.Available) {
			volume.Problem = cmp.Or(v.Problem, "volume "+v.Name+" is not available on "+v.Host)
		}
		survey.Volumes = append(survey.Volumes, volume)
	}
	survey.Paths = s.surveyPaths(ctx, survey)
	return survey
}

func policyOf(backup *marathon.VolumeBackup) *snapshots.Policy {
	policy := &snapshots.Policy{Schedule: backup.GetSchedule(), Live: backup.GetLive(), Off: backup.GetOff(), MaxPauseSeconds: uint32(backup.GetMaxPauseSeconds())}
	count := func(n *int32) *uint32 {
		if n == nil {
			return nil
		}
		return new(uint32(*n))
	}
	if keep := backup.GetKeep(); keep != nil {
		policy.Keep = &snapshots.Keep{Hours: count(keep.Hours), Daily: count(keep.Daily), Weekly: count(keep.Weekly), Monthly: count(keep.Monthly)}
	}
	return policy
}

// wholeState returns the file of `troupe backup`, and a digest of its entries. Unlike that command, it fails if a scheduler's
// state is missing, because a restore takes the latest snapshot.
func (s *Server) wholeState(ctx context.Context) (file []byte, digest string, err error) {
	whole, err := s.CopyState(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, entry := range whole.Entries {
		registered := &local.RegisteredFramework{}
		if !strings.HasPrefix(entry.Key, "framework/") || proto.Unmarshal(entry.Value, registered) != nil || registered.UnregisteredTime != nil {
			continue
		}
		name, kind := registered.Info.GetName(), s.Services.KindOf(registered.Info)
		if kind != "" && !slices.ContainsFunc(whole.Frameworks, func(f *local.FrameworkData) bool { return f.Framework == name }) {
			state := &local.FrameworkData{}
			if err := s.Services.Ask(ctx, name, service.StatePath(kind), state); err != nil {
				return nil, "", err
			}
			whole.Frameworks = append(whole.Frameworks, state)
		}
	}
	sum, entries := sha256.New(), whole
	entries.Header = &local.BackupHeader{} // It contains the time.
	if err := entries.Write(sum); err != nil {
		return nil, "", err
	}
	var buffer bytes.Buffer
	err = whole.Write(&buffer)
	return buffer.Bytes(), hex.EncodeToString(sum.Sum(nil)[:16]), err
}
