package apply

import (
	"encoding/json"
	"slices"
	"testing"
)

// The names of stored secrets are safe to commit.
func TestExportWarnsOnlyAboutValues(t *testing.T) {
	var fields map[string]any
	if err := json.Unmarshal([]byte(`{"secrets": {"db": {"source": "shop/db"}},
		"env": {"DB_PASSWORD": {"secret": "db"}, "API_TOKEN": "plain", "secret": "plain"},
		"environmentVariables": [{"name": "PASSWORD", "value": "", "secret": "shop/db"}],
		"container": {"docker": {"pullConfig": {"secret": "db"}}, "volumes": [{"containerPath": "/db", "secret": "db"}]}}`), &fields); err != nil {
		t.Fatal(err)
	}
	if got, want := secretsIn(fields), []string{"env.API_TOKEN", "env.secret"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
