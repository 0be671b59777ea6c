package remote

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/messages/version"
)

// The tests in cmd/package use real hosts.

func TestValuesAreData(t *testing.T) {
	for _, value := range []string{"", "it's", `'\''`, "$(echo a) `echo b` $HOME", "a\nEND\n'b\n", `-n \c %s`, "*"} {
		text, err := program(`printf %s "$value"`, Values{"value": value})
		if err != nil {
			t.Fatal(err)
		}
		if output, err := exec.Command("sh", "-c", text).Output(); err != nil || string(output) != value {
			t.Errorf("%q became %q, %v", value, output, err)
		}
	}
	if _, err := program("", Values{"value": "a\x00b"}); err == nil {
		t.Error("a null character was accepted, although shells drop it")
	}
}

func TestDestinationIsNotAnOption(t *testing.T) {
	t.Setenv("PATH", "")
	for _, destination := range []string{"", "-V", "two words", "line\nbreak"} {
		if _, err := new(Dialer).Dial(t.Context(), destination); err == nil || !strings.Contains(err.Error(), "invalid SSH destination") {
			t.Errorf("%q: %v", destination, err)
		}
	}
}

func TestFindPackage(t *testing.T) {
	t.Chdir(t.TempDir())
	own := "troupe_" + version.Number + "_amd64.deb"
	if err := os.Mkdir("dist", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{own, "troupe_0.0.1_amd64.deb", "troupe_0.0.1_arm64.deb", "troupe_0.0.2_arm64.deb", "troupe-0.0.1-1.x86_64.rpm"} {
		if err := os.WriteFile(filepath.Join("dist", name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ machine, format, given, want string }{
		{"x86_64", "deb", "", own},
		{"x86_64", "rpm", "dist", "troupe-0.0.1-1.x86_64.rpm"},
		{"x86_64", "deb", "dist/troupe_0.0.1_amd64.deb", "troupe_0.0.1_amd64.deb"},
		{"aarch64", "deb", "", "several packages"},
		{"aarch64", "rpm", "", "needs a package troupe-*-*.aarch64.rpm"},
		{"riscv64", "deb", "", "unsupported architecture"},
		{"x86_64", "deb", "missing.deb", "flag --package"},
	} {
		got, err := (&Host{Machine: c.machine, Format: c.format}).FindPackage(c.given)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
