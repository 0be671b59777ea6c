package main

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A deployer's job on the hosts' file system runs as the user of the grant, with the limits that docs/reference/batch-queue.md lists.
func TestBatchUsers(t *testing.T) {
	hosttest.Slow(t, "batch")
	s := newSite(t)
	first, second := s.addHost(), s.addHost()
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-marathon troupe-batch")
	first.Await("troupe batch list")
	second.MustRun(first.MustRun("troupe invite"))
	for _, h := range s.hosts {
		h.MustRun("for name in ann bob; do useradd --create-home --shell=/bin/bash $name; done")
	}
	first.Await(`troupe agents -o json | jq -e 'map(select(.active)) | length == 2' && troupe batch list && troupe app list`)
	expect := func(script string, want ...string) {
		t.Helper()
		got, _, err := first.Run("exec 2>&1\n" + script)
		for _, text := range want {
			if err != nil || !strings.Contains(got, text) {
				t.Errorf("%s\nwant %q, got (%v):\n%s", script, text, err, got)
			}
		}
	}
	as := func(user, script string) string {
		return "su - " + user + " <<'END'\nread MESOS_PRINCIPAL MESOS_SECRET < token; export MESOS_PRINCIPAL MESOS_SECRET\n" +
			`eval "$(troupe batch env)"; ` + script + "\nEND\n"
	}

	// The credential of all users doesn't open the output of a job, even before the first grant.
	expect(`troupe batch submit --cpus=0.1 --wait -- expr 6000 + 7; troupe batch logs 1; echo reader=$(su - bob -c 'troupe batch logs 1' | grep -c 6007)`, "6007", "reader=0")
	expect(`useradd --groups=troupe eve; for name in daemon eve; do troupe token create x --deployer=/lab --user=$name; done`, "daemon is a system user", "member of the group troupe")
	first.MustRun(`troupe token create ann --deployer=/lab --user=ann > /home/ann/token && troupe token create bob --admin=/lab --user=bob > /home/bob/token`)
	expect(as("bob", "troupe token create x --deployer=/lab --user=ann"), "only an admin of /")

	for _, group := range []string{"lab", "shop"} {
		first.MustRun(`cat > app.json <<'END'
{"id": "/` + group + `/web", "cpus": 0.1, "mem": 32, "portDefinitions": [{"port": 0}], "instances": 2, "constraints": [["hostname", "UNIQUE"]],
 "cmd": "echo $PORT0 > /tmp/` + group + `; exec systemd-socket-activate --listen=$PORT0 --accept --inetd /bin/true"}
END
troupe apply app.json`)
	}
	for _, h := range s.hosts {
		h.Await(`: < /dev/tcp/127.0.0.1/$(cat /tmp/shop) && : < /dev/tcp/127.0.0.1/$(cat /tmp/lab)`)
		h.MustRun(`cat > /home/ann/probe <<'END'
reach() { for at in 127.0.0.1 $(hostname -I | cut -d' ' -f1); do (: < /dev/tcp/$at/$(cat /tmp/$1)) 2> /dev/null && echo open || echo closed; done; }
echo $SLURM_PROCID $(id -un) $WORD $(grep NoNewPrivs /proc/self/status) systemd=$(cat /proc/[0-9]*/comm 2> /dev/null | grep -c systemd) \
	reader=$(cat /etc/troupe/reader) logs=$(ls /var/log/mesos) lab=$(reach lab) shop=$(reach shop)
END`)
	}
	const probed = " ann sesame NoNewPrivs: 1 systemd=0 reader= logs= lab=open open shop=closed closed"
	expect(as("ann", `WORD=sesame sbatch --mem=128 -W -N2 --wrap='exec > $MESOS_SANDBOX/stdout 2>&1; srun bash probe; squeue -h -o %u:%t; sbatch --wrap=true'; troupe batch logs 2`),
		"0"+probed, "1"+probed, "ann:R", "Submitted batch job 3")

	first.MustRun(as("ann", `WORD=xyzzy$((6*7)) troupe batch submit --cpus=0.1 -- sh -c 'expr 6000 + 8; exec sleep 1000'`))
	first.Await("troupe batch logs 4 | grep 6008")
	expect(`echo found=$(grep -rlsa -D skip xyzzy$((6*7)) /var/lib/mesos /var/lib/troupe* /var/log /run/mesos | wc -l)`, "found=0")
	expect(as("ann", "troupe exec batch-4 -- printenv WORD < /dev/null"), "xyzzy42")
	expect(as("bob", "echo lines=$(troupe batch logs 4 | grep -c 6008); troupe exec batch-4 -- true < /dev/null; scontrol requeue 4"), "lines=0", "can enter this task", "can start job 4 again")
	first.MustRun("troupe batch cancel 4")
	for _, h := range s.hosts {
		h.Await(`su ann -c ': < /dev/tcp/127.0.0.1/$(cat /tmp/shop)'`) // The filter ends with the jobs.
		h.MustRun("usermod --append --groups=sudo ann")
	}
	expect(as("ann", "troupe batch submit --cpus=0.1 --wait true"), "member of the group sudo")
}
