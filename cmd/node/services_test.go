package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/trouble"
)

// A restarted service isn't missing, and neither is one that still has time to contact a new leading master. Clients with
// unknown names aren't services.
func TestMissingServices(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var services trouble.Services
	services.Came("dns ns1:53")
	services.Expect([]trouble.Missing{{Name: "dns ns1:53"}, {Name: "dns ns4:53"}}, now.Add(expectedReturn))
	for name, left := range map[string]time.Time{
		"dns ns2:53": now.Add(-time.Minute), "dns ns3:53": now.Add(-time.Second), "dns ns5": now.Add(-time.Minute), "tea pot:80": now.Add(-time.Minute),
	} {
		services.Came(name)
		services.Left(name, left)
	}
	services.Seen("instance my app s1:8080", now.Add(-time.Minute))
	services.Seen("instance chronos s1:4400", now.Add(-time.Minute))
	services.Stopped("instance chronos s1:4400")
	for _, name := range []string{"", "dns \xff:53", "dns " + strings.Repeat("n", 1000) + ":53"} {
		if services.Came(name) {
			t.Errorf("the registry can't store %.20q", name)
		}
	}
	missing := func(now time.Time) map[string]string {
		found := map[string]string{}
		for _, one := range services.All(now) {
			if row := missingService(one); row != nil {
				found[row.Text[:30]] = fmt.Sprint(row.Kind, row.Hosts, row.Unit, ": ", row.Next)
			}
		}
		return found
	}
	want := map[string]string{
		"DNS server ns2:53 is disconnec": "dns_gone[ns2]troupe-dns: ssh ns2 'systemctl status troupe-dns'",
		"instance of my app on s1 doesn": `instance_missing[s1]my app: ssh s1 'systemctl status '\''my app'\'''`,
	}
	if got := missing(now); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := missing(now.Add(30 * 24 * time.Hour)); len(got) != 4 || got["DNS server ns4:53 is disconnec"] == "" {
		t.Errorf("a month later: %v", got)
	}
}
