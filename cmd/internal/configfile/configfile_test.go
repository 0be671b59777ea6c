package configfile

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func wantLayer(t *testing.T, layer Layer, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for _, setting := range layer {
		got[setting.Flag] = layer.Get(setting.Flag)
	}
	if !maps.Equal(got, want) || len(layer) != len(want) {
		t.Errorf("got %d settings %q, want %q", len(layer), got, want)
	}
}

// Both stored formats have the same layers, and the file of 0.4.0 is written as the files of format 1.
func TestStoredFormats(t *testing.T) {
	for _, format := range []string{"0.4.0", "1"} {
		config, err := Read(filepath.Join("testdata", format, "agent.yaml"))
		if err != nil || len(config.Errors) > 0 {
			t.Fatal(err, config.Errors)
		}
		wantLayer(t, config.Own, map[string]string{"docker_registry": "http://10.0.0.254:5000", "gc_delay": "2days"})
		wantLayer(t, config.Shared, map[string]string{"attributes": "rack:a # 1", "close_private_ports": "true"})
		wantLayer(t, config.Access, map[string]string{
			"ip": "10.0.0.2", "advertise_ip": "10.0.0.2", "hostname": "10.0.0.2", "master": "10.0.0.1:5050,10.0.0.2:5050",
			"ssl_ca_file": "/etc/troupe/ssl/ca.crt", "ssl_cert_file": "/etc/troupe/ssl/host.crt", "ssl_key_file": "/etc/troupe/ssl/host.key",
			"authenticate_http_readonly": "true", "http_authenticators": "basic,master",
		})
		files, err := config.Encode()
		trimmed, changed := config.Trimmed()
		if err != nil || changed != (format == "0.4.0") {
			t.Errorf("%s: %v, changed: %t", format, err, changed)
		}
		for _, file := range append(files, File{config.Path, trimmed}) {
			if want, _ := os.ReadFile(filepath.Join("testdata/1", filepath.Base(file.Path))); file.Content != string(want) {
				t.Errorf("%s becomes\n%s\nwant\n%s", file.Path, file.Content, want)
			}
		}
	}
}

func TestEditedBlocks(t *testing.T) {
	expand := strings.NewReplacer("BEGIN", accessBegin, "END", accessEnd).Replace
	for form, c := range map[string]struct{ content, accessFile, trimmed string }{
		"with a line of the operator": {content: "BEGIN\nip: a\ngc_delay: 1days\nmaster: b,c\nEND\n", trimmed: "gc_delay: 1days\n"},
		"without its end":             {content: "BEGIN\nip: a\nmaster: b,c\ngc_delay: 1days", trimmed: "gc_delay: 1days"},
		"with a list":                 {content: "BEGIN\nip: a\nmaster:\n- b\n- c\nEND\n"},
		"twice":                       {content: "BEGIN\nip: x\nhostname: x\nEND\nBEGIN\nip: a\nmaster: b,c\nEND\n"},
		"after JSON":                  {content: "{\"port\": 1}\nBEGIN\nip: a\nmaster: b,c\nEND\n", trimmed: "{\"port\": 1}\n"},
		"newer than the file":         {content: "BEGIN\nip: a\nEND\n", accessFile: "ip: x\nmaster: b,c\n"},
	} {
		t.Run(form, func(t *testing.T) {
			config := Parse("a.yaml", map[string]string{"a.yaml": expand(c.content), "a.access.yaml": c.accessFile})
			wantLayer(t, config.Access, map[string]string{"ip": "a", "master": "b,c"})
			if trimmed, _ := config.Trimmed(); trimmed != c.trimmed || len(config.Errors) > 0 {
				t.Errorf("the operator keeps %q, %v", trimmed, config.Errors)
			}
		})
	}
}

// A value can't add other settings, or become null.
func TestValuesStayData(t *testing.T) {
	for _, value := range []string{"", "null", "~", "true", "007", "a: 'b' \"c\" # $(d)\nip: 1", " a ", "[a]", `{"a": 1}`, "*a", "---", "a\n...\n", accessBegin} {
		content, err := Layer{}.With("cluster", value).Encode("", "")
		config := Parse("a", map[string]string{"a": content})
		if err != nil || len(config.Errors) > 0 {
			t.Fatalf("%q: %v, %v", value, err, config.Errors)
		}
		if got, err := config.Own[0].Value(false); got != value || err != nil || len(config.Own) != 1 {
			t.Errorf("%q becomes %q, %v", value, content, err)
		}
	}
}
