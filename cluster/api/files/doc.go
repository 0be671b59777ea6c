// Package files serves the logs and sandboxes of a daemon under virtual paths.
//
// A virtual path is mapped to a real file or directory. Longer paths refer to files in that directory. Files outside of
// it are not accessible: neither with "..", nor through symbolic links that a task created in its sandbox, nor by
// replacing a directory with a link between a check and its use (os.Root prevents this). Such paths are reported as not
// found. The persistent volumes of a sandbox are outside of it, but are accessible, because the agent provides their
// location. So are the files that Tree.Redirect opens.
//
// Rules and texts are those of Mesos' src/files/files.cpp.
package files
