package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/simulation"
	"github.com/troupe-project/troupe/actors/simulation/coordination"
	"github.com/troupe-project/troupe/actors/simulation/internal/workload"
)

// Cluster is a simulated world with a Troupe cluster.
type Cluster struct {
	World   *simulation.World
	Options Options

	coordination *coordination.Service
	service      *simulation.Node
	Masters      []*simulation.Node
	members      []*quorumMember // one per master with a built-in quorum; otherwise empty
	cloned       bool            // the hosts of masters are clones of one image
	Agents       []*AgentHost
	routers      map[string]*AgentHost // by the last address of their routers
	frameworks   []*FrameworkHost
	operators    *operators
	Storm        *Storm
	sets         *setChecker
	guests       *guestWatch
	scenarios    []activeScenario
	hooks        []Hooks
	calmEnd      time.Time
}

// New returns a cluster in which nothing has happened yet. It returns the same errors as Options.Validate, except for
// faults without a possible target: AddFramework can still add one, and Run checks this again.
func New(options Options) (*Cluster, error) {
	options.Pause = cmp.Or(options.Pause, DefaultPause)
	if err := options.validateSizes(); err != nil {
		return nil, err
	}
	c := &Cluster{coordination: coordination.New(0), routers: map[string]*AgentHost{}}
	c.sets, c.guests = newSetChecker(c), &guestWatch{cluster: c}
	options.Recorders = slices.Concat([]actors.Recorder{c.guests}, options.Recorders, []actors.Recorder{c.sets}) // A refusal explains other failures.
	c.Options = options
	for _, spec := range options.Scenarios {
		if spec.New == nil {
			continue
		}
		scenario := spec.New(c)
		c.scenarios = append(c.scenarios, activeScenario{scenario, spec.EndsEarly})
		if recorder, ok := scenario.(actors.Recorder); ok {
			options.Recorders = append(options.Recorders, recorder)
		}
	}
	network := &networkChecker{cluster: c, removed: map[string]bool{}}
	ports := &portChecker{cluster: c, terms: map[actors.PID]*portTerm{}}
	if options.Network {
		options.Recorders = append(options.Recorders, network, ports)
	}
	if options.Quorum {
		options.Recorders = append(options.Recorders, logRules{c})
	}
	if options.Faults.Has(Panic) {
		options.Recorders = append(options.Recorders, &panicChecker{cluster: c, tasks: map[hostedTask]*watchedTask{}})
	}
	c.Options = options
	c.World = simulation.New(simulation.Options{Seed: options.Seed, Shuffle: true, Encode: options.Encode, Recorders: options.Recorders})
	c.decideRoles(c.World.Dice("roles"))
	c.cloned = options.Quorum && options.Faults.Has(Outage) && c.World.Dice("image").Intn(4) == 0
	c.Storm = newStorm(c)
	c.service = c.World.AddNode("10.0.0.1:2181", c.coordination.Kinds())
	c.service.Boot(func(n *simulation.Node) { n.Spawn(coordination.Name, coordination.Kind, nil) })
	for i := range options.Masters {
		c.Masters = append(c.Masters, c.addMaster(i))
	}
	for i := range options.Agents {
		c.Agents = append(c.Agents, c.addAgent(i))
	}
	for i := range options.Frameworks {
		c.addFramework(i)
	}
	for _, scenario := range c.scenarios {
		scenario.Start()
	}
	if options.Network {
		network.watch()
		ports.watch()
	}
	if len(options.NamedVolumes) > 0 {
		c.requireMarathon()
	}
	if options.Faults.Has(Operators) {
		c.operators = c.addOperators()
	}
	if options.Quorum {
		c.service = c.Masters[0] // There is no separate coordination service.
	}
	return c, nil
}

// address returns the address of the i-th node of a kind. Each kind has its own block of networks.
func address(block, i, port int) string {
	return fmt.Sprintf("10.%d.%d.%d:%d", block+i/(250*250), i/250%250, 1+i%250, port)
}

// servicePID returns the PID of the coordination service for a master. With a built-in quorum, it is on the master's
// own node.
func (c *Cluster) servicePID(master *simulation.Node) string {
	if c.Options.Quorum {
		return master.PID(coordination.Name).Text()
	}
	return actors.PID{Name: coordination.Name, Address: c.service.Address()}.Text()
}

// Leader returns the node of the leading master according to the coordination service or, with a built-in quorum, the
// master itself; nil if there is none.
func (c *Cluster) Leader() *simulation.Node {
	for i, member := range c.members {
		if member.speaker.Leading() && c.Masters[i].Running() {
			return c.Masters[i]
		}
	}
	text, _ := c.coordination.Leader()
	pid, err := actors.ParsePID(text)
	if err != nil {
		return nil
	}
	return c.World.Node(pid.Address)
}

// rebootAfter is the delay before an init system restarts a process that has exited by itself.
const rebootAfter = time.Second

// keep restarts the node whenever it has exited by itself.
func (c *Cluster) keep(n *simulation.Node) {
	n.OnEnd(func(string) {
		lives := n.Lives()
		c.World.After(rebootAfter, func() {
			if !n.Running() && n.Lives() == lives && c.Storm.down[n] == 0 {
				n.Restart()
			}
		})
	})
}

// Workloads returns the goals of the frameworks and their progress, except for frameworks added by the caller.
func (c *Cluster) Workloads() []*workload.Workload {
	var all []*workload.Workload
	for _, f := range c.frameworks {
		if f.workload != nil {
			all = append(all, f.workload)
		}
	}
	return all
}
