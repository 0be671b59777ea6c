package e2e

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/process/processtest"
)

// securedQuorum is three masters with TLS, of which ops is an admin.
type securedQuorum struct {
	*electorate
	// flags let commands act as ops.
	flags []string
}

func startSecuredQuorum(t *testing.T, args ...string) securedQuorum {
	a, dir := newAuthority(t), processtest.TempDir(t)
	known, key := filepath.Join(dir, "credentials"), filepath.Join(dir, "key")
	write(t, known, "ops secret\n")
	write(t, key, "a key for all daemons")
	args = append(append(args, a.flags("master")...), "--credentials="+known, "--admins=ops", "--jwt_secret_key="+key,
		"--authenticate_http_readonly", "--authenticate_http_readwrite", "--ip=127.0.0.1", "--hostname=127.0.0.1")
	first, _ := strconv.Atoi(freePorts(t, 3))
	e := &electorate{t: t, zk: fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", first, first+1, first+2)}
	for i, address := range strings.Split(e.zk, ",") {
		own := []string{"master", "--masters=" + e.zk, fmt.Sprint("--port=", first+i), "--work_dir=" + filepath.Join(dir, fmt.Sprint(i))}
		d := asDaemon(t, "master", append(own, args...))
		d.address, d.scheme, d.client = address, "https", a.client("")
		d.restart()
		e.masters = append(e.masters, d)
	}
	return securedQuorum{e, []string{"--master=" + e.zk, "--ssl_ca_file=" + a.path("ca", "crt"), "--credential=" + known}}
}

// succeeds repeats a command until a master leads, and returns its output.
func (q securedQuorum) succeeds(args ...string) (output string) {
	q.t.Helper()
	eventually(q.t, strings.Join(args, " "), func() error {
		got := troupe(q.t, nil, append(args, q.flags...)...)
		output = got.stdout
		return errorUnless(got.status == 0, got)
	})
	return output
}

// leading returns the master that says that it leads.
func (q securedQuorum) leading(except *daemon) (leader *daemon) {
	q.t.Helper()
	eventually(q.t, "a master leads", func() error {
		for _, leader = range q.masters {
			var state struct{ Leads bool }
			if leader != except && leader.get("/session/leader", &state) == nil && state.Leads {
				return nil
			}
		}
		return errors.New("none says so")
	})
	return leader
}

// setQuota does a whole task in the browser, and checks its result.
func (q securedQuorum) setQuota(b *browser, role string) {
	q.t.Helper()
	b.visit("#/roles")
	b.press("Set quota…")
	b.fill("role", role)
	b.fill("limit.cpus", "2")
	b.press("Set")
	b.awaitText(role, "CPUs 2")
	if listed := q.succeeds("roles"); !strings.Contains(listed, role) {
		q.t.Errorf("the role %s is missing:\n%s", role, listed)
	}
}

// A user logs in at an identity provider, over TLS. When the leader's host stops responding, the page moves to the next leader, where
// the user is still logged in. A logout there isn't undone by the login at the former leader.
func TestWebUIFollowsLeader(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t, "--ignore-certificate-errors")
	q := startSecuredQuorum(t, "--oidc_issuer="+startProvider(t).issuer, "--oidc_client_id=troupe")
	q.succeeds("access", "grant", "olga@example.com", "admin", "/")
	former := q.leading(nil)
	b.must("Page.navigate", map[string]any{"url": "https://" + former.address + "/#/masters"}, nil)
	b.click("Log in with 127.0.0.1")
	b.logInAtProvider("olga")
	b.awaitText("All masters 3", "Live", "olga@example.com")
	b.await("the page knows the masters", "performance.getEntriesByType('resource').some(({name}) => name.endsWith('/session/masters'))")

	former.command.Process.Signal(syscall.SIGSTOP) // Its connections stay open.
	leader := q.leading(former)
	b.await("the page is that of the new leader", fmt.Sprintf("location.href === 'https://%s/#/masters'", leader.address))
	b.awaitText("All masters 3", "missing", "Live", "olga@example.com")
	q.setQuota(b, "shop")

	former.command.Process.Signal(syscall.SIGCONT)
	b.press("Log out")
	b.awaitText("User name")
	b.must("Page.navigate", map[string]any{"url": "https://" + former.address + "/#/roles"}, nil)
	b.await("the leader asks for a login", fmt.Sprintf("location.host === %q && document.body?.innerText.includes('User name')", leader.address))

	// Without any master, the page says that its states are old.
	b.logIn("ops", "secret")
	b.awaitText("Active roles", "Live")
	b.visit("#/masters")
	b.awaitText("All masters 3", "Live")
	for _, master := range q.masters {
		master.kill(syscall.SIGKILL)
	}
	b.awaitText("The master is not responding.", "This page shows the last known state.", "Open this page on")
	b.await("no state has a color", `getComputedStyle(document.querySelector('main section')).filter === 'grayscale(1)'`)
	b.fits("broken-master", os.Getenv("PICTURES"))
	b.accessible("a page without its master")
}

// logInAtProvider sends the requests of Glewlwyd's login page, whose files aren't installed.
func (b *browser) logInAtProvider(name string) {
	b.t.Helper()
	var callback, client, scope string
	eventually(b.t, "the provider's login page opens", func() error {
		var history struct{ Entries []struct{ URL string } }
		if err := b.page.Call("Page.getNavigationHistory", nil, &history); err != nil {
			return err
		}
		page, _ := url.Parse(history.Entries[len(history.Entries)-1].URL)
		callback, client, scope = page.Query().Get("callback_url"), page.Query().Get("client_id"), page.Query().Get("scope")
		return errorUnless(callback != "", page)
	})
	provider, _, _ := strings.Cut(callback, "/api/")
	b.must("Page.navigate", map[string]any{"url": provider + "/config"}, nil)
	b.await("a page of the provider is open", fmt.Sprintf("location.origin === %q", provider))
	b.eval(fmt.Sprintf(`(async () => {
		const send = (method, path, body) => fetch(path, {method, body: JSON.stringify(body), headers: {'Content-Type': 'application/json'}});
		await send('POST', '/api/auth', {username: %q, password: %q});
		await send('PUT', '/api/auth/grant/%s', {scope: %q});
		setTimeout(() => location.assign(%q));
	})()`, name, userPassword, client, scope, callback+"&g_continue"))
}

// Through `troupe ui` with SSH, the page keeps its address and its login when the leader is killed.
func TestWebUIFollowsLeaderThroughSSH(t *testing.T) {
	hosttest.Slow(t, "webui")
	t.Parallel()
	b := openBrowser(t)
	env, programs := startSSHHost(t)
	installTroupe(t, programs)
	q := startSecuredQuorum(t)
	former := q.leading(nil)
	q.succeeds("access", "whoami")
	address := serveUIThroughSSH(t, env, append(q.flags, "--ssh=right")...)
	b.must("Page.navigate", map[string]any{"url": address}, nil)
	b.awaitText("Overview", "Live", "ops")
	b.visit("#/masters")
	b.awaitText("All masters 3", former.address+"\tleading")
	page := b.eval("location.href")

	former.kill(syscall.SIGKILL)
	b.awaitText(q.leading(former).address+"\tleading", former.address+"\tmissing", "Live", "ops")
	if now := b.eval("location.href"); now != page {
		t.Errorf("the page has moved from %s to %s", page, now)
	}
	q.setQuota(b, "shop")
}
