package daemon

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// The modules of Mesos for oversubscription, which Troupe replaces.
const (
	fixedEstimator = "org_apache_mesos_FixedResourceEstimator"
	loadController = "org_apache_mesos_LoadQoSController"
)

// oversubscriptionFlags configure the revocable resources of an agent, either with two flags or with the settings of
// Mesos' modules.
type oversubscriptionFlags struct {
	set                   *flags.Set
	modules               *moduleFlags
	estimator, controller string
	resources             string
	loadLimit             float64
}

func defineOversubscriptionFlags(set *flags.Set, agent *local.AgentConfig, modules *moduleFlags) *oversubscriptionFlags {
	defer set.Section("Revocable resources")()
	f := &oversubscriptionFlags{set: set, modules: modules}
	set.TextVar(&f.resources, "revocable_resources", "resources to offer for tasks that can be killed, in addition to --resources: name:value;…")
	set.Float64Var(&f.loadLimit, "revocable_load_limit", "load average of one minute above which revocable tasks are killed, one per minute; 0: none")
	set.TextVar(&f.estimator, "resource_estimator", "resource estimator of Mesos, with settings in --modules: "+fixedEstimator)
	set.TextVar(&f.controller, "qos_controller", "QoS controller of Mesos, with settings in --modules: "+loadController)
	set.NanosVar(agent.OversubscribedResourcesIntervalNanos, "oversubscribed_resources_interval", "interval of updates of revocable resources; at least 5secs")
	set.NanosVar(&agent.QosCorrectionIntervalMinNanos, "qos_correction_interval_min", "minimum interval between checks whether revocable tasks must be killed; at least 5secs")
	return f
}

// apply sets the agent's revocable resources, and the load at which it kills their tasks.
func (f *oversubscriptionFlags) apply(agent *local.AgentConfig) error {
	revocable, wrongResources := parseRevocable(f.resources)
	agent.RevocableResources = revocable
	agent.LoadThresholds, agent.GradualCorrections = nil, f.loadLimit != 0
	if f.loadLimit != 0 {
		agent.LoadThresholds = &local.LoadAverages{OneMinute: &f.loadLimit}
	}
	return errors.Join(inFlag("revocable_resources", wrongResources),
		when(!(f.loadLimit >= 0), "flag --revocable_load_limit=%v: expected at least 0", f.loadLimit), // includes NaN
		when(f.estimator != "" && f.resources != "", "flags --resource_estimator and --revocable_resources can't be used together"),
		when(f.controller != "" && f.loadLimit != 0, "flags --qos_controller and --revocable_load_limit can't be used together"),
		f.applyEstimator(agent), f.applyController(agent))
}

func (f *oversubscriptionFlags) applyEstimator(agent *local.AgentConfig) error {
	if f.estimator == "" {
		return nil
	}
	if err := f.set.OneOf("resource_estimator", fixedEstimator); err != nil {
		return err
	}
	err := f.modules.configure(f.estimator, func(key, value string) (err error) {
		if key != "resources" {
			return errors.New("unknown setting")
		}
		agent.RevocableResources, err = parseRevocable(value)
		return err
	})
	if err == nil && len(agent.RevocableResources) == 0 {
		return fmt.Errorf("flag --resource_estimator=%s requires the parameter resources in --modules", f.estimator)
	}
	return err
}

func (f *oversubscriptionFlags) applyController(agent *local.AgentConfig) error {
	if f.controller == "" {
		return nil
	}
	if err := f.set.OneOf("qos_controller", loadController); err != nil {
		return err
	}
	thresholds := &local.LoadAverages{}
	err := f.modules.configure(f.controller, func(key, value string) error {
		threshold, err := strconv.ParseFloat(value, 64)
		switch {
		case key != "load_threshold_5min" && key != "load_threshold_15min":
			return errors.New("unknown setting")
		case err != nil || math.IsNaN(threshold):
			return fmt.Errorf("invalid number %q", value)
		case key == "load_threshold_5min":
			thresholds.FiveMinutes = &threshold
		default:
			thresholds.FifteenMinutes = &threshold
		}
		return nil
	})
	if err == nil && thresholds.FiveMinutes == nil && thresholds.FifteenMinutes == nil {
		return fmt.Errorf("flag --qos_controller=%s requires the parameter load_threshold_5min or load_threshold_15min in --modules", f.controller)
	}
	agent.LoadThresholds = thresholds
	return err
}

// parseRevocable parses resources and marks them as revocable.
func parseRevocable(text string) ([]*mesos.Resource, error) {
	given, err := resources.Parse(text, "*")
	if err != nil {
		return nil, err
	}
	list := given.Protos()
	for _, resource := range list {
		if resource.GetType() != mesos.Value_SCALAR {
			return nil, fmt.Errorf("%s: expected an amount, such as cpus:4", resource.GetName())
		}
		resource.Revocable = &mesos.Resource_RevocableInfo{}
	}
	return list, resources.CheckNames(list)
}
