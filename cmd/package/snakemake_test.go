package main

import (
	"os"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// Snakemake 9 fills three hosts with an array, and then runs a single job. Its Slurm plugin checks the account, removes Slurm's variables
// before each srun, and waits for the ID of the array in sacct.
func TestSnakemake(t *testing.T) {
	hosttest.Slow(t, "clients")
	const clients = "/usr/local/lib/troupe-clients"
	if _, err := os.Stat(clients); err != nil {
		hosttest.Need(t, "the programs of `.ci/setup --release`")
	}
	home := t.TempDir()
	if err := os.CopyFS(home, os.DirFS("testdata/snakemake")); err != nil {
		t.Fatal(err)
	}
	s := newSite(t)
	s.Share(home, "/home/ada")
	s.Share(clients, clients)
	for range 3 {
		s.addHost().MustRun(`useradd --uid=2000 --shell=/bin/bash --groups=troupe ada
			echo 'resources: cpus:2;mem:2048' >> /etc/troupe/agent.yaml`)
	}
	first := s.hosts[0]
	first.MustRun("systemctl enable --now troupe-master troupe-agent troupe-batch")
	first.Await("troupe batch list")
	for _, h := range s.hosts[1:] {
		h.MustRun(first.MustRun("troupe invite"))
	}
	first.MustRun(`echo 'PATH=` + clients + `/bin:$PATH; eval "$(troupe batch env)"' > /home/ada/.profile; chown -R ada: /home/ada`)
	first.Await(`su - ada -c 'squeue && sinfo -h -o %C' | grep -x 0/6/0/6`)
	first.runTool(`snakemake --executor=slurm --jobs=3 --slurm-array-jobs=all --slurm-init-seconds-before-status-checks=1 `+
		`--default-resources slurm_account=lab mem_mb=1000 >&2 && cat joined && sacct -nP -o JobID | xargs`, "host1 lab\nhost2 lab\nhost3 lab\n1_1 1_2 1_3 2\n")
}
