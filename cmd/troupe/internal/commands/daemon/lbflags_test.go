package daemon

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Command lines of marathon-lb work without changes.
func TestMarathonLBFlags(t *testing.T) {
	command := newBalancerCommand(nil)
	line := "--sse -m http://one:8080 http://two:8080 --group external --group=internal -H --haproxy-config /marathon-lb/haproxy.cfg --ssl-certs /a.pem,/b.pem " +
		"--dry --reload-interval 5"
	if err := command.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	if err := command.Args(command, command.Flags().Args()); err != nil {
		t.Error(err)
	}
	if err := command.Args(command, []string{"web"}); err == nil {
		t.Error("web is an address")
	}
}

func TestInvalidBalancerFlags(t *testing.T) {
	for line, want := range map[string]string{
		"":                                 "flag --group is required",
		"--group=a --archive-versions=7":   "flag --archive_versions: not supported",
		"--group=a --marathon=ftp://x":     "flag --marathon: expected http://host:port",
		"--group=a --listener=here":        "flag --listener=here: expected an IP address",
		"--group=a --haproxy-config=/it's": "path must not contain '",
		"--group=a --haproxy-config=/" + strings.Repeat("x", 90): "path has 91 characters",
		"--group=a --templates=/there/is/none":                   "flag --templates: open /there/is/none",
		"--group=a --haproxy=/there/is/none":                     "is HAProxy installed?",
		"--group=a --auth-credentials=me":                        "flag --auth_credentials: expected user:password",
		"--group=a --marathon-ca-cert=/dev/null":                 "no certificate in /dev/null",
		"--group=a --marathon=http://x --stats=1":                "unknown flag",
	} {
		command := newBalancerCommand(nil)
		command.SilenceErrors, command.SilenceUsage = true, true
		command.SetArgs(slices.Concat(strings.Fields(line), []string{"--quiet"}))
		if err := command.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

// An unset variable in a script leaves the built-in proxy without an address of Marathon.
func TestBuiltinProxyWithEmptyMarathon(t *testing.T) {
	for value, isValid := range map[string]bool{"": false, ",": false, "http://one:8080": true} {
		f := newBalancerFlags(flags.On(pflag.NewFlagSet("lb", pflag.ContinueOnError)))
		if err := f.set.Parse([]string{"--proxy=builtin", "--marathon=" + value}); err != nil {
			t.Fatal(err)
		}
		if err := f.checkBuiltin(); (err == nil) != isValid {
			t.Errorf("--marathon=%s: got %v", value, err)
		}
	}
}
