package main

import (
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Jobs move to the masters with the first invitation, run as their user on all hosts, and survive the loss of the leading host.
func TestBatchOnThreeHosts(t *testing.T) {
	hosttest.Slow(t, "batch")
	s := newSite(t)
	first, second, third := s.addHost(), s.addHost(), s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-batch")
	first.Await("troupe batch list")
	first.MustRun("troupe batch submit --name=early --wait true")
	join := first.MustRun("troupe invite --master")
	second.MustRun(join)
	third.MustRun(join)
	for _, h := range s.hosts {
		h.MustRun("systemctl is-active troupe-batch && useradd --create-home --groups=troupe ada")
		h.Await("troupe batch list | grep 'early.*succeeded'")
	}
	// The package adds the configuration on a host that has joined with an earlier version.
	third.MustRun(shown(t, upgrading, embedSettings))
	third.MustRun("mv /etc/troupe/batch.yaml /tmp/ && /var/lib/dpkg/info/troupe.postinst configure && diff --ignore-blank-lines /etc/troupe/batch.yaml /tmp/batch.yaml")
	second.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 3'`)
	second.MustRun(`su - ada -c 'eval "$(troupe batch env)"; printf "#!/bin/bash -l\nsrun touch step\n" | sbatch --wait -N3'`)
	for _, h := range s.hosts {
		h.MustRun("stat --format=%U /home/ada/step | grep -x ada")
	}

	// Only the third host has the directory.
	third.MustRun("mkdir /srv/data; cd /srv/data; troupe batch submit --array=1-4%1 -- sh -c 'echo $TROUPE_BATCH_INDEX >> log; until test -e go; do sleep 0.1; done'")
	third.Await("test -s /srv/data/log")
	first.PowerOff()
	third.MustRun("touch /srv/data/go")
	third.Await("troupe batch show 3 | grep '4 succeeded'")
	third.MustRun("xargs < /srv/data/log | grep -x '1 2 3 4'")
}
