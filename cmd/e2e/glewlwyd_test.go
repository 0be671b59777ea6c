package e2e

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/troupe-project/troupe/cmd/internal/reverseproxy"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// glewlwyd is the folder into which .ci/setup unpacks the OpenID Connect provider Glewlwyd.
const glewlwyd = "/usr/local/lib/troupe-glewlwyd/usr"

// userPassword is the password of all users at the provider.
const userPassword = "verysecure"

// identityProvider is Glewlwyd behind a proxy that can fail. It has the public clients "troupe" and "other", the user
// olga@example.com in the group "ops", and the user nils@example.com without groups.
type identityProvider struct {
	issuer    string
	away      atomic.Bool  // close connections without a response
	challenge atomic.Value // of the last device flow

	api      string         // URL of Glewlwyd's API without the proxy
	admin    *http.Client   // has a session of the administrator
	settings map[string]any // of the OpenID Connect plugin
}

// startProvider starts an OpenID Connect provider. It ends with the test.
func startProvider(t *testing.T) *identityProvider {
	t.Helper()
	proxy := httptest.NewUnstartedServer(nil)
	t.Cleanup(proxy.Close)
	external := "http://" + proxy.Listener.Addr().String()
	address := startGlewlwyd(t, external)
	p := &identityProvider{issuer: external + "/api/oidc", api: "http://" + address + "/api", admin: newHTTPClient()}
	p.configure(t)

	forward := reverseproxy.To(&url.URL{Scheme: "http", Host: address})
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.away.Load() {
			panic(http.ErrAbortHandler)
		}
		if err := errors.Join(p.checkPKCE(r), p.prepareAuthorization(r)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		forward.ServeHTTP(w, r)
	})
	proxy.Start()
	return p
}

// startGlewlwyd starts Glewlwyd with a new database, and returns its address. Its links begin with the external URL.
func startGlewlwyd(t *testing.T, external string) string {
	t.Helper()
	for _, program := range []string{glewlwyd + "/bin/glewlwyd", "sqlite3"} {
		if _, err := exec.LookPath(program); err != nil {
			hosttest.Need(t, program+" (`task setup`)")
		}
	}
	dir, noModules, port := t.TempDir(), t.TempDir(), freePort(t)
	database, configuration := filepath.Join(dir, "database"), filepath.Join(dir, "configuration")
	schema, err := os.ReadFile(glewlwyd + "/share/dbconfig-common/data/glewlwyd/install/sqlite3")
	if err != nil {
		t.Fatal(err)
	}
	// Users get a list of groups and a fast password hash, and the session of the administrator doesn't expire.
	create := exec.Command("sqlite3", "-bail", database)
	create.Stdin = strings.NewReader("PRAGMA synchronous = OFF;\n" + string(schema) + `
		UPDATE g_user_module_instance SET gumi_parameters = json_set(gumi_parameters, '$.pbkdf2-iterations', 1000,
			'$.data-format.groups', json('{"multiple": true, "read": true, "write": true}'));
		UPDATE g_scope SET gs_password_max_age = 0;
		INSERT INTO g_scope (gs_name) VALUES ('profile'), ('email');`)
	if output, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create the database of Glewlwyd: %v\n%s", err, output)
	}
	write(t, configuration, fmt.Sprintf(`bind_address = "127.0.0.1"
		port = %s
		external_url = %q
		api_prefix = "api"
		login_url = "login.html"
		cookie_secure = 0
		log_mode = "console"
		log_level = "DEBUG"
		database = {type = "sqlite3"; path = %q}
		user_module_path = "%[4]s/user"
		client_module_path = "%[4]s/client"
		plugin_module_path = "%[4]s/plugin"
		user_middleware_module_path = %[5]q
		user_auth_scheme_module_path = %[5]q
		`, port, external, database, glewlwyd+"/lib/glewlwyd", noModules))
	server := asDaemon(t, "glewlwyd", []string{"--config-file=" + configuration})
	server.program, server.address = glewlwyd+"/bin/glewlwyd", "127.0.0.1:"+port
	server.restart()
	return server.address
}

// configure enables OpenID Connect with a new signing key, and adds the users and clients.
func (p *identityProvider) configure(t *testing.T) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	p.settings = map[string]any{
		"iss": p.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "jwks-show": true, "access-token-duration": 3600,
		"key":                    string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		"cert":                   string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		"auth-type-code-enabled": true, "pkce-allowed": true, "pkce-required": true,
		"auth-type-device-enabled": true, "device-authorization-interval": 1, "device-authorization-expiration": 600,
		"email-claim": "mandatory",
		"claims":      []any{map[string]any{"name": "groups", "user-property": "groups", "type": "string", "on-demand": true}},
	}
	// A new database has this administrator.
	mustSendJSON(t, p.admin, "POST", p.api+"/auth", map[string]any{"username": "admin", "password": "password"})
	mustSendJSON(t, p.admin, "POST", p.api+"/mod/plugin", map[string]any{"module": "oidc", "name": "oidc", "parameters": p.settings})
	for name, groups := range map[string][]string{"olga": {"ops"}, "nils": {}} {
		mustSendJSON(t, p.admin, "POST", p.api+"/user", map[string]any{
			"username": name, "password": userPassword, "email": name + "@example.com", "groups": groups,
			"scope": []string{"g_profile", "openid", "profile", "email"},
		})
	}
	for _, id := range []string{"troupe", "other"} {
		mustSendJSON(t, p.admin, "POST", p.api+"/client", publicClient(id, "127.0.0.1"))
	}
}

// publicClient returns the registration of a client with the redirect addresses of docs/operations/security.md.
func publicClient(id, address string) map[string]any {
	return map[string]any{
		"client_id": id, "confidential": false, "enabled": true, "scope": []string{},
		"authorization_type": []string{"code", "device_authorization"},
		"redirect_uri":       []string{"http://" + address + "/callback", "http://" + address + "/session/callback", "https://" + address + "/session/callback"},
	}
}

// setLifetime sets the lifetime of the tokens that the provider issues from now on.
func (p *identityProvider) setLifetime(t *testing.T, lifetime time.Duration) {
	t.Helper()
	p.settings["access-token-duration"] = int(lifetime.Seconds())
	mustSendJSON(t, p.admin, "PUT", p.api+"/mod/plugin/oidc", map[string]any{"parameters": p.settings})
	mustSendJSON(t, p.admin, "PUT", p.api+"/mod/plugin/oidc/reset", map[string]any{})
}

// checkPKCE requires PKCE in the device flow, as Keycloak does. Glewlwyd checks it only for authorization codes.
func (p *identityProvider) checkPKCE(r *http.Request) error {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body)) // Other requests contain JSON.
	switch {
	case r.URL.Path == "/api/oidc/device_authorization":
		if form.Get("code_challenge_method") != "S256" {
			return errors.New("missing parameter: code_challenge_method")
		}
		p.challenge.Store(form.Get("code_challenge"))
	case form.Get("grant_type") == "urn:ietf:params:oauth:grant-type:device_code" &&
		p.challenge.Load() != oauth2.S256ChallengeFromVerifier(form.Get("code_verifier")):
		return errors.New("PKCE verification failed")
	}
	return nil
}

// prepareAuthorization registers the port of a redirect address, because Glewlwyd can't allow all loopback ports. It also
// requests the groups in the user info. They are not in the ID token, so masters must query that endpoint.
func (p *identityProvider) prepareAuthorization(r *http.Request) error {
	if r.URL.Path != "/api/oidc/auth" {
		return nil
	}
	query := r.URL.Query()
	query.Set("claims", `{"userinfo":{"groups":null}}`)
	r.URL.RawQuery = query.Encode()
	callback, err := url.Parse(query.Get("redirect_uri"))
	if err != nil || callback.Hostname() != "127.0.0.1" {
		return err
	}
	id := query.Get("client_id")
	return sendJSON(p.admin, "PUT", p.api+"/client/"+id, publicClient(id, callback.Host))
}

// logInAtProvider opens an address like a browser, and sends the requests of Glewlwyd's login page: it enters a user name
// and password, grants the requested scopes, and continues.
func logInAtProvider(t *testing.T, client *http.Client, address, name string) *http.Response {
	t.Helper()
	open := func(address string) *http.Response {
		t.Helper()
		response, err := client.Get(address)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		return response
	}
	form := open(address)
	page := form.Request.URL
	if page.Path != "/login.html" {
		t.Fatalf("%s leads to %s (%s) instead of the login page", address, page, form.Status)
	}
	api, query := "http://"+page.Host+"/api", page.Query()
	mustSendJSON(t, client, "POST", api+"/auth", map[string]any{"username": name, "password": userPassword})
	mustSendJSON(t, client, "PUT", api+"/auth/grant/"+query.Get("client_id"), map[string]any{"scope": query.Get("scope")})
	return open(query.Get("callback_url") + "&g_continue")
}

// sendJSON sends a request, and returns an error unless the status is 200.
func sendJSON(client *http.Client, method, address string, body map[string]any) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequest(method, address, bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != ok {
		return fmt.Errorf("%s %s: %s %s", method, address, response.Status, text)
	}
	return err
}

func mustSendJSON(t *testing.T, client *http.Client, method, address string, body map[string]any) {
	t.Helper()
	if err := sendJSON(client, method, address, body); err != nil {
		t.Fatal(err)
	}
}
