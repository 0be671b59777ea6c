package marathon_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
)

// reportVolumes sends the volumes of the hosts in a script's command. With the argument incomplete, agents are missing.
func (w *world) reportVolumes(d *datadriven.TestData) {
	report := &local.ClusterVolumes{}
	for _, arg := range d.CmdArgs {
		if arg.Key == "incomplete" {
			report.Incomplete = true
			continue
		}
		agent := "S-" + arg.Key
		if len(arg.Vals) > 0 {
			w.reserved["S-"+arg.Vals[0]], agent = w.reserved[agent], "S-"+arg.Vals[0]
		}
		volumes := w.reserved[agent].Filter(resources.PersistentVolumes).Protos()
		report.Agents = append(report.Agents, &local.AgentVolumes{AgentId: agent, Host: arg.Key, Volumes: volumes})
	}
	w.receive(client, report)
}

func (w *world) showVolumes(volumes ...*pb.VolumeStatus) {
	for _, v := range volumes {
		fmt.Fprintf(&w.out, "%s: %s on '%s', generation %d, %d MB, apps %v", v.Id, v.State, v.Host, v.Generation, v.Size, v.Apps)
		if v.Problem != "" {
			fmt.Fprintf(&w.out, "; %s", v.Problem)
		}
		w.out.WriteByte('\n')
	}
}

// Volumes that the first release with named volumes has stored can be read.
func TestStoredVolumesCanBeRead(t *testing.T) {
	stored, err := os.ReadFile("testdata/former/volume.binpb")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, kept: map[string][]byte{"marathon/volume/u": stored}}
	w.start(true)
	w.out.Reset()
	w.receive(client, &pb.FindVolumes{})
	if got, want := w.out.String(), "/shop/data: ready on 'h1', generation 2, 100 MB, apps []\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
