package e2e

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The balancer keeps failed and slow requests without the values in their queries, also beyond its end. Only deployers read them.
func TestFailedAndSlowRequests(t *testing.T) {
	t.Parallel()
	c := startMonitored(t)
	for _, path := range []string{"/fail/first?key=sesame", "/slow/second"} {
		readPageAt(http.DefaultClient, c.front, "shop.localhost", path) // The first one fails.
	}
	deployer, viewer := c.token("deployer", "--deployer=/shop"), c.token("viewer", "--viewer=/")
	both := regexp.MustCompile(` 500 .*/shop/web .* GET shop.localhost/fail/first +-\n.* 200 +[1-9][\d.]*s .* GET shop.localhost/slow/second +-\n$`)
	eventually(t, "both requests are listed", func() error {
		got := c.troupe("deployer", "app", "logs", "shop/web", "--requests", "--since=12h")
		return errorUnless(got.status == 0 && both.MatchString(got.stdout), got)
	})
	c.lb.kill(syscall.SIGKILL)
	for _, test := range []struct {
		credential, args string
		status           int
		want, unwanted   string
	}{
		{"deployer", "--group /", 0, "/slow/second", "sesame"},
		{"deployer", "shop/web --grep=fail", 0, "/fail/first", "/slow"},
		{"deployer", "shop/web", 0, "/fail/first", "incomplete"},
		{"deployer", "shop/web --lines=1", 0, "only the last", "/fail"},
		{"deployer", "shop/web --until=1h", 0, "no matching request", "GET"},
		{"deployer", "shop/typo", 3, "typo", "GET"},
		{"deployer", "shop/web --follow", 1, "can't be used", "GET"},
		{"deployer", "--group blog", 5, "deployer for /blog", "GET"},
		{"viewer", "shop/web", 5, "deployer for /shop/web", "GET"},
	} {
		got := c.troupe(test.credential, append([]string{"app", "logs", "--requests"}, strings.Fields(test.args)...)...)
		all := got.stdout + got.stderr
		if got.status != test.status || !strings.Contains(all, test.want) || strings.Contains(all, test.unwanted) {
			t.Errorf("%+v: %v", test, got)
		}
	}
	for token, isShown := range map[string]bool{deployer: true, viewer: false, c.token("neighbor", "--deployer=/blog"): false} {
		if _, text := c.ask(c.agent, "/request-log?group=/", token); strings.Contains(text, "/fail/first") != isShown || strings.Contains(text, "sesame") {
			t.Errorf("the agent responds with %s, want the request: %t", text, isShown)
		}
	}
	if err := os.Chtimes(c.path("lb/requests-lost"), time.Time{}, time.Now()); err != nil { // as after a failed write
		t.Fatal(err)
	}
	if got := c.troupe("deployer", "app", "logs", "shop/web", "--requests"); !strings.Contains(got.stderr, "may be incomplete: 127.0.0.1") {
		t.Errorf("after a loss: %v", got)
	}
	c.agent.kill(syscall.SIGKILL)
	if got := c.troupe("deployer", "app", "logs", "shop/web", "--requests"); got.status != 1 || !strings.Contains(got.stderr, "the requests of 127.0.0.1 are missing") {
		t.Errorf("without the agent: %v", got)
	}
}
