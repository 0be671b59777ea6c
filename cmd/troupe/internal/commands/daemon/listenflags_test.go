package daemon

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
)

// The warning appears only if the loopback address was selected automatically.
func TestLoopbackWarning(t *testing.T) {
	for _, test := range []struct {
		ip, address string
		warned      bool
	}{
		{"0.0.0.0", "127.0.1.1:5050", true},
		{"0.0.0.0", "[::1]:5050", true},
		{"0.0.0.0", "10.0.0.1:5050", false},
		{"", "127.0.0.1:5050", false},
		{"127.0.0.1", "127.0.0.1:5050", false},
	} {
		f := defineListenFlags(flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError)), 5050)
		f.ip = test.ip
		var said bytes.Buffer
		if f.warnOfLoopback(zerolog.New(&said), node.Place{}, test.address); (said.Len() > 0) != test.warned {
			t.Errorf("--ip=%s, address %s: said %q", test.ip, test.address, &said)
		}
	}
}

// A flag takes precedence over libprocess' variable, which takes precedence over the host's address. The test host can
// have any address.
func TestPlace(t *testing.T) {
	for _, test := range []struct {
		name        string
		args        []string
		environment map[string]string
		bind, ip    string // ip "": the host's address
		port        uint16
		mentioned   string
	}{
		{name: "nothing given", bind: "127.0.0.1:5050", ip: "127.0.0.1"},
		{name: "advertised to other hosts", args: []string{"--advertise_ip=10.0.0.1"}, mentioned: "--ip is required"},
		{name: "flag", args: []string{"--ip=127.0.0.1"}, environment: map[string]string{libprocessIP: "10.0.0.1"}, bind: "127.0.0.1:5050", ip: "127.0.0.1"},
		{name: "variable", environment: map[string]string{libprocessIP: "127.0.0.1"}, bind: "127.0.0.1:5050", ip: "127.0.0.1"},
		{name: "all by flag", args: []string{"--ip=0.0.0.0"}, bind: "0.0.0.0:5050"},
		{name: "discovered", args: []string{"--ip_discovery_command=echo 127.0.0.2"}, environment: map[string]string{libprocessIP: "127.0.0.1"}, bind: "127.0.0.2:5050", ip: "127.0.0.2"},
		{
			name: "advertised by variables", environment: map[string]string{libprocessAdvertiseIP: "127.0.0.3", libprocessAdvertisePort: "80"},
			bind: "127.0.0.1:5050", ip: "127.0.0.3", port: 80,
		},
		{
			name: "advertised by flags", args: []string{"--advertise_ip=127.0.0.4", "--advertise_port=81"},
			environment: map[string]string{libprocessAdvertiseIP: "127.0.0.3", libprocessAdvertisePort: "80"}, bind: "127.0.0.1:5050", ip: "127.0.0.4", port: 81,
		},
		{name: "both", args: []string{"--ip=127.0.0.1", "--ip_discovery_command=echo 127.0.0.2"}, mentioned: "--ip_discovery_command"},
		{name: "no address", environment: map[string]string{libprocessIP: "here"}, mentioned: libprocessIP},
		{
			name: "no advertised address", args: []string{"--ip=0.0.0.0"}, environment: map[string]string{libprocessAdvertiseIP: "there"},
			mentioned: libprocessAdvertiseIP,
		},
		{name: "no port", environment: map[string]string{libprocessAdvertisePort: "http"}, mentioned: libprocessAdvertisePort},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, variable := range []string{libprocessIP, libprocessAdvertiseIP, libprocessAdvertisePort} {
				t.Setenv(variable, test.environment[variable])
			}
			set := flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError))
			f := defineListenFlags(set, 5050)
			if err := set.Parse(append(test.args, "--no-hostname_lookup")); err != nil {
				t.Fatal(err)
			}
			place, err := f.place(nil, "")
			if test.mentioned != "" {
				if err == nil || !strings.Contains(err.Error(), test.mentioned) {
					t.Errorf("error %v, which should mention %s", err, test.mentioned)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			wanted := test.ip
			if wanted == "" {
				wanted = "127.0.0.1"
				if own, _ := ownAddress(nil); own != nil {
					wanted = own.String()
				}
			}
			if place.Bind != test.bind || place.IP != wanted || place.Port != test.port || place.Hostname != wanted {
				t.Errorf("%+v; want to listen on %s as %s, port %d", place, test.bind, wanted, test.port)
			}
		})
	}
}
