package main

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/troupe-project/troupe/benchmarks/internal/report"
)

// fleetProject needs its name, the version and the instances of web, and the version of cache.
const fleetProject = `name: %[1]s
services:
  web:
    image: troupe.internal/%[1]s/web:%[2]d
    command: &server [/bin/busybox, httpd, -f, -p, "8000", -h, /www]
    init: true
    expose: [8000]
    depends_on: [cache]
    deploy: {replicas: %[3]d}
    x-troupe:
      domain: %[1]s.localhost
      healthChecks: [{protocol: HTTP, path: /, intervalSeconds: 5}]
  cache: {image: "troupe.internal/%[1]s/web:%[4]d", command: *server, init: true, deploy: {replicas: 2}}
`

// fleetPage responds with its version if it reaches cache by name.
const fleetPage = `#!/bin/sh
result=$(/bin/busybox wget -qO/dev/null http://cache:8000/ 2>&1) && result=%d
printf 'Content-Type: text/plain\r\n\r\n%%s' "$result"
`

const (
	fleetLayerSize       = 5 << 20
	fleetRequestInterval = 200 * time.Millisecond
	// A request is slow after slowRequest, and has failed after fleetRequestTimeout. The goal is to have neither kind.
	slowRequest, fleetRequestTimeout = 3 * time.Second, 30 * time.Second
	// A fleet of many projects has one for each projectReplicas hosts. An update changes at most updatedProjects, so that its work is the
	// same in all sizes.
	projectReplicas, updatedProjects = 5, 5
)

// updated returns the projects that an update changes.
func (f *fleet) updated() []string { return f.projects[:min(len(f.projects), updatedProjects)] }

// push stores the next version of the projects' image on the masters.
func (f *fleet) push(ctx context.Context, projects []string) {
	f.version++
	ballast := make([]byte, fleetLayerSize)
	rand.Read(ballast)
	var layer bytes.Buffer
	files := tar.NewWriter(&layer)
	for file, content := range map[string][]byte{"ballast": ballast, "www/index.html": []byte("ok"), "www/cgi-bin/version": fmt.Appendf(nil, fleetPage, f.version)} {
		check(files.WriteHeader(&tar.Header{Name: file, Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(content))}))
		must(files.Write(content))
	}
	check(files.Close())
	opened := must(tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer.Bytes())), nil }))
	base := must(tarball.ImageFromPath(f.makeImage()+"/busybox.tar", nil))
	check(tarball.WriteToFile(f.shared+"/image.tar", must(name.NewTag("web")), must(mutate.AppendLayers(base, opened))))
	for _, project := range projects {
		f.hosts[0].run(ctx, fmt.Sprintf("troupe image push %s/web:%d --from=/mnt/image.tar", project, f.version))
	}
}

// apply deploys the last image, and waits until as many balancers serve it as there are new instances.
func (f *fleet) apply(ctx context.Context, projects []string) {
	concurrently(ctx, len(projects), func(ctx context.Context, i int) {
		file := projects[i] + ".yaml"
		check(os.WriteFile(f.shared+"/"+file, fmt.Appendf(nil, fleetProject, projects[i], f.version, f.replicas, f.cacheVersion), 0o644))
		f.hosts[0].run(ctx, "troupe apply /mnt/"+file)
	})
	instances := len(projects) * f.replicas
	concurrently(ctx, instances, func(ctx context.Context, i int) {
		h := f.hosts[i*len(f.hosts)/instances]
		check(eventually(ctx, fleetPollInterval, "the new version at "+h.name, func() error {
			version, err := f.request(ctx, h, projects[i%len(projects)])
			if err == nil && version != f.version {
				err = fmt.Errorf("got version %d", version)
			}
			return err
		}))
	})
}

// removeProjects deletes the deployed projects.
func (f *fleet) removeProjects(ctx context.Context) {
	concurrently(ctx, len(f.projects), func(ctx context.Context, i int) {
		f.hosts[0].run(ctx, "troupe app delete --yes --group "+f.projects[i])
	})
	f.projects = nil
}

// awaitInstances waits until all instances run on hosts with power. It returns the number of hosts that have one.
func (f *fleet) awaitInstances(ctx context.Context) int {
	used := map[string]bool{}
	check(eventually(ctx, 2*fleetPollInterval, "all instances", func() error {
		leader, _, err := f.leader(ctx)
		if err != nil {
			return err
		}
		type health struct{ Alive bool }
		var list struct {
			Tasks []struct {
				AppID, Host, State string
				HealthCheckResults []health
			}
		}
		if err := f.get(ctx, leader, "/services/marathon/v2/tasks", &list); err != nil {
			return err
		}
		clear(used)
		missing := len(f.projects) * (f.replicas + 2)
		for _, task := range list.Tasks {
			hasPower := slices.ContainsFunc(f.hosts, func(h *fleetHost) bool { return h.address == task.Host && h.IsOn() })
			isHealthy := strings.HasSuffix(task.AppID, "/cache") || slices.Contains(task.HealthCheckResults, health{true})
			if hasPower && task.State == "TASK_RUNNING" && isHealthy {
				used[task.Host] = true
				missing--
			}
		}
		if missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	}))
	return len(used)
}

// request returns the version of the project's instance that responds through the balancer of a host.
func (f *fleet) request(ctx context.Context, h *fleetHost, project string) (version int, err error) {
	request := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+h.address+"/cgi-bin/version", nil))
	request.Host = project + ".localhost"
	client := http.Client{Timeout: fleetRequestTimeout, Transport: &http.Transport{DialContext: f.network.Dial, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	if version, err = strconv.Atoi(string(body)); err != nil {
		return 0, fmt.Errorf("%s: %s: %.100q", h.name, response.Status, body)
	}
	return version, nil
}

// sendRequests sends requests for the updated projects to the balancers of hosts in turn. stop adds their times and failures to the
// results.
func (f *fleet) sendRequests(ctx context.Context, hosts []*fleetHost, mayFail bool) (stop func()) {
	var (
		requests           sync.WaitGroup
		mu                 sync.Mutex
		sent, failed, slow int
		times              report.Sample
	)
	stopSending := repeat(ctx, fleetRequestInterval, func(context.Context) {
		h, project := hosts[sent%len(hosts)], f.projects[(sent+sent/len(hosts))%len(f.updated())]
		sent++
		requests.Go(func() {
			began := time.Now()
			_, err := f.request(ctx, h, project)
			took := time.Since(began)
			mu.Lock()
			defer mu.Unlock()
			if times = append(times, took.Seconds()*1000); err != nil {
				if failed++; failed <= 5 {
					f.log("request failed: %v", err)
				}
			} else if took > slowRequest {
				slow++
			}
		})
	})
	return func() {
		stopSending()
		requests.Wait()
		f.add(report.Median("response time", "ms", times))
		f.add(report.Measurement{Name: "failed", Unit: "requests", Value: float64(failed), Note: fmt.Sprint("of ", sent), GoalZero: !mayFail})
		f.add(report.Measurement{Name: fmt.Sprint("answered after more than ", slowRequest), Unit: "requests", Value: float64(slow), GoalZero: !mayFail})
	}
}
