package e2e

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// identityProvider is an OpenID Connect provider that can fail.
type identityProvider struct {
	issuer string
	// away closes connections without a response, and expired issues expired ID tokens.
	away, expired atomic.Bool
	challenge     atomic.Value // of the last device flow
}

// checkPKCE requires PKCE in the device flow, as Keycloak does.
func (p *identityProvider) checkPKCE(r *http.Request) error {
	switch {
	case r.URL.Path == "/device_authorization":
		if r.FormValue("code_challenge_method") != "S256" {
			return errors.New("missing parameter: code_challenge_method")
		}
		p.challenge.Store(r.FormValue("code_challenge"))
	case r.FormValue("grant_type") == string(oidc.GrantTypeDeviceCode) && p.challenge.Load() != oidc.NewSHACodeChallenge(r.FormValue("code_verifier")):
		return errors.New("PKCE verification failed")
	}
	return nil
}

// users is its storage with test-user2 in the group "ops", and another user without groups.
type users struct {
	*storage.Storage
	provider *identityProvider
}

func (u users) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo, tokenID, subject, origin string) error {
	err := u.Storage.SetUserinfoFromToken(ctx, info, tokenID, subject, origin)
	if subject == "id2" {
		info.AppendClaims("groups", []string{"ops"})
	}
	return err
}

// CompleteDeviceAuthorization gets the user's name from the example's page, but the storage needs the ID.
func (u users) CompleteDeviceAuthorization(ctx context.Context, code, _ string) error {
	return u.Storage.CompleteDeviceAuthorization(ctx, code, "id1")
}

// GetClientByClientID allows the device flow for public clients.
func (u users) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	client, err := u.Storage.GetClientByClientID(ctx, id)
	return publicClient{client, u.provider}, err
}

type publicClient struct {
	op.Client
	provider *identityProvider
}

func (c publicClient) IDTokenLifetime() time.Duration {
	if c.provider.expired.Load() {
		return -time.Minute
	}
	return time.Hour
}

func (publicClient) GrantTypes() []oidc.GrantType {
	return []oidc.GrantType{oidc.GrantTypeCode, oidc.GrantTypeDeviceCode}
}

// registerClients adds the clients of all tests, because providers in one process share them.
var registerClients = sync.OnceFunc(func() {
	callbacks := []string{"http://127.0.0.1/callback", "http://127.0.0.1/session/callback"}
	storage.RegisterClients(storage.NativeClient("troupe", callbacks...), storage.NativeClient("other", callbacks...))
})

// startProvider starts an OpenID Connect provider.
func startProvider(t *testing.T) *identityProvider {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	registerClients()
	p := &identityProvider{issuer: "http://" + listener.Addr().String() + "/"}
	inner := exampleop.SetupServer(p.issuer, users{storage.NewStorage(storage.NewUserStore(p.issuer)), p}, nil, false)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.away.Load() {
			panic(http.ErrAbortHandler)
		}
		if err := p.checkPKCE(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		inner.ServeHTTP(w, r)
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return p
}

// logInAtProvider opens an address like a browser, and enters a user name and password.
func logInAtProvider(t *testing.T, client *http.Client, address, name string) *http.Response {
	t.Helper()
	form, err := client.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	form.Body.Close()
	page := form.Request.URL
	response, err := client.PostForm(page.Scheme+"://"+page.Host+"/login/username", url.Values{
		"id": {page.Query().Get("authRequestID")}, "username": {name}, "password": {"verysecure"},
	})
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	return response
}

// Users log in at a real OpenID Connect provider, with the web UI and with `troupe login`. ACLs apply to their groups.
func TestProviderLogin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	issuer := startProvider(t).issuer
	known, rules, key := filepath.Join(dir, "credentials"), filepath.Join(dir, "acls"), filepath.Join(dir, "key")
	write(t, known, "ann secret\n")
	write(t, key, "a key for all daemons\n")
	write(t, rules, `{"update_quotas": [{"principals": {"values": ["group:ops"]}, "roles": {"type": "ANY"}},
		{"principals": {"type": "NONE"}, "roles": {"type": "ANY"}}]}`)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known, "--acls="+rules, "--jwt_secret_key="+key,
		"--authenticate_http_readonly", "--authenticate_http_readwrite", "--oidc_issuer="+issuer, "--oidc_client_id=troupe")

	// The web UI.
	ui := newUIClient(t, master)
	ui.expect(ok, `"provider":"127.0.0.1"`, "GET", "/session", "")
	response := logInAtProvider(t, ui.client, "http://"+master.address+"/session/provider?to=%23%2Ftasks", "test-user2")
	if at := response.Request.URL; response.StatusCode != ok || at.Host != master.address || at.Path != "/ui/login.html" || at.Query().Get("to") != "#/tasks" {
		t.Fatal(response.Status, at)
	}
	ui.expect(ok, `"principal":"test-user2@zitadel.ch"`, "GET", "/session", "")
	stranger := newUIClient(t, master)
	stranger.expect(http.StatusForbidden, "Login failed", "GET", "/session/callback?state=guess&code=guess", "")
	stranger.expect(http.StatusForbidden, "Login failed", "POST", "/session/token", `{"id_token": "eyJhbGciOiJub25lIn0.e30."}`)

	// `troupe login` with a browser, and over SSH.
	home := filepath.Join(dir, "home")
	env := []string{"HOME=" + home, "XDG_CONFIG_HOME=" + home, "DISPLAY=", "WAYLAND_DISPLAY=", "MESOS_MASTER=", "PATH=" + os.Getenv("PATH")}
	browser := func() *http.Client {
		jar, _ := cookiejar.New(nil) // never fails
		return &http.Client{Jar: jar}
	}
	end := beginLogin(t, env, `(http://\S+/auth\?\S+)`, func(found []string) { logInAtProvider(t, browser(), found[1], "test-user2") },
		"--master="+master.address, "--device=false")
	if !strings.Contains(end, "Logged in as test-user2@zitadel.ch until") {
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
		client := browser()
		for _, page := range []struct {
			path string
			form url.Values
		}{
			{"/login", url.Values{"user_code": {found[2]}, "username": {"test-user@127.0.0.1"}, "password": {"verysecure"}}},
			{"/confirm", url.Values{"action": {"allowed"}}},
		} {
			response, err := client.PostForm(found[1]+page.path, page.form)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
		}
	})
	if !strings.Contains(end, "Logged in as test-user@zitadel.ch until") {
		t.Fatal(end)
	}
	if got := troupe(t, env, "quota", "set", "dev", "--limit=cpus:2"); got.status != 5 || !strings.Contains(got.stderr, "update_quotas") {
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
