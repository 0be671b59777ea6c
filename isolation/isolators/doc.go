// Package isolators lists all isolators and creates the ones that the flag --isolation selects.
//
//	all, err := isolators.Make("cgroups/cpu,cgroups/mem", isolators.Options{WorkDir: workDir, RuntimeDir: runtimeDir})
//
// Each isolator is a type that implements container.Isolator, and has one line in kinds.go. A test compares the list
// with docs/mesos/isolators.md.
package isolators
