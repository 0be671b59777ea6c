package e2e

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// The grants of tokens and of the provider's groups apply at standby masters, and after a failover. So does the warning
// about a token that expires soon.
func TestGrantsSurviveFailover(t *testing.T) {
	t.Parallel()
	hosttest.Long(t)
	c := &shared{team: team{dir: t.TempDir()}, secrets: map[string]string{}}
	write(t, c.dir+"/ops", "ops secret\n")
	write(t, c.dir+"/credentials", "ops secret\nann secret\n")
	write(t, c.dir+"/key", "a key for all daemons\n")
	issuer := startProvider(t).issuer
	var addresses []string
	for range 3 {
		addresses = append(addresses, "127.0.0.1:"+freePort(t))
	}
	var masters []*daemon
	for _, address := range addresses {
		master := asDaemon(t, "master", []string{"master", "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + strings.TrimPrefix(address, "127.0.0.1:"),
			"--masters=" + strings.Join(addresses, ","), "--work_dir=" + filepath.Join(c.dir, address), "--credentials=" + c.dir + "/credentials",
			"--authenticate_http_readonly", "--authenticate_http_readwrite", "--jwt_secret_key=" + c.dir + "/key", "--oidc_issuer=" + issuer, "--oidc_client_id=troupe",
			"--admins=ops"})
		master.address = address
		master.restart()
		masters = append(masters, master)
	}
	awaitLeader := func() {
		eventually(t, "a master leads", func() error {
			at := slices.IndexFunc(masters, func(master *daemon) bool {
				status, _ := c.ask(t, "ops", "GET", master.address+"/access", "")
				return status == ok
			})
			if at >= 0 {
				c.master = masters[at]
			}
			return errorUnless(at >= 0)
		})
	}
	awaitLeader()
	eventually(t, "the versions of all masters are known", func() error {
		got := c.troupe(t, "ops", "access", "grant", "group:ops", "deployer", "/shop")
		return errorUnless(got.status == 0, got)
	})
	c.must(t, "ops", "access", "grant", "ann", "viewer", "/shop")
	token := c.token(t, "ops", "ci", "--deployer=/shop", "--expires=13days")
	reportsToken := func() error {
		_, text := c.ask(t, "ops", "GET", c.master.address+"/trouble", "")
		return errorUnless(strings.Contains(text, "the token ci for /shop is in use"), text)
	}
	for range 2 {
		for _, master := range masters {
			want := map[bool]int{true: ok, false: http.StatusTemporaryRedirect}[master == c.master]
			for _, name := range []string{token, "ann"} {
				eventually(t, "the master knows the grants", func() error {
					state, _ := c.ask(t, name, "GET", master.address+"/state", "")
					flags, _ := c.ask(t, name, "GET", master.address+"/flags", "")
					return errorUnless(state == want && flags == http.StatusForbidden, name, state, flags)
				})
			}
		}
		eventually(t, "the token is reported", reportsToken)
		member := newUIClient(t, c.master)
		logInAtProvider(t, member.client, "http://"+c.master.address+"/session/provider", "olga")
		member.expect(ok, `"levels":{"/shop":"deployer"}`, "GET", "/rights?grants=true", "")
		member.expect(http.StatusForbidden, "limited to groups", "GET", "/rights?acls=true", "") // as an agent of an earlier version asks
		other := newUIClient(t, c.master)
		logInAtProvider(t, other.client, "http://"+c.master.address+"/session/provider", "nils")
		other.expect(http.StatusForbidden, "troupe access grant nils@example.com", "GET", "/state", "")
		if len(masters) == 3 {
			c.master.kill(syscall.SIGKILL)
			masters = slices.DeleteFunc(masters, func(master *daemon) bool { return master == c.master })
			awaitLeader()
			eventually(t, "the new leader reports the token before its next use", reportsToken)
		}
	}
}
