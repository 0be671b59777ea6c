package operator

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
)

// newToken returns the token of a client of a new cluster, and its text.
func newToken(t *testing.T) (clienttoken.Token, string) {
	t.Helper()
	folder := t.TempDir()
	if _, err := invitation.OpenAuthority(folder); err != nil {
		t.Fatal(err)
	}
	authority, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	token := clienttoken.Token{Credential: []byte("root@alice.troupe secret\n"), Authority: authority}
	text, err := token.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return token, text
}

func runContext(input string, args ...string) error {
	command := newContextCommand()
	command.SilenceErrors, command.SilenceUsage = true, true
	command.SetIn(strings.NewReader(input))
	command.SetArgs(args)
	return command.Execute()
}

func TestContextFromToken(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	token, text := newToken(t)
	_, otherCluster := newToken(t)
	for _, step := range []struct{ input, line, failure string }{
		{"", "set prod --master=a:5050 --token=", "not a token"},
		{"", "set prod --master=a:5050 --token=" + text[:len(text)-4], "incomplete"},
		{"", "set prod --master=a:5050 --credential=file --token=" + text, "leave out --credential"},
		{"", "use prod", "not found"},
		{"", "set prod --master=a:5050 --token=" + text, ""},
		{text[:80] + "\r\n" + text[80:] + "\n", "set prod --master=a:5050,b:5050 --token=-", ""},
		{"", "set prod --master=c:5050 --token=" + otherCluster, "belongs to another cluster"},
	} {
		err := runContext(step.input, strings.Fields(step.line)...)
		if (err == nil) != (step.failure == "") || err != nil && !strings.Contains(err.Error(), step.failure) {
			t.Fatalf("%.60s: got %v, want %q", step.line, err, step.failure)
		}
	}
	contexts, err := cli.ReadContexts()
	if err != nil {
		t.Fatal(err)
	}
	values := contexts.Contexts[contexts.Current]
	if values["master"] != "a:5050,b:5050" {
		t.Errorf("the current context has %v", values)
	}
	for setting, want := range map[string][]byte{"credential": token.Credential, "ssl_ca_file": token.Authority} {
		if got, err := os.ReadFile(values[setting]); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s has %q, %v; want %q", setting, got, err, want)
		}
		if info, err := os.Stat(values[setting]); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("other users can read %s, %v", values[setting], err)
		}
	}

	// The files are removed with the context, unless another one uses them.
	for _, line := range []string{"set tunnel --master=localhost:5050 --ssl_ca_file=" + values["ssl_ca_file"], "remove prod"} {
		if err := runContext("", strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(home, "troupe", "*-prod")); len(left) != 1 || left[0] != values["ssl_ca_file"] {
		t.Errorf("the remaining files are %v", left)
	}
}

func TestEveryDamageOfTokenIsDetected(t *testing.T) {
	_, text := newToken(t)
	for i := range len(text) {
		typo := map[bool]string{false: "A", true: "B"}[text[i] == 'A']
		for _, damaged := range []string{text[:i], text[:i] + typo + text[i+1:]} {
			if _, err := clienttoken.Parse(damaged); err == nil {
				t.Errorf("damage at position %d was accepted", i)
			}
		}
	}
}

// A renamed context keeps its credential and its route, even after another cluster has taken the former name.
func TestRenameContext(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	token, text := newToken(t)
	_, other := newToken(t)
	for _, line := range []string{
		"set host1 --master=a:5050 --ssh=root@a --public=10.0.0.1=203.0.113.1 --token=" + text, "rename host1 production", "set host1 --master=b:5050 --token=" + other,
	} {
		if err := runContext("", strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
	}
	if err := runContext("", "rename", "host1", "production"); cli.StatusOf(err) != cli.StatusRefused {
		t.Errorf("a rename to an existing name returns %v", err)
	}
	contexts, err := cli.ReadContexts()
	if err != nil {
		t.Fatal(err)
	}
	values := contexts.Contexts["production"]
	authority, _ := os.ReadFile(values["ssl_ca_file"])
	if contexts.Current != "production" || !bytes.Equal(authority, token.Authority) || values["ssh"] != "root@a" || values["public"] == "" {
		t.Errorf("the current context is %s, and production has %v", contexts.Current, values)
	}
}

func TestLoginOfColleagueKeepsAdmin(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	token, _ := newToken(t)
	for _, step := range []struct {
		principal, ssh string
		refused        bool
	}{
		{"root@laptop-1.troupe", "root@a", false},
		{"token:ci", "", true},
		{"token:ci", "ci@a", true},
		{"root@laptop-2.troupe", "root@a", false}, // `troupe host add` renews the credential,
		{"root@laptop-2.troupe", "", false},       // and falls back to a direct connection.
		{"token:ci", "ci@a", false},
		{"token:other", "", false},
	} {
		token.Credential = []byte(step.principal + " secret\n")
		text, err := token.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if err := runContext("", "set", "prod", "--master=a:5050", "--ssh="+step.ssh, "--token="+text); (err != nil) != step.refused {
			t.Fatalf("%+v: %v", step, err)
		}
	}
}
