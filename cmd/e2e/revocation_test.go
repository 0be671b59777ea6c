package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/isolation/process/processtest"
	"github.com/troupe-project/troupe/messages/local"
)

// inviting is a cluster whose masters let hosts join. Each master has its own directory with the authority, as on its own host.
type inviting struct {
	electorate
	authority *authority
	dir       string
	folders   map[*daemon]invitation.Directory
}

// withCredential adds a credential in the format of its file to requests.
type withCredential struct {
	line string
	next http.RoundTripper
}

func (c withCredential) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	principal, secret, _ := strings.Cut(strings.TrimSpace(c.line), " ")
	r.SetBasicAuth(principal, secret)
	return c.next.RoundTrip(r)
}

// startInviting starts a master for each of the contents of the file `joined`, in which version 0.1.0 lists hosts.
func startInviting(t *testing.T, joined ...string) *inviting {
	c := &inviting{electorate: electorate{t: t}, authority: newAuthority(t), dir: processtest.TempDir(t), folders: map[*daemon]invitation.Directory{}}
	write(t, filepath.Join(c.dir, "credential"), "troupe secret\n")
	var addresses []string
	for range joined {
		addresses = append(addresses, "127.0.0.1:"+freePort(t))
	}
	c.zk = strings.Join(addresses, ",")
	secure := c.authority.flags("host")
	for i, address := range addresses {
		folder := t.TempDir()
		write(t, filepath.Join(folder, "joined"), joined[i])
		for _, name := range []string{"ca.crt", "ca.key"} {
			write(t, filepath.Join(folder, name), string(readFile(t, filepath.Join(c.authority.dir, name))))
		}
		args := []string{"master", "--ip=127.0.0.1", "--hostname=127.0.0.1", "--port=" + strings.TrimPrefix(address, "127.0.0.1:"),
			"--work_dir=" + filepath.Join(c.dir, fmt.Sprint("master-", i)), "--invitations=" + folder, "--credentials=" + filepath.Join(c.dir, "credential"),
			"--admins=troupe", "--authenticate_agents", "--authenticate_http_readonly", "--authenticate_http_readwrite"}
		if len(joined) > 1 {
			args = append(args, "--masters="+c.zk)
		}
		master := asDaemon(t, "master", append(args, secure...))
		master.address, master.scheme, master.client = address, "https", c.client("troupe secret")
		master.restart()
		c.masters, c.folders[master] = append(c.masters, master), invitation.Directory(folder)
	}
	return c
}

func (c *inviting) client(credential string) *http.Client {
	return &http.Client{Transport: withCredential{credential, c.authority.client("").Transport}}
}

// root returns what `troupe revoke` uses on the host of a master.
func (c *inviting) root(master *daemon) invitation.Master {
	hosts, err := c.folders[master].Hosts(zerolog.Nop())
	if err != nil {
		c.t.Fatal(err)
	}
	return invitation.Master{Hosts: hosts, Client: c.authority.client(""), Address: master.address}
}

func (c *inviting) join(master *daemon, name string) *invitation.Membership {
	c.t.Helper()
	token, err := c.folders[master].Invite(time.Now(), false)
	if err != nil {
		c.t.Fatal(err)
	}
	member, err := invitation.Applicant{Hostname: name}.Join(c.t.Context(), master.address, token)
	if err != nil {
		c.t.Fatal(err)
	}
	return member
}

func (c *inviting) startAgent(member *invitation.Membership) *daemon {
	file := func(kind string, content []byte) string {
		path := filepath.Join(c.dir, member.Name+"."+kind)
		write(c.t, path, string(content))
		return path
	}
	return startTLS(c.t, c.authority.client(""), "agent", "--master="+c.zk, "--work_dir="+filepath.Join(c.dir, member.Name), "--resources=cpus:1;mem:64;disk:64",
		"--registration_backoff_factor=10ms", "--credential="+file("credential", member.Credential),
		"--ssl_ca_file="+c.authority.path("ca", "crt"), "--ssl_cert_file="+file("crt", member.Certificate), "--ssl_key_file="+file("key", member.Key))
}

// accepts reports whether a master accepts a credential.
func (c *inviting) accepts(master *daemon, credential []byte) bool {
	c.t.Helper()
	response, err := c.client(string(credential)).Get("https://" + master.address + "/rights")
	if err != nil {
		c.t.Fatal(err)
	}
	response.Body.Close()
	return response.StatusCode != http.StatusUnauthorized
}

func (c *inviting) must(args ...string) result {
	c.t.Helper()
	got := troupe(c.t, []string{"MESOS_MASTER=" + c.zk}, append(args, "--ssl_ca_file="+c.authority.path("ca", "crt"), "--credential="+filepath.Join(c.dir, "credential"))...)
	if got.status != 0 {
		c.t.Fatalf("%v: %v", args, got)
	}
	return got
}

// The masters share one list of hosts. A revocation at any of them disconnects the agent, and survives an older backup.
func TestRevocationInQuorum(t *testing.T) {
	t.Parallel()
	c := startInviting(t, `{"early": "10.0.0.7"}`, `{}`, `{"ann": ""}`)
	leader := c.leader()
	standbys := slices.DeleteFunc(slices.Clone(c.masters), func(master *daemon) bool { return master == leader })
	eventually(t, "each master knows the hosts of the others", func() error {
		for _, master := range c.masters {
			if hosts, err := c.root(master).List(t.Context()); len(hosts) != 2 {
				return fmt.Errorf("%s has %v, %v", master.address, hosts, err)
			}
		}
		return nil
	})
	revoked, kept := c.join(standbys[0], "host2"), c.join(leader, "host3")
	for name, want := range map[string]string{"host3": "host3_2", "early": "early_2", "troupe": "troupe_2"} {
		if got := c.join(standbys[1], name).Name; got != want {
			t.Errorf("%s joins as %s, want %s", name, got, want)
		}
	}
	c.startAgent(revoked)
	c.startAgent(kept)
	leader.awaitAgents(2)
	backup := filepath.Join(c.dir, "backup")
	c.must("token", "create", "ci", "--deployer=/shop")
	c.must("backup", backup)
	c.must("token", "revoke", "ci")

	if _, err := c.root(standbys[1]).Revoke(t.Context(), "host2"); err != nil {
		t.Fatal(err)
	}
	later := c.join(standbys[0], "host4")
	check := func(when string) {
		t.Helper()
		for _, master := range c.masters {
			if c.accepts(master, revoked.Credential) || c.accepts(master, revoked.Reader) || !c.accepts(master, later.Credential) {
				t.Errorf("%s, %s accepts the revoked host or refuses a later one", when, master.address)
			}
		}
		c.awaitAgents(1).awaitLogged("its certificate was revoked")
	}
	check("after the revocation")

	const listed = "stay revoked:\n  token ci: deployer of /shop"
	if got := c.must("restore", backup, "--masters="+c.zk, "--dry_run"); !strings.Contains(got.stdout, listed) || strings.Contains(c.must("token", "list").stdout, "/shop") {
		t.Errorf("the dry run: %v", got)
	}
	if got := c.must("restore", backup, "--masters="+c.zk, "--force"); !strings.Contains(got.stderr, listed) {
		t.Errorf("the restore: %v", got)
	}
	leader = c.leader()
	check("after the restore")
	if got := c.must("token", "list"); strings.Contains(got.stdout, "/shop") {
		t.Errorf("the token is valid again: %v", got)
	}
	if got := c.join(leader, "host4").Name; got != "host4_2" {
		t.Errorf("after the restore, a second host4 joins as %s", got)
	}

	// A master that is down doesn't prevent a revocation, and receives it later.
	down := c.masters[(slices.Index(c.masters, leader)+1)%3]
	down.kill(syscall.SIGKILL)
	if outcome, err := c.root(leader).Revoke(t.Context(), "host4"); err != nil || len(outcome.Warnings) != 1 {
		t.Fatalf("%v, %v", outcome, err)
	}
	down.restart()
	eventually(t, "the master receives the revocation", func() error {
		if c.accepts(down, later.Credential) {
			return errors.New("it accepts the host")
		}
		return nil
	})
}

// The registry has the list after its first change. It suffices for a master that has lost its copy.
func TestRevocationInRegistry(t *testing.T) {
	t.Parallel()
	c := startInviting(t, `{"early": "10.0.0.7"}`)
	master := c.leader()
	backup := filepath.Join(c.dir, "backup")
	c.must("token", "create", "ci", "--viewer=/")
	if c.must("backup", backup); strings.Contains(string(readFile(t, backup)), "joined-host") {
		t.Error("an upgrade alone prevents a downgrade")
	}
	c.must("token", "revoke", "ci")
	member := c.join(master, "host2")
	if _, err := c.root(master).Revoke(t.Context(), "host2"); err != nil {
		t.Fatal(err)
	}
	master.kill(syscall.SIGKILL)
	for _, name := range []string{"hosts", "revoked"} {
		if err := os.Remove(filepath.Join(string(c.folders[master]), name)); err != nil {
			t.Fatal(err)
		}
	}
	master.restart()
	if c.leader(); c.accepts(master, member.Credential) || c.join(master, "early").Name != "early_2" {
		t.Error("the master has forgotten hosts")
	}
	master.kill(syscall.SIGKILL)
	if got := c.must("restore", backup, "--work_dir="+workDirOf(t, master), "--force"); !strings.Contains(got.stderr, "stay revoked:\n  token ci: viewer of /") {
		t.Errorf("the restore: %v", got)
	}
	if master.restart(); c.accepts(c.leader(), member.Credential) {
		t.Error("an older backup has revived the host")
	}
	if got := c.must("token", "list"); strings.Contains(got.stdout, "viewer") {
		t.Errorf("the token is valid again: %v", got)
	}
	if got := c.must("restore", backup, "--work_dir="+t.TempDir()); !strings.Contains(got.stderr, "no revocation is known:\n  token ci: viewer of /") {
		t.Errorf("the restore on a new host: %v", got)
	}
}

// An older backup doesn't revive the token of a revoked client, also if its name was invited again.
func TestRevokedClientAfterRestore(t *testing.T) {
	t.Parallel()
	c := startInviting(t, `{}`)
	master, backup := c.leader(), filepath.Join(c.dir, "backup")
	invite := func(name string, kind local.JoinedHost_Kind) {
		secret := ""
		if kind == local.JoinedHost_LIMITED_CLIENT {
			secret = regexp.MustCompile(`troupe_\w+`).FindString(c.must("token", "create", name, "--deployer=/shop").stdout)
		}
		if _, err := c.root(master).InviteClient(t.Context(), name, kind, secret); err != nil {
			t.Fatal(err)
		}
	}
	revoked := []string{"runner-gone", "runner-again", "runner-reader"}
	for _, name := range append(revoked, "other") {
		invite(name, local.JoinedHost_LIMITED_CLIENT)
	}
	c.must("backup", backup)
	for _, name := range revoked {
		if _, err := c.root(master).Revoke(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	invite("runner-again", local.JoinedHost_LIMITED_CLIENT)
	invite("runner-reader", local.JoinedHost_READ_ONLY_CLIENT)
	if got := c.must("token", "list"); !strings.Contains(got.stdout, "runner-again") {
		t.Fatalf("the new token is missing: %v", got)
	}
	master.kill(syscall.SIGKILL)
	c.must("restore", backup, "--work_dir="+workDirOf(t, master), "--force")
	master.restart()
	c.leader()
	eventually(t, "only the other token remains", func() error {
		got := c.must("token", "list")
		return errorUnless(strings.Contains(got.stdout, "other") && !strings.Contains(got.stdout, "runner"), got)
	})
}
