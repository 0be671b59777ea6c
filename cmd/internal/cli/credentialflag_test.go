package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// credentialScene is a host with a master and a service that report the principal of each request. The master knows only
// the default credentials, so a command that retries with one of them is noticed.
type credentialScene struct {
	t            *testing.T
	dir, address string
}

func newCredentialScene(t *testing.T) *credentialScene {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		principal, _, _ := r.BasicAuth()
		w.Header().Set("Connection", "close") // Each command has its own client.
		switch r.URL.Path {
		case "/redirect", "/master/redirect":
			w.Header().Set("Location", "//"+r.Host)
			w.WriteHeader(http.StatusTemporaryRedirect)
		case "/services":
			io.WriteString(w, `{"services": [{"kind": "marathon", "path": "/services/marathon"}]}`)
		case "/session":
			if principal != "default" {
				principal = ""
			}
			fallthrough
		default:
			fmt.Fprintf(w, `{"principal":%q}`, principal)
		}
	}))
	t.Cleanup(server.Close)
	s := &credentialScene{t, t.TempDir(), server.Listener.Addr().String()}
	for _, principal := range []string{"default", "flag", "file-variable", "service-variable"} {
		s.write(principal, principal+" secret")
	}
	t.Setenv("XDG_CONFIG_HOME", s.dir)
	t.Setenv("MESOS_CLI_CONFIG", s.path("mesos.toml"))
	return s
}

func (s *credentialScene) path(name string) string { return filepath.Join(s.dir, name) }

func (s *credentialScene) write(name, content string) {
	if err := os.MkdirAll(filepath.Dir(s.path(name)), 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(s.path(name), []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// eachDefault calls test once for each source of a default credential.
func (s *credentialScene) eachDefault(test func(source string)) {
	settings := fmt.Sprintf("{master: '%s', credential: '%s'}", s.address, s.path("default"))
	for _, source := range []struct{ name, file, content string }{ // in the order of increasing precedence
		{"host", "cluster.yaml", settings},
		{"Mesos' configuration", "mesos.toml", fmt.Sprintf("[master]\naddress = '%s'\nprincipal = 'default'\nsecret = 'secret'", s.address)},
		{"context", "troupe/config.yaml", "current: a\ncontexts: {a: " + settings + "}"},
		{"address in the context", "troupe/config.yaml", "current: a\ncontexts: {a: {master: 'http://default:secret@" + s.address + "'}}"},
	} {
		s.write(source.file, source.content)
		test(source.name)
	}
}

// The ways in which commands send requests.
const (
	toMaster         = "to the master"
	throughMaster    = "to a service through the master"
	toService        = "to the address of a service"
	appThroughMaster = "app command through the master"
	appToService     = "app command to the address of a service"
)

var allWays = []string{toMaster, throughMaster, toService, appThroughMaster, appToService}

// give sets the variables in a list, and returns its flags.
func (s *credentialScene) give(given []string) (arguments []string) {
	for _, variable := range []string{masterVariable, contextVariable, credentialVariable, principalVariable, secretVariable, "MARATHON_CREDENTIAL", "MARATHON_URL"} {
		s.t.Setenv(variable, "") // restores it after the test
		os.Unsetenv(variable)
	}
	for _, one := range given {
		if name, value, _ := strings.Cut(one, "="); strings.HasPrefix(name, "--") {
			arguments = append(arguments, one)
		} else {
			os.Setenv(name, value)
		}
	}
	return arguments
}

// principal runs a command with flags and variables, and returns the principal of its request.
func (s *credentialScene) principal(way string, given ...string) (string, error) {
	arguments := s.give(given)
	set, service := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError)), Service{Flag: "marathon"}
	if way == appThroughMaster || way == appToService {
		service = service.Define(set)
	} else {
		service = service.DefineAddress(set)
		service.Cluster = ClusterOf(set, DefineMasterFlags(set), DefineAccessFlags(set))
	}
	service.Cluster.master.hostFiles, service.Cluster.master.hostCluster = nil, s.path("cluster.yaml")
	if way == toService || way == appToService {
		arguments = append(arguments, "--marathon="+s.address)
	}
	if err := set.Parse(arguments); err != nil {
		s.t.Fatal(err)
	}
	if way != toMaster {
		answer, err := service.Send(s.t.Context(), http.MethodGet, "/v2/apps", nil)
		return strings.TrimSuffix(strings.TrimPrefix(string(answer), `{"principal":"`), `"}`), err
	}
	leader, err := service.Cluster.Leader(s.t.Context())
	if err != nil {
		return "", err
	}
	var answer struct{ Principal string }
	err = leader.Get(s.t.Context(), "/state", &answer)
	return answer.Principal, err
}

func TestGivenCredentialsReplaceDefaults(t *testing.T) {
	hosttest.Long(t)
	s := newCredentialScene(t)
	sources := []struct {
		principal string
		given     []string
	}{ // in the order of precedence for the cluster
		{"address", []string{"--master=http://address:secret@" + s.address}},
		{"flag", []string{"--credential=" + s.path("flag")}},
		{"address-variable", []string{"MESOS_MASTER=http://address-variable:secret@" + s.address}},
		{"file-variable", []string{"MESOS_CREDENTIAL=" + s.path("file-variable")}},
		{"token", []string{"MESOS_PRINCIPAL=token", "MESOS_SECRET=secret"}},
		{"service-variable", []string{"MARATHON_CREDENTIAL=" + s.path("service-variable")}},
	}
	s.eachDefault(func(source string) {
		for _, way := range allWays {
			for combination := range 1 << len(sources) {
				var given, principals []string
				for i, one := range sources {
					if combination&(1<<i) != 0 {
						given, principals = append(given, one.given...), append(principals, one.principal)
					}
				}
				want := append(principals, "default")[0]
				switch has := func(principal string) bool { return slices.Contains(principals, principal) }; {
				case way == toMaster && want == "service-variable":
					want = "default"
				case has("flag") && (way == appThroughMaster || way == appToService): // Their flag is for the service.
					want = "flag"
				case has("service-variable") && (way == toService || way == appToService):
					want = "service-variable"
				}
				if got, err := s.principal(way, given...); got != want || err != nil {
					t.Errorf("%s, default of the %s, with %v: %q, %v; want %s", way, source, principals, got, err, want)
				}
			}
		}
	})
}

func TestIncompleteCredentialsAreErrors(t *testing.T) {
	s := newCredentialScene(t)
	s.write("half", "token")
	s.eachDefault(func(source string) {
		for _, way := range allWays {
			for want, given := range map[string][]string{
				"MESOS_SECRET is empty; set both":    {"MESOS_PRINCIPAL=token"},
				"MESOS_PRINCIPAL is empty; set both": {"MESOS_SECRET=secret"},
				"MESOS_PRINCIPAL is empty; unset":    {"MESOS_PRINCIPAL=", "MESOS_SECRET="},
				"MESOS_CREDENTIAL is empty":          {"MESOS_CREDENTIAL="},
				"flag --credential is empty":         {"--credential="},
				"no such file":                       {"MESOS_CREDENTIAL=" + s.path("missing")},
				"expected two":                       {"--credential=" + s.path("half")},
				"secret for the master is empty":     {"--master=http://ann:@" + s.address},
				"principal for the master is empty":  {"MESOS_MASTER=http://:secret@" + s.address},
			} {
				if got, err := s.principal(way, given...); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s, default of the %s, with %v: %q, %v; want %q", way, source, given, got, err, want)
				}
			}
		}
	})
}

// `troupe restore` and `troupe move` get the address of a master as an argument, and use the host's files if it requires TLS.
func TestCredentialsWithHostTLS(t *testing.T) {
	s := newCredentialScene(t)
	s.write("cluster.yaml", "credential: "+s.path("default"))
	for _, test := range []struct {
		want  string
		given []string
	}{
		{"default", nil},
		{"flag", []string{"--credential=" + s.path("flag")}},
		{"token", []string{"MESOS_PRINCIPAL=token", "MESOS_SECRET=secret"}},
		{"", []string{"--credential="}},
		{"", []string{"MESOS_PRINCIPAL=", "MESOS_SECRET="}},
	} {
		set := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError))
		way := DefineAccessFlags(set)
		if err := set.Parse(s.give(test.given)); err != nil {
			t.Fatal(err)
		}
		plain, err := way.Access()
		if err != nil {
			t.Fatal(err)
		}
		secure, known := plain.withHostTLS(s.path("cluster.yaml"), s.address)
		if sent, _ := secure.Client.Transport.(credentialTransport); !known || sent.credential.Principal != test.want {
			t.Errorf("with %v: %q, want %q", test.given, sent.credential, test.want)
		}
	}
}

// Only root can read the host's credential. Other users still reach the masters, which then name a missing permission.
func TestHostTLSWithOwnCredential(t *testing.T) {
	s := newCredentialScene(t)
	s.write("cluster.yaml", "credential: "+s.path("missing"))
	set := flags.On(pflag.NewFlagSet("tool", pflag.ContinueOnError))
	way := DefineAccessFlags(set)
	if err := set.Parse(s.give([]string{"--credential=" + s.path("flag")})); err != nil {
		t.Fatal(err)
	}
	plain, err := way.Access()
	if err != nil {
		t.Fatal(err)
	}
	if _, known := plain.withHostTLS(s.path("cluster.yaml"), s.address); !known {
		t.Error("the TLS settings of the host are not used")
	}
}
