package hosts

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/remote"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/volumes"
	"github.com/troupe-project/troupe/messages/local"
)

// The advice to add --lost applies only until a removal has finished. This computer marks a host as removed before the last step.
func TestRepeatedRemoval(t *testing.T) {
	unfinished := &local.HostMaintenance{Action: local.HostMaintenance_REMOVE, Hosts: []*local.MaintainedHost{{Name: "10.0.0.2"}}}
	removed := login{Name: "host2", Destination: "root@host2", Removed: true}
	for _, c := range []struct {
		known      destinations
		stored     *local.HostMaintenance
		name, want string
	}{
		{destinations{"10.0.0.2": removed}, nil, "host2", "host2 is already removed"},
		{destinations{"10.0.0.2": removed}, unfinished, "host2", "add --lost"},
		{destinations{"10.0.0.2": {Name: "host2"}, "a": {Name: "a"}}, nil, "host2", "add --lost"},
		{destinations{}, unfinished, "10.0.0.2", "add --lost"},
	} {
		former := formerHosts(hostsWithRoles("L"), c.known, c.stored)
		if len(former) != 1 || former[0].name != c.name {
			t.Fatalf("%+v: the former hosts are %v", c, former)
		}
		wantError(t, withConnectionAdvice(remote.ErrConnection, former[0]), c.want)
	}
}

func TestDataWarnings(t *testing.T) {
	data := []volumes.Hosted{{Name: "/data"}}
	for _, c := range []struct {
		removal removal
		hosted  []volumes.Hosted
		want    string
	}{
		{removal{}, data, ""},
		{removal{lost: true}, nil, "switch host2 off, and keep it off"},
		{removal{lost: true}, data, "/data (the only copy) is left behind on host2"},
		{removal{deleteData: true}, nil, ""},
		{removal{deleteData: true}, data, "erases the former copy of /data on host2"},
	} {
		c.removal.leaving = &host{name: "host2"}
		texts := c.removal.dataWarnings(c.hosted)
		for _, left := range c.removal.onlyHere {
			texts = append(texts, left.Text)
		}
		if got := strings.Join(texts, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
