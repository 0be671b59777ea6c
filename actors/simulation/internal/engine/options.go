package engine

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	quotav1 "github.com/troupe-project/troupe/messages/mesos/v1/quota"
)

// Options are the options of a run.
type Options struct {
	Seed uint64
	// Masters, Agents and Frameworks are the numbers of nodes. Masters includes standby masters.
	Masters, Agents, Frameworks int
	// Quorum enables the masters' built-in quorum, which replaces the coordination service.
	Quorum bool
	// Network adds a router to each agent, for the network "troupe".
	Network bool
	// Scenarios contains the workloads of `troupe simulate`.
	Scenarios []Spec
	// Secrets contains the names of the secrets that exist, such as lab/token. A task fails if it uses another one.
	Secrets []string
	// NamedVolumes contains the names of volumes, such as lab/data, that an operator creates on the host agent-0. It adds Marathon
	// without apps. Volumes that a framework asks for need no entry.
	NamedVolumes []string
	// Storm is the duration of the phase with faults. Calm is the time to converge afterwards.
	Storm, Calm time.Duration
	// Faults contains the kinds of faults during the storm. It can be empty.
	Faults Faults
	// Pause is the average time between faults. Default: DefaultPause.
	Pause time.Duration
	// Recorders contains the recorders and checkers. By default, there are none, and messages are not checked.
	Recorders []actors.Recorder
	// Encode encodes and decodes messages between nodes, which is slower.
	Encode bool
	// MasterConfig contains settings of the masters that differ from the defaults. It can be nil. As with troupe-master,
	// the timeout for contended offers is ten seconds; a negative one turns it off.
	MasterConfig *local.MasterConfig
}

// Default options.
const (
	DefaultPause = 5 * time.Second
	// DefaultCalm is longer than the longest recovery. An agent that doesn't return is removed after 10 minutes. A job
	// that hangs is killed after 15 minutes, and may hang twice before it runs for 10 minutes.
	DefaultCalm = 45 * time.Minute
)

// GarbagePercent is the recommended GOGC for simulations: the heap grows to five times the live memory before a garbage
// collection. A simulation is CPU-bound and doesn't share the machine.
const GarbagePercent = 400

// The largest cluster fits approximately into the memory of a typical machine.
const (
	maxMasters    = 9
	maxAgents     = 100_000
	maxFrameworks = 10_000
	maxStorm      = 10 * 365 * 24 * time.Hour
	leastPause    = time.Millisecond
)

// Validate returns an error that describes the first impossible option, or nil.
func (o Options) Validate() error {
	if err := o.validateSizes(); err != nil {
		return err
	}
	return o.validateFaults()
}

func (o Options) validateSizes() error {
	switch {
	case o.Masters < 1 || o.Masters > maxMasters:
		return fmt.Errorf("%d masters: expected 1 to %d", o.Masters, maxMasters)
	case o.Agents < 0 || o.Agents > maxAgents:
		return fmt.Errorf("%d agents: expected 0 to %d", o.Agents, maxAgents)
	case o.Frameworks < 0 || o.Frameworks > maxFrameworks:
		return fmt.Errorf("%d frameworks: expected 0 to %d", o.Frameworks, maxFrameworks)
	case o.Frameworks > 0 && o.Agents == 0:
		return fmt.Errorf("%d frameworks require at least one agent for their tasks", o.Frameworks)
	case o.Storm <= 0 || o.Storm > maxStorm:
		return fmt.Errorf("duration of fault injection %v: expected more than 0, and at most ten years", o.Storm)
	case o.Calm < 0:
		return fmt.Errorf("recovery time %v: must not be negative", o.Calm)
	case o.Pause != 0 && o.Pause < leastPause:
		return fmt.Errorf("pause of %v between faults: expected at least %v", o.Pause, leastPause)
	}
	return o.validateScenarios()
}

func (o Options) validateFaults() error {
	for _, f := range o.Faults.list() {
		if reason := f.impossible(o); reason != "" {
			return fmt.Errorf("faults of type %s: %s", f, reason)
		}
	}
	return nil
}

// Roles contains the possible roles of the frameworks.
var Roles = []string{"analytics", "web", "web/front", "batch"}

// decideRoles adds random weights and quotas to the registry, as if operators had set them before the first election.
// The guarantees fit into the cluster together, and each limit is sufficient for any single task.
func (c *Cluster) decideRoles(dice *actors.Dice) {
	cpus := float64(c.Options.Agents) * CPUsOfAgent
	for _, role := range Roles {
		if dice.Intn(2) == 0 {
			c.Put("weight/"+role, &mesos.WeightInfo{Role: &role, Weight: proto.Float64([]float64{0.5, 2, 5}[dice.Intn(3)])})
		}
		if role == "web" || role == "web/front" || dice.Intn(3) > 0 {
			continue // A role's quota also applies to its subroles, and would have to be consistent with theirs.
		}
		c.Put("quota/"+role, &quotav1.QuotaConfig{
			Role:       &role,
			Guarantees: map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(cpus / 10)}},
			Limits:     map[string]*mesos.Value_Scalar{"cpus": {Value: proto.Float64(cpus * 6 / 10)}},
		})
	}
}

func (c *Cluster) Put(key string, value proto.Message) {
	if err := c.coordination.Put(key, value); err != nil {
		panic(fmt.Sprintf("cluster: %v", err)) // All required fields are set.
	}
}
