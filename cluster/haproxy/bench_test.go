package haproxy

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/cluster/haproxy/haproxytest"
)

// manyApps returns 500 apps with 3,000 tasks.
func manyApps() []App {
	apps := make([]App, 500)
	for i := range apps {
		apps[i] = App{ID: fmt.Sprint("/app", i), PortDefinitions: []struct{ Port int }{{40000 + i}}, Labels: map[string]string{"HAPROXY_0_VHOST": fmt.Sprint("app", i, ".example")}}
		for j := range 6 {
			apps[i].Tasks = append(apps[i].Tasks, task{ID: fmt.Sprint(i, ".", j), Host: fmt.Sprintf("10.0.%d.%d", j, i%250), State: "TASK_RUNNING", Ports: []int{31000 + i}})
		}
	}
	return apps
}

// BenchmarkManyApps measures the cost of two changes with 3,000 tasks in 500 apps: replacing a task, and changing how
// an app is served. The baseline is the time that HAProxy itself needs: two commands, and the validation of a
// configuration.
func BenchmarkManyApps(b *testing.B) {
	p := NewProxy(haproxytest.Program(b), File(filepath.Join(b.TempDir(), "haproxy.cfg")), "", zerolog.Nop())
	b.Cleanup(p.Stop)
	lb := Balancer{Options: Options{Groups: []string{"*"}, Listener: "127.0.0.1", File: p.file}, Proxy: p, Log: zerolog.Nop()}
	apps := manyApps()
	load := func() {
		if _, err := lb.load(b.Context(), apps); err != nil {
			b.Fatal(err)
		}
	}
	load()
	b.Run("task", func(b *testing.B) {
		for i := range b.N {
			apps[i%500].Tasks[0].Ports[0] = 10000 + i%20000
			load()
		}
	})
	b.Run("task/floor", func(b *testing.B) {
		for range b.N {
			for _, command := range []string{"add server app1_40001/x 10.0.0.1:1", "del server app1_40001/x"} {
				if _, err := ask(p.file.admin(), command); err != nil {
					b.Fatal(err)
				}
			}
		}
	})
	b.Run("app", func(b *testing.B) {
		for i := range b.N {
			apps[0].Labels["HAPROXY_0_BALANCE"] = []string{"leastconn", "roundrobin"}[i%2]
			p.reloaded = time.Time{} // long ago
			load()
		}
	})
	b.Run("app/floor", func(b *testing.B) {
		for range b.N {
			if err := p.check(b.Context(), string(p.file)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
