package e2e

import (
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Users log in at a real OpenID Connect provider, with the web UI and with `troupe login`. Without a grant, they have only
// what rules of the ACLs allow their groups.
func TestProviderLogin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	issuer := startProvider(t).issuer
	known, rules, key := filepath.Join(dir, "credentials"), filepath.Join(dir, "acls"), filepath.Join(dir, "key")
	write(t, known, "ann secret\n")
	write(t, key, "a key for all daemons\n")
	write(t, rules, `{"update_quotas": [{"principals": {"values": ["group:ops"]}, "roles": {"type": "ANY"}},
		{"principals": {"type": "NONE"}, "roles": {"type": "ANY"}}],
		"get_quotas": [{"principals": {"values": ["group:ops"]}, "roles": {"type": "ANY"}}]}`)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known, "--acls="+rules, "--jwt_secret_key="+key,
		"--admins=ann", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--oidc_issuer="+issuer, "--oidc_client_id=troupe")

	// The web UI.
	ui := newUIClient(t, master)
	ui.expect(ok, `"provider":"127.0.0.1"`, "GET", "/session", "")
	response := logInAtProvider(t, ui.client, "http://"+master.address+"/session/provider?to=%23%2Ftasks", "olga")
	if at := response.Request.URL; response.StatusCode != ok || at.Host != master.address || at.Path != "/ui/login.html" || at.Query().Get("to") != "#/tasks" {
		t.Fatal(response.Status, at)
	}
	ui.expect(ok, `"principal":"olga@example.com"`, "GET", "/session", "")
	stranger := newUIClient(t, master)
	stranger.expect(http.StatusForbidden, "Login failed", "GET", "/session/callback?state=guess&code=guess", "")
	stranger.expect(http.StatusForbidden, "Login failed", "POST", "/session/token", `{"id_token": "eyJhbGciOiJub25lIn0.e30."}`)

	// `troupe login` with a browser, and over SSH.
	home := filepath.Join(dir, "home")
	env := []string{"HOME=" + home, "XDG_CONFIG_HOME=" + home, "DISPLAY=", "WAYLAND_DISPLAY=", "MESOS_MASTER=", "PATH=" + os.Getenv("PATH")}
	end := beginLogin(t, env, `(http://\S+/auth\?\S+)`, func(found []string) { logInAtProvider(t, newHTTPClient(), found[1], "olga") },
		"--master="+master.address, "--device=false")
	if !strings.Contains(end, "Logged in as olga@example.com until") {
		t.Fatal(end)
	}
	if files, err := filepath.Glob(filepath.Join(home, "troupe", "*")); err != nil || len(files) != 2 {
		t.Error(files, err)
	} else {
		for _, file := range files {
			if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
				t.Error(file, info.Mode(), err)
			}
		}
	}
	if got := troupe(t, env, "quota", "set", "dev", "--limit=cpus:1"); got.status != 0 {
		t.Errorf("a member of ops: %v", got)
	}
	end = beginLogin(t, env, `Open (\S+) in a browser and enter the code (\S+)`, func(found []string) {
		logInAtProvider(t, newHTTPClient(), found[1]+"?code="+url.QueryEscape(found[2]), "nils")
	})
	if !strings.Contains(end, "Logged in as nils@example.com until") {
		t.Fatal(end)
	}
	if got := troupe(t, env, "quota", "set", "dev", "--limit=cpus:2"); got.status != 5 || !strings.Contains(got.stderr, "has no grant") {
		t.Errorf("another user: %v", got)
	}

	// `troupe logout` also ends the copies of a login.
	stored, copied := filepath.Join(home, "troupe", "login-"+master.address), filepath.Join(dir, "copy")
	login, err := os.ReadFile(stored)
	if err != nil {
		t.Fatal(err)
	}
	write(t, copied, string(login))
	for _, want := range []string{"Logged out of the context " + master.address, "Not logged in"} {
		if got := troupe(t, env, "logout"); got.status != 0 || !strings.Contains(got.stdout, want) || got.stderr != "" {
			t.Errorf("troupe logout: %v, want %q", got, want)
		}
	}
	for _, args := range [][]string{{"agents"}, {"agents", "--credential=" + copied}} {
		if got := troupe(t, env, args...); got.status == 0 || !strings.Contains(got.stderr, "troupe login") {
			t.Errorf("%v after the logout: %v", args, got)
		}
	}
	// Without a master, it still removes the login.
	write(t, stored, string(login))
	troupe(t, env, "context", "set", master.address, "--master=127.0.0.1:"+freePort(t), "--credential="+stored)
	got := troupe(t, env, "logout")
	if _, err := os.Stat(stored); got.status != 0 || !strings.Contains(got.stderr, "has not revoked") || err == nil {
		t.Errorf("troupe logout without a master: %v", got)
	}
}

// beginLogin runs `troupe login` until its end. It calls logIn when the output matches the pattern.
func beginLogin(t *testing.T, env []string, pattern string, logIn func(found []string), args ...string) string {
	t.Helper()
	said := &log{}
	command := exec.Command(binary, append([]string{"login"}, args...)...)
	command.Env, command.Stdout, command.Stderr = env, said, said
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { command.Wait(); close(ended) }()
	t.Cleanup(func() { command.Process.Kill(); <-ended })
	var found []string
	eventually(t, "troupe login prints an address", func() error {
		found = regexp.MustCompile(pattern).FindStringSubmatch(said.String())
		if found == nil {
			return errors.New(said.String())
		}
		return nil
	})
	logIn(found)
	eventually(t, "troupe login ends", func() error {
		select {
		case <-ended:
			return nil
		default:
			return errors.New(said.String())
		}
	})
	return said.String()
}
