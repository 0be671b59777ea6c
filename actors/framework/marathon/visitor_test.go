package marathon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// Each check of a port costs about as much as reading the app's domains. If it costs more, the checks of an app with many ports take
// longer than their interval, and pile up.
func TestManyRoutedPorts(t *testing.T) {
	const ports = 100
	app, domains := &pb.App{Id: new("/wide"), Cmd: new("a"), Mem: new(32.0)}, []string{}
	for n := range ports {
		app.PortDefinitions = append(app.PortDefinitions, &pb.PortDefinition{Name: new(fmt.Sprint("p", n))})
		domains = append(domains, fmt.Sprintf("p%d.localhost:p%[1]d", n))
	}
	app.Labels = map[string]string{pb.DomainLabel: strings.Join(domains, ",")}
	w := &world{t: t, kept: map[string][]byte{}}
	w.start(false)
	w.receive(client, &pb.ChangeApps{Changes: []*pb.AppChange{{App: app, Whole: true}}})
	datadriven.RunTestFromString(t, "ports refused\n----\n\noffer one cpus:1;mem:128;ports:[31000-31999]\n----\n\nupdate 1 RUNNING\n----\n",
		func(t *testing.T, d *datadriven.TestData) string { w.run(t, d); return "" })
	accepted := &pb.Probed{TaskId: w.tasks[0].TaskId.GetValue(), RoutedPort: true, Check: ports / 2}
	var next *pb.Probe
	allocations := testing.AllocsPerRun(1, func() {
		for _, effect := range w.rt.Receive(prober, accepted) {
			next, _ = effect.Msg.(*pb.Probe)
		}
	})
	if next.GetCheck() != ports/2+1 || allocations > 10*ports {
		t.Errorf("a check takes %v allocations, and is followed by %v", allocations, next)
	}
}
