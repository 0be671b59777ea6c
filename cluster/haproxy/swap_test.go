package haproxy

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// cluster simulates Marathon and a balancer that execute every request immediately.
type cluster struct {
	apps   []App
	events int
}

func (c *cluster) scale(id string, instances int) {
	c.events++
	for i := range c.apps {
		app := &c.apps[i]
		if app.ID != id {
			continue
		}
		for len(app.Tasks) < instances {
			c.events++
			app.Tasks = append(app.Tasks, task{ID: fmt.Sprint(id, c.events), Host: "10.0.0.1", State: "TASK_RUNNING", Ports: []int{c.events}})
		}
		app.Tasks, app.Instances = app.Tasks[:instances], instances
		app.VersionInfo.LastScalingAt = fmt.Sprintf("%09d", c.events)
	}
}

// statistics returns the statistics of an HAProxy with the configuration for these apps.
func (c *cluster) statistics(t *testing.T) (found Statistics, serving int) {
	var csv strings.Builder
	csv.WriteString("# pxname,svname,qcur,qmax,scur,smax,status,\n")
	for _, pool := range Configure(c.apps, Options{Groups: []string{"*"}, Listener: "127.0.0.1"}, nil).Pools {
		for _, server := range pool.servers {
			status := "UP"
			if server.isDraining {
				status = "MAINT"
			} else {
				serving++
			}
			fmt.Fprintf(&csv, "web_10000,%s,0,0,0,1,%s,\n", server.name, status)
		}
	}
	found, err := ReadStatistics("lb", strings.NewReader(csv.String()))
	if err != nil {
		t.Fatal(err)
	}
	return found, serving
}

func (c *cluster) take(next Action) {
	switch {
	case next.Scale != "":
		c.scale(next.Scale, next.Instances)
	case next.Delete != "":
		if c.apps[0].ID == next.Delete {
			c.apps = c.apps[1:]
		} else {
			c.apps = c.apps[:1]
		}
	}
	for _, id := range next.Kill {
		for i := range c.apps {
			var left []task
			for _, one := range c.apps[i].Tasks {
				if one.ID != id {
					left = append(left, one)
				}
			}
			if app := &c.apps[i]; len(left) < len(app.Tasks) {
				c.events++
				app.Tasks, app.Instances, app.VersionInfo.LastScalingAt = left, len(left), fmt.Sprintf("%09d", c.events)
			}
		}
	}
}

// With any number of instances, and if it is reverted at any step, a deployment always keeps the wanted number of
// instances in service. In the end, only one app is left.
func TestSwapKeepsInstancesInService(t *testing.T) {
	for target := 1; target <= 12; target++ {
		for linear := range 3 {
			for turn := range 20 {
				c := &cluster{}
				for i, colour := range []string{"blue", "green"} {
					c.apps = append(c.apps, App{ID: "/web-" + colour, PortDefinitions: []struct{ Port int }{{10000 + i}}, Labels: map[string]string{
						DeploymentGroup: "web", DeploymentStart: strconv.Itoa(i), DeploymentTarget: strconv.Itoa(target), "HAPROXY_0_PORT": "10000",
					}})
				}
				c.scale("/web-blue", target)
				c.scale("/web-green", 1)
				want := "/web-green"
				for step := 0; len(c.apps) == 2; step++ {
					swap := Swap{Outgoing: c.apps[0], Incoming: c.apps[1], Goal: target, Linear: linear}
					if step >= turn {
						swap.Incoming, swap.Outgoing, want = swap.Outgoing, swap.Incoming, "/web-blue"
					}
					statistics, serving := c.statistics(t)
					next := swap.Next([]Statistics{statistics}, false)
					if serving < target || next.Wait != "" || step > 100 {
						t.Fatalf("%d of %d instances are in service at step %d, %+v", serving, target, step, next)
					}
					c.take(next)
				}
				if c.apps[0].ID != want || c.apps[0].Instances < target {
					t.Errorf("%s keeps %d of %d instances, want %s", c.apps[0].ID, c.apps[0].Instances, target, want)
				}
			}
		}
	}
}

// Tasks are killed only after all balancers have removed them and their last requests have finished, or after a
// timeout.
func TestSwapWaitsForConnections(t *testing.T) {
	group := []App{
		{ID: "/a", Instances: 1, Labels: map[string]string{DeploymentTarget: "1"}, PortDefinitions: []struct{ Port int }{{1}},
			Tasks: []task{{ID: "a1", Host: "host.example", State: "TASK_RUNNING", Ports: []int{31000}}}},
		{ID: "/b", Instances: 1, Tasks: []task{{ID: "b1", Host: "10.0.0.1", State: "TASK_RUNNING", Ports: []int{31000}}}},
	}
	group[1].VersionInfo.LastScalingAt = "2026"
	swap := Swap{Outgoing: group[0], Incoming: group[1], Goal: 1}
	for _, one := range []struct {
		rows   string
		isLate bool
		want   string
	}{
		{"", false, "still sends requests"},
		{"a_1,host_example_10_0_0_9_31000,0,0,UP", true, "still sends requests"},
		{"a_1,host_example_10_0_0_9_31000,1,2,MAINT", false, "3 connections"},
		{"a_1,host_example_10_0_0_9_31000,1,2,MAINT", true, "[a1]"},
		{"a_1,host_example_10_0_0_9_31000,0,0,MAINT (resolution)", false, "[a1]"},
		{"a_1,host_example_31000,0,0,MAINT", false, "[a1]"},
		{"a_1,host_example_other_31000,0,0,MAINT", false, "still sends requests"},
	} {
		statistics, err := ReadStatistics("lb", strings.NewReader("# pxname,svname,qcur,scur,status\n"+one.rows+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if next := fmt.Sprint(swap.Next([]Statistics{statistics}, one.isLate)); !strings.Contains(next, one.want) {
			t.Errorf("%s: %s, want %s", one.rows, next, one.want)
		}
	}
	statistics, err := ReadStatistics("lb", strings.NewReader("# pxname,svname,qcur,scur,status\na_1,host_example_31000,0,0,MAINT\n"))
	if err != nil {
		t.Fatal(err)
	}
	statistics.IsReloading = true
	if next := swap.Next([]Statistics{statistics}, false); !strings.Contains(next.Wait, "a previous HAProxy process") {
		t.Errorf("while HAProxy reloads: %+v", next)
	}
	if _, err := ReadStatistics("lb", strings.NewReader("<html>")); err == nil {
		t.Error("an HTML page was accepted as statistics")
	}
}
