// Package slurmtest runs real Slurm, as an oracle for tests and a baseline for benchmarks.
//
//	slurm, err := slurmtest.Start(folder, slurmtest.Config{Nodes: 2, CPUs: 4, Megabytes: 4096})
//	defer slurm.Stop()
//	output, err := slurm.Command(ctx, folder, "srun", "true").CombinedOutput()
//
// The daemons and their jobs have their own namespaces for processes, mounts and the network, and end with the calling
// process. They see the files of the host, except for /run.
package slurmtest

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	// packages is the folder into which .ci/setup unpacks Debian's packages.
	packages     = "/usr/local/lib/troupe-slurm"
	startTimeout = 2 * time.Minute
)

//go:embed start.sh
var startScript string

// Config describes a cluster with the partition "all".
type Config struct {
	// The nodes are host1, host2 and so on. CPUs and Megabytes apply to each, whatever the machine has.
	Nodes, CPUs, Megabytes int
	// GPUs is the number on each node. Their device files are those of /dev/null.
	GPUs int
	// Accounting adds slurmdbd and MariaDB, which sacct requires.
	Accounting bool
	// Settings are further lines of slurm.conf.
	Settings []string
}

// Cluster is a running Slurm.
type Cluster struct {
	first *exec.Cmd
	input io.Closer
}

// Missing returns what Start lacks on this machine, or the empty text.
func Missing() string {
	if os.Geteuid() != 0 {
		return "root, to run Slurm in namespaces"
	}
	if _, err := os.Stat(packages + "/usr/bin/sbatch"); err != nil {
		return "Slurm, which `task setup` unpacks"
	}
	return ""
}

// Start returns a cluster when all its nodes are idle. It writes the configuration, state and logs into an existing folder,
// whose path must be absolute.
func Start(folder string, config Config) (*Cluster, error) {
	if missing := Missing(); missing != "" {
		return nil, errors.New("missing: " + missing)
	}
	for name, lines := range config.files(folder) {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			return nil, err
		}
	}
	first := exec.Command("/bin/sh", "-c", startScript, "start-slurm", packages)
	for node := range config.Nodes {
		first.Args = append(first.Args, fmt.Sprint("host", node+1))
	}
	var problems strings.Builder
	first.Dir, first.Stderr = folder, &problems
	first.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "SLURM_CONF=" + filepath.Join(folder, "slurm.conf")}
	first.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC}
	input, inputErr := first.StdinPipe()
	output, outputErr := first.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := first.Start(); err != nil {
		return nil, fmt.Errorf("start Slurm: %w", err)
	}
	c := &Cluster{first, input}
	defer time.AfterFunc(startTimeout, func() { input.Close() }).Stop()
	if line, _ := bufio.NewReader(output).ReadString('\n'); line != "ready\n" {
		c.Stop()
		return nil, fmt.Errorf("start Slurm: the nodes didn't become idle: %s%s", &problems, c.Logs())
	}
	return c, nil
}

func (config Config) files(folder string) map[string][]string {
	settings := []string{
		"ClusterName=troupe", "SlurmctldHost=localhost(127.0.0.1)", "StateSaveLocation=" + folder + "/state",
		"SlurmdSpoolDir=/run/%n", "SlurmdPidFile=/run/%n.pid", "SlurmdParameters=config_overrides", "ReturnToService=2",
		"ProctrackType=proctrack/linuxproc", "TaskPlugin=task/none", "MpiDefault=none", "MailProg=/bin/true",
		"SelectType=select/cons_tres", "SelectTypeParameters=CR_CPU",
	}
	for node := 1; node <= config.Nodes; node++ {
		settings = append(settings, fmt.Sprintf("NodeName=host%d NodeAddr=127.0.0.1 Port=%d CPUs=%d RealMemory=%d", node, 7000+node, config.CPUs, config.Megabytes))
		if config.GPUs > 0 {
			settings[len(settings)-1] += fmt.Sprint(" Gres=gpu:", config.GPUs)
		}
	}
	settings = append(settings, "PartitionName=all Nodes=ALL Default=YES State=UP")
	files := map[string][]string{"cgroup.conf": {"CgroupPlugin=cgroup/v1"}}
	if config.GPUs > 0 {
		settings = append(settings, "GresTypes=gpu")
		for gpu := range config.GPUs {
			files["gres.conf"] = append(files["gres.conf"], fmt.Sprint("Name=gpu File=/run/gpu", gpu))
		}
	}
	if config.Accounting {
		settings = append(settings, "AccountingStorageType=accounting_storage/slurmdbd", "AccountingStorageHost=127.0.0.1")
		files["slurmdbd.conf"] = []string{"DbdHost=localhost", "StorageType=accounting_storage/mysql", "StorageHost=127.0.0.1", "StorageUser=root"}
	}
	files["slurm.conf"] = append(settings, config.Settings...)
	return files
}

// Command returns a command that runs in the cluster's namespaces and in a directory, such as sbatch or a shell. Its
// environment has only PATH and SLURM_CONF.
func (c *Cluster) Command(ctx context.Context, directory string, words ...string) *exec.Cmd {
	enter := []string{fmt.Sprint("--target=", c.first.Process.Pid), "--pid", "--mount", "--net", "--uts", "--ipc", "env", "--chdir=" + directory}
	command := exec.CommandContext(ctx, "nsenter", append(enter, words...)...)
	command.Env, command.WaitDelay = append(command.Env, c.first.Env...), time.Second
	return command
}

// Logs returns the ends of the daemons' logs.
func (c *Cluster) Logs() string {
	files, _ := filepath.Glob(filepath.Join(c.first.Dir, "*.log"))
	ends, _ := exec.Command("tail", append([]string{"--lines=15"}, files...)...).CombinedOutput()
	return string(ends)
}

// Stop kills the daemons and all jobs, and waits for their end.
func (c *Cluster) Stop() {
	c.input.Close()
	_ = c.first.Wait() // Start reports a failure of the script.
}
