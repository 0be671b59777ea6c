package docker

import (
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	agentv1 "github.com/troupe-project/troupe/messages/mesos/v1/agent"
)

func pipedInput(a *agent) {
	piped := &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("TROUPE_STDIN"), Value: new("pipe")}}}
	order := a.order("reader", "cat; echo end")
	order.Command.Environment = piped
	ended, err := a.launch(order)
	if err != nil {
		a.t.Fatal(err)
	}
	for _, data := range []string{"one\n", "two\n", ""} {
		piece := &agentv1.ProcessIO_Data{Type: agentv1.ProcessIO_Data_STDIN.Enum(), Data: []byte(data)}
		if err := a.Input(order.ContainerId, &agentv1.ProcessIO{Data: piece}); err != nil {
			a.t.Fatal(err)
		}
	}
	receive(a.t, ended)
	if got := a.output(order, "stdout"); got != "one\ntwo\nend\n" {
		a.t.Errorf("stdout: %q", got)
	}
	order = a.order("no-reader", "echo end")
	order.Command.Environment = piped
	a.expect(order, "end\n")

	// The input that stays open has no end, so the program that reads it has to be killed.
	order = a.order("open", "exec 3<&0; cat <&3 & sleep 1; kill $! && echo waiting")
	order.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{{Name: new("TROUPE_STDIN"), Value: new("open")}}}
	a.expect(order, "waiting\n")
}
