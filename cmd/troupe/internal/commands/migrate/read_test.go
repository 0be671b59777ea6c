package migrate

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/statestore"
)

// recorded serves recorded responses of a real Mesos cluster by path, with replaced addresses.
func recorded(t *testing.T, files map[string]string, addresses ...string) *httptest.Server {
	t.Helper()
	answers := map[string]string{}
	for path, file := range files {
		content, err := os.ReadFile(filepath.Join("../../../../../cluster/api/testdata/golden", file))
		if err != nil {
			t.Fatal(err)
		}
		answers[path] = string(content)
	}
	server := httptest.NewUnstartedServer(nil)
	replace := strings.NewReplacer(append(addresses, "127.0.0.1:5050", server.Listener.Addr().String())...)
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, known := answers[r.URL.Path]
		if !known || r.Method != http.MethodGet {
			t.Errorf("it received %s %s", r.Method, r.URL.Path)
			http.NotFound(w, r)
			return
		}
		w.Write([]byte(replace.Replace(answer)))
	})
	server.Start()
	t.Cleanup(server.Close)
	return server
}

func recordedMesos(t *testing.T) string {
	agent := recorded(t, map[string]string{"/flags": "agent-flags.body"})
	return recorded(t, map[string]string{"/state": "master-state.body", "/registrar(1)/registry": "master-registrar_1__registry.body"},
		"127.0.0.1:5051", agent.Listener.Addr().String()).URL
}

func run(t *testing.T, args ...string) (out string, err error) {
	t.Helper()
	command := NewCommand(daemons)
	var written bytes.Buffer
	command.SetOut(&written)
	command.SetErr(&written)
	command.SetArgs(args)
	command.SilenceUsage = true
	err = command.ExecuteContext(t.Context())
	return written.String(), err
}

func TestCheckRecordedMesosCluster(t *testing.T) {
	url := recordedMesos(t)
	got, err := run(t, "check", url)
	if err != nil {
		t.Fatal(err, got)
	}
	want := `Mesos 1.12.0 at ADDRESS: 1 agents, 1 frameworks, 1 tasks

Compatible:
  masters: their state is migrated: 1 agents
  agent 127.0.0.1: Mesos 1.12.0 registers with the new masters and keeps its tasks
  framework golden-hold: reconnects over HTTP

Requires changes:
  masters: not registered in ZooKeeper: restart agents and frameworks with the address of the new master. For several masters, use --zk instead of --masters: agents and libmesos of Mesos find a new leader only in ZooKeeper
  framework golden-hold: failover_timeout is 0, so its 1 tasks are killed whenever it disconnects
  framework golden-hold: checkpointing is disabled, so its 1 tasks are killed when their agents restart

Steps, each with its rollback:
`
	if got = strings.ReplaceAll(got, strings.TrimPrefix(url, "http://"), "ADDRESS"); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	const command = "\n  127.0.0.1:\n    troupe agent '--attributes=rack:r1;zone:z1' --cgroups_limit_swap=false --hostname=127.0.0.1 " +
		"--ip=127.0.0.1 --isolation=posix/cpu,posix/mem --master=ADDRESS --private_task_files=false " +
		"--reconfiguration_policy=equal '--resources=cpus:4;mem:4096;disk:10240;ports:[31000-32000]' " +
		"--systemd_enable_support=false --verify_executors=false --work_dir=/var/lib/mesos/agent\n"
	if got = regexp.MustCompile(`127.0.0.1:\d+`).ReplaceAllString(got, "ADDRESS"); !strings.HasSuffix(got, command) {
		t.Errorf("got\n%s\nwant the end%s", got, command)
	}
}

// A standby Mesos master returns an empty registry, so the registry is read from the leading one.
func TestRegistryFromStandbyMaster(t *testing.T) {
	leader := strings.TrimPrefix(recordedMesos(t), "http://")
	standby := recorded(t, map[string]string{"/state": "master-state.body"}, "127.0.0.1:5050", leader)
	if got, err := run(t, "registry", standby.URL, filepath.Join(t.TempDir(), "backup")); err != nil || !strings.HasSuffix(got, ": 1 agents\n") {
		t.Error(got, err)
	}
}

func TestRegistryOfRecordedMesosCluster(t *testing.T) {
	url, path := recordedMesos(t), filepath.Join(t.TempDir(), "backup")
	if got, err := run(t, "registry", url, path); err != nil || !strings.HasSuffix(got, ": 1 agents\n") {
		t.Fatal(got, err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	backup, err := statestore.ReadBackup(file)
	entries := backup.Entries
	if err != nil || len(entries) != 2 || entries[0].Key != "agent/4cacadaa-0361-4340-8137-3be08718afb2-S0" || entries[1].Key != "format" {
		t.Errorf("saved %v, %v", entries, err)
	}
	if _, err := run(t, "registry", url, path); !os.IsExist(err) {
		t.Errorf("overwriting it: %v", err)
	}
}
