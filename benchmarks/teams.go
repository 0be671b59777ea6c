package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
	"github.com/troupe-project/troupe/cmd/loadgen"
)

const appsPerTeam = 10

// withLevels sends requests with the header in which a master forwards the levels of a limited user.
type withLevels map[string]string

func (levels withLevels) RoundTrip(r *http.Request) (*http.Response, error) {
	if len(levels) > 0 {
		r = r.Clone(r.Context())
		r.Header.Set("Troupe-Grants", string(must(json.Marshal(levels))))
	}
	return http.DefaultTransport.RoundTrip(r)
}

// measureTeams compares the lists of apps for limited users with that for an administrator.
func measureTeams(ctx context.Context, e *environment) []report.Measurement {
	c := e.simulate(ctx, loadgen.Fleet{Agents: 1})
	defer c.stop()
	m := e.startMarathon(ctx, c.master, "--work_dir="+e.folder("marathon"))
	defer m.stop()
	teams := max(1, e.tasks/instancesPerApp/appsPerTeam)
	var apps []string
	for i := range teams * appsPerTeam {
		apps = append(apps, fmt.Sprintf(`{"id": "/team-%d/app-%d", "cmd": "true", "instances": 0, "portDefinitions": [], "env": {"KEY": "value"}}`, i/appsPerTeam, i))
	}
	must(m.request(ctx, http.MethodPut, "/v2/apps", "["+strings.Join(apps, ",")+"]"))
	list := func(name, level string, groups int) report.Measurement {
		levels := withLevels{}
		for i := range groups {
			levels[fmt.Sprint("/team-", i)] = level
		}
		client := &http.Client{Transport: levels}
		var listed strings.Builder
		must(send(ctx, client, http.MethodGet, "http://"+m.address+"/v2/apps", "", &listed))
		if got := strings.Count(listed.String(), `"/team-`); groups > 0 && got != groups*appsPerTeam {
			check(fmt.Errorf("%s sees %d apps", name, got))
		}
		var times []time.Duration
		for range repetitions {
			times = append(times, timed(func() { must(send(ctx, client, http.MethodGet, "http://"+m.address+"/v2/apps", "", io.Discard)) }))
		}
		return report.Median("`/v2/apps` for "+name, "ms", report.Milliseconds(times))
	}
	admin := list(fmt.Sprintf("an admin of %d apps in %d groups", len(apps), teams), "", 0)
	tenth := max(1, teams/10)
	return []report.Measurement{
		admin,
		list("a deployer of one group", "deployer", 1).Within(admin.Value),
		list(fmt.Sprintf("a viewer of %d groups", tenth), "viewer", tenth).Within(admin.Value),
	}
}
