package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A host joined as an agent when the cluster had one master, which is lost after two others have joined. Marathon on the
// remaining masters and the tools of the agent's host continue, also after a restart.
func TestLostFirstMaster(t *testing.T) {
	hosttest.Slow(t, "hosts")
	s := newSite(t)
	for range 4 {
		s.addHost()
	}
	hosts := s.hosts
	first, agent := hosts[0], hosts[3]
	first.MustRun("systemctl enable --now troupe-master troupe-agent")
	agent.MustRun(first.MustRun("troupe invite"))
	agent.MustRun("systemctl enable --now troupe-dns")
	join := first.MustRun("troupe invite --master")
	for _, m := range hosts[1:3] {
		m.MustRun(join)
	}
	// Marathon is added later, and needs a standby.
	hosts[1].MustRun("systemctl enable --now troupe-marathon")
	agent.Await("troupe trouble | grep 'marathon runs only on host2 (10.0.0.2)'")
	hosts[2].MustRun("systemctl enable --now troupe-marathon")
	agent.Await("troupe trouble | grep 'all is well'")
	agent.Await("troupe masters | grep -c 'leads\\|follows' | grep 3")
	agent.Await("troupe app run clock --command='while date; do sleep 0.1; done' --cpus=0.1 --mem=32")

	first.PowerOff()
	agent.MustRun("troupe app scale clock 2")
	agent.Await("troupe agents -o json | jq -e 'map(select(.active)) | length >= 3'")
	agent.Await("curl -s http://127.0.0.1:8123/v1/hosts/clock.marathon.mesos | grep 10.0")
	hosts[1].MustRun("systemctl restart troupe-marathon")
	hosts[2].MustRun("systemctl restart troupe-marathon")
	agent.MustRun("systemctl restart troupe-agent troupe-dns")
	agent.Await("troupe app scale clock 3")
}

// Changes that the single master acknowledges during `troupe invite --master` are in the registry of the quorum.
func TestChangesWhileQuorumBegins(t *testing.T) {
	first := newSite(t).addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent; troupe invite")
	first.Await("echo value | troupe secret set shop/first")
	first.MustRun(`
		for writer in a b c d; do
			while [ ! -e finished ]; do
				name=shop/$writer$((++count))
				echo value | troupe secret set $name > /dev/null 2>&1 && echo $name >> acknowledged
			done &
		done
		until [ -s acknowledged ]; do sleep 0.1; done
		troupe invite --master; status=$?
		touch finished; wait; exit $status`)
	stored := strings.Fields(first.Await("troupe secret list"))
	for _, name := range strings.Fields(first.MustRun("cat acknowledged")) {
		if !slices.Contains(stored, name) {
			t.Errorf("the secret %s was acknowledged, but is lost", name)
		}
	}
	first.Await("troupe trouble | grep -x 'all is well'")
}

// A master without a registry file has nothing that a quorum could begin with. It must keep running.
func TestQuorumNeedsRegistryFile(t *testing.T) {
	first := newSite(t).addHost()
	first.MustRun("echo 'registry: in_memory' >> /etc/troupe/master.yaml; systemctl enable --now troupe-master troupe-agent")
	first.Await("troupe agents -o json | jq -e 'length == 1'")
	if output := first.MustRun("! troupe invite --master 2>&1"); !strings.Contains(output, "doesn't store its state in") {
		t.Errorf("got %q, want a refusal", output)
	}
	first.MustRun("systemctl is-active troupe-master && ! grep '^masters:' /etc/troupe/master*.yaml")
}
