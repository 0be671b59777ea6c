package shim

import (
	"errors"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// Imported packages are initialized before the shim, and stay in the memory of every running task.
func TestImports(t *testing.T) {
	light := map[string]bool{"errors": true, "runtime": true, "slices": true, "sync/atomic": true, "syscall": true, "unsafe": true,
		"github.com/troupe-project/troupe/isolation/process": true, "github.com/troupe-project/troupe/isolation/internal/plain": true,
		"github.com/troupe-project/troupe/isolation/rotate": true, "github.com/troupe-project/troupe/messages/outputfiles": true,
		"github.com/troupe-project/troupe/isolation/internal/inroot": true, "github.com/troupe-project/troupe/isolation/internal/program": true}
	for _, pattern := range []string{
		"*.go", "../../process/*.go", "../../internal/plain/*.go", "../../rotate/*.go", "../../../messages/outputfiles/*.go",
		"../../internal/inroot/*.go", "../../internal/program/*.go",
	} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatal(err, files)
		}
		for _, path := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, spec := range file.Imports {
				if name, _ := strconv.Unquote(spec.Path.Value); !light[name] {
					t.Errorf("%s imports %s, which increases the memory of every shim; see doc.go", path, name)
				}
			}
		}
	}
}

func TestEncodeSpec(t *testing.T) {
	for _, want := range []Spec{
		{},
		{Directory: "/run/c", BootID: "b", Path: "/bin/sh", Arguments: []string{"sh", "-c", ""}, Environment: []string{"A=", "B=1\n2"},
			WorkingDirectory: "/s", DieWithAgent: true, DieWithParent: true, Terminal: true, Recorded: true},
		{SwitchUser: true, UID: 65534, GID: 4294967295, Groups: []uint32{0, 7},
			Limits: []Limit{{7, 100, 18446744073709551615}, {0, 0, 0}}},
		{Rights: Rights{Bounding: new(uint64(1<<41 - 1)), Effective: new(uint64(1)), NoNewPrivileges: true, Filter: []byte{0, 1, 0xab, 255}}},
		{Cgroups: []string{"/sys/fs/cgroup/a", "/b"}, Namespaces: syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS, Enter: []string{"/proc/1/ns/ipc"}, Root: "/root", Overlay: "lowerdir=a", Sandbox: "/mnt", Mounts: []Mount{
			{Source: "proc", Target: "/proc", Type: "proc"}, {"/a b", "/c", "", "size=1", syscall.MS_BIND | syscall.MS_REC},
		}},
	} {
		encoded, err := want.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := decode(string(encoded))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		// If the agent exits while it is sending, the container must not start with an incomplete environment.
		for cut := range encoded {
			if _, err := decode(string(encoded[:cut])); !errors.Is(err, errMalformedSpec) {
				t.Errorf("cut at %d: error %v", cut, err)
			}
		}
	}
	if _, err := (&Spec{Environment: []string{"A=\x00"}}).Encode(); err == nil {
		t.Error("no error for a NUL byte")
	}
}

func FuzzDecode(f *testing.F) {
	encoded, _ := (&Spec{Path: "p", Limits: []Limit{{1, 2, 3}}, SwitchUser: true, Groups: []uint32{1}}).Encode()
	f.Add(encoded)
	f.Fuzz(func(t *testing.T, content []byte) {
		spec, err := decode(string(content))
		if err != nil {
			return
		}
		if !spec.SwitchUser {
			spec.GID, spec.Groups = 0, nil // These fields have no effect without SwitchUser, and are not encoded.
		}
		again, err := spec.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decode(string(again)); err != nil || !reflect.DeepEqual(got, spec) {
			t.Fatalf("got %+v, %v; want %+v", got, err, spec)
		}
	})
}

func TestState(t *testing.T) {
	want := State{BootID: "b-1", ShimPID: 10, ShimStart: 11, FirstPID: 12, FirstStart: 13}
	if got, err := ParseState(want.Encode()); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{"", "boot b\n", "boot b\nshim 10 11\nfirst 12\n", "boot b\nshim x 11\nfirst 12 13\n",
		"boot b\nshim 0 11\nfirst 12 13\n", "boot b\nshim 10 11\nfirst -12 13\n", "boot b\nshim 10 11\nfirst 1 13\n",
		"toob b\nshim 10 11\nfirst 12 13\n"} {
		if got, err := ParseState([]byte(bad)); !errors.Is(err, ErrMalformedState) {
			t.Errorf("%q: %+v, %v", bad, got, err)
		}
	}
	for text, want := range map[string]int32{"0": 0, "256\n": 256, "-1": -1} {
		if got, err := ParseExit([]byte(text)); got != want || err != nil {
			t.Errorf("exit %q: %d, %v", text, got, err)
		}
	}
	for _, bad := range []string{"", "x", "99999999999"} {
		if _, err := ParseExit([]byte(bad)); !errors.Is(err, ErrMalformedState) {
			t.Errorf("exit %q: %v", bad, err)
		}
	}
}

func TestReports(t *testing.T) {
	state := State{BootID: "b", ShimPID: 10, FirstPID: 12}
	if got, err := ParseReport(started(state)); got != state || err != nil {
		t.Errorf("started: %+v, %v", got, err)
	}
	for _, failure := range []error{
		errors.New("no such namespace"), &NotExecuted{Reason: "no such file", Missing: true}, &NotExecuted{Reason: "permission denied"},
	} {
		if _, err := ParseReport(failed(failure)); !reflect.DeepEqual(err, failure) {
			t.Errorf("failed: %#v, expected %#v", err, failure)
		}
	}
	for _, report := range []string{"", "\x00", "?"} {
		if _, err := ParseReport([]byte(report)); !errors.Is(err, ErrNoReport) {
			t.Errorf("%q: %v", report, err)
		}
	}
}

func TestReplaceFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	for _, content := range []string{"first and longer", "second"} {
		if err := replaceFile(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		fd, err := syscall.Open(path, syscall.O_RDONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(readAll(fd)); got != content {
			t.Errorf("content %q, want %q", got, content)
		}
		syscall.Close(fd)
	}
	if err := replaceFile(filepath.Join(path, "x"), nil); err == nil {
		t.Error("no error for a path below a file")
	}
}

func TestConstants(t *testing.T) {
	const maps = "00400000-013b6000 r-xp 00000000 fe:00 12 /usr/bin/troupe\n" +
		"013b6000-026f5000 r--p 00fb6000 fe:00 12 /usr/bin/troupe\n\n-\n" +
		"026f5000-0279f000 rw-p 022f5000 fe:00 12 /usr/bin/troupe\n7f00-"
	for address, want := range map[uint64][2]uint64{
		0x13b6000: {0x13b6000, 0x26f5000}, 0x26f4fff: {0x13b6000, 0x26f5000}, 0x26f5000: {}, 0x279f000: {}, 0: {},
	} {
		if start, end := constants(maps, address); start != want[0] || end != want[1] {
			t.Errorf("%x: mapping %x to %x, want %x", address, start, end, want)
		}
	}
	before := strings.Clone(environmentMode)
	releaseConstants()
	if environmentMode != before {
		t.Errorf("environmentMode is %q, was %q", environmentMode, before)
	}
}
