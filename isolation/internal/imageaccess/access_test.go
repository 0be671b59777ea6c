package imageaccess

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/images"
)

func TestLedger(t *testing.T) {
	ledger, down := &Ledger{Dir: t.TempDir()}, false
	use := func(image, group, login string) Use {
		return Use{Image: image, ID: "1", Group: group, Login: login, Ask: func(_ context.Context, anonymous bool) error {
			switch {
			case down:
				return errors.New("connection refused")
			case image == "public" || !anonymous && login == "right":
				return nil
			}
			return images.ErrDenied
		}}
	}
	want := func(outcome string, u Use) {
		t.Helper()
		decided, err := ledger.Admit(t.Context(), u)
		if got := map[[2]bool]string{{true, true}: "yes", {true, false}: "no", {false, true}: "for now", {false, false}: "not now"}[[2]bool{decided, err == nil}]; got != outcome {
			t.Errorf("%s for %s with %q: got %s (%v), want %s", u.Image, u.Group, u.Login, got, err, outcome)
		}
	}
	if err := errors.Join(ledger.Pulled(t.Context(), use("private", "/a", "right")), ledger.Pulled(t.Context(), use("public", "/a", "right")),
		ledger.Inherit("private", "/b"), ledger.Inherit("old", "/a"), ledger.Inherit("old", "/b")); err != nil {
		t.Fatal(err)
	}
	want("no", use("private", "/a", ""))
	want("no", use("private", "/b", "wrong"))
	down = true
	want("yes", use("private", "/b", "right"))
	want("not now", use("private", "/b", "wrong"))
	want("yes", use("public", "/b", ""))
	replaced := use("public", "/b", "")
	replaced.ID = "2"
	want("not now", replaced)
	want("for now", use("old", "/b", ""))
	want("not now", use("old", "/c", ""))
	down = false
	want("no", use("old", "/b", ""))
	want("yes", use("old", "/a", "right"))
	down = true
	want("not now", use("old", "/b", ""))
	want("yes", use("old", "/a", "right"))
	if content, _ := os.ReadFile(ledger.path("old")); strings.Contains(string(content), "right") {
		t.Errorf("the ledger contains the password: %s", content)
	}
}

// Agents must keep reading the entries of format 1, or public images would need their registry again.
func TestEntryOfFormat1(t *testing.T) {
	ledger := &Ledger{Dir: "testdata/format1"}
	for _, use := range []Use{{Image: "registry.example/public:1", ID: "1"}, {Image: "registry.example/private:1", ID: "1", Login: AgentLogin}} {
		if !ledger.read(use.Image).allows(use) {
			t.Errorf("%s is not allowed", use.Image)
		}
	}
}

// All servers are one on loopback. It also plays the registry at 192.0.2.1, as a proxy that forwards nothing.
func TestRegistries(t *testing.T) {
	reached := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch to := "http://" + r.FormValue("to"); r.URL.Path {
		case "/redirect":
			http.Redirect(w, r, to, http.StatusFound)
		case "/realm":
			w.Header().Set("WWW-Authenticate", `Bearer service="x",realm="`+to+`"`)
			w.WriteHeader(http.StatusUnauthorized)
		default:
			reached <- r.URL.Path
		}
	}))
	defer server.Close()
	own, _ := url.Parse(server.URL)
	configured, other := own.Host, "localhost:"+own.Port()
	registries := &Registries{Configured: func() []string { return []string{"", "http://" + configured + "/"} }}
	client := http.Client{Transport: registries.Transport(&http.Transport{Proxy: func(r *http.Request) (*url.URL, error) {
		if r.URL.Host == "192.0.2.1" {
			return own, nil
		}
		return nil, nil
	}})}
	for _, step := range []struct{ url, want string }{
		{configured + "/blob", "/blob"},
		{other + "/blob", "forbidden"},
		{configured + "/redirect?to=" + other + "/storage", "/storage"},
		{other + "/token", "forbidden"},
		{configured + "/realm?to=" + other + "/token", ""},
		{other + "/token", "/token"},
		{other + "/admin", "forbidden"},
		{"192.0.2.1/redirect?to=" + other + "/admin", "forbidden"},
		{"192.0.2.1/realm?to=" + other + "/admin", "forbidden"},
	} {
		got := ""
		if response, err := client.Get("http://" + step.url); errors.Is(err, egress.ErrForbidden) {
			got = "forbidden"
		} else if err != nil {
			t.Fatal(err)
		} else {
			response.Body.Close()
		}
		for len(reached) > 0 {
			got += <-reached
		}
		if got != step.want {
			t.Errorf("%s: got %q, want %q", step.url, got, step.want)
		}
	}
}
