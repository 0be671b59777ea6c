package snapshots

import (
	"slices"
	"strings"
)

// PathName returns the name under which a path of a host is saved.
func PathName(host, path string) string { return host + ":" + path }

// IsPathName reports whether a name is a PathName, and neither that of a volume nor that of the state.
func IsPathName(name string) bool {
	return !strings.HasPrefix(name, "/") && strings.Contains(name, ":/")
}

// IsWithin reports whether a clean path is one of the folders, or below one.
func IsWithin(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/") })
}

// RestoreCommand returns the command that restores a snapshot of a volume or of a host path.
func (s *Snapshot) RestoreCommand() string {
	if s.Path != "" {
		return "troupe snapshot restore " + s.Id + " --to=NEW_FOLDER"
	}
	return "troupe volume restore " + s.Volume + " --snapshot=" + s.Id
}

// Gaps describes what the snapshot of a host path lacks, and what to do. It ignores what the settings accept, and the paths that have
// their own snapshots.
func (s *Snapshot) Gaps(settings *Settings, isSaved func(path string) bool) (gaps []string) {
	isCovered := func(path string) bool { return IsWithin(path, settings.GetSkippedPaths()...) || isSaved(path) }
	if omitted := slices.DeleteFunc(slices.Clone(s.Omitted), isCovered); len(omitted) > 0 {
		gaps = append(gaps, "the snapshot of "+s.Volume+" lacks the other file systems at "+strings.Join(omitted, ", ")+
			"; mount each of them in the app by its own path, or name it in `troupe snapshot setup --skip_path`")
	}
	if s.LiveReason != "" && !IsWithin(s.Path, settings.GetLivePaths()...) {
		gaps = append(gaps, "the snapshot of "+s.Volume+" was read while its tasks ran, so a database can't be restored from it: "+s.LiveReason+
			". If the path has no database, name it in `troupe snapshot setup --live_path`")
	}
	return gaps
}
