package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

// uiClient sends requests as a page of the master's web UI does, with the cookies that it has received.
type uiClient struct {
	t      *testing.T
	client *http.Client
	home   string
	origin string // of the page; empty: the master
}

func newUIClient(t *testing.T, master *daemon) *uiClient {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &uiClient{t: t, client: &http.Client{Jar: jar, Transport: &http.Transport{}}, home: "http://" + master.address}
}

func (b *uiClient) ask(method, path, body string) (status int, text string, header http.Header) {
	b.t.Helper()
	request, err := http.NewRequest(method, b.home+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Troupe-Page", "1")
	request.Header.Set("Origin", b.home)
	if b.origin != "" {
		request.Header.Set("Origin", b.origin)
	}
	response, err := b.client.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return response.StatusCode, string(content), response.Header
}

func (b *uiClient) expect(status int, want, method, path, body string) string {
	b.t.Helper()
	got, text, _ := b.ask(method, path, body)
	if got != status || !strings.Contains(text, want) {
		b.t.Errorf("%s %s: %d %s\nwant %d %s", method, path, got, text, status, want)
	}
	return text
}

// With one login in the master's web UI, a user can also use Marathon. Services of other principals are not available,
// and services get no credentials that are valid elsewhere.
func TestOneLogin(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	known, rules := filepath.Join(dir, "credentials"), filepath.Join(dir, "acls")
	write(t, known, "ann secret\nbob secret\nmarathon secret\nstranger secret\n")
	readers := filepath.Join(dir, "readers")
	write(t, readers, "eve secret\n")
	write(t, rules, `{"run_tasks": [{"principals": {"values": ["ann", "marathon"]}, "users": {"type": "ANY"}},
		{"principals": {"type": "NONE"}, "users": {"type": "ANY"}}]}`)
	master := start(t, "master", "--work_dir="+filepath.Join(dir, "master"), "--credentials="+known, "--acls="+rules, "--service_principals=marathon", "--readonly_credentials="+readers,
		"--admins=ann,bob,stranger",
		"--authenticate_http_readonly", "--authenticate_http_readwrite", "--authenticate_frameworks", "--authenticate_http_frameworks")
	startAt(t, "http", &http.Client{Transport: user{"admin", "other"}}, "marathon", "--master="+master.address, "--work_dir="+filepath.Join(dir, "marathon"),
		"--mesos_authentication_principal=marathon", "--mesos_authentication_secret=secret", "--http_credentials=admin:other")

	ann, bob := newUIClient(t, master), newUIClient(t, master)
	ann.expect(ok, `{"required":true,"principal":""}`, "GET", "/session", "")
	if status, _, header := ann.ask("GET", "/services", ""); status != http.StatusUnauthorized || strings.Contains(header.Get("WWW-Authenticate"), "Basic") {
		t.Errorf("a page without a login receives %d %v", status, header)
	}
	ann.expect(http.StatusUnauthorized, "wrong password", "POST", "/session", `{"principal":"ann","secret":"guess"}`)
	status, _, header := ann.ask("POST", "/session", `{"principal":"ann","secret":"secret"}`)
	cookie := header.Get("Set-Cookie")
	if status != http.StatusNoContent || !strings.Contains(cookie, "HttpOnly") || !strings.Contains(cookie, "SameSite=Strict") || strings.Contains(cookie, "secret;") {
		t.Fatalf("login: %d %s", status, cookie)
	}
	bob.expect(http.StatusNoContent, "", "POST", "/session", `{"principal":"bob","secret":"secret"}`)
	ann.expect(ok, `"principal":"ann","expires":`, "GET", "/session", "")
	ann.expect(ok, `"principal":"ann"`, "GET", "/rights", "")

	eve := newUIClient(t, master)
	eve.expect(http.StatusNoContent, "", "POST", "/session", `{"principal":"eve","secret":"secret"}`)
	eve.expect(ok, `"code":"`, "POST", "/login-code", "")
	eve.expect(http.StatusForbidden, "may only read", "POST", "/terminal?task_id=web", "")

	// Marathon requires other credentials, but accepts the master's token.
	const apps = "/services/marathon/v2/apps"
	eventually(t, "Marathon is a service", func() error {
		if _, text, _ := ann.ask("GET", "/services", ""); !strings.Contains(text, `"path":"/services/marathon/"`) {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	app := `{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}`
	ann.expect(http.StatusCreated, `"/web"`, "POST", apps, app)
	bob.expect(ok, `"/web"`, "GET", apps, "")
	bob.expect(http.StatusForbidden, "run_tasks", "POST", apps, app)
	ann.expect(http.StatusBadRequest, "..", "GET", "/services/marathon/v2/%2e%2e/apps", "")
	// Commands use the same way, so that they need no credentials for Marathon.
	for name, want := range map[string]int{"ann": 0, "bob": 5} {
		got := troupe(t, []string{"MESOS_MASTER=" + master.address, "MESOS_PRINCIPAL=" + name, "MESOS_SECRET=secret"}, "app", "run", "cli", "--command=true", "--instances=0", "-q")
		if got.status != want {
			t.Errorf("troupe app run as %s: %v", name, got)
		}
	}
	ann.expect(ok, "<title>Marathon</title>", "GET", "/services/marathon/", "")
	ann.expect(http.StatusUnauthorized, "", "GET", "/state?jsonp=steal", "")
	ann.origin = "http://elsewhere.example"
	for _, path := range []string{apps, "/teardown", "/session"} {
		if status, text, _ := ann.ask("POST", path, app); status != http.StatusUnauthorized && status != http.StatusForbidden {
			t.Errorf("POST %s from another site: %d %s", path, status, text)
		}
	}
	ann.origin = ""

	// `troupe ui` prints an address that logs in one browser.
	shown := troupe(t, []string{"MESOS_PRINCIPAL=ann", "MESOS_SECRET=secret"}, "ui", "--master="+master.address)
	link, code, found := strings.Cut(strings.TrimSpace(shown.stdout), "#code=")
	if !found || link != "http://"+master.address+"/ui/login.html" {
		t.Fatal(shown)
	}
	other := newUIClient(t, master)
	other.expect(ok, "login.js", "GET", "/ui/login.html", "")
	other.expect(http.StatusNoContent, "", "POST", "/session", `{"code":"`+code+`"}`)
	other.expect(ok, `"principal":"ann"`, "GET", "/rights", "")
	bob.expect(http.StatusUnauthorized, "troupe ui", "POST", "/session", `{"code":"`+code+`"}`)

	// A revoked cookie is rejected, even if somebody has copied it.
	copied := newUIClient(t, master)
	address := &url.URL{Scheme: "http", Host: master.address}
	copied.client.Jar.SetCookies(address, other.client.Jar.Cookies(address))
	copied.expect(ok, `"principal":"ann"`, "GET", "/rights", "")
	other.expect(http.StatusNoContent, "", "DELETE", "/session", "")
	copied.expect(http.StatusUnauthorized, "", "GET", "/rights", "")

	// The service of another principal is not available. That of the named one gets only a token for itself.
	received := make(chan *http.Request, 1)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		received <- r
		w.Header().Set("Set-Cookie", "a=b")
		w.Header().Set("Content-Type", "text/html")
	}))
	defer service.Close()
	for _, name := range []string{"stranger", "marathon"} {
		subscribeAs(t, master, name, service.URL+"/inner")
	}
	eventually(t, "the second service is available", func() error {
		_, text, _ := ann.ask("GET", "/services", "")
		if strings.Contains(text, "stranger") {
			t.Fatal("a service of another principal is available", text)
		}
		if !strings.Contains(text, "service of marathon") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	ann.expect(http.StatusNotFound, "--service_principals", "GET", "/services/service%20of%20stranger/", "")
	_, _, header = ann.ask("GET", "/services/service%20of%20marathon/a%2Fb?c=d", "")
	if header.Get("Set-Cookie") != "" || !strings.HasPrefix(header.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("headers of a service: %v", header)
	}
	request := <-received
	if request.RequestURI != "/inner/a%2Fb?c=d" || request.Header.Get("Cookie") != "" || request.Header.Get("Origin") != "" {
		t.Errorf("the service received %s %v", request.RequestURI, request.Header)
	}
	token := request.Header.Get("Authorization")
	again, err := http.NewRequest("GET", "http://"+master.address+"/state", nil)
	if err != nil {
		t.Fatal(err)
	}
	again.Header.Set("Authorization", token)
	response, err := http.DefaultTransport.RoundTrip(again)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if !strings.HasPrefix(token, "Bearer ") || response.StatusCode != http.StatusUnauthorized {
		t.Errorf("the master accepts the token for a service: %q %d", token, response.StatusCode)
	}
}

// subscribeAs subscribes a framework of this principal, which claims a web UI.
func subscribeAs(t *testing.T, master *daemon, principal, webUI string) {
	t.Helper()
	call, err := json.Marshal(map[string]any{"type": "SUBSCRIBE", "subscribe": map[string]any{"framework_info": map[string]any{
		"name": "service of " + principal, "user": "root", "webui_url": webUI, "principal": principal,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: user{principal, "secret"}}
	response, err := client.Post("http://"+master.address+"/api/v1/scheduler", "application/json", strings.NewReader(string(call)))
	if err != nil || response.StatusCode != ok {
		t.Fatal(response, err)
	}
	t.Cleanup(func() { response.Body.Close() })
}
