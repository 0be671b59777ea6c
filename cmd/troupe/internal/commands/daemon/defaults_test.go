package daemon

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/configfile"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/node"
)

// Setting every flag to its default, as shown in /flags, results in the same node as leaving them out.
func TestDisplayedDefaults(t *testing.T) {
	sets := map[string]*flags.Set{}
	repeat := func(daemon string) *flags.Set {
		sets[daemon] = flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))
		return sets[daemon]
	}
	master, agent := newMasterFlags(repeat("master")), newAgentFlags(repeat("agent"))
	for daemon, set := range sets {
		for name, value := range set.Values() {
			if err := set.Parse([]string{"--" + name + "=" + value}); err != nil {
				t.Errorf("%s: %v", daemon, err)
			}
		}
	}
	ofMaster, ofAgent := node.DefaultMaster(), node.DefaultAgent(cli.WorkDir)
	plainMaster := newMasterFlags(repeat("master")).options
	for _, pair := range [][2]proto.Message{
		{plainMaster.Master, master.options.Master}, {ofMaster.Allocator, master.options.Allocator},
		{ofMaster.Registrar, master.options.Registrar}, {ofAgent.Agent, agent.options.Agent},
	} {
		if !proto.Equal(pair[0], pair[1]) {
			t.Errorf("default options: %v\nwith all defaults as flags: %v", pair[0], pair[1])
		}
	}
	if ofAgent.FetcherCacheSize != agent.options.FetcherCacheSize || ofAgent.Cgroups.Root != agent.options.Cgroups.Root {
		t.Errorf("default options: %+v\nwith all defaults as flags: %+v", ofAgent, agent.options)
	}
	if ofMaster.Build.Version != cli.Version || ofAgent.Build.Version != cli.Version {
		t.Errorf("nodes are of version %s and %s, the program is of %s", ofMaster.Build.Version, ofAgent.Build.Version, cli.Version)
	}
}

// The built-in defaults are valid, count as defaults, and aren't repeated in the files of the package.
func TestSafeDefaults(t *testing.T) {
	files, err := safeDefaults.ReadDir("defaults")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		daemon := strings.TrimSuffix(file.Name(), ".yaml")
		builtIn, builtInErr := configfile.Read("defaults/" + file.Name())
		packaged, packagedErr := configfile.Read("../../../../package/files/defaults/" + file.Name())
		set := flags.On(pflag.NewFlagSet(daemon, pflag.ContinueOnError))
		completion(set, daemon)
		if err := errors.Join(append(builtIn.Errors, builtInErr, packagedErr)...); err != nil {
			t.Fatal(err)
		}
		for _, setting := range builtIn.Own {
			name, want := setting.Flag, builtIn.Own.Get(setting.Flag)
			if flag := set.Lookup(name); flag.Value.String() != want || flag.DefValue != want || flag.Changed {
				t.Errorf("%s: --%s is %s with the default %s, want %s", daemon, name, flag.Value, flag.DefValue, want)
			}
			if packaged.Own.Get(name) != "" {
				t.Errorf("%s: the package repeats --%s", daemon, name)
			}
		}
	}
}

func TestExecutorLimit(t *testing.T) {
	for setting, want := range map[string]uint32{
		"--max_executors_per_agent=5": 5, "--max_executors_per_slave=7": 7, "--max_executors_per_agent=": 0,
	} {
		set := flags.On(pflag.NewFlagSet("master", pflag.ContinueOnError))
		master := newMasterFlags(set)
		if err := set.Parse([]string{"--registry=in_memory", setting}); err != nil || set.Refused() != nil || master.options.Master.MaxExecutorsPerAgent != want {
			t.Errorf("%s: limit %d (%v, %v)", setting, master.options.Master.MaxExecutorsPerAgent, err, set.Refused())
		}
	}
	for _, limit := range []string{"0", "-1", "many"} {
		set := flags.On(pflag.NewFlagSet("master", pflag.ContinueOnError))
		newMasterFlags(set)
		if err := set.Parse([]string{"--registry=in_memory", "--max_executors_per_agent=" + limit}); err == nil && set.Refused() == nil {
			t.Errorf("--max_executors_per_agent=%s is accepted", limit)
		}
	}
}
