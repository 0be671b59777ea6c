package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

const sshd = "/usr/local/lib/troupe-sshd/usr/sbin/sshd"

// startSSHD starts a server that admits the user shop with the key "right" in the returned folder, but not with "wrong".
func startSSHD(t *testing.T, options ...string) (port, keys, knownHosts string) {
	needProgram(t, sshd)
	hosttest.NeedRoot(t, "to run sshd as another user")
	keys, port = t.TempDir(), freePort(t)
	hosttest.LetOthersIn(t, keys)
	// Its user exists only for this server.
	const create = `cd "$0"; for name in host right wrong; do ssh-keygen -q -t ed25519 -N '' -f $name; done
		echo "shop:*:64000:64000::$0:/bin/sh" > passwd; echo shop:*:64000: > group; chown -R 64000 .`
	if output, err := exec.Command("sh", "-ec", create, keys).CombinedOutput(); err != nil {
		t.Fatal(err, string(output))
	}
	public, err := os.ReadFile(keys + "/host.pub")
	if err != nil {
		t.Fatal(err)
	}
	serveTarget(t, port, "setpriv", append([]string{"--reuid=64000", "--regid=64000", "--clear-groups", "--pdeathsig=keep",
		"env", "LD_PRELOAD=libnss_wrapper.so", "NSS_WRAPPER_PASSWD=" + keys + "/passwd", "NSS_WRAPPER_GROUP=" + keys + "/group",
		sshd, "-D", "-e", "-f", os.DevNull, "-h", keys + "/host", "-oListenAddress=127.0.0.1:" + port,
		"-oAuthorizedKeysFile=" + keys + "/right.pub", "-oStrictModes=no", "-oPidFile=none"}, options...)...)
	return port, keys, writeTemporary(t, fmt.Appendf(nil, "[127.0.0.1]:%s %s", port, public))
}

// startSSHHost returns the environment of commands that reach a server as the hosts "right" and "wrong", and the folder of its programs.
func startSSHHost(t *testing.T) (env []string, programs string) {
	programs = t.TempDir()
	hosttest.LetOthersIn(t, programs)
	port, keys, knownHosts := startSSHD(t, "-oSetEnv=PATH="+programs)
	ssh, err := exec.LookPath("ssh")
	if err != nil {
		t.Fatal(err)
	}
	// ssh ignores HOME, so a script gives it the configuration.
	config := writeTemporary(t, fmt.Appendf(nil, "Host wrong\n IdentityFile %s/wrong\nHost right\n IdentityFile %[1]s/right\n"+
		"Host *\n HostName 127.0.0.1\n Port %s\n User shop\n UserKnownHostsFile %s\n IdentitiesOnly yes\n BatchMode yes\n", keys, port, knownHosts))
	if err := os.WriteFile(programs+"/ssh", fmt.Appendf(nil, "#!/bin/sh\nexec %s -F %s \"$@\"\n", ssh, config), 0o755); err != nil {
		t.Fatal(err)
	}
	env = []string{"XDG_CONFIG_HOME=" + programs + "/config", "PATH=" + programs + ":" + os.Getenv("PATH"), "DISPLAY=", "WAYLAND_DISPLAY="}
	return env, programs
}

func installTroupe(t *testing.T, programs string) {
	program, err := os.ReadFile(binary) // The user shop can't enter its folder.
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(programs+"/troupe", program, 0o755); err != nil {
		t.Fatal(err)
	}
}

// serveUIThroughSSH returns the address that `troupe ui` prints.
func serveUIThroughSSH(t *testing.T, env []string, flags ...string) string {
	output := background(t, env, append([]string{"ui"}, flags...)...)
	eventually(t, "troupe ui serves", func() error { return errorUnless(strings.Contains(output.String(), "Ctrl-C"), output) })
	_, link, _ := strings.Cut(output.String(), "http://")
	return "http://" + strings.Fields(link)[0]
}

// A context with SSH uses the first host that admits the user. Requests still need their credential, also those of a browser.
func TestContextThroughSSH(t *testing.T) {
	t.Parallel()
	master, ca, _ := startImageRegistry(t)
	env, programs := startSSHHost(t)
	expect := func(status int, text string, args ...string) {
		t.Helper()
		if got := troupe(t, env, args...); got.status != status || !strings.Contains(got.stdout+got.stderr, text) {
			t.Fatalf("troupe %s: %v\nexpected status %d and %q", strings.Join(args, " "), got, status, text)
		}
	}
	settings := []string{"context", "set", "prod", "--ssl_ca_file=" + ca, "--ssh=wrong,right", "--master=" + master.address}
	expect(0, "", settings...)
	expect(4, "wrong: shop@127.0.0.1: Permission denied (publickey", "access", "whoami")
	expect(4, "right: the host needs Troupe 0.4.0 or later", "access", "whoami")

	installTroupe(t, programs)
	expect(5, "401", "agents", "--context=prod")
	expect(0, "", append(settings, "--credential="+writeTemporary(t, []byte("ops secret\n")))...)
	expect(0, "ops", "access", "whoami")
	if file, _ := os.ReadFile(filepath.Join(programs, "config", "troupe", "config.yaml")); !bytes.Contains(file, []byte("\nssh:\n  prod: wrong,right\n")) {
		t.Errorf("version 0.2.0 can't read an unknown setting in a context:\n%s", file)
	}

	address, code, _ := strings.Cut(serveUIThroughSSH(t, env), "/ui/login.html#code=")
	browser := newUIClient(t, master)
	browser.home = address
	browser.expect(http.StatusUnauthorized, "", "GET", "/state", "")
	_, _, header := browser.ask("POST", "/session", `{"code":"`+code+`"}`)
	if cookie := header.Get("Set-Cookie"); !strings.HasPrefix(cookie, "troupe-session-") || strings.Contains(cookie, "Secure") {
		t.Errorf("not all browsers accept this cookie without TLS: %s", cookie)
	}
	browser.expect(http.StatusOK, `"principal":"ops"`, "GET", "/rights", "")

	expect(0, "", "context", "set", "prod", "--ssh=right", "--master=127.0.0.1:"+freePort(t))
	expect(4, "connection refused", "access", "whoami")
}
