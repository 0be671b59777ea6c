// Command greeter runs one task and prints its result.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/cmd/driver"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

type greeter struct{ launched bool }

func (g *greeter) Offers(s *framework.Session, offers []*mesos.Offer) {
	for _, offer := range offers {
		if g.launched {
			s.Decline(offer)
			continue
		}
		s.Launch(offer, framework.Command("hello", "echo hello", "cpus:0.1;mem:32"))
		g.launched = true
	}
}

func (g *greeter) Update(s *framework.Session, status *mesos.TaskStatus) {
	switch {
	case status.GetState() == mesos.TaskState_TASK_FINISHED:
		s.Finish("greeted", nil)
	case status.GetState().IsTerminal():
		s.Finish("", fmt.Errorf("not greeted: %v: %s", status.GetState(), status.GetMessage()))
	}
}

func main() {
	master := flag.String("master", "", "master address (default: as for the commands of troupe)")
	flag.Parse()
	message, err := driver.Run(context.Background(), driver.Options{
		Info:   &mesos.FrameworkInfo{Name: new("greeter")},
		Master: *master,
	}, &greeter{})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(message)
}
