package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// An invalid command line results in a clear one-line error with a reference to the help, and exit status 1.
func TestInvalidCommandLines(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"nonsense":                          `unknown command "nonsense" (see`,
		"exceute":                           `unknown command "exceute" (did you mean execute?)`,
		"exceute --name=a --comand=b":       `unknown command "exceute" (did you mean execute?)`,
		"trace shwo":                        `unknown command "shwo" (did you mean show?)`,
		"execute --comand=true":             `unknown flag: --comand (did you mean --command?)`,
		"master":                            "flag --work_dir is required",
		"apply --profile tools":             "in the variable COMPOSE_PROFILES",
		"master --nope":                     "unknown flag: --nope",
		"master --prot=1 --ip=x --quorom=1": "unknown flag: --quorom (did you mean --quorum?)", // after the first one
		"master --work_dir=/x extra":        `unexpected argument "extra"`,
		"master --work_dir=/x --allocation_interval=1":                                "expected a number and its unit",
		"master --work_dir=/x --registry_gc_interval=0secs":                           "must be greater than zero",
		"master --work_dir=/x --registry_store_timeout=0secs":                         "must be greater than zero",
		"master --work_dir=/x --zk=zk://a/b":                                          "is required with --zk",
		"master --ip=127.0.0.1 --masters=a,b":                                         `expected host:port, got "a"; list all masters`,
		"master --work_dir=/nowhere --ip=127.0.0.1 --masters=127.0.0.1:1,127.0.0.1:2": "does not list this master",
		"master --masters=a:1 --zk=zk://a/b --quorum=1":                               "flags --masters and --zk can't be used together",
		"master --masters=a:1 --registry=in_memory":                                   "requires a persistent state",
		"local --masters=10":                                                          "flag --masters=10: expected 1 to 9",
		"master --work_dir=/x --quorum=2":                                             "flag --quorum=2 requires --zk",
		"master --work_dir=/x --quorum=2 --zk=zk://a/m,b/m":                           "write it once, after the last one, as in zk://host1:2181,host2:2181/mesos",
		"master --work_dir=/x --quorum=2 --zk=a:2181/b":                               `flag --zk: invalid ZooKeeper URL "a:2181/b": expected zk://host:port/path`,
		"master --work_dir=/x --quorum=2 --zk=file:///nowhere":                        "read file: open /nowhere: no such file or directory",
		"agent --work_dir=/x --master=zk://a:b:c/d":                                   `flag --master: invalid address "zk://***": expected host:port or zk://`,
		"master --work_dir=/x --port=99999":                                           "flag --port: value out of range: expected 0 to 65535",
		"execute --master=h:1 --task=/nowhere":                                        "flag --task: read file: open /nowhere: no such file",
		`execute --task={"name":"a","task_id":{"value":"a"}} --package=x`:             "flag --package can't be used with --task",
		"master --work_dir=/x --ip=here":                                              "expected an IP address",
		"master --work_dir=/x --weights=a=-1":                                         "invalid weight",
		"agent --work_dir=/x":                                                         "flag --master is required",
		"agent --master=h:1 --work_dir=/x --resources=cpu:4":                          `invalid name "cpu": expected cpus`,
		"agent --master=h:1 --work_dir=/x --isolation=cgroup/cpu":                     `there is no isolator cgroup/cpu (did you mean cgroups/cpu?), but auto, posix/cpu`,
		"agent --master=h:1 --work_dir=x":                                             "expected an absolute path",
		"agent --master=h:1 --work_dir=/x --gc_disk_headroom=NaN":                     "expected 0 to 1",
		"agent --master=h:1 --work_dir=/x --recover=no":                               "expected one of reconnect, cleanup",
		"execute --master=h:1":                                                        "flag --name is required",
		"execute --master=h:1 --name=a":                                               "flag --command is required",
		"execute --master=h:1 --name=a --command=b --resources=cpus:-1":               "--resources",
		"local --agents=0":                                                            "expected 1 to 1000",
		"local sleep 1":                                                               "put -- before the command",
		"ps --master=":                                                                "flag --master is empty",
		"ps --master=h":                                                               `invalid master "h": expected zk://`,
		"ps h:1":                                                                      `unexpected argument "h:1"`,
		"resolve a:1 b:1":                                                             "expected at most one argument",
		"cat --master=h:1 a b c d":                                                    `unexpected argument "d"`,
		"cat --master=h:1":                                                            "task id is required",
	} {
		t.Run(command, func(t *testing.T) {
			got := troupe(t, nil, strings.Fields(command)...)
			line, more, _ := strings.Cut(got.stderr, "\n")
			if got.status != 1 || !strings.Contains(line, want) || !strings.HasSuffix(line, "--help`)") || more != "" || got.stdout != "" {
				t.Errorf("got %v\nwant status 1 and a line with %q", got, want)
			}
		})
	}
}

// All that is wrong is said at once, wherever it was set: who starts containers sees one log a start.
func TestAllErrorsAreReported(t *testing.T) {
	t.Parallel()
	got := troupe(t, []string{"MESOS_MODULES=[]", "MESOS_GC_DELAY=soon", "MESOS_STRICT="}, strings.Fields(
		"agent --port=http --attributes=rack --hooks=x --domain={}")...)
	for _, want := range []string{
		"environment variable MESOS_MODULES: expected {\"libraries\"", "environment variable MESOS_GC_DELAY: invalid duration", "flag --port: invalid number",
		"flag --attributes: ", `flag --hooks: unknown hook "x"`, "flag --domain: ", "flag --master is required",
	} {
		if strings.Count(got.stderr, want) != 1 {
			t.Errorf("%q is missing in\n%v", want, got)
		}
	}
}

// What may be secret is in no message: not the content of files, nor a password that a mistake in an address hides, nor
// an environment.
func TestErrorsHideSecrets(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	for argument, content := range map[string]string{
		"--credentials=file://" + file:                       `{"credentials": [{"principal": "marathon", "secret": "s3cr3t"}]}`,
		"--ssl_key_file=file://" + file:                      "-----BEGIN PRIVATE KEY-----\ns3cr3t\n-----END PRIVATE KEY-----\n",
		"--ssl_key_file=-----BEGIN PRIVATE KEY-----\ns3cr3t": "",
		"--credentials=marathon:s3cr3t":                      "",
		"--port=file://" + file:                              "s3cr3t",
		"--zk=file://" + file:                                "zk:/agent:s3cr3t@127.0.0.1:2181/mesos",
		"--zk=zk://agent:s3cr3t/mesos":                       "",
		"--zk=\ufeffzk//agent:s3cr3t@127.0.0.1:2181/mesos":   "",
		"--zk=zk://agent:s3cr3t@127.0.0.1:x/mesos":           "",
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got := troupe(t, nil, "master", "--ip=127.0.0.1", "--port=0", "--registry=in_memory", "--ssl_cert_file="+file, argument)
		if got.status != 1 || strings.Contains(got.stderr+got.stdout, "s3cr3t") {
			t.Errorf("%s: %v", argument, got)
		}
	}
	for _, arguments := range [][]string{
		{"agent", "--work_dir=/x", "--master=h:1", `--executor_environment_variables={"PASSWORD":s3cr3t}`},
		{"agent", "--work_dir=/x", "--master=h:1", `--default_container_info={"type":s3cr3t}`},
		{"ps", "--master=zk:/agent:s3cr3t@127.0.0.1:1/mesos"},
		{"marathon", "--master=127.0.0.1:1", "--mesos_authentication_secret_file=s3cr3t"},
		{"execute", "--name=t", "--command=true", "--master=127.0.0.1:1", "--env={\"PASSWORD\":\"s3cr3t\xe9\"}"},
	} {
		if got := troupe(t, nil, arguments...); got.status != 1 || strings.Contains(got.stderr+got.stdout, "s3cr3t") {
			t.Errorf("%s: %v", arguments, got)
		}
	}
}

// What has one meaning is taken, however it is written, and /flags tells how it was understood.
func TestFlagFormats(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sizes := filepath.Join(dir, "size")
	if err := os.WriteFile(sizes, []byte("\ufeff512 mb\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	master := start(t, "master", "--registry=in_memory", "--quorum=1", "--whitelist=*", "--offer_timeout=5 mins")
	agent := start(t, "agent", "--work_dir="+filepath.Join(dir, "agent")+"\r", "--master= http://"+master.address+"/ ",
		"--isolation=posix/mem, posix/cpu", "--launcher=linux", "--systemd_enable_support=false", "--fetcher_cache_size=file://"+sizes,
		"--resources=cpus:4;mem:1024;disk:10\r\ngpus:2\r\n", "--attributes=\ufeffrelease:2024_01",
		`--executor_environment_variables={"PASSWORD":"s3cr3t"}`, "--registration_backoff_factor=10ms", "--gc_delay=2 Weeks",
		"--docker=/usr/bin/docker", `--firewall_rules={"disabled_endpoints":{"paths":["/files/browse"]}}`)
	master.awaitAgents(1)
	var shown struct {
		Flags         map[string]string
		WithoutEffect map[string]string `json:"flags_without_effect"`
	}
	if err := agent.get("/flags", &shown); err != nil {
		t.Fatal(err)
	}
	if len(shown.WithoutEffect) != 1 || shown.WithoutEffect["docker"] == "" {
		t.Errorf("flags without effect: %v", shown.WithoutEffect)
	}
	if err := agent.get("/files/browse.json?path=/", nil); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("the disabled endpoint returns %v", err)
	}
	for name, want := range map[string]string{
		"work_dir": filepath.Join(dir, "agent"), "master": master.address, "fetcher_cache_size": "512MB", "gc_delay": "2weeks",
		"executor_environment_variables": "***",
	} {
		if shown.Flags[name] != want {
			t.Errorf("%s is %q, want %q", name, shown.Flags[name], want)
		}
	}
	var state struct {
		Resources  struct{ CPUs, GPUs float64 }
		Attributes map[string]any
	}
	if err := agent.get("/state", &state); err != nil {
		t.Fatal(err)
	}
	if state.Resources.CPUs != 4 || state.Resources.GPUs != 2 || state.Attributes["release"] != "2024_01" {
		t.Errorf("the agent has %+v", state)
	}
}

// Who asks for protection that there is not, by whichever name and wherever, gets no daemon without it.
func TestUnavailableFeaturesPreventStart(t *testing.T) {
	t.Parallel()
	for variable, command := range map[string]string{
		"LIBPROCESS_SSL_ENABLED=1":         "master --registry=in_memory --ip=127.0.0.1 --port=0",
		"SSL_ENABLED=true":                 "master --registry=in_memory --ip=127.0.0.1 --port=0",
		"LIBPROCESS_SSL_REQUIRE_CERT=true": "agent --master=127.0.0.1:1 --work_dir=/nowhere --ip=127.0.0.1 --port=0",
		"MESOS_AUTHENTICATE=true":          "master --registry=in_memory --ip=127.0.0.1 --port=0",
		"MESOS_AUTHENTICATE_HTTP=true":     "master --registry=in_memory --ip=127.0.0.1 --port=0",
		"MESOS_ALLOWED_CAPABILITIES={}":    "agent --master=127.0.0.1:1 --work_dir=/nowhere --ip=127.0.0.1 --port=0",
		"MESOS_SECCOMP_PROFILE_NAME=local": "agent --master=127.0.0.1:1 --work_dir=/nowhere --ip=127.0.0.1 --port=0",
	} {
		got := troupe(t, []string{variable}, strings.Fields(command)...)
		if got.status != 1 || !slices.ContainsFunc([]string{"not supported", "requires --credentials", "--ssl_key_file and --ssl_cert_file", "requires linux/"},
			func(reason string) bool { return strings.Contains(got.stderr, reason) }) {
			t.Errorf("%s %s: %v", variable, command, got)
		}
	}
}

// A job that waits for its master says what it waits for.
func TestExecuteWithoutMaster(t *testing.T) {
	t.Parallel()
	said := &log{}
	job := exec.Command(binary, "execute", "--master=127.0.0.1:1", "--name=t", "--command=true")
	job.Stderr = said
	if err := job.Start(); err != nil {
		t.Fatal(err)
	}
	defer job.Wait()
	defer job.Process.Kill()
	eventually(t, "it reports that there is no master", func() error {
		if text := said.String(); !strings.Contains(text, "127.0.0.1:1: connect: connection refused") {
			return fmt.Errorf("it said %q", text)
		}
		return nil
	})
}

// The binary is every program of Mesos under that program's name.
func TestMesosProgramNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, want := range map[string]string{
		"mesos-master": "Run a master", "mesos-slave": "Run an agent", "mesos-agent": "Run an agent",
		"mesos-execute": "Run one task", "mesos-ps": "List the tasks", "mesos-resolve": "leading master",
		"marathon-lb": "Load-balance requests",
	} {
		link := filepath.Join(dir, name)
		if err := os.Symlink(binary, link); err != nil {
			t.Fatal(err)
		}
		if got := run(t, link, nil, "--help"); got.status != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("%s --help: %v\nwant %q", name, got, want)
		}
	}
}

// Scripts read the version of a daemon by its name, and people that of the whole.
func TestVersions(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "mesos")
	if err := os.Symlink(binary, link); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{binary: "troupe, compatible with Mesos 1.12.0 (commit ", link: "mesos 1.12.0\n"} {
		if got := run(t, program, nil, "--version"); got.status != 0 || !strings.HasPrefix(got.stdout, want) {
			t.Errorf("%s --version: %v\nwant %q", program, got, want)
		}
	}
}

// A collection takes as long as all else that a short command does.
func TestShortCommandsDisableGC(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"--help", "version", "agent --help"} {
		if got := troupe(t, []string{"GOGC=", "GODEBUG=gctrace=1"}, strings.Fields(command)...); got.status != 0 || got.stderr != "" {
			t.Errorf("troupe %s: status %d\n%s", command, got.status, got.stderr)
		}
	}
}
