package migrate

import (
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/commands/daemon"
)

var daemons = Daemons{Commands: daemon.Commands, Unsupported: daemon.Unsupported}

func TestAgentCommand(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"isolation", "cgroups/cpu,cgroups/mem", " --isolation=cgroups/cpu,cgroups/mem"},
		{"containerizers", "docker,mesos", " --containerizers=docker,mesos"},
		{"cgroups_enable_cfs", "true", " --cgroups_enable_cfs=true"},
		{"switch_user", "false", " --switch_user=false"},
		{"attributes", "rack:it's;zone:$a", ` '--attributes=rack:it'\''s;zone:$a'`},
		{"effective_capabilities", `{"capabilities":["NET_RAW"]}`, ` '--effective_capabilities={"capabilities":["NET_RAW"]}'`},
		{"master", "zk://zk1:2181/mesos", " --master=zk://zk1:2181/mesos"},

		{"master", "zk://user:secret@zk1:2181/mesos", " '--master=zk://***@zk1:2181/mesos'"},
		{"docker_config", `{"auths":{}}`, " '--docker_config=***'"},
		{"default_container_info", "type: MESOS\n", " '--default_container_info=***'"},

		{"gc_delay", "1weeks", ""},
		{"launcher_dir", "/usr/libexec/mesos", ""},
		{"runtime_dir", "/var/run/mesos", ""},
		{"resource_estimator", "org_example_Estimator", ""},
		{"unknown", "value", ""},
	} {
		if got := daemons.agentCommand(daemons.agentFlags(), map[string]string{c.name: c.value}); got != "troupe agent"+c.want {
			t.Errorf("--%s=%s: got %s, want troupe agent%s", c.name, c.value, got, c.want)
		}
	}
}

// Agents that are migrated or don't respond have no command.
func TestAgentsWithCommand(t *testing.T) {
	var out strings.Builder
	daemons.reportAgentCommands(&out, []agent{
		{Hostname: "d", flags: map[string]string{"port": "5052"}}, {Hostname: "c", flags: map[string]string{"graphite_reporting_interval": "1mins"}},
		{Hostname: "b"}, {Hostname: "a", flags: map[string]string{"isolation": "cgroups/mem"}},
	})
	const unchecked = " --private_task_files=false --verify_executors=false\n"
	const want = "configuration:\n  a:\n    troupe agent --isolation=cgroups/mem" + unchecked + "  d:\n    troupe agent --port=5052" + unchecked
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %s", &out)
	}
}
