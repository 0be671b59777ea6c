package definition

import pb "github.com/troupe-project/troupe/messages/marathon"

// Latest returns the last requested definition of an app; nil if the record is nil, or the app is being deleted.
func Latest(record *pb.AppRecord) *pb.App {
	if record == nil || record.GetDeleted() {
		return nil
	}
	return record.Versions[len(record.Versions)-1]
}

// Current returns the definition for new tasks; nil if there must not be any.
func Current(record *pb.AppRecord) *pb.App {
	if record.GetDeleted() {
		return nil
	}
	return At(record, record.GetRunning())
}

// At returns the definition with a version; nil if it doesn't exist or isn't stored any more.
func At(record *pb.AppRecord, version string) *pb.App {
	for _, definition := range record.GetVersions() {
		if definition.GetVersion() == version && !Absent(definition) {
			return definition
		}
	}
	return nil
}

// AsOf returns the definition of an app at that time; nil if it is unknown or the app didn't exist.
func AsOf(of *pb.AppRecord, version string) *pb.App {
	var found *pb.App
	for _, definition := range of.GetVersions() {
		if definition.GetVersion() <= version {
			found = definition
		}
	}
	if found == nil || Absent(found) {
		return nil
	}
	return found
}

// Absent reports whether a definition marks the deletion of an app.
func Absent(definition *pb.App) bool {
	return definition.GetInstances() == 0 && definition.Instances == nil
}

// ConfigurationOf returns the version in which the configuration of an app was changed last.
func ConfigurationOf(a *pb.App) string { return a.GetVersionInfo().GetLastConfigChangeAt() }
