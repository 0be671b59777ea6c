package daemon

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
)

func configCommand(t *testing.T, args ...string) (output string, err error) {
	t.Helper()
	command := newConfigCommand()
	var printed bytes.Buffer
	command.SetOut(&printed)
	command.SetErr(&printed)
	command.SetArgs(args)
	command.SilenceUsage, command.SilenceErrors = true, true
	err = command.Execute()
	return printed.String(), err
}

// The commands show the effective configuration and all errors in it, without passwords.
func TestConfigCommands(t *testing.T) {
	path := filepath.Join(t.TempDir(), "master.yaml")
	write := func(content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("work_dir: /a\nzk: zk://joe:s3cr3t@10.0.0.1:2181/mesos\nquorum: 2\nip: 0.0.0.0\n")
	if output, err := configCommand(t, "check", "master", "--config="+path); err != nil || output != "" {
		t.Errorf("%v: %s", err, output)
	}
	output, err := configCommand(t, "show", "master", "--origin", "--config="+path)
	if err != nil || !strings.Contains(output, "zk=zk://***@10.0.0.1:2181/mesos") || !strings.Contains(output, path+":2\n") {
		t.Errorf("%v: %s", err, output)
	}
	write("work_dir: /a\nagent_ping_timeout: 1ns\nrole_sorter: x\n")
	output, err = configCommand(t, "check", "master", "--config="+path)
	if status := cli.ExitStatus(0); !errors.As(err, &status) || status != 1 ||
		!strings.Contains(output, path+":2: ") || !strings.Contains(output, path+":3: ") {
		t.Errorf("%v: %s", err, output)
	}
}

// Errors in files are found before the daemon is started.
func TestConfigCheckReadsFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	bad, missing := write("bad", "s3cr3t\n"), filepath.Join(dir, "missing")
	for daemon, test := range map[string]struct{ config, want string }{
		"master": {
			"registry: in_memory\nacls: " + bad + "\ncredentials: " + missing + "\njwt_secret_key: " + missing + "\nssl_key_file: " + bad +
				"\nssl_cert_file: " + bad + "\nssl_ca_file: " + missing + "\nip: here\n",
			":2: flag --acls: |:3: flag --credentials: |:4: flag --jwt_secret_key: |:6: flag --ssl_cert_file: |:7: flag --ssl_ca_file: |:8: flag --ip=here ",
		},
		"agent": {
			"master: a:1\ncontainerizers: docker\ndocker_config: " + bad + "\nhttp_credentials: " + bad + "\ncredential: " + missing + "\nattributes: rack:a,zone:b\n",
			":3: flag --docker_config: |:4: flag --http_credentials: |:5: flag --credential: |:6: flag --attributes: ",
		},
		"marathon": {"master: a:1\ncredential: " + missing + "\nssl_keystore_path: " + bad + "\n", ":2: flag --credential: |:3: flag --ssl_keystore_path: "},
		"lb":       {"proxy: builtin\ntrusted_proxies: 10.0.0.300\naccess_log: " + missing + "/log\n", ":2: flag --trusted_proxies: |:3: flag --access_log: "},
	} {
		path := write(daemon+".yaml", test.config)
		output, err := configCommand(t, "check", daemon, "--config="+path)
		for want := range strings.SplitSeq(test.want, "|") {
			if err == nil || strings.Count(output, path+want) != 1 || strings.Contains(output, "s3cr3t") {
				t.Errorf("%s: %v: want %q once in\n%s", daemon, err, want, output)
			}
		}
	}
}

// Marathon has its own configuration file, and its variables have their own prefix.
func TestConfigOfMarathon(t *testing.T) {
	path := filepath.Join(t.TempDir(), "marathon.yaml")
	if err := os.WriteFile(path, []byte("zk: zk://joe:s3cr3t@10.0.0.1:2181/marathon\nhttp_port: 8081\nhostname: a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("MARATHON_HTTP_PORT", "8082")
	output, err := configCommand(t, "show", "marathon", "--origin", "--config="+path)
	for _, want := range []string{"zk=zk://***@10.0.0.1:2181/marathon", path + ":1\n", "environment variable MARATHON_HTTP_PORT\n", path + ":3\n"} {
		if err != nil || !strings.Contains(output, want) {
			t.Errorf("%v: no %q in %s", err, want, output)
		}
	}
	t.Setenv("MARATHON_HTTP_PORT", "http")
	if err := os.WriteFile(path, []byte("hostname: a\nzk: a:1\nnope: 1\nzk_session_timeout: 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	output, err = configCommand(t, "check", "marathon", "--config="+path)
	for _, want := range []string{path + ":2: flag --zk: ", path + ":3: unknown flag --nope", "environment variable MARATHON_HTTP_PORT: "} {
		if err == nil || strings.Count(output, want) != 1 {
			t.Errorf("%v: want %q once in %s", err, want, output)
		}
	}
}

// Read-only credentials must differ from the others, and require them.
func TestMarathonReadOnlyAccess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "marathon.yaml")
	for content, want := range map[string]string{
		"http_readonly_credentials: joe:hush\n":                               "anyone could make changes",
		"http_credentials: joe:s3cret\nhttp_readonly_credentials: joe:hush\n": "expected a different user",
		"http_credentials: joe:s3cret\nhttp_readonly_credentials: ann\n":      "flag --http_readonly_credentials: expected user:password",
		"http_credentials: joe:s3cret\nhttp_readonly_credentials: ann:hush\n": "",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		output, err := configCommand(t, "check", "marathon", "--config="+path)
		if (err == nil) != (want == "") || !strings.Contains(output, want) || strings.Contains(output, "hush") {
			t.Errorf("%s: %v, %s, want %q", content, err, output, want)
		}
	}
}
