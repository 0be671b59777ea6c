package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cmd/loadgen"
)

var scenes = []*scene{
	{1000, "apps", prepareApps, []row{
		{line: "apply --detach apps.yaml", kind: prepares, showsGrowth: true},
		{line: "plan apps.yaml"},
		{line: "app list"},
		{line: "app show group-0/app-1"},
		{line: "app versions group-0/app-1"},
		{line: "why group-0/app-1"},
		{line: "trouble"},
		{line: "ps"},
		{line: "agents"},
		{line: "volume list"},
		{line: "GET /services/marathon/v2/apps"},
		{line: "GET /state"},
		{line: "page #/apps group-"},
		{line: "page #/apps/group-0/app-1 Output"},
		{line: "app scale group-0/app-3 2", kind: changes},
	}},
	{300, "services", func(ctx context.Context, s *stage) { prepareProject(ctx, s, variedService) }, []row{
		{line: "plan compose.yaml", showsGrowth: true},
	}},
	{100, "services", func(ctx context.Context, s *stage) { prepareProject(ctx, s, variedService) }, []row{ // 3,000 exceed the limit of a revision.
		{line: "apply --detach compose.yaml", kind: prepares},
		{line: "plan --prune compose.yaml"},
		{line: "app versions --group shop"},
		{line: "export --dir=output"},
		{line: "app delete --group shop --purge --yes", kind: changes},
	}},
	{30, "services with three dependencies", func(ctx context.Context, s *stage) { prepareProject(ctx, s, dependentService) }, []row{
		{line: "plan compose.yaml", usualGoal: 300},
		{line: "apply --detach compose.yaml", kind: changes},
	}},
	{4, "services with a file of 230 KB", func(ctx context.Context, s *stage) { prepareProject(ctx, s, configuredService) }, []row{
		{line: "apply compose.yaml", kind: prepares, showsGrowth: true},
		{line: "plan compose.yaml"},
		{line: "apply --env-file=next.env compose.yaml", kind: prepares},
		{line: "app rollback --group shop", kind: changes},
	}},
	{100, "jobs and secrets", prepareJobs, []row{
		{line: "apply jobs.yaml", kind: prepares},
		{line: "plan jobs.yaml"},
		{line: "job list"},
		{line: "job history job-1"},
		{line: "secret list"},
		{line: "alert list"},
		{line: "alert history"},
		{line: "image list"},
		{line: "page #/jobs job-1"},
		{line: "secret set shop/mail --file=password.txt", kind: repeatable},
		{line: "job add extra --schedule=@daily --command=true", kind: changes},
		{line: "job delete job-1", kind: changes},
	}},
	{5, "instances", prepareInstances, []row{
		{line: "app logs web"},
		{line: "app logs web --since=1d --grep=99"},
		{line: "logs web"},
		{line: "top"},
		{line: "exec web -- true", kind: repeatable},
		{line: "app stop web", kind: changes},
	}},
	{100, "items", prepareItems, []row{
		{line: "batch list"},
		{line: "batch show 1"},
		{line: "batch logs 1", kind: copies, largeGoal: 2000},
		{line: "batch fetch 1 result output", kind: copies, largeGoal: 2000},
		{line: "batch fetch 2 files output", kind: copies},
	}},
}

func (s *stage) write(name, content string) {
	check(os.WriteFile(filepath.Join(s.work, name), []byte(content), 0o644))
}

// startServices starts Marathon and Chronos, to which the master forwards requests.
func (s *stage) startServices(ctx context.Context) {
	s.daemons = append(s.daemons, s.master)
	for _, name := range []string{"marathon", "chronos"} {
		s.daemons = append(s.daemons, s.start(ctx, name, "--conf_dir=", "--master="+s.master.address, "--work_dir="+s.folder(name),
			"--mesos_authentication_principal=batch"))
	}
	execute(s.command(ctx, "app list")) // They wait for the subscriptions.
	execute(s.command(ctx, "job list"))
	s.settle = func() {
		check(eventually(ctx, 50*time.Millisecond, "the end of all deployments", func() error {
			var list strings.Builder
			_, err := get(ctx, http.DefaultClient, "http://"+s.master.address+"/services/marathon/v2/deployments", &list)
			if err == nil && strings.TrimSpace(list.String()) != "[]" {
				err = fmt.Errorf("%.500s", &list)
				check(pause(ctx, time.Duration(list.Len())*time.Microsecond)) // A long list is expensive.
			}
			return err
		}))
	}
}

func (s *stage) simulateHosts(ctx context.Context, hosts loadgen.Fleet) {
	c := s.simulate(ctx, hosts, trustQueue, "--allocation_interval=20ms", "--network_range=10.108.0.0/14")
	s.master, s.running = c.master, append(s.running, c.stop)
	s.startServices(ctx)
}

func (s *stage) startHost(ctx context.Context) {
	s.master = s.startMaster(ctx, trustQueue)
	agent := s.start(ctx, "agent", "--master="+s.master.address, "--work_dir="+s.folder("agent"), "--container_logger=rotate",
		"--resources=cpus:16;mem:65536", "--registration_backoff_factor=10ms")
	s.daemons, s.running = append(s.daemons, agent), append(s.running, agent.leave)
	check(s.master.awaitGauge(ctx, "master/slaves_active", 1))
	s.startServices(ctx)
}

// prepareApps writes apps in groups. Every tenth depends on another one.
func prepareApps(ctx context.Context, s *stage) {
	s.simulateHosts(ctx, loadgen.Fleet{Agents: s.size / 100, Lasting: true})
	definitions := []byte("id: /\napps:\n")
	for n := range s.size {
		dependency := ""
		if n%10 == 1 {
			dependency = fmt.Sprint("app-", n-1)
		}
		definitions = fmt.Appendf(definitions, "  - {id: /group-%d/app-%d, cmd: exec sleep 1000, cpus: 0.01, mem: 32, dependencies: [%s]}\n",
			n/appsPerGroup, n, dependency)
	}
	s.write("apps.yaml", string(definitions))
}

// prepareProject writes a Compose project, whose services have no instances.
func prepareProject(ctx context.Context, s *stage, service func(n int) string) {
	s.simulateHosts(ctx, loadgen.Fleet{Agents: 3, Complete: true, TaskDuration: new(time.Hour)})
	project := []byte("name: shop\nnetworks: {front: {}, back: {}}\nservices:\n")
	for n := range s.size {
		project = fmt.Appendf(project, "  s%d: {image: registry.invalid/shop@sha256:%064x, scale: 0, %s}\n", n, 1, service(n))
	}
	s.write("compose.yaml", string(project))
	const line = "location / { proxy_pass http://backend; }\n"
	s.write("site.conf", strings.Repeat(line, 230<<10/len(line)))
	s.write(".env", "BUILD=1\n")
	s.write("next.env", "BUILD=2\n")
}

// variedService returns the keys of services of several shapes.
func variedService(n int) string {
	return [...]string{
		`environment: {BUILD: "${BUILD}", MODE: web}, ports: ["80"], networks: [front, back], restart: always`,
		fmt.Sprintf(`depends_on: [s%d], networks: [back], command: [worker, --queue=%d], mem_limit: 64m`, n-1, n),
		`healthcheck: {test: "true", interval: 5s}, expose: ["5432"], env_file: .env, tmpfs: /tmp`,
		fmt.Sprintf(`networks: {front: {aliases: [alias-%d]}}, depends_on: [s%d], labels: {team: a}`, n, rand.New(rand.NewPCG(1, uint64(n))).IntN(n+1)/4*4),
	}[n%4]
}

// dependentService depends on the three services before it, so the number of paths grows exponentially.
func dependentService(n int) string {
	var needed []string
	for other := max(0, n-3); other < n; other++ {
		needed = append(needed, fmt.Sprint("s", other))
	}
	return "depends_on: [" + strings.Join(needed, ", ") + "]"
}

func configuredService(int) string {
	return `environment: {BUILD: "${BUILD}"}, volumes: ["./site.conf:/etc/site.conf:ro"]`
}

func prepareJobs(ctx context.Context, s *stage) {
	s.simulateHosts(ctx, loadgen.Fleet{Agents: 3})
	definitions := []byte("jobs:\n")
	for n := range s.size {
		definitions = fmt.Appendf(definitions, "  - {name: job-%d, schedule: %d 2 29 2 *, command: echo report}\n", n, n%60)
		must(send(ctx, http.DefaultClient, http.MethodPut, fmt.Sprintf("http://%s/secrets/team-%d/password", s.master.address, n), "password", io.Discard))
	}
	s.write("jobs.yaml", string(definitions))
	s.write("password.txt", "password")
}

func prepareInstances(ctx context.Context, s *stage) {
	s.startHost(ctx)
	s.write("web.yaml", fmt.Sprintf("{id: web, cmd: seq 1000; exec sleep 1000, cpus: 0.01, mem: 32, instances: %d}", s.size))
	execute(s.command(ctx, "apply --detach web.yaml"))
	marathon{s.daemons[2]}.awaitInstances(ctx, s.size)
	s.settle = func() {}
}

// prepareItems runs an array, and a job that writes as many files as the array has items.
func prepareItems(ctx context.Context, s *stage) {
	s.startHost(ctx)
	s.daemons = append(s.daemons, s.startQueue(ctx, s.master).daemon)
	execute(s.command(ctx, fmt.Sprintf("batch submit --wait --array=1-%d -- echo output; echo 42 > $MESOS_SANDBOX/result", s.size)))
	execute(s.command(ctx, fmt.Sprintf("batch submit --wait -- cd $MESOS_SANDBOX; mkdir files; seq %d | split -l1 -a4 - files/", s.size)))
}
