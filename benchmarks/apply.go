package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

// measureApply shows whether the time for an app depends on the number of other apps.
func measureApply(ctx context.Context, e *environment) []report.Measurement {
	apps := e.tasks / instancesPerApp
	few, many := e.timeApply(ctx, apps/10), e.timeApply(ctx, apps)
	ratio := report.Measurement{Name: "ten times as many apps take", Unit: "times as long", Value: many.Seconds() / few.Seconds()}
	return []report.Measurement{
		{Name: fmt.Sprintf("`troupe apply` of %d apps", apps/10), Unit: "s", Value: few.Seconds()},
		{Name: fmt.Sprintf("`troupe apply` of %d apps", apps), Unit: "s", Value: many.Seconds()},
		ratio.Within(12),
	}
}

func (e *environment) timeApply(ctx context.Context, apps int) time.Duration {
	c := e.simulate(ctx, loadgen.Fleet{Agents: taskAgents / 10, Lasting: true})
	defer c.stop()
	m := e.startMarathon(ctx, c.master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	definitions := []byte("id: /\napps:\n")
	for n := range apps {
		dependency := ""
		if n%10 == 1 {
			dependency = fmt.Sprint("app-", n-1)
		}
		definitions = fmt.Appendf(definitions, "  - {id: /group-%d/app-%d, cmd: exec sleep 1000, cpus: 0.01, mem: 32, dependencies: [%s]}\n", n/appsPerGroup, n, dependency)
	}
	file := filepath.Join(e.folder("apply"), "apps.yaml")
	check(os.WriteFile(file, definitions, 0o600))
	m.awaitInstances(ctx, 0) // Marathon has loaded its state.
	return timed(func() {
		run(exec.CommandContext(ctx, e.troupe, "apply", "--detach", "--master="+c.master.address, "--marathon="+m.address, file))
	})
}
