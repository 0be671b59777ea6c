package marathon

import (
	"net/http"
	"strings"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// setBase marks the only change of a request as an edit of a version, unless that is empty. It responds to other requests with a version.
func setBase(w http.ResponseWriter, changes []*pb.AppChange, version string) (ok bool) {
	if version == "" {
		return true
	}
	if len(changes) != 1 {
		sendError(w, http.StatusUnprocessableEntity, "base: only for a request with one definition")
		return false
	}
	// Without versionInfo, a leader of 0.4.0 that takes over the waiting change refuses it.
	changes[0].BaseVersion, changes[0].App.VersionInfo = strings.ToValidUTF8(version, "?"), nil
	return true
}
