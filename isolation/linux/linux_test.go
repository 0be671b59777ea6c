package linux

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	profile "github.com/moby/profiles/seccomp"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/isolation/container/containertest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/isolation/internal/seccomp"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

func set(capabilities ...mesos.CapabilityInfo_Capability) *mesos.CapabilityInfo {
	return &mesos.CapabilityInfo{Capabilities: capabilities}
}

// newAgent creates an agent with one isolator. err is the error of its constructor.
func newAgent(t *testing.T, isolator container.Isolator, err error) *containertest.Agent {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return containertest.New(t, isolator)
}

func withLinuxInfo(order *local.LaunchContainer, info *mesos.LinuxInfo, user string) *local.LaunchContainer {
	order.Container.LinuxInfo, order.User = info, user
	return order
}

func TestCapabilities(t *testing.T) {
	hosttest.NeedRoot(t, "to limit capabilities")
	isolator, err := NewCapabilities(Options{})
	agent := newAgent(t, isolator, err)
	const show = "grep -E 'Cap(Eff|Bnd)' /proc/self/status | tr -d '\\n\\t'"
	for name, test := range map[string]struct {
		info       *mesos.LinuxInfo
		user, want string
	}{
		"effective": {&mesos.LinuxInfo{EffectiveCapabilities: set(mesos.CapabilityInfo_CHOWN, mesos.CapabilityInfo_NET_RAW)}, "",
			"CapEff:0000000000002001CapBnd:0000000000002001"},
		"less than the bounding set": {&mesos.LinuxInfo{EffectiveCapabilities: set(mesos.CapabilityInfo_CHOWN),
			BoundingCapabilities: set(mesos.CapabilityInfo_CHOWN, mesos.CapabilityInfo_KILL)}, "",
			"CapEff:0000000000000001CapBnd:0000000000000021"},
		"bounding": {&mesos.LinuxInfo{BoundingCapabilities: set(mesos.CapabilityInfo_KILL)}, "",
			"CapEff:0000000000000020CapBnd:0000000000000020"},
		"another user": {&mesos.LinuxInfo{EffectiveCapabilities: set(mesos.CapabilityInfo_NET_BIND_SERVICE)}, "nobody",
			"CapEff:0000000000000400CapBnd:0000000000000400"},
		"none": {&mesos.LinuxInfo{EffectiveCapabilities: set()}, "", "CapEff:0000000000000000CapBnd:0000000000000000"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := agent.Run(withLinuxInfo(agent.Shell(strings.ReplaceAll(name, " ", "-"), show), test.info, test.user)); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestInvalidCapabilities(t *testing.T) {
	hosttest.NeedRoot(t, "to limit capabilities")
	if _, err := NewCapabilities(Options{Effective: set(mesos.CapabilityInfo_KILL), Bounding: set(mesos.CapabilityInfo_CHOWN)}); err == nil {
		t.Error("NewCapabilities accepts flags that contradict each other")
	}
	isolator, err := NewCapabilities(Options{Bounding: set(mesos.CapabilityInfo_CHOWN)})
	agent := newAgent(t, isolator, err)
	for want, info := range map[string]*mesos.LinuxInfo{
		"capabilities KILL are not allowed: the bounding set is CHOWN":     {EffectiveCapabilities: set(mesos.CapabilityInfo_KILL)},
		"bounding capabilities KILL are not among --bounding_capabilities": {BoundingCapabilities: set(mesos.CapabilityInfo_KILL)},
		"there is no capability UNKNOWN":                                   {BoundingCapabilities: set(mesos.CapabilityInfo_UNKNOWN)},
	} {
		if _, err := agent.Start(withLinuxInfo(agent.Shell("c", "true"), info, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestNoNewPrivileges(t *testing.T) {
	agent := newAgent(t, nnp{}, nil)
	if got := agent.Run(agent.Shell("c", "grep NoNewPrivs /proc/self/status")); got != "NoNewPrivs:\t1\n" {
		t.Errorf("got %q", got)
	}
}

// writeProfiles creates a folder with profiles.
func writeProfiles(t *testing.T, profiles map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, text := range profiles {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

const noDirectories = `{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
	{"names": ["mkdir", "mkdirat", "no_such_call"], "action": "SCMP_ACT_ERRNO", "errnoRet": 28},
	{"names": ["kill"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 255, "valueTwo": 10, "op": "SCMP_CMP_MASKED_EQ"}]}]}`

func TestSeccompProfile(t *testing.T) {
	hosttest.NeedRoot(t, "to filter system calls")
	isolator, err := NewSeccomp(Options{SeccompConfigDir: writeProfiles(t, map[string]string{"no-directories": "\ufeff" + noDirectories}), SeccompProfileName: "no-directories"})
	agent := newAgent(t, isolator, err)
	script := "mkdir x 2>&1 | grep -o 'No space.*'; kill -10 $$ 2>/dev/null || echo kept; kill -0 $$ && echo alive"
	if got, want := agent.Run(agent.Shell("c", script)), "No space left on device\nkept\nalive\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := agent.Run(withLinuxInfo(agent.Shell("free", "mkdir x && echo made"), &mesos.LinuxInfo{Seccomp: &mesos.SeccompInfo{Unconfined: new(true)}}, "")); got != "made\n" {
		t.Errorf("unconfined: %q", got)
	}
	for want, info := range map[string]*mesos.SeccompInfo{
		"set although unconfined":        {Unconfined: new(true), ProfileName: new("x")},
		"expected profile_name":          {},
		"missing: no such file":          {ProfileName: new("missing")},
		"path escapes from parent":       {ProfileName: new("../x")},
		"expected profile_name, or unco": {Unconfined: new(false)},
	} {
		if _, err := agent.Start(withLinuxInfo(agent.Shell("c", "true"), &mesos.LinuxInfo{Seccomp: info}, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// With Docker's default profile, ordinary programs and threads must work, and containers without SYS_ADMIN must not be
// able to create namespaces.
func TestDockerDefaultProfile(t *testing.T) {
	hosttest.NeedRoot(t, "to filter system calls")
	text, err := json.Marshal(profile.DefaultProfile())
	if err != nil {
		t.Fatal(err)
	}
	filters, err1 := NewSeccomp(Options{SeccompConfigDir: writeProfiles(t, map[string]string{"docker": string(text)}), SeccompProfileName: "docker"})
	limits, err2 := NewCapabilities(Options{Bounding: set(mesos.CapabilityInfo_CHOWN)})
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	agent := containertest.New(t, limits, filters)
	for _, user := range []string{"", "nobody"} {
		order := withLinuxInfo(agent.Shell("c"+user, "sort /dev/null && echo works; unshare --user true 2>&1 | grep -o 'Operation.*'"), nil, user)
		if got := agent.Run(order); got != "works\nOperation not permitted\n" {
			t.Errorf("as %q: %q", user, got)
		}
	}
}

func TestInvalidProfiles(t *testing.T) {
	for want, text := range map[string]string{
		"Decoding seccomp profile":                  `{`,
		"neither a defaultAction":                   `{}`,
		`action "SCMP_ACT_NOTIFY" is not supported`: `{"defaultAction":"SCMP_ACT_NOTIFY"}`,
		"errnoRet is 5000":                          `{"defaultAction":"SCMP_ACT_ERRNO","defaultErrnoRet":5000}`,
		`comparison "LIKE" is not supported`:        `{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["kill"],"action":"SCMP_ACT_ERRNO","args":[{"op":"LIKE"}]}]}`,
		"value 0x2 can never match the mask 0x1":    `{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["kill"],"action":"SCMP_ACT_ERRNO","args":[{"value":1,"valueTwo":2,"op":"SCMP_CMP_MASKED_EQ"}]}]}`,
		"the index is between 0 and 5":              `{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["kill"],"action":"SCMP_ACT_ERRNO","args":[{"index":6,"op":"SCMP_CMP_EQ"}]}]}`,
	} {
		if _, err := seccomp.Compile([]byte(text), allCapabilities); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}
