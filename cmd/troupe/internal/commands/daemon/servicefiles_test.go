package daemon

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/configfile"
)

// installed returns a root directory with the package's defaults, and these files in /etc/troupe.
func installed(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	err := errors.Join(os.CopyFS(filepath.Join(root, defaultsDir), os.DirFS("../../../../package/files/defaults")), os.MkdirAll(filepath.Join(root, configDir), 0o755))
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(root, configDir, name), []byte(content), 0o640))
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// invite stores the settings of `troupe invite`.
func invite(root string) error {
	settings := hostAccess("192.0.2.1", allAddresses, map[string]string{"hostname": "192.0.2.1", "advertise_ip": "192.0.2.1"})
	settings["master"] = masterAccess("192.0.2.1", allAddresses, "192.0.2.1:5050")
	all, err := settings.prepare(root)
	for _, files := range all {
		if err == nil {
			err = files.save()
		}
	}
	return err
}

// wantFlags checks that a service starts with these values.
func wantFlags(t *testing.T, root, daemon string, want map[string]string) {
	t.Helper()
	files, unreadable := readServiceFiles(root, daemon)
	set, _, err := files.flags(files.Path)
	if err = errors.Join(unreadable, err); err != nil {
		t.Fatal(err)
	}
	for flag, value := range want {
		if got := set.Lookup(flag).Value.String(); got != value {
			t.Errorf("the %s has --%s=%s, want %s", daemon, flag, got, value)
		}
	}
}

const formerBlock = "# Access from other hosts, set by `troupe invite` or `troupe join`.\nip: 0.0.0.0\nmasters: 192.0.2.9:5050\n" +
	"authenticate_http_readonly: true\n# End of the access from other hosts.\n"

// An invitation works with each form of the operator's file, and removes only the lines of an earlier invitation from it.
func TestInviteKeepsTheOperatorsFile(t *testing.T) {
	const plain = "cluster: shop\nhostname: mine\n"
	windows := strings.NewReplacer("\n", "\r\n").Replace
	for form, c := range map[string]struct{ before, after string }{
		"plain": {before: plain}, "CRLF": {before: windows(plain)}, "byte order mark": {before: "\ufeff" + plain},
		"JSON": {before: `{"cluster": "shop", "hostname": "mine"}`}, "end marker": {before: "---\n" + plain + "...\n"},
		"indented":           {before: "  cluster: shop\n  hostname: mine"},
		"of 0.4.0":           {plain + formerBlock, plain},
		"of 0.4.0 with CRLF": {windows(formerBlock + plain), plain},
	} {
		t.Run(form, func(t *testing.T) {
			root := installed(t, map[string]string{"master.yaml": c.before})
			if err := errors.Join(invite(root), invite(root)); err != nil {
				t.Fatal(err)
			}
			wantFlags(t, root, "master", map[string]string{"cluster": "shop", "hostname": "mine", "masters": "192.0.2.1:5050", "authenticate_http_readonly": "true"})
			wantFlags(t, root, "marathon", map[string]string{"https_port": "8443"})
			if c.after == "" {
				c.after = c.before
			}
			if now, _ := os.ReadFile(filepath.Join(root, configDir, "master.yaml")); string(now) != c.after {
				t.Errorf("the file becomes %q, want %q", now, c.after)
			}
		})
	}
}

// An invitation changes no file if a service wouldn't start, or would lack one of its settings.
func TestInviteRefusesConflicts(t *testing.T) {
	for line, want := range map[string]string{
		"authenticate_http_readonly: false":   "conflicts with the cluster's TLS and authentication",
		"authenticate-http-readwrite: no":     "conflicts with the cluster's TLS and authentication",
		"no_authenticate_agents: true":        "conflicts with the cluster's TLS and authentication",
		"ssl_support_downgrade: true":         "conflicts with the cluster's TLS and authentication",
		"ssl_key_file: /etc/another.key":      "conflicts with the cluster's TLS and authentication",
		"ip: 127.0.0.1":                       "overrides the value that this command sets",
		"clustre: shop":                       "unknown flag",
		"authenticate_http_readonly: on # ok": "",
	} {
		root := installed(t, map[string]string{"master.yaml": "cluster: shop\n" + formerBlock + line})
		err := invite(root)
		if want == "" && err == nil {
			continue
		}
		if place := filepath.Join(root, configDir, "master.yaml:7: "); want == "" || err == nil || !strings.HasPrefix(err.Error(), place) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
		if files, _ := os.ReadDir(filepath.Join(root, configDir)); len(files) != 1 {
			t.Errorf("%s: the host has the files %v", line, files)
		}
	}
}

// The master updates its list also in a file of 0.4.0, unless the list has changed since its start.
func TestRememberMasters(t *testing.T) {
	root := installed(t, map[string]string{"master.yaml": strings.ReplaceAll(formerBlock, "\n", "\r\n")})
	remember, outdated := rememberMasters(root, "192.0.2.9:5050"), rememberMasters(root, "192.0.2.9:5050")
	if err := errors.Join(remember([]string{"a:1"}), remember([]string{"a:1", "b:1"}), outdated([]string{"c:1"})); err != nil {
		t.Fatal(err)
	}
	wantFlags(t, root, "master", map[string]string{"masters": "a:1,b:1", "authenticate_http_readonly": "true"})
}

func share(root, daemon, flag, value string, restart error) error {
	files, err := readServiceFiles(root, daemon)
	return errors.Join(err, files.share(configfile.Layer{}.With(flag, value), func() error { return restart }))
}

// A shared setting is stored only if its service works with it.
func TestSharedSettings(t *testing.T) {
	taken, err := listenTCP("127.0.0.1", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	root := installed(t, map[string]string{"lb.yaml": "max_connections: 100\n"})
	if err := share(root, "lb", "stats_listener", "0.0.0.0:9090", nil); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flag, value string
		restart     error
		want        string
	}{
		{"stats_listener", "192.0.2.77", nil, "flag --stats_listener: listen"},
		{"stats_listener", "0.0.0.0:99999", nil, "flag --stats_listener: listen"},
		{"stats_listener", "0.0.0.0:443", nil, "two settings use the port 443"},
		{"stats_listener", taken.Addr().String(), nil, "address already in use"},
		{"stats_port", "9091", nil, "has another port than --stats_port"},
		{"stats_prot", "9091", nil, "did you mean stats_port?"},
		{"max_connections", "200", nil, "lb.yaml:1: flag --max_connections overrides"},
		{"stats_listener", "127.0.0.1", errors.New("it exits"), "it exits"},
	} {
		if err := share(root, "lb", c.flag, c.value, c.restart); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s=%s: got %v, want %q", c.flag, c.value, err, c.want)
		}
		wantFlags(t, root, "lb", map[string]string{"stats_listener": "0.0.0.0:9090", "stats_port": "9090", "max_connections": "100"})
	}
	// The file can contain secrets, so it is protected like the operator's.
	own, _ := os.Stat(filepath.Join(root, configDir, "lb.yaml"))
	if shared, err := os.Stat(filepath.Join(root, configDir, "lb.shared.yaml")); err != nil || shared.Mode() != own.Mode() {
		t.Errorf("got %v, %v, want the mode %v", shared, err, own.Mode())
	}
}

// The agent reserves the ports that the services get from all their files, also by aliases.
func TestEnabledPortsOfLayers(t *testing.T) {
	root := installed(t, map[string]string{
		"lb.shared.yaml": "stats_listener: 127.0.0.2:9100", "marathon.yaml": "\ufeffha: true\r\n---\r\nport: 8081\r\n",
		"marathon.access.yaml": "https_port: 8444\nssl_keystore_path: /a",
	})
	wants := filepath.Join(root, "etc/systemd/system/multi-user.target.wants")
	if err := errors.Join(os.MkdirAll(wants, 0o755), os.WriteFile(wants+"/troupe-lb.service", nil, 0o644), os.WriteFile(wants+"/troupe-marathon.service", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	got := map[string]bool{}
	for port := range enabledPorts(root) {
		got[port.String()] = true
	}
	if want := map[string]bool{"80/tcp": true, "443/tcp": true, "9100/tcp@127.0.0.2": true, "8081/tcp@127.0.0.1": true, "8444/tcp": true}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
