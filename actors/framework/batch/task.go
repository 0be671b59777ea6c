package batch

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	// scriptVariable carries the script to the shell that writes it into the sandbox.
	scriptVariable = "TROUPE_BATCH_SCRIPT"
	// A task whose host lacks its directory ends with SIGSTKFLT, which Linux never sends. Any exit status could be the program's own.
	exitWithoutDirectory = `exit "1$(kill -16 $$)"`
	noDirectorySignal    = 16
	// One that can't open a file for its output ends with a real-time signal, for the same reason.
	exitWithoutOutput = `exit "1$(kill -53 $$)"`
	noOutputSignal    = 53
	// enterCopy keeps the times of the uploaded files, which tools such as make compare. BusyBox complains about each owner that it
	// can't keep, so messages are shown only after a failure. In the upload, everybody may write, because the image's user is unknown.
	enterCopy = `(errors=$(cp -Rp %s "$MESOS_SANDBOX/%s" 2>&1) || { printf '%%s\n' "$errors" >&2; exit 1; }) && cd "$MESOS_SANDBOX/%[2]s" || exit; ` +
		`chmod -R go-w . 2> /dev/null`
	// overtime is how long after the grace period an agent enforces the time limit itself, in case the queue isn't running.
	overtime = 5 * time.Second
)

func (j *job) need() resources.Resources {
	var list []*mesos.Resource
	for i, amount := range j.shape().size {
		if amount > 0 {
			list = append(list, &mesos.Resource{Name: new(sizeNames[i]), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(amount.Float())}})
		}
	}
	return resources.New(list...)
}

// task describes a task of an item's latest attempt.
func (j *job) task(frameworkID string, item *pb.Item, rank int, taken resources.Resources, hasNetwork bool) (*mesos.TaskInfo, error) {
	spec, id, peers := j.spec(), pb.AttemptID(j.id(), item), j.peers(item)
	env, envErr := j.environment(item, rank, peers)
	line, lineErr := j.shellLine(item, rank)
	if err := cmp.Or(envErr, lineErr); err != nil {
		return nil, err
	}
	env["TROUPE_BATCH_FRAMEWORK"] = frameworkID
	short := framework.Task{ID: pb.TaskID(id, rank), Image: spec.Image, Command: line, Env: env, SecretEnv: spec.SecretEnv}
	if spec.Image != "" && spec.Tasks > 1 || hasNetwork {
		short.NetworkName = j.networkName(item, rank)
	}
	task := short.Info()
	task.Name, task.Resources = new(fmt.Sprint("batch-", j.id())), taken.Protos()
	if line == "" {
		task.Command.Value, task.Command.Arguments = new(spec.Command[0]), spec.Command[1:]
	}
	if spec.User != "" {
		task.Command.User = new(spec.User)
	}
	if docker := task.GetContainer().GetDocker(); docker != nil {
		// As process 1, the program would ignore SIGTERM, and its exit would kill its filters.
		docker.Parameters = []*mesos.Parameter{{Key: new("init"), Value: new("true")}}
		if spec.Directory != "" {
			docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: new("workdir"), Value: new(spec.Directory)})
		}
	}
	task.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(seconds(spec.GraceSeconds)))}}
	if spec.TimeSeconds > 0 && !j.idles(rank) { // An idle task outlasts the script.
		task.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: new(int64(seconds(spec.TimeSeconds) + seconds(spec.GraceSeconds) + overtime))}
	}
	framework.AwaitFilters(task)
	if spec.RunsInUpload() {
		task.Labels.Labels = append(task.Labels.Labels, &mesos.Label{Key: new(pb.KeepUploadLabel), Value: new("true")})
	}
	if spec.Tasks > 1 {
		framework.SetGang(task, id)
	}
	if spec.Image != "" {
		return framework.InGroup(task, spec.Group, j.submission.Confined)
	}
	task, err := framework.OnHosts(task, spec.Group, j.submission.Principal, j.submission.Confined)
	if err == nil { // OnHosts would refuse these reserved labels.
		task.Labels.Labels = append(task.Labels.Labels, j.outputLabels(item, rank)...)
	}
	return task, err
}

// outputLabels names the files for the output, so that the agent can serve them; see package hosttask.
func (j *job) outputLabels(item *pb.Item, rank int) (labels []*mesos.Label) {
	keys := []string{"troupe.output_file", "troupe.error_file"}
	for i, pattern := range []string{j.spec().Output, j.spec().Error} {
		file, _ := pb.Expand(pattern, j.placeholders(item, rank)) // shellLine reports the error.
		if file == "" || j.idles(rank) {
			continue
		}
		if !path.IsAbs(file) {
			file = j.spec().Directory + "/" + file
		}
		labels = append(labels, &mesos.Label{Key: &keys[i], Value: &file})
	}
	return labels
}

// peers returns the names by which the tasks of an attempt reach each other.
func (j *job) peers(item *pb.Item) (names []string) {
	for rank, task := range item.Tasks {
		switch {
		case j.spec().Image == "":
			names = append(names, task.Host)
		case len(item.Tasks) == 1:
			names = append(names, "localhost")
		default:
			names = append(names, j.networkName(item, rank))
		}
	}
	return names
}

func (j *job) networkName(item *pb.Item, rank int) string {
	return strings.ReplaceAll(pb.TaskID(pb.AttemptID(j.id(), item), rank), ".", "-")
}

func (j *job) environment(item *pb.Item, rank int, peers []string) (env map[string]string, err error) {
	spec, values := j.spec(), j.placeholders(item, rank)
	env = map[string]string{}
	maps.Copy(env, spec.Env)
	maps.Copy(env, map[string]string{
		"TROUPE_BATCH_JOB": values['A'], "TROUPE_BATCH_INDEX": values['a'], "TROUPE_BATCH_ATTEMPT": fmt.Sprint(item.Attempts),
	})
	if !spec.FirstOnly { // Otherwise, the command starts its processes, and gives them their ranks.
		maps.Copy(env, map[string]string{"RANK": values['t'], "WORLD_SIZE": fmt.Sprint(len(peers)), "MASTER_ADDR": peers[0], "PEERS": strings.Join(peers, ",")})
	}
	if spec.Gpus > 0 {
		env["CUDA_VISIBLE_DEVICES"] = gpuIndexes(spec.Gpus)
	}
	switch {
	case spec.Script == "" || j.idles(rank):
	case j.hasScriptFile():
		env[framework.ScriptVariable] = spec.Script
	default:
		env[scriptVariable] = spec.Script
	}
	for _, name := range slices.Sorted(maps.Keys(spec.PatternEnv)) {
		if env[name], err = pb.Expand(spec.PatternEnv[name], values); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(env, func(name, _ string) bool { return spec.SecretEnv[name] != "" })
	return env, nil
}

// hasScriptFile reports whether the agent must write the script, because it is too large to pass to a shell.
func (j *job) hasScriptFile() bool { return j.spec().Image == "" && len(j.spec().Script) > maxText }

// gpuIndexes returns the numbers of a task's GPUs. They begin at 0, because CUDA counts only the devices that a process can open.
func gpuIndexes(count uint32) string {
	var indexes []string
	for i := range count {
		indexes = append(indexes, fmt.Sprint(i))
	}
	return strings.Join(indexes, ",")
}

// idles reports whether a task only keeps its resources for the first one.
func (j *job) idles(rank int) bool { return j.spec().FirstOnly && rank > 0 }

// shellLine returns the commands that prepare a task and execute its program; empty if it needs no shell. They run as the
// job's user, so files are opened with that user's permissions.
func (j *job) shellLine(item *pb.Item, rank int) (string, error) {
	spec := j.spec()
	var steps []string
	if spec.Image == "" {
		steps = append(steps, pb.KeepingOldDirectory("cd -P "+quote(spec.Directory)+" || "+exitWithoutDirectory))
	}
	if j.idles(rank) {
		return strings.Join(append(steps, pb.StepTrap, "command -p sleep 2147483647"), "; "), nil
	}
	if spec.Umask != "" {
		steps = append(steps, "umask "+spec.Umask)
	}
	if spec.Upload != "" {
		steps = append(steps, fmt.Sprintf(enterCopy, quote(spec.Upload), pb.UploadCopy))
	}
	redirections, err := j.redirections(item, rank)
	steps = append(steps, redirections...)
	program := []string{"exec"}
	if spec.Image == "" {
		program = []string{pb.Exec}
	}
	if spec.Script != "" {
		const file = `"$MESOS_SANDBOX/` + framework.ScriptFile + `"`
		if !j.hasScriptFile() {
			steps = append(steps, fmt.Sprintf(`(umask 077; printf %%s "$%s" > %s) && command -p chmod 700 %[2]s || exit; unset %[1]s`, scriptVariable, file))
		}
		steps = append(steps, `echo $$ > "$MESOS_SANDBOX/script.pid"`) // for scancel --batch
		program = append(program, file)
	}
	if spec.WarningSignal != "" { // The outer subshell keeps the timer from becoming a child of the program.
		delay := pb.WarningDelay(spec.TimeSeconds, spec.WarningSeconds)
		steps = append(steps, fmt.Sprintf("( (command -p sleep %d && kill -s %s $$) > /dev/null 2>&1 & )", delay, spec.WarningSignal))
	}
	if len(steps) == 0 {
		return "", err
	}
	for _, word := range spec.Command {
		program = append(program, quote(word))
	}
	return strings.Join(append(steps, strings.Join(program, " ")), "; "), err
}

// redirections returns the commands that open the files for the output. A file is emptied only by a task that has it for itself,
// at the first attempt. As in Slurm, a job of sbatch empties it at each attempt.
func (j *job) redirections(item *pb.Item, rank int) (steps []string, err error) {
	spec := j.spec()
	for i, pattern := range []string{spec.Output, cmp.Or(spec.Error, spec.Output)} {
		if pattern == "" {
			continue
		}
		file, err := pb.Expand(pattern, j.placeholders(item, rank))
		if err != nil {
			return nil, err
		}
		ofOtherRank, _ := pb.Expand(pattern, pb.Placeholders(j.id(), spec, &pb.Item{Index: item.Index}, rank+1))
		ofOtherItem, _ := pb.Expand(pattern, pb.Placeholders(j.id(), spec, &pb.Item{Index: item.Index + 1}, rank))
		own, _ := pb.Expand(pattern, pb.Placeholders(j.id(), spec, &pb.Item{Index: item.Index}, rank))
		isShared := spec.Tasks > 1 && !spec.FirstOnly && own == ofOtherRank || j.array.Len() > 1 && own == ofOtherItem
		mode := ">>"
		if !spec.Append && !isShared && (item.Attempts == 1 || spec.FirstOnly) {
			mode = ">"
		}
		steps = append(steps, fmt.Sprintf("true %s %s || %s; exec %d>> %[2]s", mode, quote(file), exitWithoutOutput, i+1))
	}
	return steps, nil
}

// quote returns a word for the shell.
func quote(word string) string {
	if word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz0123456789./_-") == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
