package dockerrun

import (
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-project/troupe/isolation/container/shim"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// parse parses parameters of the form KEY=VALUE for a container on the host's network.
func parse(parameters ...string) (*Options, error) {
	docker := &mesos.ContainerInfo_DockerInfo{}
	for _, parameter := range parameters {
		key, value, _ := strings.Cut(parameter, "=")
		docker.Parameters = append(docker.Parameters, &mesos.Parameter{Key: &key, Value: &value})
	}
	return Parse(&local.LaunchContainer{Container: &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: docker}})
}

func TestInvalidParameters(t *testing.T) {
	for parameter, want := range map[string]string{
		"gpus=all":                       "'gpus' requires a Docker engine",
		"security-opt=apparmor=own":      "requires a Docker engine",
		"add-host=db":                    "expected NAME:ADDRESS",
		"add-host=a\nb:192.0.2.1":        "expected NAME:ADDRESS",
		"cap-add=FLY":                    "expected ALL or a capability",
		"device-cgroup-rule=c 189 rw":    "expected TYPE MAJOR:MINOR",
		"device=fuse":                    "expected HOST_PATH",
		"device=/dev/a:/dev/b:x":         "expected HOST_PATH",
		"dns=example.org":                "expected an IP address",
		"domainname=a b":                 "expected a name",
		"oom-score-adj=1001":             "from -1000 to 1000",
		"hostname=":                      "expected a name",
		"init=perhaps":                   "expected true or false",
		"pids-limit=many":                "expected a number",
		"shm-size=0":                     "expected a size",
		"stop-signal=":                   "expected a signal",
		"stop-signal=65":                 "expected a signal",
		"sysctl=vm.swappiness=1":         "set others on the host",
		"sysctl=net/../vm/swappiness=1":  "set others on the host",
		"sysctl=net.core.somaxconn=1024": "uses the host's network",
		"tmpfs=/":                        "other than /",
		"tmpfs=/run:bind":                "unknown option 'bind'",
		"ulimit=nofile=9:1":              "expected NAME=SOFT[:HARD]",
		"workdir=srv":                    "expected an absolute path",
	} {
		key, _, _ := strings.Cut(parameter, "=")
		if _, err := parse(parameter); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), key) {
			t.Errorf("%q: error %v, want %q", parameter, err, want)
		}
	}
}

func TestSignalNames(t *testing.T) {
	for name, want := range map[string]syscall.Signal{"SIGQUIT": 3, "int": 2, "28": 28, "SIGRTMIN+3": 37, "RTMAX-1": 63, "RTMIN": 34} {
		if got, err := parseSignal(name); got != want || err != nil {
			t.Errorf("%s is %d, %v; want %d", name, got, err, want)
		}
	}
}

// Parameters can't exceed --bounding_capabilities of the agent.
func TestCapabilitiesWithinLimitOfAgent(t *testing.T) {
	const chown, kill, refused = 1 << 0, 1 << 5, 0
	for parameters, want := range map[string]uint64{
		"cap-add=ALL": chown | kill, "cap-add=ALL cap-drop=KILL": chown, "cap-drop=ALL cap-add=CAP_KILL": kill, "cap-add=SYS_ADMIN": refused,
	} {
		options, err := parse(strings.Fields(parameters)...)
		if err != nil {
			t.Fatal(err)
		}
		spec := &shim.Spec{Rights: shim.Rights{Bounding: new(uint64(chown | kill))}}
		if err := options.setRights(spec, Image{}); (err != nil) != (want == refused) || err == nil && *spec.Rights.Bounding != want {
			t.Errorf("%s: %b, %v; want %b", parameters, *spec.Rights.Bounding, err, want)
		}
	}
}
