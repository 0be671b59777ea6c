package master

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

func TestWhoMayAskForVolumes(t *testing.T) {
	m := &Master{config: &local.MasterConfig{ServicePrincipals: []string{"service"}}}
	ask := func(group string, count int) error {
		f, definition := &framework{info: &mesos.FrameworkInfo{}}, &references.Definition{}
		if group != "" {
			f.info.Labels = secrets.Scope{Group: group}.AddTo(nil)
			f.info.Labels.Labels = append(f.info.Labels.Labels, &mesos.Label{Key: new(rights.ConfinedLabel), Value: new("true")})
		}
		for n := range count {
			definition.Volumes = append(definition.Volumes, &references.Volume{Name: fmt.Sprint(group, "/v", n), Create: &references.NewVolume{}})
		}
		definitions := []*references.Definition{definition}
		f.references.groups.Set(group, definitions)
		m.frameworks.Set(group, f)
		return m.checkVolumeRequests(f, []*references.Group{{Definitions: definitions}})
	}
	for _, test := range []struct {
		group   string
		count   int
		refusal string
	}{
		{"", 1, "--service_principals"}, {"/lab/a", 600, ""}, {"/shop", 1000, ""}, {"/lab/b", 400, ""}, {"/lab/b", 401, "1001 volumes, over the limit"},
	} {
		if err := ask(test.group, test.count); (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("%d volumes in %q: got %v, want the refusal %q", test.count, test.group, err, test.refusal)
		}
	}
}
