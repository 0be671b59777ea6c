package operation

import (
	"cmp"
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// History contains the versions of an app.
type History struct {
	// Versions are the definitions, newest first.
	Versions []*pb.App
	// Failed contains the versions whose deployment was not completed, and those in Crashed.
	Failed []string
	// Crashed contains the versions whose instances began to crash soon after their deployment.
	Crashed []string
	// DeletedAt is when an earlier app with this ID was deleted; empty if there is none.
	DeletedAt string
	// Images contains NAME@DIGEST by version, as far as they are known.
	Images map[string][]string
}

// LastWorking returns the newest earlier version that worked and differs from the current one; empty if there is none. Versions of a
// deleted app with the same ID don't count, because they may use other data. Versions without instances count only if stopped is true.
// Among these, a configuration that has run is preferred to one that never has. It skips the versions that a rollback has left.
func (h History) LastWorking(stopped bool) string {
	var untried string
	for i, def := range h.Versions {
		switch {
		case h.wasLeft(i):
		case i == 0 || !h.IsComplete(i) || h.haveSameConfiguration(i, 0) && (def.IsComputed() || def.GetInstances() == h.Versions[0].GetInstances()):
		case !h.IsStopped(i), stopped && h.wasStarted(i):
			return def.GetVersion()
		case stopped:
			untried = cmp.Or(untried, def.GetVersion())
		}
	}
	return untried
}

// BeforeScaling returns the newest working version before the given one that has another configuration. The result is empty unless the
// given version differs from the current one only in its number of instances.
func (h History) BeforeScaling(version string) string {
	at := h.index(version)
	for i := at; i >= 0 && i < len(h.Versions); i++ {
		switch same := h.haveSameConfiguration(0, i); {
		case !same && i == at:
			return ""
		case !same && h.IsComplete(i) && !h.IsStopped(i) && !h.wasLeft(i):
			return h.Versions[i].GetVersion()
		}
	}
	return ""
}

// LastInstances returns the number of members or instances in the newest version that has any. It is 0 for a release step.
func (h History) LastInstances() int32 {
	for _, def := range h.Versions {
		if def.RunsItself() {
			break
		}
		if def.GetMembers() > 0 {
			return def.GetMembers()
		}
		if def.GetInstances() > 0 && !def.IsComputed() {
			return def.GetInstances()
		}
	}
	return 0
}

// IsComplete reports whether the ith version belongs to the existing app, and its deployment hasn't failed.
func (h History) IsComplete(i int) bool {
	version := h.Versions[i].GetVersion()
	return version > h.DeletedAt && !slices.Contains(h.Failed, version)
}

// hasFailed reports whether a version has failed, unless scaling has only replaced its deployment and then completed the update. That is
// known once the app has another configuration: if the update was incomplete until then, the scaled versions have failed too.
func (h History) hasFailed(version string) bool {
	at, hasWorked := h.index(version), false
	for i := at - 1; i >= 0; i-- {
		if !h.haveSameConfiguration(at, i) {
			return !hasWorked && slices.Contains(h.Failed, version)
		}
		hasWorked = hasWorked || h.IsComplete(i) && !h.IsStopped(i)
	}
	return slices.Contains(h.Failed, version)
}

// HasOtherImages reports whether the ith version is known to have other images than the jth.
func (h History) HasOtherImages(i, j int) bool {
	own := h.Images[h.Versions[i].GetVersion()]
	return own != nil && !slices.Equal(own, h.Images[h.Versions[j].GetVersion()])
}

func (h History) index(version string) int {
	return slices.IndexFunc(h.Versions, func(definition *pb.App) bool { return definition.GetVersion() == version })
}

// until omits the versions that are newer than the given one, such as the version that an abort adds when it undoes a change.
func (h History) until(version string) History {
	for len(h.Versions) > 1 && h.Versions[0].GetVersion() > version { // Versions are times.
		h.Versions = h.Versions[1:]
	}
	return h
}

// haveSameConfiguration reports whether two versions differ at most in their numbers of instances.
func (h History) haveSameConfiguration(i, j int) bool {
	return definition.SameExceptSize(h.Versions[i], h.Versions[j]) && !h.HasOtherImages(i, j)
}

// wasLeft reports whether a later version has successfully restored a configuration or a size from before the ith one.
func (h History) wasLeft(i int) bool {
	own := h.Versions[i].GetVersionInfo()
	for j, later := range h.Versions[:i] {
		info := later.GetVersionInfo()
		order := cmp.Or(cmp.Compare(info.GetLastConfigChangeAt(), own.GetLastConfigChangeAt()), cmp.Compare(info.GetLastScalingAt(), own.GetLastScalingAt()))
		if h.IsComplete(j) && order < 0 {
			return true
		}
	}
	return false
}

// IsStopped reports whether the ith version runs nothing.
func (h History) IsStopped(i int) bool { return i < len(h.Versions) && h.Versions[i].IsStopped() }

// wasStarted reports whether an earlier version had instances with the configuration of the ith one.
func (h History) wasStarted(i int) bool {
	for j := i + 1; j < len(h.Versions); j++ {
		if h.IsComplete(j) && !h.IsStopped(j) && h.haveSameConfiguration(i, j) {
			return true
		}
	}
	return false
}
