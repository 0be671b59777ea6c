package cli

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/clienttoken"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/target"
)

// Each case selects a cluster while TROUPE_LOGIN is set, and sends a request to a server that responds with the principal.
func TestLoginVariable(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		principal, _, _ := r.BasicAuth()
		fmt.Fprintf(w, "as %q", principal)
	}))
	defer server.Close()
	address, file := server.Listener.Addr().String(), filepath.Join(t.TempDir(), "ca.crt")
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	token, err := clienttoken.Token{Credential: []byte("ci secret"), Authority: authority}.Encode()
	if err != nil || os.WriteFile(file, authority, 0o600) != nil {
		t.Fatal("failed to store the certificate", err)
	}
	_, port, _ := strings.Cut(address, ":")
	loginAt := func(master string) string {
		return "troupe context set staging --master=" + master + " --token=" + token
	}
	login, trust := loginAt(address), "--ssl_ca_file="+file
	same := map[string]string{"master": "admin:secret@" + address, "ssl_ca_file": file}
	other := map[string]string{"master": "127.0.0.1:1"}
	for _, c := range []struct {
		name, login, variable, flags string
		current                      map[string]string
		onlyReads                    bool
		want                         string
	}{
		{name: "no home", login: login, want: "cluster: staging (from TROUPE_LOGIN)\nas \"ci\""},
		{name: "comments", login: "# cluster: a\r\n" + login + "\r\n# A note.", want: `as "ci"`},
		{name: "empty", current: same, want: "TROUPE_LOGIN is empty"},
		{name: "empty with a named context", current: same, flags: "--context=production", want: `as "admin"`},
		{name: "empty context", login: login, current: same, variable: "TROUPE_CONTEXT=", want: "TROUPE_CONTEXT is empty"},
		{name: "only the token", login: token, current: same, want: "expected the whole line"},
		{name: "truncated", login: login[:len(login)-8], want: "incomplete"},
		{name: "unknown flag", login: login + " --later=1", want: "unknown flag --later"},
		{name: "flag wins", login: login, flags: trust + " --master=" + address, want: `as ""`},
		{name: "variable wins", login: login, flags: trust, variable: "MESOS_MASTER=" + address, want: `as ""`},
		{name: "named context wins", login: login, current: same, variable: "TROUPE_CONTEXT=production", want: "cluster: production\nas \"admin\""},
		{name: "same cluster", login: loginAt("127.0.0.1:1"), current: same, want: `as "ci"`},
		{name: "other cluster", login: login, current: other, want: "cluster staging, but the current context production"},
		{name: "reading with other cluster", login: login, current: other, onlyReads: true, want: `as "ci"`},
		{name: "NAT", login: loginAt("[::1]:"+port) + " --public=::1=127.0.0.1", want: `as "ci"`},
		{name: "NAT verifies private address", login: loginAt("127.0.0.2:"+port) + " --public=127.0.0.2=127.0.0.1", want: "not 127.0.0.2"},
		{name: "inside NAT", login: login + " --public=127.0.0.1=127.0.0.2", want: `as "ci"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("HOME", "")
			t.Setenv("XDG_CONFIG_HOME", "")
			t.Setenv(loginVariable, c.login)
			if name, value, found := strings.Cut(c.variable, "="); found {
				t.Setenv(name, value)
			}
			if c.current != nil {
				t.Setenv("HOME", t.TempDir())
				if contexts, err := ReadContexts(); err != nil || contexts.Set("production", c.current) != nil || contexts.Use("production") != nil {
					t.Fatal("failed to store the context", err)
				}
			}
			defer target.OnlyReads.Store(target.OnlyReads.Swap(c.onlyReads))
			var got strings.Builder
			defer target.Announce(&got)()
			response, err := requestWithFlags(t, c.flags)
			if fmt.Fprintln(&got, string(response), err); !strings.Contains(got.String(), c.want) {
				t.Errorf("got %s, want %s", &got, c.want)
			}
		})
	}
}

func requestWithFlags(t *testing.T, line string) ([]byte, error) {
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	master, way := DefineMasterFlags(set), DefineAccessFlags(set)
	if err := set.Parse(strings.Fields(line)); err != nil {
		return nil, err
	}
	if _, err := master.Find(); err != nil {
		return nil, err
	}
	access, err := way.Access()
	if err != nil {
		return nil, err
	}
	return Endpoint{Access: access, Address: *master.Value}.Read(t.Context(), "/")
}
