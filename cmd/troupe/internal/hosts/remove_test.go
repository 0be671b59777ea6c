package hosts

import (
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/remote"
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
