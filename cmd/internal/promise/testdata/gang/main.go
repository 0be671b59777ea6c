// Command gang runs several tasks of an image that cooperate, as in distributed training. All of them start or none, and if one
// fails, all start again. Each has its rank, and finds the others by name.
//
//	gang -group=/lab/vision -image=train:3 -tasks=4 -secret=lab/token 'python train.py'
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// job describes what to run.
type job struct {
	name, image, command, resources, secret string
	size, attempts                          int
}

type gang struct {
	job
	// HeldOffers also forgets the offers that are rescinded, or lost with the connection.
	framework.HeldOffers

	attempt int
	// active contains the IDs of this attempt's tasks that have not ended.
	active []string
	// failure is the first one of this attempt; empty if there is none.
	failure string
}

// tasks describes an attempt. A task can start before the names of its peers resolve, so it must repeat its lookups.
func (g *gang) tasks(suffix string) (tasks []*mesos.TaskInfo) {
	var peers []string
	for rank := range g.size {
		peers = append(peers, fmt.Sprintf("%s-%d", g.name, rank))
	}
	for rank, name := range peers {
		task := framework.Task{
			ID: name + "." + suffix, Resources: g.resources, Image: g.image, Command: g.command, NetworkName: name,
			Env: map[string]string{
				"RANK": strconv.Itoa(rank), "WORLD_SIZE": strconv.Itoa(g.size), "MASTER_ADDR": peers[0], "PEERS": strings.Join(peers, ","),
			},
		}
		if g.secret != "" {
			task.SecretEnv = map[string]string{"TOKEN": g.secret}
		}
		info := task.Info()
		info.Name = &name
		tasks = append(tasks, info)
	}
	return tasks
}

func (g *gang) Offers(s *framework.Session, offers []*mesos.Offer) {
	g.Add(offers...)
	if len(g.active) == 0 {
		if tasks := g.tasks(s.NewID()); g.PlaceAll(tasks, nil) != nil {
			g.attempt, g.failure = g.attempt+1, ""
			for _, task := range tasks {
				g.active = append(g.active, task.GetTaskId().GetValue())
			}
			s.Suppress()
		}
	}
	g.Settle(s)
}

func (g *gang) Update(s *framework.Session, status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	index := slices.Index(g.active, id)
	if index < 0 && !state.IsTerminal() { // An earlier process has launched it.
		s.Kill(id)
	}
	if index < 0 || !state.IsTerminal() {
		return
	}
	g.active = slices.Delete(g.active, index, index+1)
	if state != mesos.TaskState_TASK_FINISHED && g.failure == "" {
		g.failure = fmt.Sprintf("%s ended as %v: %s", id, state, status.GetMessage())
		g.killAll(s)
	}
	switch {
	case len(g.active) > 0:
	case g.failure == "":
		s.Finish(fmt.Sprintf("%d tasks finished", g.size), nil)
	case g.attempt >= g.attempts || state == mesos.TaskState_TASK_ERROR: // The master would refuse the task again.
		s.Finish("", fmt.Errorf("attempt %d failed: %s", g.attempt, g.failure))
	default:
		s.Revive()
	}
}

func (g *gang) killAll(s *framework.Session) {
	for _, id := range g.active {
		s.Kill(id)
	}
}

// Subscribed repeats the kills that a former master may have lost.
func (g *gang) Subscribed(s *framework.Session, _ *schedulerv1.Event_Subscribed) {
	if g.failure != "" {
		g.killAll(s)
	}
}

// Refused ends the program if its token isn't accepted, instead of trying again.
func (g *gang) Refused(s *framework.Session, call schedulerv1.Call_Type, reason string) {
	if call == schedulerv1.Call_SUBSCRIBE && s.Denied() {
		s.Finish("", errors.New(reason))
	}
}

func (g *gang) Receive(s *framework.Session, msg actors.Message) { g.Due(s, msg) }

func main() {
	var j job
	flag.StringVar(&j.name, "name", "gang", "name of the framework; its tasks are NAME-0, NAME-1 and so on")
	flag.StringVar(&j.image, "image", "", "image of the tasks")
	flag.StringVar(&j.resources, "resources", "cpus:0.1;mem:64", "resources of each task")
	flag.StringVar(&j.secret, "secret", "", "secret for the variable TOKEN")
	flag.IntVar(&j.size, "tasks", 2, "number of tasks")
	flag.IntVar(&j.attempts, "attempts", 3, "maximum number of attempts")
	group := flag.String("group", "", "group of the framework (default: the only group of a deployer)")
	recording := flag.String("record", "", "directory for a recording")
	flag.Parse()
	if j.command = strings.Join(flag.Args(), " "); j.image == "" || j.size < 1 {
		fmt.Fprintln(os.Stderr, "gang: -image and at least one task are required")
		os.Exit(2)
	}
	message, err := driver.Run(context.Background(), driver.Options{
		Info:  &mesos.FrameworkInfo{Name: &j.name, Checkpoint: new(true), FailoverTimeout: new(30.0)},
		Group: *group, Recording: driver.Recording{Dir: *recording},
	}, &gang{job: j})
	if err != nil {
		fmt.Fprintln(os.Stderr, "gang:", err)
		os.Exit(1)
	}
	fmt.Println(message)
}
