package slurm

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestManualListsAllOptions(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/batch.md")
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
		"-N2 -n1":                         "doesn't match",
		"-p gpu":                          "supported values: all",
		"--gres=gpu:a100:1":               "only gpu:N",
		"-C fast":                         "the option -C is not supported",
		"-J a b":                          `instead of "b"`,
		`-J "a`:                           "closing quotation mark",
	} {
		set := pflag.NewFlagSet("sbatch", pflag.ContinueOnError)
		s := defineSubmission(set)
		s.job.Env = map[string]string{}
		err := cmp.Or(parseDirectives(set, "#!/bin/sh\n#SBATCH "+options), s.allocate())
		got := fmt.Sprintf("%d nodes, %v CPUs, %v MB, %d GPUs, tasks %s", s.job.Tasks, s.job.Cpus, s.job.Mem, s.job.Gpus, s.job.Env["SLURM_TASKS_PER_NODE"])
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", options, got, want)
		}
	}
}
