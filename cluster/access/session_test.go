package access_test

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
)

// A login with any number of groups fits into the cookies of a browser, or is refused with the reason.
func TestSessionWithManyGroups(t *testing.T) {
	logins := access.NewLogins(nil, access.NewTokens([]byte("key")))
	guard := &access.Guard{Group: access.MasterEndpoints, Logins: logins, Authenticators: map[access.Realm][]access.Authenticator{access.ReadOnly: {logins}}}
	jar, _ := cookiejar.New(nil) // never fails
	visit := func(handler http.HandlerFunc) {
		r, w := httptest.NewRequest(http.MethodGet, "http://master:5050/state", nil), httptest.NewRecorder()
		for _, cookie := range jar.Cookies(r.URL) {
			r.AddCookie(cookie)
		}
		handler(w, r)
		for _, line := range w.Header().Values("Set-Cookie") {
			if len(line) > 4096 {
				t.Errorf("a browser drops a cookie of %d bytes", len(line))
			}
		}
		jar.SetCookies(r.URL, w.Result().Cookies())
	}
	user := func(groups int) access.Principal {
		who := access.Principal{Name: "ann"}
		for i := range groups {
			who.Groups = append(who.Groups, fmt.Sprintf("CN=team-%04d,OU=groups,DC=example,DC=com", i))
		}
		return who
	}
	for _, groups := range []int{0, 650, 150, 1, 150} { // The cookies of a longer login remain in the browser.
		token, expires, err := logins.Issue(user(groups))
		if err != nil {
			t.Fatal(err)
		}
		visit(func(w http.ResponseWriter, r *http.Request) { access.SetSession(w, r, token, expires) })
		var got access.Principal
		visit(guard.Protect("/state", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = access.Of(r) })).ServeHTTP)
		if got.Name != "ann" || !slices.Equal(got.Groups, user(groups).Groups) {
			t.Errorf("with %d groups: %q has %d", groups, got.Name, len(got.Groups))
		}
	}
	visit(guard.EndSession)
	visit(func(_ http.ResponseWriter, r *http.Request) {
		if len(r.Cookies()) > 0 {
			t.Errorf("%d cookies remain after the logout", len(r.Cookies()))
		}
	})
	if _, _, err := logins.Issue(user(2000)); err == nil || !strings.Contains(err.Error(), "2000 groups") {
		t.Errorf("with 2000 groups: %v", err)
	}
}
