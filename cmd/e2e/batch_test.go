package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/image/imagetest"
	"github.com/troupe-project/troupe/isolation/network/networktest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// batchShell starts a local cluster with the queue. Its function runs a script in a directory of the test, and compares the output.
func batchShell(t *testing.T, more ...string) (sh func(script, want string), master string) {
	d := startLocal(t, append([]string{"--batch", "--port=0", "--work_dir=" + processtest.TempDir(t)}, more...)...)
	return batchShellAt(t, d), d.address
}

// batchShellAt is like batchShell for a master whose queue has been started.
func batchShellAt(t *testing.T, d *daemon) func(script, want string) {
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
	}
}

func TestBatchCommands(t *testing.T) {
	t.Parallel()
	sh, _ := batchShell(t, "--marathon", "--marathon_port=0")
	in := newInbox(t)
	sh(`until troupe alert add team --events=jobs --webhook=`+in.URL+`/team; do sleep 0.1; done`, "…")
	sh(`WORD="it's" troupe batch submit --array=1-2 --cpus=0.1 --wait -- \
		sh -c 'echo "$WORD $0 $TROUPE_BATCH_INDEX" | tee $MESOS_SANDBOX/result; test $TROUPE_BATCH_INDEX = 1 -o -e fixed' '$a;b'; echo $?`,
		"1\n…1 succeeded, 1 failed; 1_2: Command exited with status 1…\n6")
	sh(`troupe batch logs 1 --failed; troupe why batch-1`, "==> 1_2 (failed) <==\nit's $a;b 2\n…1_2 has failed…")
	sh(`echo own > result.part; troupe batch fetch 1_1 result; cat result.part; troupe batch fetch 1 result`, "own\nwarning: 1 of 2 items have not succeeded…")
	sh(`touch fixed; troupe batch retry 1; troupe batch wait 1 && troupe batch fetch 1 result out && cat out/1_*/result`, "job 1: 1 waiting, 1 succeeded\nit's $a;b 1\nit's $a;b 2")
	sh(`troupe batch submit --tasks=2 --cpus=0.1 --after=1 --output_file=gang-%t --wait -- sh -c 'echo $RANK/$WORLD_SIZE $MASTER_ADDR'; cat gang-*`, "2\n0/2 127.0.0.1\n1/2 127.0.0.1")
	sh(`troupe batch submit --directory=missing --wait true`, "3\n…has no accessible directory…")
	sh(`troupe batch submit --time=1m --warn=USR1@58s --wait -- sh -c 'trap "echo warned; exit 0" USR1; sleep 100 & wait'; troupe batch logs 4`, "4\nwarned")
	sh(`troupe batch submit --cpus=100000 true; troupe batch show 5; echo $?`, "…can never start: no agent has…no batch job 5…\n3")
	sh(`for cpus in 0.2 0.1; do troupe quota set small --limit=cpus:$cpus > /dev/null; troupe batch submit --group=/small --cpus=0.5 true; done`,
		"…has a limit of 0.2…has a limit of 0.1…")
	sh(`troupe backup state > /dev/null 2>&1 && troupe move troupe-batch --from=state --to=$PWD/moved`, "moved … entries of troupe-batch")
	sh(`until troupe trouble | grep "batch job 3"; do sleep 0.2; done`, "…has failed in 1 of 1 items")
	sh(`curl -s $MESOS_MASTER/services/troupe-batch/metrics | grep ^batch_jobs_submitted`, "batch_jobs_submitted 4")

	sh(`curl -s "$MESOS_MASTER/services/troupe-batch/v1/jobs?latest=1" | tr -d ' '; troupe batch show 1_7`, `{"jobs":[{"id":4,…"omitted":3}…job 1 has no item 7`)

	// A run and an app start although a job has all CPUs.
	sh(`cpus=$(troupe agents -o json | grep -o '"cpus"[^}]*' | head -1 | grep -o '[0-9.]*$')
		troupe batch submit --cpus=$cpus -- sh -c 'touch started; exec sleep 1000'; until test -e started; do sleep 0.1; done
		rm started; troupe execute --name=run --group=/shop --command=true > /dev/null 2>&1 || exit; until test -e started; do sleep 0.1; done
		troupe app run web --command='sleep 1000' --cpus=0.5 > /dev/null 2>&1 && troupe batch show 5 && troupe batch cancel 5`, "5\n…stopped for a service…job 5: 1 canceled")
	in.await(t, "/team", "batch job 2 has succeeded", "batch job 3 has failed in 1 of 1 items")

	// The output of job 6 is in two files, and that of job 7 exceeds the limit.
	sh(`for lines in 2000000 8000000; do troupe batch submit --cpus=0.1 --wait -- seq $lines; done
		seq 2000000 > all; troupe batch logs 6 | cmp - all; troupe batch fetch 6 stdout; cmp stdout all`, "6\n7")
	missing := "warning: 7: the beginning of stdout is missing…--output_file\n"
	sh(`troupe batch logs 7 > kept; troupe batch fetch 7 stdout; cmp stdout kept; tail -1 kept`, missing+missing+"8000000")
	sh(`troupe batch fetch 7 . whole`, "warning: 7: the file stdout has only the latest output…"+missing)
}

func TestBatchReportsWhatIsMissing(t *testing.T) {
	t.Parallel()
	sh, _ := batchShell(t)
	sh(`troupe batch submit --cpus=0.1 --tasks=2 --wait true; troupe batch fetch 1 nosuch`, "1\n1: \"nosuch\": not in…of 2 of 2 tasks")
	sh(`troupe batch submit --cpus=0.1 sleep 1000; troupe batch submit --after=2 true; troupe batch submit --after=3 true
		troupe batch cancel 2; troupe batch wait 2 3 4; troupe batch retry 2; troupe batch cancel 2`, "…stay canceled; `troupe batch retry 3 4` runs them…")
}

// The queue doesn't store the hosts of succeeded items in an array of more than 100, and the master and the agents forget their tasks.
func TestBatchLogsOfForgottenItems(t *testing.T) {
	t.Parallel()
	master := start(t, "master", "--work_dir="+t.TempDir(), "--allocation_interval=10ms", "--service_principals=batch",
		"--max_completed_tasks_per_framework=1")
	startAgents(t, master, processtest.TempDir(t), 2, "--max_completed_executors_per_framework=1")
	start(t, "batch-queue", "--master="+master.address, "--work_dir="+t.TempDir(), "--mesos_authentication_principal=batch")
	batchShellAt(t, master)(`troupe batch submit --array=1-101 --cpus=0.1 --wait echo output; troupe batch logs 1 | grep -c ^output`, "1\n101")
}

func TestSlurmCommands(t *testing.T) {
	t.Parallel()
	sh, _ := batchShell(t, "--agents=2")
	sh(`until [ "$(sinfo -h -o '%P %D')" = 'all* 2' ]; do sleep 0.1; done
		printf '%s\n' '#!/bin/sh' '#SBATCH -J "a b" --array=4,3-4 # comment' '#SBATCH -o ignored' 'echo $SLURM_JOB_NAME $1' 'exit $((SLURM_ARRAY_TASK_ID % 4))' > job
		sbatch -W -o %A-%2a job -x; echo $?; cat 1-03; sacct -P -o JobID,State,ExitCode -j 1`,
		"Submitted batch job 1\n3\na b -x\nJobID|State|ExitCode\n1_3|FAILED|3:0\n1_4|COMPLETED|0:0")
	// The failed item stands for the array.
	sh(`for id in 1 1111111111; do sacct -nP -o JobIDRaw,State -j $id; done`, "1|FAILED\n1111111112|COMPLETED\n1111111111|FAILED")
	sh(`scancel 1_3 1_99 999; scancel -Q 1_99; echo $?`, "scancel: warning: no job 1_99, 999\n0")
	sh(`sbatch --parsable -W -N2 --wrap='WORD=step srun sh -c "echo \$WORD \$SLURM_PROCID \$TROUPE_BATCH_NODE \$SLURM_TASKS_PER_NODE"'; sort slurm-2.out`,
		"2\nstep 0 0 1(x2)\nstep 1 1 1(x2)")
	sh(`sbatch --parsable --wrap='sleep 1000'; sbatch --parsable -d afterok:3 --wrap=true; squeue -h -j 4 -o '%.3i %t %R'
		scancel 3; troupe batch wait 4 2> /dev/null; squeue -h; sacct -n -j 3,4 -o State`, "3\n4\n  4 PD (Dependency)\n CANCELLED \n CANCELLED ")
	sh(`printf '#!/bin/sh\n#SBATCH --hold\n' | sbatch -L a; srun -w other true; srun --mpi=pmix true; printf '\357\273\277#!/bin/sh\n' | sbatch`,
		`…line 2 of the script: the option --hold is not supported…--licenses…no agent has the host name "other"…with mpirun…byte order mark…`)
	sh(`sshare -U --format Account%256 --noheader | wc -l; sshare -o State`, "0\n…--format=State is not supported…")
	sh(`sbatch -Q -A lab --wrap=true; sacctmgr -n -s list user "$(id -un)" format=account%20 | xargs; sshare -nP -o Account`, "lab\nlab")
	sh(`srun -Q -D missing true; echo $?`, "…has no accessible directory…\n1")
	// The job of a killed srun ends.
	sh(`srun -Q sh -c 'touch began; exec sleep 1000' > /dev/null 2>&1 & until test -e began; do sleep 0.1; done; kill -9 $!; troupe batch wait 7`, "…1 failed…")
	// All tasks get one SIGTERM, and the time to handle it.
	sh(`printf '%s\n' '#!/bin/sh' 'trap "echo stopped >> $1" TERM' 'sleep 1000 & touch $1-$SLURM_PROCID; wait' \
			'sleep 2 & wait; echo saved >> $1' > save; chmod +x save
		stop() { until test -e $1-0 -a -e $1-1; do sleep 0.1; done; scancel $2; troupe batch wait $2 2> /dev/null; sort $1 | xargs; }
		sbatch -Q -N2 --wrap='srun save inside'; stop inside 8
		srun -N2 save outside 2> /dev/null & stop outside 9`, "saved saved stopped stopped\nsaved saved stopped stopped")
	// A job can requeue itself. Its next attempt empties the files.
	sh(`sbatch -Q -W -o again --wrap='trap : TERM; echo script; srun -o again-step echo step
		test -e requeued || { scontrol requeue $SLURM_JOB_ID; echo $? > requeued; sleep 1; }'; cat requeued again again-step`, "0\nscript\nstep")
	sh(`umask 027; sbatch -Q -W -N2 -o masked --wrap='umask; umask 077; srun sh -c umask'; cat masked; stat -c %a masked`, "0027\n0077\n0077\n640")
	sh(`sbatch -Q -W --wrap='echo ran >> runs; exit 200'; echo $?; cat runs; srun -Q sh -c 'exit 200' 2> /dev/null; echo $?`, "200\nran\n200")
	sh(`srun -Q -K -N2 sh -c 'test $SLURM_PROCID = 1 || exec sleep 1000; exit 3'; echo $?`, "srun: error: 127.0.0.1: task 1: Exited with exit code 3\n3")
	sh(`sbatch -Q -N2 -W -o aborted --wrap='srun -K sh -c "test \$SLURM_PROCID = 0 || exec sleep 1000; exit 3"'; echo $?; cat aborted`,
		"3\nsrun: error: 127.0.0.1: task 0: Exited with exit code 3")
	// Steps find the submitter's context, although the job has changed its home directory.
	sh(`export XDG_CONFIG_HOME=$PWD/config; troupe context set own --master=$MESOS_MASTER > /dev/null 2>&1; export TROUPE_CONTEXT=own
		step='HOME=/missing XDG_CONFIG_HOME= srun printenv HOME'
		sbatch -Q -W -N2 -o moved --wrap="$step"; cat moved; salloc -Q sh -c "$step"`, "/missing\n/missing\n/missing")
	// For scancel, a comma is part of the name.
	sh(`kept=$(sbatch --parsable -J keep --wrap='sleep 1000'); canceled=$(sbatch --parsable -J keep,other -d afterany:$kept --wrap=true)
		scancel -n keep,other; squeue -h -j $kept,$canceled -o %j; scancel $kept`, "keep")
	// The filter of a script finishes. A timer doesn't delay the job, and a filter that never ends does so for ten seconds.
	sh(`printf '%s\n' '#!/bin/bash' 'eval "$2"' 'exec > >(sleep $1; gzip > filtered)' 'echo result' > filter
		run() { id=$(sbatch --parsable -W -t 60 --signal=B:USR1 filter "$@"); zcat filtered; rm filtered; troupe batch fetch $id stderr; grep -c 'ten seconds' stderr; }
		run 1 'sleep 1000 > /dev/null &'; run 0 'sleep 1000 | cat > /dev/null &'`, "result\n0\nresult\n1")
	// A script that is too large for a variable also has steps.
	sh(`(echo '#!/bin/sh'; seq -f '# "%060g"' 31000; echo 'srun echo last') > large; sbatch -W -N2 -p gpu -x absent -o large.out large; cat large.out`,
		"sbatch: warning: job … ignores --partition …; --exclude=absent …\nSubmitted batch job …\nlast\nlast")
	// All commands accept the number of an item.
	sh(`array=$(sbatch --parsable -a 1-2 --mem=10 --wrap='echo $SLURM_JOB_ID > number-$SLURM_ARRAY_TASK_ID; exec sleep 1000')
		until test -s number-2; do sleep 0.1; done; read number < number-2; echo $number; ls slurm-${array}_2.out
		srun --jobid=$number printenv SLURM_ARRAY_TASK_ID; scancel $number; troupe batch wait $number 2>&1 | grep -o '1 canceled'
		sacct -nP -j $number.batch,${array}_2.0 -o JobIDRaw,State; squeue -h -p gpu -j $array -o '%A %K'; scancel $array`,
		"1111111114\nslurm-…_2.out\n2\n1 canceled\n1111111114|CANCELLED\n1111111113 1")
	sh(`array=$(sbatch --parsable -W -a 1-2 --wrap=true); sacct -nP -j $array -o JobIDRaw | sed "s/^$array$/array/"`, "1111111115\narray")
	// The ID of the job is enough for a step. Without it, srun submits another job.
	sh(`printf '%s\n' '#!/bin/bash' 'id=$SLURM_JOB_ID; unset ${!SLURM_@}' 'env $1=$id srun -Q printenv SLURM_JOB_NAME' > bare
		sbatch -Q -W -N2 -o kept bare SLURM_JOB_ID; sbatch -Q -W -o removed bare OTHER; cat kept removed`, "bare\nbare\nprintenv")
	// The names of another site are ignored in a job, but not in a filter.
	sh(`sbatch -W -A Project_7 -C fast -M other --wrap='test -z "$SLURM_JOB_ACCOUNT"' && sacct -n -A Project_7 && scancel -M other`,
		"sbatch: warning: job … ignores --constraint …; --clusters …; --account=Project_7 (the cluster has no such group)\nSubmitted batch job …\nscancel: error: …")
	sh(`sacct -o ALL`, "…the field ALL is not supported…")
	sh(`troupe batch show $(sbatch --parsable -W -o missing/%j --wrap=true)`, "…can't write to missing/%j on 127.0.0.1…")
	sh(`troupe batch retry 4 3 && scancel 3`, "job 3: …job 4: 1 waiting")
}

// The tasks of a step end with their srun, on all nodes.
func TestKilledSrunLeavesNoTasks(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	sh, _ := batchShell(t, "--agents=2")
	sh(`until [ "$(sinfo -h -o %D)" = 2 ]; do sleep 0.1; done
		cat > job <<'END'
#!/bin/sh
for signal in KILL HUP; do
	srun sh -c 'flock lock-$SLURM_PROCID sh -c "touch $0-$SLURM_PROCID; exec sleep 1000"' $signal &
	until test -e $signal-0 -a -e $signal-1; do sleep 0.1; done
	kill -s $signal $!
	srun sh -c 'flock -w 20 lock-$SLURM_PROCID echo free' || exit
done
END
		sbatch -Q -W -N2 -o out -e errors job; xargs < out`, "free free free free")
}

// A job that loses a task of a step in the restart of an agent starts again, although its script ignores the failure.
func TestStepsAndRestartsOfAgents(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	master := start(t, "master", "--work_dir="+t.TempDir(), "--allocation_interval=10ms", "--service_principals=batch")
	agents := startAgents(t, master, processtest.TempDir(t), 2)
	start(t, "batch-queue", "--master="+master.address, "--work_dir="+t.TempDir(), "--mesos_authentication_principal=batch")
	sh := batchShellAt(t, master)
	restartAgents := func(signal syscall.Signal, meanwhile string) {
		for _, agent := range agents {
			agent.kill(signal)
		}
		sh(meanwhile, "")
		for _, agent := range agents {
			agent.restart()
		}
	}
	sh(`printf '%s\n' '#!/bin/sh' 'touch began-$1-$SLURM_PROCID' 'until test -e go-$1; do sleep 0.1; done' 'echo $SLURM_PROCID >> rows-$1' > task; chmod +x task`, "")
	for job, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		id := fmt.Sprintf("id=%d; ", job+1)
		sh(id+`sbatch -Q -N2 --wrap='srun ./task $SLURM_JOB_ID-$SLURM_RESTART_COUNT; true'
			until test -e began-$id-0-0 -a -e began-$id-0-1; do sleep 0.1; done`, "")
		restartAgents(signal, "")
		// The agents restart one after the other, so the job can be requeued more than once.
		sh(id+`touch $(seq -f go-$id-%g 0 9); troupe batch wait $id; sort $(ls rows-$id-[1-9] | tail -n 1) < /dev/null | xargs`, "0 1")
	}

	// A step that begins during the restart waits for the agent.
	sh(`touch go-late; sbatch -Q -N2 --wrap='srun true; touch ready; until test -e next; do sleep 0.1; done; srun ./task late'
		until test -e ready; do sleep 0.1; done`, "")
	restartAgents(syscall.SIGTERM, `touch next; until test -e rows-late; do sleep 0.1; done`)
	sh(`troupe batch wait 3; sort rows-late | xargs`, "0 1")

	// A step that begins without a master waits for the next one.
	sh(`rm ready next; touch go-leaderless
		sbatch -Q -N2 --wrap='srun true; touch ready; until test -e next; do sleep 0.1; done; srun ./task leaderless'
		until test -e ready; do sleep 0.1; done`, "")
	master.kill(syscall.SIGKILL)
	sh(`touch next; until test -e rows-leaderless -o -s slurm-4.out; do sleep 0.1; done`, "")
	master.restart()
	sh(`troupe batch wait 4; sort rows-leaderless | xargs; cat slurm-4.out`, "0 1")
}

func TestBatchWebUI(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	sh, master := batchShell(t)
	sh(`troupe batch submit --name='<b>sweep' --array=0-2 --cpus=0.1 --wait -- sh -c 'echo "<i>bad" >&2; test $TROUPE_BATCH_INDEX != 1' 2> /dev/null
		troupe batch submit --group=/lab/vision --array=1-5%2 --cpus=0.1 sleep 1000`, "1\n2")
	b.must("Page.navigate", map[string]any{"url": "http://" + master + "/#/tasks"}, nil)
	b.awaitText("Failed in the last hour", "batch-1_1\t1\t")
	b.clickOn("nav a", "Overview")
	b.click("Open batch job 1")
	b.awaitText("Batch job 1", `sh -c 'echo "<i>bad" >&2; test`)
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
	b.visit("#/batch/1")
	b.pressIn("exited with status 1", "Retry…")
	b.awaitText("Retry item 1 of batch job 1?")
	b.press("Retry")
	b.awaitText("1\tfailed\t2\t")
	b.press("Retry…")
	b.awaitText("Retry batch job 1?")
	b.press("Retry")
	b.awaitText("1\tfailed\t3\t", "2 succeeded, 1 failed")
	b.visit("#/batch/9")
	b.awaitText("Batch job not found")
	sh(`troupe batch cancel 2; troupe batch wait 2`, "…5 canceled…")
	b.visit("#/batch")
	b.pressIn("5 canceled", "Retry…")
	b.press("Retry")
	b.awaitText("3 waiting, 2 running")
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
	sh, master := batchShell(t)
	eventually(t, "the master stores the image", func() error {
		return pushToMaster(&daemon{t: t, address: master, scheme: "http"}, "lab/train:3", numberedBuild(t, "base"))
	})
	sh(`mkdir -p src/.git; printf '#!/bin/sh\nls -A; cat /build > result' > src/run; chmod 700 src/run; ln -s run src/link
		troupe batch submit --cpus=0.1 -- sh -c 'until test -e go; do sleep 0.1; done'
		troupe batch submit --after=1 --group=/lab/vision --image=troupe.internal/lab/train:3 --upload=src ./link
		troupe image prune; troupe image list; touch go; troupe batch wait 2; troupe batch logs 2 2> /dev/null; troupe batch fetch 2 result; cat result`,
		"1\n2\nnothing to delete…lab/vision/batch-uploads…batch-2…\nlink\nrun\nbase")

	// The base can be in a registry. Its entrypoint and its user apply.
	config := v1.Config{Env: []string{"PATH=/bin"}, User: "1000", Entrypoint: []string{"env", "WORD=entered"}}
	public := imagetest.Serve(t, nil).Push("python:3", imagetest.Image(t, config, imagetest.Busybox(t)))
	sh(`troupe batch submit --image=`+public+` --upload=src --wait -- sh -c 'echo $WORD $(id -u) >> run'; troupe batch fetch 3 run; cat run`, "3\n…entered 1000")
	sh(`troupe batch submit --image=`+public+` --upload=src --wait -- sh -c 'echo own > stdout'; troupe batch fetch 4 stdout; troupe batch fetch 4 upload/stdout; cat stdout`,
		"4\nwarning: 4: copied \"stdout\" from $MESOS_SANDBOX…fetch \"upload/stdout\"\nown")
	sh(`troupe batch submit --image=`+public+` --wait -- sh -c 'echo filtered | (sleep 1; cat) & sleep 0.2'; troupe batch logs 5 2> /dev/null`, "5\nfiltered")
	sh(`troupe batch show 5`, "…/python:3@sha256:…")

	// A job keeps its image when the tag moves.
	sh(`rm go; troupe batch submit --cpus=0.1 -- sh -c 'until test -e go; do sleep 0.1; done'
		troupe batch submit --after=6 --group=/lab --image=troupe.internal/lab/train:3 cat /build`, "6\n7")
	if err := pushToMaster(&daemon{t: t, address: master, scheme: "http"}, "lab/train:3", numberedBuild(t, "later")); err != nil {
		t.Fatal(err)
	}
	sh(`troupe image prune > /dev/null; touch go; troupe batch wait 7; troupe batch logs 7 2> /dev/null`, "base")
	sh(`troupe batch submit --array=1-2 --image=`+public+`0 true`, "warning: tasks can get different versions of …python:30…")

	// Without a copy, the sandbox gets only the files that the job has written.
	sh(`echo old > src/gone; job=$(troupe batch submit --image=`+public+` --upload=src --directory=/upload --wait -- sh -c 'pwd > model; echo more >> /upload/run; rm gone')
		troupe batch fetch $job model; troupe batch fetch $job upload; cat model; tail -c 5 upload/run; ls upload`, "/upload\nmore\nmodel\nrun")

	// The copy keeps the times of the files.
	sh(`touch -d @1000000000 src/old; job=$(troupe batch submit --image=`+public+` --upload=src --wait -- stat -c '%Y %a' old)
		troupe batch logs $job 2>&1 | grep -v ^Pull`, "1000000000 644")
	sh(`echo ann secret > src/ann; chmod 600 src/ann; troupe batch submit --credential=src/ann --image=`+public+` --upload=src --wait -- test ! -e ann; echo $?; rm src/ann`,
		"warning: …omits credentials…: ann; …\n0")
	sh(`touch src/.wh.old; troupe batch submit --image=`+public+` --upload=src true; rm src/.wh.old`, "….wh.old: in an image…")
	sh(`troupe batch submit --image=`+public+` --upload=src/run true`, "…expected a folder, but src/run is a file…")
	sh(`troupe batch fetch 3 other/file; troupe batch submit --image=`+public+`0 --upload=src true`, "…not in the sandbox…can't find …python:30…`troupe image push`…")
}
