// Package disk limits the disk space of containers. It has two isolators:
//
//   - disk/du measures the files periodically, like du(1), on any file system. A container can exceed its limit until
//     the next measurement.
//   - disk/xfs (xfs.go) uses the project quotas of XFS (project.go). The kernel measures the usage and rejects writes
//     beyond the limit.
package disk
