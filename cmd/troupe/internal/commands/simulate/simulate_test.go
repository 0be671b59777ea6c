package simulate

import (
	"bytes"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/trace"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// simulate runs the command, and returns both of its outputs.
func simulate(args ...string) (out, errors string, err error) {
	var stdout, stderr bytes.Buffer
	command := NewCommand()
	command.SetArgs(args)
	command.SetOut(&stdout)
	command.SetErr(&stderr)
	command.SilenceErrors, command.SilenceUsage = true, true
	err = command.Execute()
	return stdout.String(), stderr.String(), err
}

func TestSimulationSummary(t *testing.T) {
	hosttest.Long(t)
	dir := t.TempDir()
	out, _, err := simulate("--seed=1", "--seeds=2", "--agents=3", "--frameworks=2", "--hours=0.05", "--calm=15mins", "--faults=crash", "--trace="+dir)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(out, "2 runs, 36m0s of virtual time") || !strings.HasSuffix(out, "no failures\n") || !strings.Contains(out, "(crash ") {
		t.Errorf("printed %q", out)
	}
	// Both are recorded because of --trace.
	for _, name := range []string{"seed-1.trace", "seed-2.trace"} {
		show := trace.NewCommand()
		show.SetArgs([]string{"show", filepath.Join(dir, name)})
		show.SetOut(io.Discard)
		if err := show.Execute(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Without time to recover from the last fault, most seeds fail. The first one that does is reported.
func TestSimulationFailure(t *testing.T) {
	dir := t.TempDir()
	_, errors, err := simulate("--seed=1", "--seeds=50", "--workers=1", "--agents=5", "--frameworks=3", "--hours=0.1", "--pause=1secs", "--calm=0ns",
		"--trace="+dir)
	if status, failed := err.(cli.ExitStatus); !failed || status != 1 {
		t.Fatalf("ends with %v", err)
	}
	failure := regexp.MustCompile(`seed (\d+) fails after 6m0s: `).FindStringSubmatch(errors)
	if failure == nil {
		t.Fatalf("no seed is reported in\n%s", errors)
	}
	for _, want := range []string{
		"troupe trace show --from=2030-01-01T00:05:55Z " + dir + "/seed-" + failure[1] + ".trace",
		"troupe simulate --seed=" + failure[1] + " --masters=3 --agents=5 --frameworks=3 --hours=0.1 --faults=all --calm=0ns --pause=1secs",
	} {
		if !strings.Contains(errors, want) {
			t.Errorf("%q is missing in\n%s", want, errors)
		}
	}
}

func TestInvalidSimulationFlags(t *testing.T) {
	for _, tc := range []struct{ flag, want string }{
		{"--masters=0", "0 masters: expected 1 to 9"},
		{"--agents=1000000", "1000000 agents: expected 0 to 100000"},
		{"--agents=0", "5 frameworks require at least one agent for their tasks"},
		{"--hours=0", "duration of fault injection 0s: expected more than 0"},
		{"--hours=-1", "duration of fault injection -1h0m0s"},
		{"--hours=NaN", "flag --hours=NaN"},
		{"--hours=1e300", "flag --hours=1e+300"},
		{"--seeds=0", "flag --seeds=0: must be greater than zero"},
		{"--workers=0", "flag --workers=0"},
		{"--pause=0ns", "flag --pause=0s"},
		{"--pause=1ns", "pause of 1ns between faults"},
		{"--faults=lightning", `unknown type of fault "lightning": expected all, none, or a list of delay,loss,`},
		{"--trace=/dev/null/x", "record the run: "},
	} {
		_, _, err := simulate(tc.flag)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", tc.flag, err, tc.want)
		}
	}
	if _, _, err := simulate("--twice", "--trace=x"); err == nil || !strings.Contains(err.Error(), "--twice and --trace") {
		t.Errorf("got %v", err)
	}
	if _, _, err := simulate("--seed=18446744073709551615", "--seeds=2"); err == nil || !strings.Contains(err.Error(), "exceed the largest seed") {
		t.Errorf("got %v", err)
	}
	if _, _, err := simulate("--frameworks=0", "--faults=framework"); err == nil || !strings.Contains(err.Error(), "they require a framework") {
		t.Errorf("got %v", err)
	}
}

func TestCombinedScenarios(t *testing.T) {
	hosttest.Long(t)
	out, errors, err := simulate("--seed=1", "--seeds=2", "--agents=8", "--frameworks=0", "--rollouts", "--members", "--volumes",
		"--hours=0.25", "--pause=1mins", "--calm=20mins", "--twice")
	if err != nil || !strings.HasSuffix(out, "no failures\n") {
		t.Errorf("got %v and %q after\n%s", err, out, errors)
	}
}

func TestImpossibleScenarios(t *testing.T) {
	for _, tc := range []struct{ flags, want string }{
		{"--alerts --chronos", "--alerts and --chronos can't be used together: --alerts runs only alone"},
		{"--members --sets", "--members and --sets can't be used together: --members runs only alone or with --rollouts and --volumes"},
		{"--rollouts --members --frameworks=1", "--members requires --frameworks=0"},
		{"--rollouts --members --frameworks=0 --agents=3", "--members requires --agents=4 or more"},
		{"--snapshots", "--snapshots requires --volumes"},
		{"--network", "--network requires --marathon"},
	} {
		if _, _, err := simulate(strings.Fields(tc.flags)...); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", tc.flags, err, tc.want)
		}
	}
}
