package replaytest

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/sdk"
)

// CheckProgram is like Check for all actors of a program. The recording can be that of its scheduler, of an executor, of
// a master's node or of a simulation. Troupe's own actors are skipped. For a recording with several programs, use
// CheckKinds.
func CheckProgram(t testing.TB, path string, program sdk.Program) {
	t.Helper()
	recorded, err := kindsIn(path)
	if err != nil {
		t.Fatal(err)
	}
	kinds := program.Kinds()
	if program.Executor != nil {
		kinds["custom-executor"] = program.ExecutorSpec()
	}
	if program.Scheduler != nil {
		for _, kind := range schedulerKinds(program.Scheduler(), recorded) {
			kinds[kind] = program.SchedulerSpec()
		}
	}
	CheckKinds(t, path, kinds)
}

// schedulerKinds returns the kinds that cmd/driver and simulations can have given to a scheduler. In a master's node, the
// kind contains the name of the actor.
func schedulerKinds(scheduler framework.Scheduler, recorded []actors.Kind) []actors.Kind {
	if configured, ok := scheduler.(framework.Configured); ok {
		return []actors.Kind{configured.Kind()}
	}
	return slices.DeleteFunc(recorded, func(kind actors.Kind) bool { return !strings.HasPrefix(string(kind), "framework ") })
}
