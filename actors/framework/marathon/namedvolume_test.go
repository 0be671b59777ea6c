package marathon_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The agents of scripts are outdated, so their volumes have no records. Package ledger and the simulation test those.

// sync responds to a request about volumes, unless the master would hold it.
func (w *world) sync(request *wire.SyncVolumes) {
	w.requested.managed = request.Managed
	if revision := w.reports + 1; request.KnownRevision != revision {
		w.receive(master, &wire.VolumesSynced{
			Sequence: request.Sequence, Revision: revision, Copies: w.report.GetCopies(), Returning: w.report.GetReturning(),
			ConnectedAgents: w.report.GetConnectedAgents(), Hosts: w.members.hosts, Requests: w.requested.requests,
		})
	}
}

func (w *world) copiesOn(agent, host string) (copies []*wire.VolumeCopy) {
	for _, r := range w.reserved[agent].Filter(resources.PersistentVolumes).Unallocate().Protos() {
		copies = append(copies, &wire.VolumeCopy{AgentId: agent, Host: host, Resource: r, Unrecorded: true})
	}
	return copies
}

// reportVolumes reports the volumes of the hosts in a script's command. With the argument incomplete, an agent is missing.
// With empty=HOST, that host is connected without any volumes.
func (w *world) reportVolumes(d *datadriven.TestData) {
	w.report = &wire.VolumesSynced{}
	for _, arg := range d.CmdArgs {
		if arg.Key == "incomplete" {
			w.report.Returning = []string{"h9"}
			continue
		}
		if arg.Key == "empty" {
			w.report.ConnectedAgents = []string{"S-" + arg.Vals[0]}
			continue
		}
		agent := "S-" + arg.Key
		if len(arg.Vals) > 0 {
			w.reserved["S-"+arg.Vals[0]], agent = w.reserved[agent], "S-"+arg.Vals[0]
		}
		w.report.Copies = append(w.report.Copies, w.copiesOn(agent, arg.Key)...)
	}
	w.reports++
	w.receive(client, &local.SyncVolumesDue{})
}

// reportWriter gives a reported volume a record with its last writer. The input is the version, and optionally the layout.
func (w *world) reportWriter(name, app, input string) {
	version, layout, _ := strings.Cut(input, " ")
	w.report = proto.CloneOf(w.report)
	for _, c := range w.report.Copies {
		if volumes.Label(c).Name == name {
			c.Found = &wire.FoundVolume{HasFiles: true, Record: &wire.DiskRecord{Id: volumes.ID(c), Used: true, Writer: app, WriterVersion: version, WriterLayout: layout}}
		}
	}
	w.reports++
	w.receive(client, &local.SyncVolumesDue{})
}

// reportTasks sets the tasks that use the reported copies of a volume.
func (w *world) reportTasks(name, input string) {
	w.report = proto.CloneOf(w.report)
	for _, c := range w.report.Copies {
		if volumes.Label(c).Name == name {
			c.Tasks = strings.Fields(input)
		}
	}
	w.reports++
	w.receive(client, &local.SyncVolumesDue{})
}

// reportVolumesOf updates the named volumes of one host in the report; none if they are lost.
func (w *world) reportVolumesOf(host string, isLost bool) {
	copies := slices.DeleteFunc(slices.Clone(w.report.GetCopies()), func(c *wire.VolumeCopy) bool { return c.AgentId == "S-"+host })
	if !isLost {
		copies = append(copies, slices.DeleteFunc(w.copiesOn("S-"+host, host), func(c *wire.VolumeCopy) bool { return volumes.Label(c).Name == "" })...)
	}
	if len(copies)+len(w.report.GetCopies()) > 0 {
		w.report = &wire.VolumesSynced{Copies: copies, Returning: w.report.GetReturning()}
		w.reports++
		w.receive(client, &local.SyncVolumesDue{})
	}
}

func (w *world) showUnusedVolumes(id string) {
	for _, effect := range w.rt.Receive(client, &pb.FindApps{Id: id}) {
		if found, ok := effect.Msg.(*pb.AppsFound); ok {
			fmt.Fprint(&w.out, strings.Join(append(found.Apps[0].UnusedVolumes, ""), "\n"))
		}
	}
}

func (w *world) showVolumes(volumes ...*pb.VolumeStatus) {
	for _, v := range volumes {
		fmt.Fprintf(&w.out, "%s: %s on '%s', generation %d, %d MB, apps %v", v.Id, v.State, v.Host, v.Generation, v.Size, v.Apps)
		if v.Member != nil {
			fmt.Fprintf(&w.out, ", member %d (%s of %s)", v.GetMember(), v.MemberName, v.MemberOf)
		}
		if v.Behind {
			w.out.WriteString(", behind")
		}
		if v.Move != nil {
			fmt.Fprintf(&w.out, "; move to %s: %s", v.Move.Host, v.Move.State)
		}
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
	if got, want := w.out.String(), "/shop/data: unavailable on 'h1', generation 2, 100 MB, apps []; "; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestVolumeIsNotAvailableWithoutMaster(t *testing.T) {
	stored, err := os.ReadFile("testdata/former/volume.binpb")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, kept: map[string][]byte{"marathon/volume/u": stored}}
	w.start(true)
	w.receive(master, &local.ActorTerminated{Pid: master.Text()})
	w.out.Reset()
	w.receive(client, &pb.FindVolumes{})
	if got, want := w.out.String(), "is unknown, because Marathon is not connected"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
