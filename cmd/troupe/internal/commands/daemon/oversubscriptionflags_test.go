package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/resources"
)

// Agents read the settings of Mesos' modules, which can't be combined with Troupe's flags for the same purpose.
func TestOversubscriptionFlags(t *testing.T) {
	const (
		estimator  = "--resource_estimator=org_apache_mesos_FixedResourceEstimator"
		controller = "--qos_controller=org_apache_mesos_LoadQoSController"
	)
	module := func(name, key, value string) string {
		return fmt.Sprintf(`--modules={"libraries":{"modules":{"name":"org_apache_mesos_%s","parameters":{"key":"%s","value":"%s"}}}}`, name, key, value)
	}
	for _, test := range []struct {
		args []string
		want string // resources, thresholds, and whether corrections are gradual
		err  string
	}{
		{nil, "{} <nil> <nil> <nil> false", ""},
		{[]string{"--revocable_resources=cpus:2", "--revocable_load_limit=8"}, "cpus{REV}:2 8 <nil> <nil> true", ""},
		{[]string{estimator, module("FixedResourceEstimator", "resources", "cpus:14;mem:64")}, "cpus{REV}:14; mem{REV}:64 <nil> <nil> <nil> false", ""},
		{[]string{controller, module("LoadQoSController", "load_threshold_5min", "1.5")}, "{} <nil> 1.5 <nil> false", ""},
		{[]string{controller, module("LoadQoSController", "load_threshold_15min", "2")}, "{} <nil> <nil> 2 false", ""},

		{[]string{estimator}, "", "requires the parameter resources"},
		{[]string{controller}, "", "requires the parameter load_threshold_5min or load_threshold_15min"},
		{[]string{estimator, module("FixedResourceEstimator", "resources", "ports:[1-2]")}, "", "ports: expected an amount"},
		{[]string{estimator, module("FixedResourceEstimator", "cpus", "2")}, "", "parameter cpus of org_apache_mesos_FixedResourceEstimator: unknown setting"},
		{[]string{controller, module("LoadQoSController", "load_threshold_5min", "high")}, "", `invalid number "high"`},
		{[]string{"--resource_estimator=other"}, "", "expected one of org_apache_mesos_FixedResourceEstimator"},
		{[]string{"--qos_controller=other"}, "", "expected one of org_apache_mesos_LoadQoSController"},
		{[]string{"--revocable_resources=cpu:2"}, "", "flag --revocable_resources"},
		{[]string{"--revocable_load_limit=-1"}, "", "expected at least 0"},
		{[]string{"--revocable_load_limit=NaN"}, "", "expected at least 0"},
		{[]string{"--revocable_resources=cpus:2", estimator}, "", "can't be used together"},
		{[]string{"--revocable_load_limit=8", controller}, "", "can't be used together"},
	} {
		set := flags.On(pflag.NewFlagSet("agent", pflag.ContinueOnError))
		f := newAgentFlags(set)
		if err := set.Parse(append(test.args, "--master=127.0.0.1:5050")); err != nil {
			t.Fatal(err)
		}
		if err := set.Refused(); test.err != "" || err != nil {
			if err == nil || test.err == "" || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%q: error %v, want %q", test.args, err, test.err)
			}
			continue
		}
		show := func(threshold *float64) any {
			if threshold == nil {
				return nil
			}
			return *threshold
		}
		config, load := f.options.Agent, f.options.Agent.GetLoadThresholds()
		if load == nil {
			load = &local.LoadAverages{}
		}
		got := fmt.Sprint(resources.New(config.RevocableResources...), " ", show(load.OneMinute), " ", show(load.FiveMinutes), " ", show(load.FifteenMinutes), " ", config.GradualCorrections)
		if got != test.want {
			t.Errorf("%q: %s, want %s", test.args, got, test.want)
		}
	}
}

// Before a migration, users learn which of their modules have no replacement.
func TestUnsupportedModules(t *testing.T) {
	for estimator, want := range map[string]int{"": 0, fixedEstimator: 0, "com_blue_yonder_ThresholdResourceEstimator": 1} {
		if got := Unsupported("agent", map[string]string{"resource_estimator": estimator, "qos_controller": loadController}); len(got) != want {
			t.Errorf("with the estimator %q, %v are unsupported", estimator, got)
		}
	}
}
