// Package checkpoint stores the state that an agent needs after a restart: its ID, its frameworks, executors and tasks,
// and unacknowledged status updates. The layout of files below --work_dir is the one of Mesos (paths.go).
//
//	store, err := checkpoint.Open(workDir, log)
//	...
//	adapter := checkpoint.NewAdapter(store) // handles the messages of messages/local/checkpoint.proto
//
// Guarantees:
//   - A CheckpointStored message without an error means that the data survives a power failure. Files are synced,
//     renamed into place, and then their directory is synced. Appended data is synced too.
//   - Writes to one file reach the disk in the order of the requests. Responses have the same order.
//   - Readers never see partially written files. After a crash, a log of updates can end with an incomplete record.
//     Loading truncates it without an error. Other unreadable data is reported, and only that data is lost.
//   - After a failed append, the log is truncated to its previous end, so that the next append succeeds.
//   - IDs can't refer to paths outside the work directory, and removal doesn't follow symbolic links out of it.
//   - Sandboxes with data that belongs in a persistent volume are not removed (stranded.go).
//
// Syncing dominates the cost. Requests that arrive during a write are therefore combined into a batch: all files are
// written first and then synced in parallel, so that the file system can commit them together (batch.go).
//
// Operations on the agent's resources are stored separately, because they also create and remove the directories of
// persistent volumes (resources.go).
package checkpoint
