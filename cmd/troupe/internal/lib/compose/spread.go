package compose

import (
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/troupe-project/troupe/cmd/internal/document"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Swarm creates a named volume on each host that needs it. Here, a name means one volume on one host, and members have their own ones.

// checkSpreadVolume refuses a global service with a named volume, as Marathon would in its own terms. It notes replicas that share the host
// of their volume, and warns if they don't all fit there.
func (p *Project) checkSpreadVolume(one App) error {
	volume, replicas, perHost := firstNamedVolume(one.Fields), document.Instances(one.Fields), replicasPerHost(one.Fields)
	switch before := p.existing.Apps[one.ID]; {
	case before != nil && field(before, "labels", marathon.ComposeLabel) == nil: // It gets no named volumes; see keepFormer.
	case volume == "" || one.Fields["members"] != nil:
	case one.Fields["everyAgent"] == true:
		return fmt.Errorf("%s: %s has `mode: global`, but its volume %s exists on only one host. Mount a path of the hosts instead, or give each instance "+
			"its own volume: %s", one.place(), one.ID, volume, membersAdvice(one, "`mode: global`", 3))
	case perHost > 0 && perHost < replicas:
		p.warnOnce(fmt.Sprintf("%s: only %d of the %d replicas of %s can start, because its volume %s exists on only one host. Give each replica its own "+
			"volume: %s", one.place(), perHost, replicas, one.ID, volume, membersAdvice(one, "`replicas` and `max_replicas_per_node`", replicas)))
	case (replicas > 1 || one.Fields["autoscale"] != nil) && p.anchors[appid.Under(p.Group, volume)] == nil:
		p.note(one.place(), "all replicas of %s run on the host of its volume %s, and stop if that host fails; to spread them, keep these files in S3 or on NFS "+
			"(docs/guide/data.md)", one.ID, volume)
	}
	return nil
}

// membersAdvice returns the lines that turn a service into members.
func membersAdvice(one App, replaced string, members int) string {
	lines := fmt.Sprintf("`x-troupe: {members: %d}`", min(members, appid.MaxMembers))
	if !slices.ContainsFunc(listAt(one.Fields, "healthChecks"), func(check any) bool { return field(check, "command") != nil }) {
		lines += " and `healthcheck: {test: COMMAND}`"
	}
	return fmt.Sprintf("replace %s with %s. A service that is already deployed then needs a new name and a copy of its data (docs/reference/members.md)", replaced, lines)
}

func firstNamedVolume(app object) string {
	for _, volume := range listAt(app, "container", "volumes") {
		if name, isNamed := field(volume, "persistent", "name").(string); isNamed {
			return path.Base(name)
		}
	}
	return ""
}

// replicasPerHost returns the value of max_replicas_per_node; 0 if there is none.
func replicasPerHost(app object) (limit int) {
	for _, constraint := range listAt(app, "constraints") {
		if fields, _ := constraint.([]any); len(fields) == 3 && fields[0] == "@hostname" && fields[1] == "MAX_PER" {
			limit, _ = strconv.Atoi(fmt.Sprint(fields[2]))
		}
	}
	return limit
}
