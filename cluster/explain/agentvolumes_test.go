package explain

import (
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
)

// An agent's problem with a volume belongs to the volume's group. That of its disk can name any volume, so no group gets it.
func TestGroupsSeeOnlyTheirVolumesOnAgents(t *testing.T) {
	w := newWorld(t, agentFact("S1", func(a *local.AgentChanged) {
		a.Troubles = []*trouble.Trouble{
			{Kind: "disk_filling", Severity: trouble.Severity_CRITICAL, Text: "the disk is full; largest volumes: /shop/data (8GB), /lab/data (1GB)"},
			{Kind: "volume_oversized", Severity: trouble.Severity_WARNING, Volume: "/shop/data", Affected: []string{"volume /shop/data"}, AffectedCount: 1},
		}
	}))
	w.troubles(led)
	for group, want := range map[string]string{"/": "disk_filling []volume_oversized [/shop]", "/shop": "volume_oversized [/shop]", "/shop/sub": "", "/lab": ""} {
		viewer := rights.Levels(map[string]rights.Level{group: rights.Viewer})
		viewer = append(viewer, &local.Rights{Action: rights.ViewFramework.ACL, Groups: []string{group}})
		got := ""
		for _, one := range (&Explainer{View: w.view}).snapshot(viewer).troubles(night) {
			got += one.Kind + " [" + one.Group + "]"
		}
		if got != want {
			t.Errorf("a viewer of %s got %q, want %q", group, got, want)
		}
	}
}
