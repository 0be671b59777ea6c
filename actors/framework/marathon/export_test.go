package marathon

import pb "github.com/troupe-project/troupe/messages/marathon"

// Histories returns the records of all current and former apps.
func (m *Marathon) Histories() []*pb.AppRecord { return m.histories("/") }

// SplitRecords makes the scheduler write format 2 without a report of the versions.
func (m *Marathon) SplitRecords() { m.records.Splits = true }
