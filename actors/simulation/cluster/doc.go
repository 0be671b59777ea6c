// Package cluster runs a complete Troupe cluster in a simulated world, injects faults, and checks whether it recovers. Use it to test
// your framework:
//
//	c, err := cluster.New(cluster.Options{Seed: 1, Masters: 3, Agents: 5, Storm: time.Hour, Calm: time.Hour, Faults: cluster.AllFaults})
//	mine := c.AddFramework(info, newScheduler)
//	err = c.Run(ctx, nil)
//
// The actors are those of production: masters with their allocators and registrars, agents with their executors, and frameworks that
// use the SDK. The hosts, the network and the masters' coordination service are simulated.
//
// A run consists of a storm and a calm. During the storm, faults of the selected kinds follow each other, determined by the seed. Then all
// faults end, and the cluster must converge within Options.Calm. Checkers are active during the whole run. The first violation or
// uninjected panic of an actor ends the run and is its result.
package cluster
