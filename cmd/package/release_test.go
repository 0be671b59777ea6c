package main

import (
	"archive/zip"
	"bytes"
	"crypto/x509"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/version"
)

// shell runs a script in a directory and returns its output.
func shell(t *testing.T, dir, script string) string {
	t.Helper()
	command := exec.Command("sh", "-ec", script)
	command.Dir = dir
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, output)
	}
	return string(output)
}

// Two builds of the current commit, in clones with different paths, tags, umasks and time zones, have the same bytes.
func TestReleaseIsReproducible(t *testing.T) {
	hosttest.Slow(t, "release")
	t.Chdir("../..")
	const build = "go run ./cmd/package --release"
	if !strings.Contains(readFile(t, "CONTRIBUTING.md"), build) {
		t.Errorf("CONTRIBUTING.md doesn't contain %s", build)
	}
	first, second := t.TempDir(), t.TempDir()
	shell(t, ".", "umask 022; git clone --quiet . "+first+"; cd "+first+"; TZ=UTC "+build)
	shell(t, ".", "umask 077; git clone --quiet . "+second+"; cd "+second+"; git tag v0.0.1; echo x > cmd/package/files/defaults/untracked.yaml; TZ=Asia/Tokyo "+build)
	dist := filepath.Join(first, "dist")
	sums := shell(t, dist, "cat "+checksumsFile)
	if other := shell(t, second, "cat dist/"+checksumsFile); other != sums {
		t.Errorf("the builds differ:\n%s\n%s", sums, other)
	}
	shell(t, dist, shown(t, "install", "sha256sum --check --ignore-missing SHA256SUMS"))
	prefix := "troupe_" + version.Number + "_"
	for _, name := range strings.Fields(`amd64.deb arm64.deb image.tar sbom.cdx.json linux_amd64.tar.gz linux_arm64.tar.gz
darwin_amd64.tar.gz darwin_arm64.tar.gz windows_amd64.zip`) {
		if !strings.Contains(sums, "  "+prefix+name+"\n") {
			t.Errorf("the release lacks %s", prefix+name)
		}
	}
	shell(t, dist, "grep x86_64.rpm SHA256SUMS; grep aarch64.rpm SHA256SUMS; test $(ls | wc -l) = $(($(wc -l < SHA256SUMS) + 1))")

	unpack := func(name string) string {
		dir := t.TempDir()
		shell(t, dir, "tar --extract --file="+filepath.Join(dist, prefix+name))
		return dir
	}
	for architecture, processor := range map[string]struct {
		linux  elf.Machine
		darwin macho.Cpu
	}{
		"amd64": {elf.EM_X86_64, macho.CpuAmd64}, "arm64": {elf.EM_AARCH64, macho.CpuArm64},
	} {
		dir := unpack("linux_" + architecture + ".tar.gz")
		linux, err := elf.Open(filepath.Join(dir, "troupe"))
		if err != nil {
			t.Fatal(err)
		}
		defer linux.Close()
		if linux.Machine != processor.linux || linux.Section(".interp") != nil || linux.Section(".symtab") != nil {
			t.Errorf("the program for Linux on %s isn't a stripped static binary for this processor", architecture)
		}
		if architecture == runtime.GOARCH {
			commit := strings.TrimSpace(shell(t, first, "git rev-parse HEAD"))
			if got := shell(t, dir, "./troupe version"); !strings.Contains(got, commit) || !strings.HasSuffix(got, " "+version.Number+"\n") {
				t.Errorf("the program of commit %s prints %s", commit, got)
			}
			shell(t, dir, "./troupe local -- true")
		}
		darwin, err := macho.Open(filepath.Join(unpack("darwin_"+architecture+".tar.gz"), "troupe"))
		if err != nil {
			t.Fatal(err)
		}
		defer darwin.Close()
		if darwin.Cpu != processor.darwin {
			t.Errorf("the program for macOS on %s is for %s", architecture, darwin.Cpu)
		}
	}
	archive, err := zip.OpenReader(filepath.Join(dist, prefix+"windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	content, err := fs.ReadFile(archive, "troupe.exe")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pe.NewFile(bytes.NewReader(content)); err != nil {
		t.Errorf("the program for Windows: %v", err)
	}
	shell(t, unpack("image.tar"), `grep 'ref.name": *"`+version.Number+`"' index.json; grep -r '"architecture": *"arm64"' blobs`)
}

// A release must not silently lack changes of the work tree.
func TestUncommittedChangesAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	shell(t, ".", `git init --quiet; echo 1 > file; git add file; echo 1 > untracked
GIT_COMMITTER_DATE=2026-12-20T12:00:00+02:00 git -c user.name=x -c user.email=x -c commit.gpgsign=false commit --quiet --message=x`)
	if r, err := currentCommit(); err != nil || len(r.commit) < 40 || r.date.Format(time.RFC3339) != "2026-12-20T10:00:00Z" {
		t.Errorf("got %+v, %v", r, err)
	}
	shell(t, ".", "echo 2 > file")
	if _, err := currentCommit(); err == nil || !strings.Contains(err.Error(), "M file") {
		t.Errorf("with a changed file: %v", err)
	}
}

// Archives don't depend on the modes and times of their files, or on the time zone.
func TestArchivesAreReproducible(t *testing.T) {
	date := time.Unix(1797735845, 0)
	for name, format := range map[string]archiveFormat{"tar": writeTar, "tar.gz": writeTarGz, "zip": writeZip} {
		var archives [2]bytes.Buffer
		for i, change := range []string{"chmod 600 a/b", "touch -t 200102030405 a/b"} {
			dir := t.TempDir()
			shell(t, dir, "mkdir a; echo content > a/b; "+change)
			members, err := membersOf(dir)
			if err == nil {
				err = format(&archives[i], members, date.In(time.FixedZone("", i*3600)))
			}
			if err != nil || len(members) != 1 {
				t.Fatal(members, err)
			}
		}
		if !bytes.Equal(archives[0].Bytes(), archives[1].Bytes()) {
			t.Errorf("two archives in the format %s differ", name)
		}
	}
}

func TestSBOM(t *testing.T) {
	test, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir("../..")
	path := filepath.Join(t.TempDir(), "sbom.json")
	if err := (release{}).writeSBOM(path, []string{test, test}); err != nil {
		t.Fatal(err)
	}
	var bill struct {
		BOMFormat  string
		Components []struct{ PURL string }
	}
	if err := json.Unmarshal([]byte(shell(t, ".", "cat "+path)), &bill); err != nil || bill.BOMFormat != "CycloneDX" {
		t.Fatal(bill, err)
	}
	for _, prefix := range []string{"pkg:golang/stdlib@1.", "pkg:golang/github.com/google/go-containerregistry@v", "pkg:npm/%40xterm/xterm@", "pkg:npm/uplot@"} {
		found := slices.DeleteFunc(slices.Clone(bill.Components), func(c struct{ PURL string }) bool { return !strings.HasPrefix(c.PURL, prefix) })
		if len(found) != 1 {
			t.Errorf("the components for %s are %v, want one", prefix, found)
		}
	}
}

func TestMozillaRoots(t *testing.T) {
	if roots := mozillaRoots(); !x509.NewCertPool().AppendCertsFromPEM(roots) || bytes.Count(roots, []byte("BEGIN CERTIFICATE")) < 50 {
		t.Errorf("the roots are\n%s", roots)
	}
}
