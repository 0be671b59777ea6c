package units

import "testing"

func TestUnitFor(t *testing.T) {
	for _, test := range []struct{ daemon, cgroups, want string }{
		{"agent", "0::/system.slice/troupe-master.service\n", "troupe-agent"},
		{"marathon", "0::/system.slice/troupe-marathon.service\n", "troupe-marathon"},
		{"master", "", "troupe-master"},
		{"agent", "0::/system.slice/mesos-master.service\n", "mesos-slave"},
		{"dns", "4:memory:/\n1:name=systemd:/system.slice/mesos-slave.service/init\n", "mesos-dns"},
		{"chronos", "0::/system.slice/mesos-master.service\n", "chronos"},
		{"aurora", "0::/system.slice/troupe-master.service\n", "aurora"},
	} {
		if got := unitFor(test.daemon, test.cgroups); got != test.want {
			t.Errorf("%s in %q: got %s, want %s", test.daemon, test.cgroups, got, test.want)
		}
	}
}
