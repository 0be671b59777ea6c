package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/openid"
	"github.com/troupe-project/troupe/cluster/zookeeper/zktest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// newHTTPClient returns a client with its own cookies.
func newHTTPClient() *http.Client {
	jar, _ := cookiejar.New(nil) // never fails
	return &http.Client{Jar: jar, Transport: &http.Transport{}}
}

// proofFor logs in at a provider as a client of it does, and returns the JSON for /session/token.
func proofFor(t *testing.T, from *identityProvider, clientID string) string {
	t.Helper()
	const callback, nonce = "http://127.0.0.1/callback", "nonce"
	config, err := openid.New(from.issuer, clientID, "", "").OAuth(callback)
	if err != nil {
		t.Fatal(err)
	}
	code, verifier := "", oauth2.GenerateVerifier()
	client := newHTTPClient()
	client.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if strings.HasPrefix(r.URL.String(), callback) {
			code = r.URL.Query().Get("code")
			return http.ErrUseLastResponse
		}
		return nil
	}
	logInAtProvider(t, client, config.AuthCodeURL("state", oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier)), "olga")
	token, err := config.Exchange(t.Context(), code, oauth2.VerifierOption(verifier))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf(`{"id_token": %q, "access_token": %q, "nonce": %q}`, token.Extra("id_token"), token.AccessToken, nonce)
}

// Logins that exist remain valid while the identity provider is unavailable, and after the masters use another one. The
// provider may also be unavailable when a master starts. Tokens that have expired, or that belong to another provider or
// client, are rejected with the reason.
func TestProviderFailures(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	former, next := startProvider(t), startProvider(t)
	key := filepath.Join(dir, "key")
	write(t, key, "a key for all daemons")
	former.away.Store(true)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--jwt_secret_key="+key, "--http_authenticators=jwt",
		"--admins=ops", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--oidc_client_id=troupe", "--oidc_issuer="+former.issuer)
	const begin = "/session/provider?to=%23%2Ftasks"
	ui, later := newUIClient(t, master), newUIClient(t, master)
	ui.expect(http.StatusBadGateway, "Login failed: the identity provider "+former.issuer, "GET", begin, "")
	home := filepath.Join(dir, "home")
	env := []string{"HOME=" + home, "XDG_CONFIG_HOME=" + home, "DISPLAY=", "WAYLAND_DISPLAY=", "MESOS_MASTER=" + master.address}
	if got := troupe(t, env, "login"); got.status != 1 || !strings.Contains(got.stderr, former.issuer) {
		t.Errorf("troupe login without the provider: %v", got)
	}

	former.away.Store(false)
	if response := logInAtProvider(t, ui.client, ui.home+begin, "olga"); response.StatusCode != ok {
		t.Fatal(response.Status)
	}
	const known = `"principal":"olga@example.com"`
	ui.expect(ok, known, "GET", "/rights?grants=true", "")

	// The provider becomes unavailable while a user is logging in.
	later.client.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		former.away.Store(r.URL.Path == "/session/callback")
		return nil
	}
	if response := logInAtProvider(t, later.client, later.home+begin, "olga"); response.StatusCode != http.StatusBadGateway {
		t.Error(response.Status)
	}
	ui.expect(ok, known, "GET", "/rights?grants=true", "")
	former.away.Store(false)

	expect := func(reason string, proof string) {
		t.Helper()
		later.expect(http.StatusForbidden, reason, "POST", "/session/token", proof)
		eventually(t, "the log has the reason", func() error {
			if !strings.Contains(master.log.String(), reason) {
				return errors.New(reason)
			}
			return nil
		})
	}
	expect("issued by a different provider", proofFor(t, next, "troupe"))
	expect("expected audience", proofFor(t, former, "other"))
	former.setLifetime(t, time.Second)
	expired, issued := proofFor(t, former, "troupe"), time.Now()
	former.setLifetime(t, time.Hour)
	eventually(t, "the token has expired", func() error { return errorUnless(time.Since(issued) > time.Second) })
	expect("token is expired", expired)

	// The masters use another provider.
	proof := proofFor(t, former, "troupe")
	master.kill(syscall.SIGTERM)
	master.args[len(master.args)-1] = "--oidc_issuer=" + next.issuer
	master.restart()
	eventually(t, "the login is still valid", func() error {
		if status, text, _ := ui.ask("GET", "/rights?grants=true", ""); status != ok || !strings.Contains(text, known) {
			return fmt.Errorf("%d %s", status, text)
		}
		return nil
	})
	expect("issued by a different provider", proof)
	later.expect(ok, known, "POST", "/session/token", proofFor(t, next, "troupe"))

	// Commands say how to renew an expired login.
	logins := access.NewLogins(nil, access.NewTokens([]byte("a key for all daemons")))
	token, _, err := logins.Issue(access.Principal{Name: "ann@example.com", Expires: time.Now().Add(-time.Minute)})
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "expired"), "ann@example.com "+token+"\n")
	if got := troupe(t, env, "ps", "--credential="+filepath.Join(dir, "expired")); got.status == 0 || !strings.Contains(got.stderr, "troupe login") {
		t.Errorf("troupe ps with an expired login: %v", got)
	}

	// Ctrl-C ends `troupe login` without a trace.
	for _, flow := range []string{"--device=false", "--device"} {
		said := &log{}
		command := exec.Command(binary, "login", flow)
		command.Env, command.Stdout, command.Stderr = append(os.Environ(), env...), said, said
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { command.Process.Kill() })
		eventually(t, "troupe login prints an address", func() error {
			if !strings.Contains(said.String(), next.issuer) {
				return errors.New(said.String())
			}
			return nil
		})
		if err := command.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		command.Wait()
		if _, err := os.Stat(filepath.Join(home, "troupe")); command.ProcessState.ExitCode() != 1 || !strings.HasSuffix(said.String(), "troupe login: interrupt signal received\n") || !os.IsNotExist(err) {
			t.Errorf("troupe login %s after Ctrl-C: %v, %v\n%s", flow, command.ProcessState, err, said)
		}
	}
}

// With TLS, browsers send the cookies of a login only over encrypted connections.
func TestLoginOverTLS(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	dir := t.TempDir()
	known, key := filepath.Join(dir, "credentials"), filepath.Join(dir, "key")
	write(t, known, "ann secret\n")
	write(t, key, "a key for all daemons")
	master := startTLS(t, a.client(""), "master", append(a.flags("master"), "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known, "--jwt_secret_key="+key,
		"--admins=ann", "--authenticate_http_readonly", "--authenticate_http_readwrite", "--oidc_issuer="+startProvider(t).issuer, "--oidc_client_id=troupe")...)
	ui := newUIClient(t, master)
	ui.home, ui.client.Transport = "https://"+master.address, a.client("").Transport
	_, port, _ := strings.Cut(master.address, ":")
	_, _, header := ui.ask("POST", "/session", `{"principal":"ann","secret":"secret"}`)
	if cookie := header.Get("Set-Cookie"); !strings.HasPrefix(cookie, "__Host-troupe-session-"+port+"=") || !strings.Contains(cookie, "; Secure") {
		t.Errorf("cookie %s", cookie)
	}
	ui.expect(ok, `"principal":"ann"`, "GET", "/rights", "")
	ui.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	_, _, header = ui.ask("GET", "/session/provider", "")
	to, err := url.Parse(header.Get("Location"))
	if err != nil || to.Query().Get("redirect_uri") != ui.home+"/session/callback" || !strings.Contains(header.Get("Set-Cookie"), "; Secure") {
		t.Errorf("the login at the provider begins with %v", header)
	}
	ui.expect(http.StatusNoContent, "", "DELETE", "/session", "")
	ui.expect(http.StatusUnauthorized, "", "GET", "/rights", "")
}

// A user who opens a standby master logs in once, at the leading master.
func TestLoginFromStandby(t *testing.T) {
	hosttest.Slow(t, "access")
	t.Parallel()
	dir := t.TempDir()
	known := filepath.Join(dir, "credentials")
	write(t, known, "ann secret\n")
	zk := zktest.Start(t, 1).URL("/mesos")
	var masters []*daemon
	for _, name := range []string{"a", "b"} {
		masters = append(masters, start(t, "master", "--zk="+zk, "--quorum=2", "--zk_session_timeout=60secs", "--work_dir="+filepath.Join(dir, name),
			"--credentials="+known, "--admins=ann", "--authenticate_http_readonly", "--authenticate_http_readwrite"))
	}
	var leader, standby string
	eventually(t, "both masters know the leader", func() error {
		first, err := redirect(masters[0])
		if err != nil {
			return err
		}
		if second, err := redirect(masters[1]); err != nil || second != first {
			return fmt.Errorf("%s and %s, %v", first, second, err)
		}
		leader, standby = first, masters[0].address
		if leader == standby {
			standby = masters[1].address
		}
		return nil
	})
	b := openBrowser(t)
	b.must("Page.navigate", map[string]any{"url": "http://" + standby + "/#/tasks"}, nil)
	b.awaitText("User name", "Password")
	if at := b.eval("location.host"); at != leader {
		t.Errorf("the login page of %s is shown instead of that of %s", at, leader)
	}
	b.logIn("ann", "secret")
	b.awaitText("No running tasks.", "Live")
	if at := b.eval("location.host + location.hash"); at != leader+"#/tasks" {
		t.Errorf("after the login, the browser shows %s", at)
	}
}
