package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// batchShell starts a local cluster with the queue. Its function runs a script in a directory of the test, and compares the output.
func batchShell(t *testing.T, more ...string) (sh func(script, want string), master string) {
	d := startLocal(t, append([]string{"--batch", "--port=0", "--work_dir=" + processtest.TempDir(t)}, more...)...)
	dir := t.TempDir()
	env := []string{"MESOS_MASTER=" + d.address, "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "XDG_CACHE_HOME=" + t.TempDir(), "DIR=" + dir}
	eventually(t, "the queue answers", func() error { return d.get("/services/troupe-batch/v1/jobs", new(any)) })
	return func(script, want string) {
		t.Helper()
		got := run(t, "/bin/sh", env, "-c", `exec 2>&1; cd "$DIR"; eval "$(troupe batch env)"`+"\n"+script)
		got.stdout = regexp.MustCompile(`(?m)^(waiting for|looking up|copied|uploading) .*\n`).ReplaceAllString(got.stdout, "") // on a slow machine
		if !regexp.MustCompile(`(?s)^` + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + `\n?$`).MatchString(got.stdout) {
			t.Errorf("%s\ngot:\n%swant:\n%s", script, got.stdout, want)
		}
	}, d.address
}

func TestBatchCommands(t *testing.T) {
	t.Parallel()
	sh, _ := batchShell(t, "--marathon", "--marathon_port=0")
	sh(`WORD="it's" troupe batch submit --array=1-2 --cpus=0.1 --wait -- \
		sh -c 'echo "$WORD $0 $TROUPE_BATCH_INDEX" | tee $MESOS_SANDBOX/result; test $TROUPE_BATCH_INDEX = 1 -o -e fixed' '$a;b'; echo $?`,
		"1\n…1 succeeded, 1 failed; 1_2: Command exited with status 1…\n6")
	sh(`troupe batch logs 1 --failed; troupe why batch-1`, "==> 1_2 (failed) <==\nit's $a;b 2\n…1_2 has failed…")
	sh(`touch fixed; troupe batch retry 1; troupe batch wait 1 && troupe batch fetch 1 result out && cat out/1_*/result`, "job 1: 1 waiting, 1 succeeded\nit's $a;b 1\nit's $a;b 2")
	sh(`troupe batch submit --tasks=2 --cpus=0.1 --after=1 --output_file=gang-%t --wait -- sh -c 'echo $RANK/$WORLD_SIZE $MASTER_ADDR'; cat gang-*`, "2\n0/2 127.0.0.1\n1/2 127.0.0.1")
	sh(`troupe batch submit --directory=missing --wait true`, "3\n…has no accessible directory…")
	sh(`troupe batch submit --time=60s --warn=USR1@58s --wait -- sh -c 'trap "echo warned; exit 0" USR1; sleep 100 & wait'; troupe batch logs 4`, "4\nwarned")
	sh(`troupe batch submit --cpus=100000 true; troupe batch show 5; echo $?`, "…can never start: no agent has…no batch job 5…\n3")
	sh(`troupe backup state > /dev/null && troupe move troupe-batch --from=state --to=$PWD/moved`, "moved … entries of troupe-batch")
	sh(`until troupe trouble | grep "batch job 3"; do sleep 0.2; done`, "…has failed in 1 of 1 items")
	sh(`curl -s $MESOS_MASTER/services/troupe-batch/metrics | grep ^batch_jobs_submitted`, "batch_jobs_submitted 4")

	// An app starts although a job has all CPUs.
	sh(`cpus=$(troupe agents -o json | grep -o '"cpus"[^}]*' | head -1 | grep -o '[0-9.]*$')
		troupe batch submit --cpus=$cpus -- sh -c 'touch started; exec sleep 1000'; until test -e started; do sleep 0.1; done
		troupe app run web --command='sleep 1000' --cpus=0.5 > /dev/null 2>&1 && troupe batch show 5 && troupe batch cancel 5`, "5\n…stopped for a service…job 5: 1 canceled")
}

func TestSlurmCommands(t *testing.T) {
	t.Parallel()
	sh, _ := batchShell(t, "--agents=2")
	sh(`until [ "$(sinfo -h -o '%P %D')" = 'all* 2' ]; do sleep 0.1; done
		printf '%s\n' '#!/bin/sh' '#SBATCH -J "a b" --array=3-4 # comment' '#SBATCH -o ignored' 'echo $SLURM_JOB_NAME $1' 'exit $((SLURM_ARRAY_TASK_ID % 4))' > job
		sbatch -W -o %A-%2a job -x; echo $?; cat 1-03; sacct -P -o JobID,State,ExitCode -j 1`,
		"Submitted batch job 1\n3\na b -x\nJobID|State|ExitCode\n1_3|FAILED|3:0\n1_4|COMPLETED|0:0")
	sh(`sbatch --parsable -W -N2 --wrap='WORD=step srun sh -c "echo \$WORD \$SLURM_PROCID \$TROUPE_BATCH_NODE \$SLURM_TASKS_PER_NODE"'; sort slurm-2.out`,
		"2\nstep 0 0 1(x2)\nstep 1 1 1(x2)")
	sh(`sbatch --parsable --wrap='sleep 1000'; sbatch --parsable -d afterok:3 --wrap=true; squeue -h -j 4 -o '%.3i %t %R'
		scancel 3; troupe batch wait 4 2> /dev/null; squeue -h; sacct -n -j 3,4 -o State`, "3\n4\n  4 PD (Dependency)\n CANCELLED \n CANCELLED ")
	sh(`printf '#!/bin/sh\n#SBATCH --qos=high\n' | sbatch; srun true`, "…line 2 of the script: the option --qos is not supported…srun outside a job is not supported…")
}

func TestBatchWebUI(t *testing.T) {
	t.Parallel()
	b := openBrowser(t)
	sh, master := batchShell(t)
	sh(`troupe batch submit --name='<b>sweep' --array=0-2 --cpus=0.1 --wait -- sh -c 'echo "<i>bad" >&2; test $TROUPE_BATCH_INDEX != 1' 2> /dev/null
		troupe batch submit --group=/lab/vision --array=1-5%2 --cpus=0.1 sleep 1000`, "1\n2")
	b.must("Page.navigate", map[string]any{"url": "http://" + master + "/"}, nil)
	b.clickOn("nav a", "Batch")
	b.awaitText("2 succeeded, 1 failed", "3 waiting, 2 running", "100%")
	b.fits("batch", os.Getenv("PICTURES"))
	b.accessible("batch")
	b.click("1 <b>sweep")
	b.awaitText("Batch job 1", "exited with status 1")
	b.fits("batch-job", os.Getenv("PICTURES"))
	b.accessible("batch-job")
	b.click("stderr")
	b.awaitText("<i>bad\n")
	b.visit("#/batch/9")
	b.awaitText("Batch job not found")
	sh(`troupe batch cancel 2; troupe batch wait 2`, "…5 canceled…")
}

// A job runs in its uploaded folder, although the images were pruned while it waited.
func TestBatchUpload(t *testing.T) {
	t.Parallel()
	hosttest.NeedRoot(t, "to run images")
	hosttest.Long(t)
	if !networktest.Alone(t) {
		return
	}
	if got := run(t, "ip", nil, "link", "set", "lo", "up"); got.status != 0 {
		t.Fatal(got)
	}
	sh, master := batchShell(t)
	eventually(t, "the master stores the image", func() error {
		return pushToMaster(&daemon{t: t, address: master, scheme: "http"}, "lab/train:3", numberedBuild(t, "base"))
	})
	sh(`mkdir -p src/.git; printf '#!/bin/sh\npwd; ls -A; cat /build' > src/run; chmod 700 src/run; ln -s run src/link
		troupe batch submit --cpus=0.1 -- sh -c 'until test -e go; do sleep 0.1; done'
		troupe batch submit --after=1 --group=/lab --image=troupe.internal/lab/train:3 --upload=src ./link
		troupe image prune; troupe image list; touch go; troupe batch wait 2; troupe batch logs 2 2> /dev/null`, "1\n2\nnothing to delete…batch-2…\n/upload\nlink\nrun\nbase")
	sh(`troupe batch submit --image=nginx --upload=src true`, "…store one with `troupe image push`")
}
