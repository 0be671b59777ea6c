package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/sleep"
	pb "github.com/troupe-project/troupe/messages/batch"
)

// The steps of a job share its CPUs and GPUs through a folder, which has a file for each CPU and GPU. A step locks the files of the ones
// that it uses.

// stepFolderVariable names that folder outside the job's tasks. Inside, it is in the sandbox.
const stepFolderVariable = "TROUPE_BATCH_STEPS"

// layout describes where the tasks of a step run.
type layout struct {
	// candidates are the nodes that the step may use. Those of --nodelist come first, and required is their number.
	candidates []int
	required   int
	// counts contains the number of tasks on each chosen node.
	counts []int
	// cpus is the number that each task locks.
	cpus int
	// Without options for GPUs, a step uses all of them, and locks none.
	gpus gpuOptions

	id    string
	nodes []int
	// devices contains the indexes of the step's GPUs on each of the nodes.
	devices [][]string
	locks   []*os.File
}

// plan distributes the tasks of a step, without choosing among the hosts of the job.
func (s *step) plan(hosts []string) (*layout, error) {
	l, missing := &layout{}, slices.Clone(s.nodeList)
	var others []int
	for node, name := range hosts {
		switch at := slices.Index(missing, name); {
		case slices.Contains(s.excluded, name):
		case at >= 0:
			l.candidates, missing = append(l.candidates, node), slices.Delete(missing, at, at+1)
		default:
			others = append(others, node)
		}
	}
	l.required, l.candidates = len(l.candidates), append(l.candidates, others...)
	count, perNode := cmp.Or(int(s.nodes), l.required, len(l.candidates)), int(s.perNode)
	if count == 0 || count > len(l.candidates) || len(missing) > 0 {
		return nil, fmt.Errorf("the job has only the nodes %s", strings.Join(hosts, ","))
	}
	total := cmp.Or(int(s.tasks), count*perNode, s.gpus.impliedTasks(count), min(count*numberIn("SLURM_NTASKS_PER_NODE"), numberIn("SLURM_NTASKS")), numberIn("SLURM_NTASKS"), count)
	l.counts = distribute(max(total, 1), max(min(count, total), 1))
	onNode := numberIn("SLURM_CPUS_ON_NODE")
	l.cpus = cmp.Or(int(s.cpus), max(1, min(numberIn("SLURM_CPUS_PER_TASK"), onNode/l.counts[0])))
	if l.counts[0]*l.cpus > onNode || perNode > 0 && l.counts[0] > perNode {
		return nil, fmt.Errorf("%d tasks don't fit on %d nodes with %d CPUs each", total, count, onNode)
	}
	// A step within a step would wait for itself. MPI's launchers set the last variable, and start several ranks from each task.
	isNested := os.Getenv("SLURM_STEP_ID")+os.Getenv("SLURM_EXTERNAL_LAUNCHER") != ""
	if isNested || s.overlap || os.Getenv("SLURM_OVERLAP") != "" {
		l.cpus = 0
	}
	if l.gpus = s.gpus; !isNested {
		l.gpus.inherit()
	}
	if need, have := l.gpus.onNode(l.counts[0], len(l.counts)), numberIn("SLURM_GPUS_ON_NODE"); need > have {
		return nil, fmt.Errorf("the step needs %d GPUs on a node, and its job has %d", need, have)
	}
	return l, l.gpus.check(total, len(l.counts))
}

// acquire numbers the step, and waits for its CPUs.
func (l *layout) acquire(ctx context.Context) error {
	folder := cmp.Or(os.Getenv(stepFolderVariable), filepath.Join(os.Getenv("MESOS_SANDBOX"), "steps"))
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	counter, err := os.OpenFile(filepath.Join(folder, "count"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer counter.Close()
	_, writeErr := counter.WriteString(".")
	count, err := counter.Seek(0, io.SeekCurrent)
	l.id = fmt.Sprint(count - 1)
	for began := time.Now(); cmp.Or(writeErr, err) == nil; {
		if err = l.try(folder); len(l.nodes) > 0 {
			break
		}
		if !sleep.For(ctx, min(max(time.Since(began)/10, pollInterval), time.Second)) {
			return errors.New("interrupted while other steps had the CPUs or GPUs")
		}
	}
	return cmp.Or(writeErr, err)
}

// try chooses all nodes and locks their CPUs and GPUs, or none.
func (l *layout) try(folder string) error {
	turn, err := lockFile(folder, "turn", true)
	if err != nil {
		return err
	}
	defer turn.Close()
	for i, node := range l.candidates {
		kept, tasks := len(l.locks), l.counts[len(l.nodes)]
		wantedGPUs := l.gpus.onNode(tasks, len(l.counts))
		cpus, cpusErr := l.lockSome(folder, fmt.Sprint(node, "-"), tasks*l.cpus, numberIn("SLURM_CPUS_ON_NODE"))
		gpus, gpusErr := l.lockSome(folder, fmt.Sprint(node, "-gpu"), wantedGPUs, numberIn("SLURM_GPUS_ON_NODE"))
		if err := cmp.Or(cpusErr, gpusErr); err != nil {
			return err
		}
		if len(cpus) == tasks*l.cpus && len(gpus) == wantedGPUs {
			if l.nodes, l.devices = append(l.nodes, node), append(l.devices, gpus); len(l.nodes) == len(l.counts) {
				return nil
			}
		} else if l.release(kept); i < l.required {
			break
		}
	}
	l.release(0)
	l.nodes, l.devices = nil, nil
	return nil
}

// lockSome locks up to wanted free CPUs or GPUs, and returns their indexes. A step that may overlap with others locks nothing, and gets
// the first indexes.
func (l *layout) lockSome(folder, prefix string, wanted, total int) (indexes []string, err error) {
	for i := 0; i < total && len(indexes) < wanted; i++ {
		if l.cpus > 0 {
			file, err := lockFile(folder, fmt.Sprint(prefix, i), false)
			if err != nil {
				return nil, err
			} else if file == nil {
				continue
			}
			l.locks = append(l.locks, file)
		}
		indexes = append(indexes, strconv.Itoa(i))
	}
	return indexes, nil
}

// release unlocks all files except the first kept ones.
func (l *layout) release(kept int) {
	for _, file := range l.locks[kept:] {
		file.Close()
	}
	l.locks = l.locks[:kept]
}

// lockFile returns nil if another process has the lock.
func lockFile(folder, name string, wait bool) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(folder, name), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	if locked, err := lock(file, wait); !locked {
		file.Close()
		return nil, err
	}
	return file, nil
}

// tasks returns the tasks of an acquired step with their variables.
func (l *layout) tasks(hosts []string) (all []*stepTask) {
	var names, ranks []string
	for i, node := range l.nodes {
		names = append(names, hosts[node])
		for range l.counts[i] {
			ranks = append(ranks, strconv.Itoa(len(ranks)))
		}
	}
	total, nodes, counts := len(ranks), len(l.nodes), countsText(l.counts)
	for i, node := range l.nodes {
		onNode := strings.Join(ranks[len(all):][:l.counts[i]], ",")
		for localID := range l.counts[i] {
			t := &stepTask{node: node, env: map[string]string{"SLURMD_NODENAME": hosts[node], pb.StepVariable: currentAttempt().mark(node, l.id)}}
			for name, value := range map[string]any{
				"PROCID": len(all), "LOCALID": localID, "NODEID": i, "GTIDS": onNode, "NTASKS": total, "NPROCS": total, "NNODES": nodes,
				"TASKS_PER_NODE": counts, "STEPID": l.id, "STEP_ID": l.id, "STEP_NUM_TASKS": total, "STEP_NUM_NODES": nodes,
				"STEP_TASKS_PER_NODE": counts, "STEP_NODELIST": strings.Join(names, ","),
			} {
				t.env["SLURM_"+name] = fmt.Sprint(value)
			}
			if devices := l.devices[i]; len(devices) > 0 {
				t.env["CUDA_VISIBLE_DEVICES"] = strings.Join(l.gpus.ofTask(devices, localID), ",")
				t.env["SLURM_STEP_GPUS"], t.env["SLURM_GPUS_ON_NODE"] = strings.Join(devices, ","), strconv.Itoa(len(devices))
			}
			all = append(all, t)
		}
	}
	return all
}
