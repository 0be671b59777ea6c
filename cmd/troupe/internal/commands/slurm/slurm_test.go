package slurm

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestParseTime(t *testing.T) {
	for value, want := range map[string]uint32{"5": 300, "1:01": 120, "1:00:00": 3600, "1-2": 93600, "1-0:5": 86700, "0-0:0:1": 60, "": 0, "1h": 0, "1:1:1:1": 0, "99999999-0": 0} {
		if got, err := parseTime(value); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v; want %d", value, got, err, want)
		}
	}
}

// Jobs that don't name their size get one that fits next to the services.
func TestSizeFollowsServices(t *testing.T) {
	whole := size{8, 8192, 0}
	hosts := []host{
		{name: "busy", total: whole, used: size{2.5, 7000, 0}},
		{total: whole, used: whole, batch: size{7, 8000, 0}},
		{total: whole, outage: "drained"},
	}
	for options, want := range map[string]string{
		"-n7": "1 7 3584", "-n8 --mem=100": "2 4 100", "-n16": "2 8 4096", "-n17": "1 17 8704",
		"--exclusive": "1 5 1192", "--exclusive -c6": "1 7 3584", "--mem=0": "1 1 1192",
		"--exclusive -x busy": "1 7 3584", "--exclusive -w busy": "1 5 1192",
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
