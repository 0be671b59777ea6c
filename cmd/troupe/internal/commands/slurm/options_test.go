package slurm

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

var rewrite = flag.Bool("rewrite", false, "update the generated files")

var submitCommands = []string{"sbatch", "srun", "salloc"}

// slurmOptions has a line for each option in the manual pages of Debian's slurm-client.
const slurmOptions = "testdata/options.txt"

func compareWithFile(t *testing.T, name, want string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); string(got) != want {
		t.Errorf("%s is outdated (%v): run this test with -rewrite", name, err)
	}
}

func TestListIsThatOfSlurmsManual(t *testing.T) {
	var lines []string
	heading := regexp.MustCompile(`(?m)^\.TP.*\n((?:-\w, )?--[\w-]+(?:=|\[=)?)`)
	for _, command := range submitCommands {
		page, err := exec.Command("gzip", "-dc", "/usr/local/lib/troupe-slurm/usr/share/man/man1/"+command+".1.gz").Output()
		if err != nil {
			hosttest.Need(t, "Slurm's manual, which `task setup` unpacks")
		}
		plain := strings.ReplaceAll(regexp.MustCompile(`\\f[BIPR]`).ReplaceAllString(string(page), ""), `\-`, "-")
		for _, match := range heading.FindAllStringSubmatch(plain, -1) {
			lines = append(lines, command+" "+strings.Replace(match[1], "[=", "[=]", 1)+"\n")
		}
	}
	compareWithFile(t, slurmOptions, strings.Join(slices.Compact(lines), ""))
}

func TestTableCoversSlurmsManual(t *testing.T) {
	content, err := os.ReadFile(slurmOptions)
	if err != nil {
		t.Fatal(err)
	}
	missing := strings.Split(strings.TrimSpace(string(content)), "\n")
	for _, command := range submitCommands {
		for _, o := range optionsOf(command) {
			line := "--" + o.name
			if o.letter != "" {
				line = "-" + o.letter + ", " + line
			}
			if o.needsValue {
				line += "="
			} else if o.takesValue {
				line += "[=]"
			}
			if at := slices.Index(missing, command+" "+line); at < 0 {
				t.Errorf("%s %s is repeated, or not in Slurm's manual", command, line)
			} else {
				missing = slices.Delete(missing, at, at+1)
			}
		}
	}
	if len(missing) > 0 {
		t.Errorf("the table lacks %q", missing)
	}
}

func TestHonoredOptionsAreTheFlags(t *testing.T) {
	for _, p := range programs()[:len(submitCommands)] {
		set, honoredOptions, visible := pflag.NewFlagSet(p.name, pflag.ContinueOnError), []string{}, []string{"hhelp", "usage", "Vversion"}
		p.define(set)
		set.VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				visible = append(visible, f.Shorthand+f.Name)
			}
		})
		for _, o := range optionsOf(p.name) {
			if o.class == honored {
				honoredOptions = append(honoredOptions, o.letter+o.name)
			}
		}
		slices.Sort(visible)
		if slices.Sort(honoredOptions); !slices.Equal(visible, honoredOptions) {
			t.Errorf("%s has the flags\n%v, and honors\n%v", p.name, visible, honoredOptions)
		}
	}
}

func TestReferenceIsGenerated(t *testing.T) {
	const page = "../../../../../docs/reference/slurm-options.md"
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	generated := map[string]string{}
	var others [refused + 1][]string
	for _, row := range optionTable {
		var names []string
		commands := map[string][]string{}
		for _, command := range submitCommands {
			for _, o := range optionsOf(command) {
				if o.note == row.note {
					names, commands[o.name] = append(names, o.name), append(commands[o.name], command)
				}
			}
		}
		slices.Sort(names)
		cell := ""
		for _, name := range slices.Compact(names) {
			if cell += " `--" + name + "`"; len(commands[name]) < len(submitCommands) {
				cell += " (" + strings.Join(commands[name], ", ") + ")"
			}
		}
		if row.class == honored {
			generated["| honored options | subject |"] += fmt.Sprintf("|%s | %s |\n", cell, row.note)
		} else { // The commands print the reason.
			others[row.class] = append(others[row.class], strings.TrimSpace(cell))
		}
	}
	generated["| treatment | options |"] = fmt.Sprintf("| ignored | %s |\n| refused | %s |\n",
		strings.Join(others[ignored], " "), strings.Join(others[refused], " "))
	for _, p := range programs()[len(submitCommands):] {
		set, cell := pflag.NewFlagSet("", pflag.ContinueOnError), ""
		p.define(set)
		set.VisitAll(func(f *pflag.Flag) { cell += " `--" + f.Name + "`" })
		generated["| command | options |"] += fmt.Sprintf("| `%s` |%s |\n", p.name, cell)
	}
	want := string(content)
	for heading, rows := range generated {
		heading += "\n|---|---|\n"
		if !strings.Contains(want, heading) {
			t.Errorf("the page lacks the table %q", heading)
		}
		want = regexp.MustCompile(regexp.QuoteMeta(heading)+`(\|.*\n)*`).ReplaceAllLiteralString(want, heading+rows)
	}
	compareWithFile(t, page, want)
}

// judge returns the resources, the warning and the error for directives and a command line.
func judge(directives, line string) string {
	set, call := pflag.NewFlagSet("sbatch", pflag.ContinueOnError), invocation{Command: &cobra.Command{Use: "sbatch"}}
	s, warning := defineSubmission(set), &strings.Builder{}
	call.SetErr(warning)
	s.job.Env = map[string]string{}
	given, _ := scan(optionsOf("sbatch"), strings.Fields(line), fromCommandLine, "")
	err := s.apply(set, slices.Concat(scanDirectives("#!/bin/sh\n#SBATCH "+directives), scanVariables("sbatch"), given))
	if s.deriveTasks(); err == nil {
		err = s.allocate(nil)
	}
	if err != nil {
		return fmt.Sprintf("%v; unsupported: %t", err, errors.Is(err, errUnsupported))
	}
	s.warn(call, "job 7")
	return fmt.Sprintf("%d nodes, %v CPUs, %v MB, %d GPUs, tasks %s, hosts %v; %s", s.job.Tasks, s.job.Cpus, s.job.Mem, s.job.Gpus,
		s.job.Env["SLURM_TASKS_PER_NODE"], s.job.Hosts, cmp.Or(warning.String(), "no warning"))
}

func TestOptions(t *testing.T) {
	for _, test := range []struct{ directives, line, want string }{
		{"", "", "1 nodes, 1 CPUs, 512 MB, 0 GPUs, tasks 1"},
		{"-N3 -n 4 -c2 --mem=1G", "", "3 nodes, 4 CPUs, 1024 MB, 0 GPUs, tasks 2,1(x2)"},
		{"--mem-per-cpu '10' # --gres=gpu", "", "1 nodes, 1 CPUs, 10 MB, 0 GPUs"},
		{"-c2\ntrue\n#SBATCH -c3", "", "2 CPUs"},
		{"-N2 -n5 --ntasks-per-node=2", "", "doesn't match"},
		{"-J a b", "", `instead of "b"`},
		{`-J "a`, "", "closing quotation mark"},
		{"--exclusive=user", "", "only without a value"},
		{"--mem", "", "--mem needs a value"},
		{"", "-QWc2 --exclusive --nice --tasks-per-node 2", "4 CPUs…no warning"},

		{"-w a[1-2],a1", "", "2 nodes…hosts [a1 a2]"},
		{"-w b,a -N1", "", "1 nodes…hosts [a b]"},
		{"-w a -n6 --ntasks-per-node=2", "", "3 nodes"},

		{"-n4 --ntasks-per-node=2 -G 4", "", "2 nodes, 2 CPUs, 1024 MB, 2 GPUs, tasks 2(x2)"},
		{"--gres=gpu", "", "1 GPUs…no warning"},
		{"--gres=gpu:a100:2,gpu:v100", "", "3 GPUs…ignores the GPU type a100, v100"},
		{"--gpus=a100:2", "", "2 GPUs…ignores the GPU type a100"},
		{"--gres=gpu:1,tmp:10G", "", "no resource tmp"},
		{"--gres=gpu:-1", "", "expected a number"},
		{"--gpus-per-node=many", "", "expected a number"},
		{"-N2 --ntasks-per-node=2 --gpus-per-task=2", "", "2 nodes, 2 CPUs, 1024 MB, 4 GPUs"},
		{"-G4 --gpus-per-task=2", "", "4 GPUs, tasks 2,"},
		{"--gres=gpu:4 --gpus-per-task=2", "", "4 GPUs, tasks 1,"},
		{"-G2 -n3 --gpus-per-task=1", "", "too few"},
		{"--gpus-per-node=2 --cpus-per-gpu=3 --mem-per-gpu=1G", "", "6 CPUs, 2048 MB, 2 GPUs"},
		{"-G2 --ntasks-per-gpu=2", "", "2 GPUs, tasks 4,"},
		{"-n5 --ntasks-per-gpu=2", "", "3 GPUs, tasks 5,"},
		{"--gpus-per-socket=2 --sockets-per-node=2", "", "4 GPUs"},
		{"--gpus-per-socket=2", "", "needs --sockets-per-node"},

		{"-p all --mail-type=NONE", "", "no warning"},
		{"-p gpu --mail-type=END\n#SBATCH --mail-user a@b --mail-type=FAIL", "",
			"sbatch: warning: job 7 ignores --partition (all hosts are in one partition); --mail-user, --mail-type (Troupe sends no mail)\n"},
		{"-L matlab\n#SBATCH --unknown value\n#SBATCH -t soon -y", "--hold", "5 options are refused:\nline 2 of the script: the option --licenses is not supported" +
			"…\nline 3…--unknown…\nline 4…--time=soon: expected…\nline 4…-y…\nthe option --hold…unsupported: true"},
		{"--ntask 2", "", "can stand for --ntasks, --ntasks-per-node"},
		{"--cpus-per-t=2 --nodes=3 --mem-per-c=10 --gpus-per-n=1 --mail-t=NONE", "", "3 nodes, 2 CPUs, 20 MB, 1 GPUs…no warning"},
		{"--cpus=2", "", "it can stand for"},
		{"-C fast --cluster=other", "", "ignores --constraint (…); --clusters (jobs run in the current cluster)\n"},
		{"-M troupe -m block", "", "no warning"},
		{"-m cyclic", "", "--distribution is not supported"},
		{"-t soon", "", "unsupported: false"},

		{"-t <time> --gres=mps:1 -C fast --mem=1G -p gpu", "--time=1 --gres=gpu:1 --constraint= --mem-per-cpu=10 -pall", "10 MB, 1 GPUs…no warning"},
		{"--mem=1G --mem-per-cpu=10", "", "can't be used together"},
	} {
		got := judge(test.directives, test.line)
		if !regexp.MustCompile("(?s)" + strings.ReplaceAll(regexp.QuoteMeta(test.want), "…", ".*")).MatchString(got) {
			t.Errorf("%q and %q: got %q, want %q", test.directives, test.line, got, test.want)
		}
	}
	t.Setenv("SBATCH_MEM_PER_NODE", "invalid")
	if got := judge("--mem=1", "--mem=2") + judge("--mem=1", ""); !strings.Contains(got, " 2 MB") || !strings.Contains(got, "variable SBATCH_MEM_PER_NODE") {
		t.Error(got)
	}
}

func TestStepsDivideGPUs(t *testing.T) {
	for name, value := range map[string]string{"CPUS_ON_NODE": "8", "GPUS_ON_NODE": "4", "GPUS_PER_TASK": "2", "NTASKS": "2"} {
		t.Setenv("SLURM_"+name, value)
	}
	t.Setenv(stepFolderVariable, t.TempDir())
	for steps, want := range map[string]string{
		"":                             "0,1 2,3",
		"--gpu-bind=none":              "0,1,2,3 0,1,2,3",
		"-n1; -n1 -G1; -n1 --gres=gpu": "0,1 2 3",
		"-n1; -n1 --overlap":           "0,1 0,1",
		"-n4 --ntasks-per-gpu=2":       "0 0 1 1",
		"-n3":                          "the step needs 6 GPUs on a node, and its job has 4",
	} {
		t.Run(steps, func(t *testing.T) {
			var got []string
			for line := range strings.SplitSeq(steps, ";") {
				set := pflag.NewFlagSet("srun", pflag.ContinueOnError)
				s := step{request: defineRequest(set), overlap: strings.Contains(line, "overlap")}
				settings, _ := scan(optionsOf("srun"), strings.Fields(line), fromCommandLine, "")
				applyErr := s.apply(set, settings)
				l, err := s.plan([]string{"host"})
				if err = cmp.Or(applyErr, err); err == nil {
					err = l.acquire(t.Context())
				}
				if err != nil {
					got = append(got, err.Error())
					continue
				}
				defer l.release(0)
				for _, task := range l.tasks([]string{"host"}) {
					got = append(got, task.env["CUDA_VISIBLE_DEVICES"])
				}
			}
			if strings.Join(got, " ") != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
