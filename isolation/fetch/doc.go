// Package fetch downloads the URIs of a command into its sandbox before the command runs.
//
//	fetcher, err := fetch.New(fetch.Options{CacheDir: dir, CacheSize: 2 << 30, StallTimeout: time.Minute})
//	...
//	err = fetcher.Fetch(ctx, order)
//
// It supports http://, https://, ftp://, ftps:// and paths on the host, with or without file://. The Hadoop client
// downloads URIs with other schemes, such as hdfs:// and s3a://. Files with the name of an archive, such
// as app.tar.gz, are extracted according to their content. A URI can also make its file executable. A URI with
// cache=true is downloaded once per user and kept in the cache, whose size is limited. The least recently used files
// are removed first.
//
// Guarantees:
//   - Nothing is written outside the sandbox, regardless of the names and links in an archive.
//   - Files of the host are read with the permissions of the task's user. This user owns all created files.
//   - A download fails if it makes no progress during the stall timeout. Its total time is not limited.
//   - Tasks that request the same cached URI at the same time share one download. If the cache is too small, or the
//     download into the cache fails, each task downloads the file itself.
package fetch
