package main

import (
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The programs that `.ci/setup --release` installs.
const batchTools, snakemakeRoot = "/usr/local/lib/troupe-batch-tools", "/usr/local/lib/troupe-snakemake"

// Unchanged tools use Slurm's commands on three hosts with a shared home directory, and no request to the application fails.
func TestApplicationBatch(t *testing.T) {
	hosttest.Slow(t, "batch")
	if _, err := os.Stat(snakemakeRoot); err != nil {
		hosttest.Need(t, "the programs of `.ci/setup --release`")
	}
	home := t.TempDir()
	if err := os.CopyFS(home, os.DirFS("testdata/batch")); err != nil {
		t.Fatal(err)
	}
	a := newApplication(t)
	a.Share(home, "/home/ada")
	a.Share(batchTools, batchTools)
	a.Share(snakemakeRoot, snakemakeRoot)
	a.serveImages(applicationImages(t))
	a.deploy()
	a.hosts[0].enter(installation, "sudo systemctl enable --now troupe-batch")
	a.step("invite hosts", anyFails, a.invite)
	a.step("add two hosts", noneFails, a.grow)
	a.step("add a data scientist", noneFails, a.addScientist)
	for _, tool := range []struct{ name, command, want string }{
		{"MPICH", `sbatch --wait --nodes=3 --output=mpi.out --wrap="UCX_NET_DEVICES=eth0 mpiexec python with_mpi.py" && cat mpi.out`, "host1 host2 host3 sum 3"},
		{"srun", "srun --nodes=3 id -un", "ada\nada\nada"},
		{"Dask and joblib", "python with_dask.py", "jobs 3 sum 328350\njoblib [1, 2, 4, 8] sum 328350"},
		{"submitit", "python with_submitit.py", "slurm [4, 9, 16]\nepoch 2\nhost1 host2 host3"},
		{"Snakemake", "env LD_LIBRARY_PATH=$(echo " + snakemakeRoot + `/{,usr/}lib/*-gnu | tr " " :) ` + snakemakeRoot +
			"/usr/bin/python3 -m snakemake --slurm --jobs=2 >&2 && cat joined", "a all\nb all"},
		{"Parsl", "python with_parsl.py", "parsl 49 all"},
		{"IPython Parallel", "python with_ipyparallel.py", "engines 0 1"},
	} {
		a.step("run "+tool.name, noneFails, func() { a.hosts[1].runTool(tool.command, tool.want) })
	}
}

// addScientist creates the user ada as a deployer of /lab, and lets the hosts resolve each other's names, as MPI requires.
func (a *application) addScientist() {
	for _, h := range a.hosts {
		h.MustRun(`useradd --uid=2000 --shell=/bin/bash ada
			(echo 127.0.0.1 localhost; for n in 1 2 3; do echo 10.0.0.$n host$n; done) > /etc/hosts`)
	}
	a.hosts[1].MustRun(`echo 'PATH=` + batchTools + `/bin:$PATH; eval "$(troupe batch env)"' > /home/ada/.profile; chown -R ada: /home/ada`)
	a.hosts[1].MustRun("su - ada <<'END'\n" + a.hosts[0].MustRun("troupe invite --client=ada --deployer=/lab --user=ada") + "\nEND")
	a.hosts[1].Await("su - ada -c squeue")
}

// runTool runs a command as ada. It must print a text, and leave no job behind.
func (h *host) runTool(command, want string) {
	h.MustRun("rm -f status; touch began; (su - ada -c 'timeout 300 " + command + "' > output 2> errors; echo $? > status) < /dev/null &")
	status := ""
	for status == "" { // A tool can take longer than a machine allows for one command.
		status = strings.TrimSpace(h.MustRun("sleep 1; cat status 2> /dev/null || true"))
	}
	if status != "0" || !strings.Contains(h.MustRun("cat output"), want) {
		h.t.Errorf("%s: status %s; want %q:\n%s", command, status, want, h.MustRun(`troupe batch list; su - ada -c 'scancel --me'
			tail -n 25 output errors $(find /home/ada -type f -newer began -regex '.*\(out\|err\|log\)')`))
	}
	h.Await(`jobs=$(su - ada -c 'squeue --noheader') && test -z "$jobs"`)
}
