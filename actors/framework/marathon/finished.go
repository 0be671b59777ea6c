package marathon

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
)

// noteFinished adds a deployment to the events that the master gets with the problems. Each group gets its own event, so that
// its receivers learn nothing of the others.
func (m *Marathon) noteFinished(s *framework.Session, d *pb.DeploymentRecord, result string) {
	if version.CheckMaster(m.versions, "notifications") != nil {
		return
	}
	began := 0.0
	if at, err := time.Parse(values.TimeFormat, d.GetDeployment().GetVersion()); err == nil {
		began = inSeconds(at)
	}
	byGroup := map[string][]string{}
	for _, id := range affected(d) {
		byGroup[path.Dir(id)] = append(byGroup[path.Dir(id)], id)
	}
	for _, group := range values.SortedKeys(byGroup) {
		ids := byGroup[group]
		event := &trouble.Trouble{
			Kind: trouble.KindDeploymentFinished, Severity: trouble.Severity_NOTICE, Since: inSeconds(s.Now()), Group: group, AffectedCount: uint32(len(ids)),
			Text: "the deployment of " + ids[0] + " " + result, Next: "troupe app show " + ids[0], Began: began,
		}
		if len(ids) > 1 {
			event.Text, event.Next = "the deployment of apps in "+strings.TrimSuffix(group, "/")+"/ "+result, "troupe app list"
		} else if m.apps.Get(ids[0]) == nil {
			event.Text, event.Next = "the removal of "+ids[0]+" "+result, "troupe app list"
		}
		for _, id := range ids[:min(len(ids), 10)] {
			event.Affected = append(event.Affected, "app "+id)
		}
		m.troubles.finished = append(m.troubles.finished, event)
	}
}

// recentDeployments returns the events to report, and forgets the others.
func (t *troubles) recentDeployments(now time.Time) []*trouble.Trouble {
	t.finished = trouble.RecentEvents(t.finished, now)
	return slices.Clone(t.finished)
}
