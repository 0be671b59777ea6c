package hosts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/messages/consequence"
)

// The script runs with a program that prints the settings as version 0.4.0 does.
func TestUpgradeListsUsersWithoutGrant(t *testing.T) {
	const users = "troupe s1\nann s2\nbob s3\nformer s4\n"
	misspelled := storedGrants{Enforced: true, Grants: []access.Grant{{Principal: "Ann"}, {Principal: "bob"}}}
	for _, test := range []struct {
		name, settings, credentials string
		stored                      storedGrants
		want                        string
	}{
		{"only the service", "", "troupe s1", storedGrants{}, ""},
		{"no grants", "", users, storedGrants{}, "ann bob"},
		{"misspelled grant", "", users, misspelled, "ann"},
		{"JSON", "", `{"credentials": [{"principal": "ann", "secret": "s2"}]}`, misspelled, "ann"},
		{"upgraded", "admins=troupe", users, storedGrants{}, ""},
		{"provider without grants", "oidc_issuer=https://id.example.com", "troupe s1", storedGrants{}, "https://id.example.com"},
		{"provider with grants", "oidc_issuer=https://id.example.com", "troupe s1", misspelled, ""},
		{"web tokens", "http_authenticators=basic,jwt", "troupe s1", misspelled, "jwt"},
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{
			"troupe":      "#!/bin/sh\ncat settings\n",
			"settings":    "credentials=file://" + dir + "/users\nservice_principals=troupe\nwork_dir=" + dir + "\n" + test.settings + "\n",
			"users":       test.credentials,
			"grants.json": `{"format":1,"enforced":true,"limited":["former"]}`,
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		script := exec.Command("sh", "-euc", readUsers)
		script.Dir, script.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		output, err := script.Output()
		if err != nil {
			t.Fatal(test.name, err)
		}
		lost, err := lostAccess(string(output), test.stored)
		if got := strings.ReplaceAll(strings.Join(consequence.Keys(lost), " "), "lose-access:", ""); err != nil || got != test.want {
			t.Errorf("%s: got %q, %v, want %q", test.name, got, err, test.want)
		}
	}
}
