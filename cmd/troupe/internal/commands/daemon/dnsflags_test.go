package daemon

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cluster/dns"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// dnsConfigured reads a config.json like the command, with a port on the command line.
func dnsConfigured(t *testing.T, content string) (f *dnsFlags, unknown []string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	f = newDNSFlags(flags.On(pflag.NewFlagSet("dns", pflag.ContinueOnError)))
	if err := f.set.Parse([]string{"--config=" + path, "--port=8053"}); err != nil {
		t.Fatal(err)
	}
	unknown, err = f.complete()
	return f, unknown, err
}

// Configuration files of Mesos-DNS have the same effect, regardless of case.
func TestMesosDNSConfig(t *testing.T) {
	f, unknown, err := dnsConfigured(t, "\ufeff"+`{
		"zk": "zk://joe:s3cr3t@10.0.0.1:2181/mesos", "masters": ["10.0.0.1:5050", "10.0.0.2:5050"], "refreshSeconds": 30, "ttl": 10, "domain": "DC1.example.",
		"ns": "ns1", "port": 53, "resolvers": ["127.0.0.1", "127.0.0.1:54"], "zoneResolvers": {"example.org": ["127.0.0.1"]}, "Timeout": 3,
		"listener": "127.0.0.1", "SOAMname": "ns1.mesos", "SOARname": "root@example.com", "httpport": 8124, "dnson": true, "externalon": true,
		"IPSources": ["host"], "EnforceRFC952": true, "mesosAuthentication": "basic", "mesosCredentials": {"principal": "dns", "secret": "hush"},
		"refreshSecond": 7
	}`)
	if err != nil {
		t.Fatal(err)
	}
	c := &f.config
	if *f.master.Value != "zk://joe:s3cr3t@10.0.0.1:2181/mesos" || c.Domain != "dc1.example" || c.Port != 8053 || c.HTTPPort != 8124 || c.TTL != 10 || !c.EnforceRFC952 {
		t.Errorf("%s, %+v", *f.master.Value, c)
	}
	if got := strings.Join(append(append(c.Resolvers, c.ZoneResolvers["example.org"]...), c.Masters...), " "); got != "127.0.0.1:53 127.0.0.1:54 127.0.0.1:53 10.0.0.1:5050 10.0.0.2:5050" {
		t.Errorf("name servers and masters are %s", got)
	}
	if name, secret, _ := f.set.Login(); name != "dns" || secret != "hush" || c.Style().Mailbox != "root.example.com." {
		t.Errorf("authenticates as %s, %s; the mailbox is %s", name, secret, c.Style().Mailbox)
	}
	if len(unknown) != 1 || !strings.HasSuffix(unknown[0], "config.json:6: refreshSecond: unknown setting (did you mean refreshseconds?)") {
		t.Errorf("unknown: %q", unknown)
	}
}

// Each error is reported with its line.
func TestInvalidMesosDNSConfig(t *testing.T) {
	for content, want := range map[string]string{
		"{\n\"httpport\": \"http\"}":                   `config.json:2: httpport: invalid number "http"`,
		`{"domain": "my_zone"}`:                        `config.json:1: domain: invalid zone name "my_zone"`,
		`{"resolvers": ["dns.example.com"]}`:           `invalid name server "dns.example.com": expected an IP address`,
		`{"resolvers": ["127.0.0.1", "127.0.0.1"]}`:    "duplicate name server 127.0.0.1",
		`{"zoneResolvers": {"example.org": []}}`:       "no name server for example.org",
		`{"zoneResolvers": {"a.mesos": ["10.0.0.1"]}}`: "zone a.mesos overlaps with mesos",
		`{"IPSources": ["hosts"]}`:                     `invalid source "hosts": expected one or more of netinfo, mesos, docker, host`,
		`{"dnson": false, "httpon": false}`:            "at least one must be enabled",
		`{"listener": "here"}`:                         "flag --listener=here: expected an IP address",
		`{"mesosAuthentication": "iam"}`:               `invalid value "iam"`,
		`{"ttl": -1}`:                                  `config.json:1: ttl: invalid number "-1"`,
		`{"ttl": 60,}`:                                 "invalid JSON from line 1",
		`[]`:                                           "expected an object",
	} {
		if _, _, err := dnsConfigured(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", content, err, want)
		}
	}
}

// If a master has no event stream, its state is polled, which every version of Mesos supports.
func TestDNSWithOldMaster(t *testing.T) {
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/master/state" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, `{"leader":"master@10.0.0.1:5050","slaves":[{"id":"S0","pid":"slave(1)@10.0.0.2:5051"}]}`)
	}))
	defer master.Close()
	f := newDNSFlags(flags.On(pflag.NewFlagSet("dns", pflag.ContinueOnError)))
	if err := f.set.Parse([]string{"--master=" + strings.TrimPrefix(master.URL, "http://"), "--no-external-on"}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.complete(); err != nil {
		t.Fatal(err)
	}
	server := dns.NewServer(f.config)
	follower := &dnsFollower{dnsFlags: f, zone: server.Zone, log: zerolog.Nop(), loaded: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- follower.run(ctx) }()
	<-follower.loaded
	answer := httptest.NewRecorder()
	server.API(f.config, "").ServeHTTP(answer, httptest.NewRequest("GET", "/v1/axfr", nil))
	for _, want := range []string{`"leader.mesos.":["10.0.0.1"]`, `"slave.mesos.":["10.0.0.2"]`} {
		if !strings.Contains(answer.Body.String(), want) {
			t.Errorf("no %s in %s", want, answer.Body)
		}
	}
	cancel()
	<-ended
}

// The hosts of frameworks are looked up again after an error, even if no other framework subscribes.
func TestFailedFrameworkLookupIsRepeated(t *testing.T) {
	asked := make(chan struct{}, 100)
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked <- struct{}{}
		http.Error(w, "broken", http.StatusInternalServerError)
	}))
	defer master.Close()
	follower := &dnsFollower{dnsFlags: &dnsFlags{}, zone: dns.NewZone(dns.Naming{}), log: zerolog.Nop()}
	wakeup := make(chan struct{}, 1)
	wakeup <- struct{}{}
	leader := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: master.Client()}, Address: strings.TrimPrefix(master.URL, "http://")}
	go follower.locateFrameworks(t.Context(), leader, wakeup)
	for range 2 {
		select {
		case <-asked:
		case <-time.After(hosttest.Patience):
			t.Fatal("the lookup was not repeated")
		}
	}
}

// A name server listens on loopback by default, unless that would cut it off from its cluster. The package's service keeps all addresses.
func TestDNSDefaultsToLoopback(t *testing.T) {
	const remote, packaged = "--master=192.0.2.1:5050", " --defaults=../../../../package/files/defaults/dns.json"
	file := filepath.Join(t.TempDir(), "dns.json")
	if err := os.WriteFile(file, []byte(`{"listener": "127.0.0.2"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{
		"--master=127.0.0.1:5050": "127.0.0.1 127.0.0.1",
		remote:                    "flag --listener is required",
		"--master=zk://joe:secret@192.0.2.1:2181/m": "flag --listener is required",
		remote + " --listener=0.0.0.0":              "flag --http_listener is required",
		remote + " --listener=0.0.0.0 --no-http-on": "0.0.0.0 127.0.0.1",
		remote + packaged:                           "0.0.0.0 0.0.0.0",
		remote + packaged + " --config=" + file:     "127.0.0.2 0.0.0.0",
	} {
		f := newDNSFlags(flags.On(pflag.NewFlagSet("dns", pflag.ContinueOnError)))
		if err := f.set.Parse(strings.Fields(arguments + " --no-external-on")); err != nil {
			t.Fatal(err)
		}
		if _, err := f.complete(); err != nil {
			t.Fatal(err)
		}
		got := f.config.Listener + " " + f.config.HTTPListener
		if err := f.checkListeners(); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", arguments, got, want)
		}
	}
}
