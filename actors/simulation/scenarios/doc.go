// Package scenarios contains the workloads and checks with which `troupe simulate` tests Troupe's own features.
//
//	c, err := cluster.New(cluster.Options{…, Scenarios: []scenarios.Spec{scenarios.Members, scenarios.Rollouts}})
//
// To add a scenario, implement engine.Scenario, describe it with a Spec, and add that to All. It then has a flag, and a name in
// testdata/seeds.txt.
package scenarios
