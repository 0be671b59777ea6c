package daemon

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/isolators"
	"github.com/troupe-project/troupe/messages/local"
)

// Executors in Java and Python load libmesos from the path provided by the agent, unless
// --executor_environment_variables contains another one.
func TestExecutorsFindLibmesos(t *testing.T) {
	t.Setenv("MESOS_NATIVE_JAVA_LIBRARY", "/opt/libmesos.so")
	t.Setenv("MESOS_NATIVE_LIBRARY", "/opt/libmesos.so")
	config := &local.AgentConfig{ExecutorEnvironmentVariables: map[string]string{"MESOS_NATIVE_LIBRARY": "/given.so"}}
	passLibmesos(config)
	want := map[string]string{"MESOS_NATIVE_JAVA_LIBRARY": "/opt/libmesos.so", "MESOS_NATIVE_LIBRARY": "/given.so"}
	if got := config.ExecutorEnvironmentVariables; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Without these variables, executors get the path of an installed library.
func TestInstalledLibmesos(t *testing.T) {
	t.Setenv("MESOS_NATIVE_JAVA_LIBRARY", "")
	t.Setenv("MESOS_NATIVE_LIBRARY", "")
	defer func(usual []string) { libmesosFolders = usual }(libmesosFolders)
	folder := t.TempDir()
	libmesosFolders = []string{filepath.Join(folder, "missing"), folder}
	config := &local.AgentConfig{}
	if passLibmesos(config); len(config.ExecutorEnvironmentVariables) > 0 {
		t.Errorf("without a library: %v", config.ExecutorEnvironmentVariables)
	}
	library := filepath.Join(folder, "libmesos-1.11.0.so")
	if err := os.WriteFile(library, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	passLibmesos(config)
	want := map[string]string{"MESOS_NATIVE_JAVA_LIBRARY": library, "MESOS_NATIVE_LIBRARY": library}
	if got := config.ExecutorEnvironmentVariables; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// As in Mesos, a folder with network configurations enables network/cni.
func TestNetworksEnableTheirIsolator(t *testing.T) {
	automatic := isolators.Auto
	if isolators.WhyNoImages() != "" { // Otherwise, auto includes the isolator.
		automatic += ",network/cni"
	}
	for _, test := range []struct {
		args []string
		want string
	}{
		{nil, isolators.Auto},
		{[]string{"--network_cni_config_dir=/networks", "--isolation="}, isolators.Default + ",network/cni"}, // which then reports the missing flag
		{[]string{"--isolation=disk/du"}, "disk/du"},
		{[]string{"--network_cni_config_dir=/networks", "--network_cni_plugins_dir=/plugins"}, automatic},
		{[]string{"--network_cni_config_dir=/networks", "--network_cni_plugins_dir=/plugins", "--isolation="}, isolators.Default + ",network/cni"},
		{[]string{"--network_cni_config_dir=/networks", "--network_cni_plugins_dir=/plugins", "--isolation=disk/du,network/ports"}, "disk/du,network/ports,network/cni"},
		{[]string{"--network_cni_config_dir=/networks", "--network_cni_plugins_dir=/plugins", "--isolation=network/cni,disk/du"}, "network/cni,disk/du"},
	} {
		f := newAgentFlags(flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError)))
		if err := f.set.Parse(append(test.args, "--ip=127.0.0.1", "--no-hostname_lookup", "--work_dir="+t.TempDir())); err != nil {
			t.Fatal(err)
		}
		options, err := f.find(zerolog.Nop(), "")
		if err != nil || options.Isolation != test.want {
			t.Errorf("%q: isolation %q, %v; want %q", test.args, options.Isolation, err, test.want)
		}
	}
}

func TestReconfigurationPolicyDependsOnName(t *testing.T) {
	defer func(name string) { os.Args[0] = name }(os.Args[0])
	for name, want := range map[string]string{"troupe": "resize", "/usr/sbin/mesos-agent": "equal", "mesos-slave": "equal"} {
		os.Args[0] = name
		f := newAgentFlags(flags.On(pflag.NewFlagSet("test", pflag.ContinueOnError)))
		if got := f.options.Agent.GetReconfigurationPolicy(); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
