package daemon

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
)

// Limits of principals apply only to authenticated frameworks, and the log says so if others can subscribe.
func TestRateLimitsWithoutAuthentication(t *testing.T) {
	for _, test := range []struct {
		limits        string
		authenticated bool
		warned        bool
	}{
		{`{"limits":[{"principal":"web","qps":1}]}`, false, true},
		{`{"limits":[{"principal":"web","qps":1}]}`, true, false},
		{`{"aggregate_default_qps":1}`, false, false},
	} {
		set := flags.On(pflag.NewFlagSet("master", pflag.ContinueOnError))
		f := defineMasterAuthFlags(set)
		settings := map[string]string{"rate_limits": test.limits}
		if test.authenticated {
			settings["credentials"], settings["authenticate_frameworks"], settings["authenticate_http_frameworks"] = "testdata/credentials", "true", "true"
			settings["admins"] = "web"
		}
		for name, value := range settings {
			if err := set.Set(name, value); err != nil {
				t.Fatal(err)
			}
		}
		var said bytes.Buffer
		if err := f.apply(&node.MasterOptions{}, zerolog.New(&said)); err != nil {
			t.Fatal(err)
		}
		if warned := bytes.Contains(said.Bytes(), []byte("--rate_limits")); warned != test.warned {
			t.Errorf("%s, authenticated: %t: said %q", test.limits, test.authenticated, &said)
		}
	}
}

// A master doesn't start if its agents, frameworks or operators would count as users without a grant.
func TestMasterRequiresAdmins(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("agent secret\nmarathon secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{
		"--authenticate_http_readonly":                              "",
		"--authenticate_http_readwrite":                             "--admins is required",
		"--authenticate_agents --service_principals=marathon":       "--admins is required",
		"--authenticate_agents --service_principals=marathon,agent": "",
		"--authenticate_agents --admins=agent":                      "",
		"--admins=agent,token:ci":                                   "can't list tokens",
	} {
		set := flags.On(pflag.NewFlagSet("master", pflag.ContinueOnError))
		f := defineMasterAuthFlags(set)
		if err := set.FlagSet.Parse(append(strings.Fields(arguments), "--credentials="+file)); err != nil {
			t.Fatal(err)
		}
		err := f.apply(&node.MasterOptions{}, zerolog.Nop())
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", arguments, err, want)
		}
	}
}
