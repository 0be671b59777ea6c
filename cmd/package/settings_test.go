package main

import (
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// embedSettings gives a host the configuration files of version 0.4.0.
const embedSettings = `for file in /etc/troupe/*.*.yaml; do (echo; cat $file) >> ${file%%.*}.yaml && rm $file; done`

// Settings of `troupe host add` either work or fail the command, and an invitation accepts the files of 0.4.0 with CRLF.
func TestSettingsOfHost(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	l, first := s.addLaptop(), s.addServer()
	const add, metrics = "troupe host add root@10.0.0.1", "curl --silent --fail http://10.0.0.1:9090/metrics"
	l.refused(add+" --set=lb.log_dir=/proc/none", 1, "the service troupe-lb doesn't run")
	l.must(add + " --set=lb.log_dir= --set=lb.stats_listener=0.0.0.0:9090")
	first.Await(metrics)
	l.refused(add+" --set=lb.stats_listener=192.0.2.77", 1, "flag --stats_listener")
	l.refused(add+" --set=agent.log_dir=/proc/none", 1, "troupe-agent exits with the new settings")
	l.wantHosts("host1*")
	first.MustRun(metrics)
	l.must("troupe reserve --role=eng host1 mem:1 && troupe unreserve --role=eng host1 mem:1")

	first.MustRun(shown(t, upgrading, embedSettings))
	first.MustRun(`sed -i 's/$/\r/' /etc/troupe/{master,agent}.yaml && systemctl restart troupe-master troupe-agent`)
	l.wantHosts("host1*")
	first.MustRun("troupe invite")
	l.must(add + " --set=master.cluster=shop --set=agent.gc_delay=2days")
	first.MustRun("! grep ssl_ /etc/troupe/{master,agent}.yaml")
	l.wantHosts("host1*")

	first.MustRun("echo 'authenticate_http_readonly: false' >> /etc/troupe/master.yaml")
	first.MustRun("{ ! troupe config check master --defaults=/usr/share/troupe/master.yaml 2>&1; } | grep 'master.yaml:.*conflicts'")
}
