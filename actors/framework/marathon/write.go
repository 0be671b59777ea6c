package marathon

import (
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/version"
)

// This file writes the changes of a turn. Records with definitions go through package stored, and all others directly to the journal.

// write stores the changes of this turn. During a migration, it adds the next step if the former one is durable.
func (m *Marathon) write(s *framework.Session) {
	m.records.Write(&m.journal)
	migrates := m.migration == 0 && m.records.Migrate(&m.journal)
	m.journal.Write(s)
	if migrates {
		m.migration = m.journal.LastChange()
	}
}

// Stored carries out actions that waited for this change.
func (m *Marathon) Stored(s *framework.Session, change uint64) {
	m.publishCommits(s, change)
	if m.migration != 0 && m.migration <= change {
		m.migration = 0
		m.write(s)
	}
}

// followVersions begins the migration to format 2 when no server of an earlier version can lead any more.
func (m *Marathon) followVersions(s *framework.Session, versions *local.ClusterVersions) {
	m.versions = versions
	m.records.Splits = m.records.Splits || version.SplitRecords.Check(versions) == nil
	if m.restored {
		m.write(s)
	}
}

// settingsForChanges withholds the rules for closed ports while Marathon 0.4.0 can still lead, because it would launch tasks with open
// ones. Agents of 0.4.0 enforce the rules.
func (m *Marathon) settingsForChanges() definition.Settings {
	settings := m.settings
	settings.KeepsPortRules = !m.records.Splits && version.Outdated(m.versions, version.SplitRecords.Level) != ""
	return settings
}

// checkWrite refuses changes that the store can't take in one write. The write contains each new definition, and the deployment's copy of
// the former one.
func (m *Marathon) checkWrite(changes []definition.Change) *pb.Refused {
	if m.config.MaxWrite == 0 {
		return nil
	}
	var keys []string
	var definitions []*pb.App
	for _, c := range changes {
		if !c.Unchanged() {
			keys, definitions = append(keys, keyApp+c.ID), append(definitions, c.Before, c.After)
		}
	}
	size := m.records.Size(keys, definitions)
	if size <= m.config.MaxWrite {
		return nil
	}
	advice := "change fewer apps at once"
	if outdated := version.Outdated(m.versions, version.SplitRecords.Level); !m.records.Splits && outdated != "" {
		advice += ", or upgrade " + outdated + ", so that earlier versions of the apps needn't be written again"
	}
	return refusal.Invalid("The change would write %d MB of definitions, over the limit of %d MB; %s", size>>20+1, m.config.MaxWrite>>20, advice)
}
