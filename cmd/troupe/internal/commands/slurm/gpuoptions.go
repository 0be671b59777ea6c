package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/batchjobs"
)

// gpuOptions contains the options that request GPUs for a job or a step, and those that request other resources for each GPU.
type gpuOptions struct {
	total, perNode, perTask, perSocket int
	sockets, cpusPerGPU, tasksPerGPU   uint16
	memPerGPU                          float64
	binding                            string
}

func (r *request) defineGPUs(set *pflag.FlagSet) {
	g := &r.gpus
	count := func(into *int, isGres bool) func(string) error {
		return func(value string) (err error) {
			var types []string
			if *into, types, err = parseGPUs(value, isGres); len(types) > 0 {
				r.ignore("the GPU type "+strings.Join(types, ", "), "select hosts with --nodelist")
			}
			return err
		}
	}
	set.FuncP("gpus", "G", "GPUs of the job", count(&g.total, false))
	set.Func("gpus-per-node", "GPUs on each host", count(&g.perNode, false))
	set.Func("gres", "GPUs on each host, as gpu:N", count(&g.perNode, true))
	set.Func("gpus-per-task", "GPUs of each task", count(&g.perTask, false))
	set.Func("gpus-per-socket", "GPUs for each of --sockets-per-node", count(&g.perSocket, false))
	set.Func("cpus-per-gpu", "CPUs for each GPU", flags.Into(&g.cpusPerGPU, parseCount))
	set.Func("mem-per-gpu", "memory for each GPU", flags.Into(&g.memPerGPU, batchjobs.ParseMegabytes))
	set.Func("ntasks-per-gpu", "number of tasks that share each GPU", flags.Into(&g.tasksPerGPU, parseCount))
	// optionTable lists these two as ignored. They are parsed because they modify --gpus-per-socket and --gpus-per-task.
	set.Func("sockets-per-node", "", flags.Into(&g.sockets, parseNodes))
	set.StringVar(&g.binding, "gpu-bind", "", "")
	set.Lookup("sockets-per-node").Hidden, set.Lookup("gpu-bind").Hidden = true, true
}

// parseGPUs returns the number of GPUs and the types in a list such as a100:1,v100:2. In --gres, each entry begins with gpu.
func parseGPUs(list string, isGres bool) (sum int, types []string, err error) {
	if isGres && strings.EqualFold(list, "none") {
		return 0, nil, nil
	}
	for _, entry := range cli.SplitList(list) {
		parts, count := strings.Split(entry, ":"), uint64(1)
		if isGres {
			if parts = strings.Split(strings.TrimPrefix(strings.TrimPrefix(entry, "gres:"), "gres/"), ":"); parts[0] != "gpu" {
				return 0, nil, fmt.Errorf("the queue has no resource %s; only gpu:N is supported", parts[0])
			}
			parts = parts[1:]
		}
		if last := len(parts) - 1; last >= 0 {
			if n, err := strconv.ParseUint(parts[last], 10, 16); err == nil {
				parts, count = parts[:last], n
			} else if !isGres || strings.Trim(parts[last], "0123456789.+-") == "" {
				return 0, nil, errors.New("expected a number of GPUs from 0 to 65535")
			}
		}
		if len(parts) > 1 {
			return 0, nil, errors.New("expected an optional type and a number of GPUs")
		}
		sum, types = sum+int(count), append(types, parts...)
	}
	return sum, types, nil
}

// onNode returns the number of GPUs on one node. tasks is the number of tasks on that node, and nodes the number of all nodes.
func (g gpuOptions) onNode(tasks, nodes int) int {
	count := max(divideUp(g.total, nodes), g.perNode, g.perTask*tasks, g.perSocket*int(g.sockets))
	if g.tasksPerGPU > 0 {
		return max(count, divideUp(tasks, int(g.tasksPerGPU)))
	}
	return count
}

// impliedTasks returns the number of tasks that the options for GPUs imply, or 0.
func (g gpuOptions) impliedTasks(nodes int) int {
	if g.perTask > 0 {
		return g.total / g.perTask
	}
	return max(g.total, g.perNode*nodes) * int(g.tasksPerGPU)
}

func (g gpuOptions) check(tasks, nodes int) error {
	switch {
	case g.total%nodes != 0:
		return fmt.Errorf("--gpus=%d: expected a multiple of the %d nodes", g.total, nodes)
	case g.perSocket > 0 && g.sockets == 0:
		return errors.New("--gpus-per-socket needs --sockets-per-node")
	case g.perTask > 0 && g.tasksPerGPU > 0:
		return errors.New("--gpus-per-task and --ntasks-per-gpu can't be used together")
	case g.total > 0 && g.total < g.perTask*tasks:
		return fmt.Errorf("--gpus=%d is too few for %d tasks with --gpus-per-task=%d", g.total, tasks, g.perTask)
	}
	return nil
}

// variables returns the values of the environment variables that repeat the options, by their names without SLURM_.
func (g gpuOptions) variables() map[string]int {
	return map[string]int{
		"GPUS": g.total, "GPUS_PER_TASK": g.perTask, "GPUS_PER_SOCKET": g.perSocket, "CPUS_PER_GPU": int(g.cpusPerGPU), "MEM_PER_GPU": int(g.memPerGPU),
		"NTASKS_PER_GPU": int(g.tasksPerGPU),
	}
}

// inherit copies the job's options for the GPUs of each task from the environment, unless the step requests GPUs itself.
func (g *gpuOptions) inherit() {
	if g.onNode(1, 1) == 0 {
		g.perTask, g.tasksPerGPU = numberIn("SLURM_GPUS_PER_TASK"), uint16(numberIn("SLURM_NTASKS_PER_GPU"))
	}
	g.binding = cmp.Or(g.binding, os.Getenv("SLURM_GPU_BIND"))
}

// ofTask returns the GPUs of one task. all contains the step's GPUs on the task's node.
func (g gpuOptions) ofTask(all []string, localID int) []string {
	switch {
	case strings.HasSuffix(g.binding, "none"):
	case g.perTask > 0:
		return all[localID*g.perTask:][:g.perTask]
	case g.tasksPerGPU > 0:
		return all[localID/int(g.tasksPerGPU):][:1]
	}
	return all
}
