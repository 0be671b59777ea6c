package isolators

import (
	"os"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/cgroups"
)

func TestMakeIgnoresOrderAndForm(t *testing.T) {
	for _, isolation := range []string{Default, "posix/mem,posix/cpu", "posix/mem, posix/cpu", "process", "posix/cpu,posix/cpu,posix/mem"} {
		made, err := Make(isolation, Options{})
		if err != nil || len(made) != 2 || made[0].Name() != "posix/cpu" || made[1].Name() != "posix/mem" {
			t.Errorf("%q: %v, %v", isolation, made, err)
		}
	}
}

func TestUnknownIsolatorListsAlternatives(t *testing.T) {
	_, err := Make("posix/cpu,cgroup/mem", Options{})
	if err == nil || !strings.Contains(err.Error(), "there is no isolator cgroup/mem (did you mean cgroups/mem?), but auto, posix/cpu, posix/mem") {
		t.Errorf("error %v", err)
	}
}

// The table appears in --help, and docs/mesos/isolators.md has more details.
func TestIsolatorsAreDocumented(t *testing.T) {
	const page = "../../docs/mesos/isolators.md"
	manual, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var documented string // the first column of the tables
	for line := range strings.Lines(string(manual)) {
		if cells := strings.Split(line, "|"); len(cells) > 2 && cells[0] == "" {
			documented += cells[1]
		}
	}
	seen := map[string]bool{}
	for _, kind := range All {
		if kind.Name == "" || kind.About == "" || kind.New == nil || seen[kind.Name] {
			t.Errorf("%+v", kind)
		}
		if !strings.Contains(documented, "`"+kind.Name+"`") {
			t.Errorf("%s is missing in the table of %s", kind.Name, page)
		}
		seen[kind.Name] = true
	}
}

func TestShortForms(t *testing.T) {
	for isolation, want := range map[string]string{
		"cpu,mem": "cgroups/cpu,cgroups/mem", "cgroups": "cgroups/cpu,cgroups/mem", "posix/cpu,posix/mem,posix/disk": "posix/cpu,posix/mem,disk/du",
		"filesystem/shared": "filesystem/linux", "cgroups/devices,gpu/nvidia": "cgroups/devices,gpu/nvidia", "cgroups/all,gpu/nvidia": "cgroups/all,gpu/nvidia",
	} {
		if named, err := parse(isolation); err != nil || strings.Join(named, ",") != want {
			t.Errorf("%s: %v, %v; want %s", isolation, named, err, want)
		}
	}
}

// cgroups/all must not silently select nothing.
func TestCgroupsAllWithoutCgroups(t *testing.T) {
	_, err := Make("cgroups/all", Options{Cgroups: cgroups.Options{Hierarchy: t.TempDir(), Root: "x"}})
	if err == nil || !strings.Contains(err.Error(), "cgroups/all: the host has no cgroup subsystem below --cgroups_hierarchy=") {
		t.Errorf("error %v", err)
	}
	if _, err := Make("gpu/nvidia", Options{}); err == nil || !strings.Contains(err.Error(), "gpu/nvidia requires cgroups/devices") {
		t.Errorf("GPUs without cgroups/devices: %v", err)
	}
}

func TestRegisterRejectsInvalidNames(t *testing.T) {
	for _, name := range []string{"", "posix/cpu", "cpu", "two words"} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%q was registered", name)
				}
			}()
			Register(Kind{Name: name})
		}()
	}
}
