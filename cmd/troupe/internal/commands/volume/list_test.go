package volume

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/target"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/messages/local"
)

func TestListNamesHostsThatHaveOnlyAnAddress(t *testing.T) {
	target.SetHosts(func() []*local.JoinedHost {
		return []*local.JoinedHost{{DisplayName: "host2", Hostname: "10.0.0.2", Address: "10.0.0.2"}}
	})
	t.Cleanup(func() { target.SetHosts(func() []*local.JoinedHost { return nil }) })
	for host, want := range map[string][2]string{"10.0.0.2": {"HOST NAME", "host2"}, "db.example.com": {"SNAPSHOT", "-"}} {
		var out strings.Builder
		var listed volumes.ListedVolume
		listed.ID, listed.Host = "/shop/data", host
		if err := printVolumes(&out, []volumes.ListedVolume{listed}); err != nil {
			t.Fatal(err)
		}
		header, row, _ := strings.Cut(strings.TrimSpace(out.String()), "\n")
		if !strings.HasSuffix(header, want[0]) || !strings.HasSuffix(row, want[1]) || !strings.Contains(row, host) {
			t.Errorf("want the host %s, and the last column %q:\n%s", host, want, &out)
		}
	}
}
