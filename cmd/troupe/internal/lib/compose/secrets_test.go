package compose

import (
	"testing"

	"github.com/troupe-project/troupe/messages/marathon"
)

func TestLabelSecretUsers(t *testing.T) {
	const configured = "2026-05"
	outdated, current := map[string]bool{"/web": true}, map[string]bool{"/web": false}
	for name, test := range map[string]struct {
		label  string
		secret Secret
		want   string
	}{
		"missing secret":               {"2026-01", Secret{}, "2026-01"},
		"new value":                    {"2026-01", Secret{Pending, current, nil}, Pending},
		"outdated tasks":               {"", Secret{"2026-03", outdated, nil}, "2026-03"},
		"restarted tasks":              {"", Secret{"2026-06", current, nil}, ""},
		"update in progress":           {"2026-06", Secret{"2026-06", outdated, nil}, "2026-06"},
		"no tasks, older definition":   {"2026-01", Secret{"2026-06", nil, nil}, "2026-06"},
		"no tasks, younger definition": {"2026-01", Secret{"2026-03", nil, nil}, "2026-01"},
	} {
		labels := object{}
		p := &Project{
			Apps: []App{{ID: "/web", Fields: object{"labels": labels, "secrets": object{"key": object{"source": "key"}}}}},
			existing: Existing{
				Apps:         map[string]object{"/web": {"labels": object{marathon.SecretsLabel: test.label}}},
				ConfiguredAt: map[string]string{"/web": configured},
			},
		}
		p.LabelSecretUsers(map[string]Secret{"key": test.secret})
		if got, _ := labels[marathon.SecretsLabel].(string); got != test.want || (p.NewSecrets["/web"] != nil) != (test.want != test.label) {
			t.Errorf("%s: got the label %q and the new secrets %v, want %q", name, got, p.NewSecrets, test.want)
		}
	}
}
