package recovery

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/batch"
	"github.com/troupe-project/troupe/messages/local"
)

// MarkBatchQueue tells the batch queue in a backup that it was restored, so that it skips the IDs of later jobs. present is the
// state that the backup replaces, if it is known. The result depends only on the arguments.
func MarkBatchQueue(backup *statestore.Backup, present []*local.FrameworkData) {
	isQueue := func(framework *local.FrameworkData) bool { return framework.Framework == batch.Service }
	last := &batch.Submission{Time: float64(backup.Header.GetMadeNanos() / 1e9)}
	if i := slices.IndexFunc(present, isQueue); i >= 0 {
		last.Id = lastBatchID(present[i].Entries)
		if last.Id > 0 && !slices.ContainsFunc(backup.Frameworks, isQueue) {
			backup.Frameworks = append(backup.Frameworks, &local.FrameworkData{Framework: batch.Service, Principal: present[i].Principal})
		}
	}
	i := slices.IndexFunc(backup.Frameworks, isQueue)
	if i < 0 {
		return
	}
	entries := &backup.Frameworks[i].Entries
	// The backup has a mark already if the queue hadn't run since an earlier restore.
	_ = each(entries, batch.RestoredKey, func(earlier *batch.Submission) bool {
		last.Id, last.Time = max(last.Id, earlier.Id), min(last.Time, earlier.Time)
		return false
	})
	value, _ := proto.Marshal(last) // Numbers can always be encoded.
	*entries = append(*entries, &local.Entry{Key: batch.RestoredKey, Value: value})
	sortEntries(*entries)
}

// lastBatchID returns the highest ID that the entries of a queue record. It ignores damaged entries.
func lastBatchID(entries []*local.Entry) (id uint32) {
	_ = each(&entries, keyBatchHeader, func(header *batch.Header) bool { id = header.LastId; return false })
	_ = each(&entries, batch.RestoredKey, func(last *batch.Submission) bool { id = max(id, last.Id); return false })
	return id
}
