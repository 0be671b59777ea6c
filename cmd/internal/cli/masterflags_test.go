package cli

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/calls"
)

// The precedence is: flag, environment variable, the user's files, the host's settings, default.
func TestMasterAddressSources(t *testing.T) {
	zkFile := filepath.Join(t.TempDir(), "zk")
	if err := os.WriteFile(zkFile, []byte("zk://h:2181/mesos\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const (
		contexts = "troupe/config.yaml"
		two      = "current: a\ncontexts: {a: {master: 'h:3'}, b: {master: 'h:4'}}"
		mesos    = "mesos.toml"
	)
	for _, test := range []struct {
		name, variable, zkFile string
		file, content          string
		arguments              []string
		want                   string
	}{
		{"all are there", "h:1", zkFile, contexts, two, []string{"--master=h:2"}, "h:2"},
		{"no flag", "h:1", zkFile, contexts, two, nil, "h:1"},
		{"another context", "h:1", zkFile, contexts, two, []string{"--context=b"}, "h:4"},
		{"the context in use", "", zkFile, contexts, two, nil, "h:3"},
		{"Mesos' configuration", "", zkFile, mesos, "[master]\naddress = 'h:5'", nil, "h:5"},
		{"Mesos' configuration of ZooKeeper", "", zkFile, mesos, "[master.zookeeper]\naddresses = ['a:1', 'b:1']\npath = '/m'", nil, "zk://a:1,b:1/m"},
		{"the host's settings", "", zkFile, "", "", nil, "file://" + zkFile},
		{"nothing", "", zkFile + "-nowhere", "", "", nil, "127.0.0.1:5050"},
	} {
		t.Run(test.name, func(t *testing.T) {
			home := t.TempDir()
			if err := os.MkdirAll(filepath.Join(home, "troupe"), 0o700); err != nil {
				t.Fatal(err)
			}
			if test.file != "" {
				if err := os.WriteFile(filepath.Join(home, test.file), []byte(test.content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			t.Setenv("XDG_CONFIG_HOME", home)
			t.Setenv("MESOS_CLI_CONFIG", filepath.Join(home, mesos))
			t.Setenv("TROUPE_CONTEXT", "")
			os.Unsetenv("TROUPE_CONTEXT")
			t.Setenv("MESOS_MASTER", test.variable)
			set := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError))
			place := DefineMasterFlags(set)
			place.hostFiles = []string{filepath.Join(home, "masters"), test.zkFile}
			if err := set.Parse(test.arguments); err != nil {
				t.Fatal(err)
			}
			origin, err := place.Find()
			if err != nil || *place.Value != test.want || (origin == "") != (test.want == "h:2") {
				t.Errorf("got %q (%s), %v; want %q", *place.Value, origin, err, test.want)
			}
		})
	}
}

// The configuration of a host contains only the master with which it joined. After this master has failed, tools and
// restarted services find those that one of them has stored before.
func TestLaterMasters(t *testing.T) {
	masters := ""
	start := func() *httptest.Server {
		var self *httptest.Server
		self = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "//"+self.Listener.Addr().String())
			w.Header().Set(calls.MastersHeader, masters)
			w.WriteHeader(http.StatusTemporaryRedirect)
		}))
		t.Cleanup(self.Close)
		return self
	}
	first, second := start(), start()
	joined, later := first.Listener.Addr().String(), second.Listener.Addr().String()
	masters = joined + "," + later
	dir := t.TempDir()
	for name, content := range map[string]string{
		"ca.crt":       string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: second.Certificate().Raw})),
		"cluster.yaml": fmt.Sprintf("master: %s\nssl_ca_file: %s/ca.crt\n", joined, dir),
		"agent.yaml":   "ip: 0.0.0.0\nwork_dir: " + dir + "\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, variable := range []string{"XDG_CONFIG_HOME", "MESOS_CLI_CONFIG"} {
		t.Setenv(variable, filepath.Join(dir, "none"))
	}
	t.Setenv("TROUPE_CONTEXT", "")
	os.Unsetenv("TROUPE_CONTEXT")
	t.Setenv("MESOS_MASTER", "")
	for _, want := range []string{joined, later} {
		set := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError))
		place, way := DefineMasterFlags(set), DefineAccessFlags(set)
		place.hostFiles, place.hostCluster = nil, filepath.Join(dir, "cluster.yaml")
		for range 2 { // Long-running services look for the leader repeatedly.
			if leader, err := place.Leader(t.Context(), way); err != nil || leader.Address != want {
				t.Errorf("%s leads, %v; want %s", leader.Address, err, want)
			}
		}
		if masters, err := place.Likely(way); err != nil || len(masters) != 2 {
			t.Errorf("the masters are %v, %v", masters, err)
		}
		first.Close()
	}
}

// Invite, join and revoke change the cluster of their host, whichever cluster the user has selected.
func TestHostClusterAsContext(t *testing.T) {
	home := t.TempDir()
	hostCluster := filepath.Join(home, "cluster.yaml")
	if err := errors.Join(
		os.WriteFile(hostCluster, []byte("master: h:1\ncredential: /of/host"), 0o600),
		os.Mkdir(filepath.Join(home, "troupe"), 0o700),
		os.WriteFile(filepath.Join(home, "troupe/config.yaml"), []byte("current: a\ncontexts: {a: {master: 'h:2', credential: /of/user}}"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv("TROUPE_CONTEXT", "a")
	t.Setenv("MESOS_MASTER", "h:3")
	set := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError))
	place, _ := DefineMasterFlags(set), DefineAccessFlags(set)
	place.hostCluster = hostCluster
	if err := set.Set("context", hostCluster); err != nil {
		t.Fatal(err)
	}
	for range 2 { // A failover repeats the search.
		_, err := place.Find()
		if credential := set.Lookup("credential").Value.String(); err != nil || *place.Value != "h:1" || credential != "/of/host" {
			t.Errorf("got %q with the credential %q, %v", *place.Value, credential, err)
		}
	}
}
