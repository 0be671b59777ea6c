package slurm

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestManualListsAllOptions(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/slurm.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range programs() {
		set, want := pflag.NewFlagSet("", pflag.ContinueOnError), "| "
		p.define(set)
		set.VisitAll(func(option *pflag.Flag) { want += "`--" + option.Name + "` " })
		if set.HasFlags() && !strings.Contains(string(page), want+"|") {
			t.Errorf("the row of %s must be %s", p.name, want)
		}
	}
}

func TestParseTime(t *testing.T) {
	for value, want := range map[string]uint32{"5": 300, "1:01": 120, "1:00:00": 3600, "1-2": 93600, "1-0:5": 86700, "0-0:0:1": 60, "": 0, "1h": 0, "1:1:1:1": 0, "99999999-0": 0} {
		if got, err := parseTime(value); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v; want %d", value, got, err, want)
		}
	}
}

func TestDirectives(t *testing.T) {
	for options, want := range map[string]string{
		"":                                "1 nodes, 1 CPUs, 512 MB, 0 GPUs, tasks 1",
		"-N3 -n 4 -c2 --mem=1G":           "3 nodes, 4 CPUs, 1024 MB, 0 GPUs, tasks 2,1(x2)",
		"-n4 --ntasks-per-node=2 -G 4":    "2 nodes, 2 CPUs, 1024 MB, 2 GPUs, tasks 2(x2)",
		"--mem-per-cpu '10' # --gres=gpu": "1 nodes, 1 CPUs, 10 MB, 0 GPUs",
		"-c2\ntrue\n#SBATCH -c3":          "2 CPUs",
		"-N2 -n5 --ntasks-per-node=2":     "doesn't match",
		"-p gpu":                          "supported values: all",
		"--gres=gpu:a100:1":               "only gpu:N",
		"-C fast":                         "the option -C is not supported",
		"-J a b":                          `instead of "b"`,
		`-J "a`:                           "closing quotation mark",
	} {
		set := pflag.NewFlagSet("sbatch", pflag.ContinueOnError)
		s := defineSubmission(set)
		s.job.Env = map[string]string{}
		err := cmp.Or(parseDirectives(set, "#!/bin/sh\n#SBATCH "+options), s.allocate(nil))
		got := fmt.Sprintf("%d nodes, %v CPUs, %v MB, %d GPUs, tasks %s", s.job.Tasks, s.job.Cpus, s.job.Mem, s.job.Gpus, s.job.Env["SLURM_TASKS_PER_NODE"])
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", options, got, want)
		}
	}
}

// Jobs that don't name their size get one that fits next to the services.
func TestSizeFollowsServices(t *testing.T) {
	whole := size{8, 8192, 0}
	hosts := []host{
		{total: whole, used: size{2.5, 7000, 0}},
		{total: whole, used: whole, batch: size{7, 8000, 0}},
		{total: whole, outage: "drained"},
	}
	for options, want := range map[string]string{
		"-n7": "1 7 3584", "-n8 --mem=100": "2 4 100", "-n16": "2 8 4096", "-n17": "1 17 8704",
		"--exclusive": "1 5 1192", "--exclusive -c6": "1 7 3584", "--mem=0": "1 1 1192",
	} {
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		r := defineRequest(set)
		r.job.Env = map[string]string{}
		err := cmp.Or(parse(set, strings.Fields(options)), r.allocate(hosts))
		if got := fmt.Sprint(r.job.Tasks, r.job.Cpus, r.job.Mem); err != nil || got != want {
			t.Errorf("%s: got nodes, CPUs and memory %s, %v; want %s", options, got, err, want)
		}
	}
}

func TestStateOfInterruptedJob(t *testing.T) {
	for message, want := range map[string]string{pb.StoppedMessage: "PREEMPTED", "lost with the host a": "NODE_FAIL"} {
		if got := (row{item: &pb.Item{State: pb.State_FAILED, Outcome: pb.Outcome_INTERRUPTION, Message: message}}).state(); got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
}

func TestInvalidHostLists(t *testing.T) {
	for _, list := range []string{"a[", "a]", "a[]", "a[2-1]", "a[x]", "a[1][2]", "a[0-999999999]"} {
		if names, err := expandHosts(list); err == nil {
			t.Errorf("%s: got %v, want an error", list, names)
		}
	}
}

func TestScancelRefusesEmptySelectors(t *testing.T) {
	for _, line := range [][]string{{"--me", ""}, {"--me", "-n", ""}, {"--me", "-A", ""}, {"--me", "-t", ""}, {"--me", "-w", ""}, {"-n", "a", "--user="}} {
		set := pflag.NewFlagSet("scancel", pflag.ContinueOnError)
		run := defineScancel(set)
		if err := parse(set, line); err != nil {
			t.Fatal(err)
		}
		if err := run(invocation{args: set.Args()}); err == nil || !strings.HasSuffix(err.Error(), "is empty; no job was canceled") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}
