package haproxy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/loopback"
)

// An error in the operator's templates stops the balancer at the start, and isn't attributed to the apps.
func TestInvalidOperatorTemplate(t *testing.T) {
	r := run(t, nil)
	for text, want := range map[string]string{"\nbackend {backend}\n  nonsense\n": "unknown keyword 'nonsense'", "\nbackend {backend}\n  balance {balance}\n  mode {mode}\n  option httplog\n": ""} {
		b := Balancer{Options: r.options, Proxy: r.Proxy, Log: zerolog.Nop()}
		b.Templates = Templates{"BACKEND_HEAD": text}
		_, err := b.load(t.Context(), nil)
		if _, is := errors.AsType[startError](err); is != (want != "") || is && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// All apps whose configuration HAProxy rejects are excluded with a reason, and other apps are served.
func TestInvalidAppDoesntAffectOthers(t *testing.T) {
	r := run(t, nil)
	good := answering(t, "good")
	_, port, _ := strings.Cut(r.address, ":")
	folder := t.TempDir()
	free, err := loopback.FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf(`{"apps": [{"id": "/good", "portDefinitions": [{"port": %s}], "tasks": [{"host": "127.0.0.1", "state": "TASK_RUNNING", "ports": [%s]}]},
		{"id": "/line", "portDefinitions": [{"port": %d}], "labels": {"HAPROXY_0_BACKEND_HTTP_OPTIONS": "  nonsense\n", "HAPROXY_0_MODE": "http"}},
		{"id": "/proxy", "portDefinitions": [{"port": %d}], "labels": {"HAPROXY_0_FRONTEND_BACKEND_GLUE": "  use_backend nowhere\n"}},
		{"id": "/tls", "portDefinitions": [{"port": %d}], "labels": {"HAPROXY_0_SSL_CERT": "%s/good.pem", "HAPROXY_0_BIND_OPTIONS": "ciphers NONE"}}]}`,
		port, strings.TrimPrefix(good.URL, "http://127.0.0.1:"), free, free+1, free+2, folder)
	if err := os.WriteFile(filepath.Join(folder, "good.pem"), certify(t, "good"), 0o600); err != nil {
		t.Fatal(err)
	}
	apps, err := readApps(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	r.options.TemplateLabels, r.options.Certificates = true, []string{folder}
	var log strings.Builder
	b := Balancer{Options: r.options, Proxy: r.Proxy, Log: zerolog.New(&log)}
	if _, err := b.load(t.Context(), apps); err != nil {
		t.Fatal(err)
	}
	if got := r.visit(1); !slices.Equal(got, []string{"good"}) {
		t.Errorf("%v responds", got)
	}
	for _, want := range []string{"unknown keyword 'nonsense'", "unable to find required use_backend: 'nowhere'", "cipher list to 'NONE'"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %s: %s", want, log.String())
		}
	}
}
