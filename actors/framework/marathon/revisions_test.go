package marathon_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// lastSent returns the last message of a type that the scheduler has sent.
func lastSent[M proto.Message](w *world) (last M) {
	for _, message := range w.sent {
		if found, is := message.then.(M); is {
			last = found
		}
	}
	return last
}

// A project in the format 1 keeps its images. It gets no further revision while a server is outdated.
func TestStoredProject(t *testing.T) {
	stored, err := os.ReadFile("testdata/former/project.binpb")
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, kept: map[string][]byte{"marathon/project/shop": stored}, settings: marathon.Config{PublishReferences: true}}
	w.start(true)
	want := &references.Group{Name: "/shop", Definitions: []*references.Definition{{
		Kind: "revision", Id: "/shop", Images: []string{"troupe.internal/shop/web:7"},
		Revision: &references.Revision{Key: "2026-01-01T00:00:09.000Z", Number: 7, Committed: true},
	}}}
	if got := lastSent[*wire.PublishReferences](w).GetGroups(); !slices.ContainsFunc(got, func(g *references.Group) bool { return proto.Equal(g, want) }) {
		t.Errorf("got the references %v, want %v", got, want)
	}
	for reported, want := range map[string]string{"": "", version.Reported(): "2026-01-01T00:00:09.001Z"} {
		w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: reported}}})
		w.receive(client, &pb.FindRevisions{Group: "/shop", NewKey: true})
		if got := lastSent[*pb.RevisionsFound](w); got == nil || got.Key != want {
			t.Errorf("with the master %q: got %v, want the key %q", reported, got, want)
		}
	}
}

// An app that has become confined stays confined in a rollback.
func TestRollbackOfConfinedApp(t *testing.T) {
	w := &world{t: t, settings: marathon.Config{PublishReferences: true}}
	w.start(false)
	w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "master", Version: version.Reported()}}})
	find := func(request *pb.FindRevisions) *pb.RevisionsFound {
		w.see(w.rt.Advance(time.Minute))
		request.Group = "/shop"
		w.receive(client, request)
		return lastSent[*pb.RevisionsFound](w)
	}
	start := func(restores uint32, changes ...*pb.AppChange) {
		key := find(&pb.FindRevisions{NewKey: true}).Key
		w.receive(client, &pb.StartOperation{
			Changes:  changes,
			Revision: &pb.RevisionRequest{Group: "/shop", Key: key, Apps: []string{"/shop/web"}, Restores: restores},
		})
		all := find(&pb.FindRevisions{}).Revisions
		if len(all) == 0 || all[0].Key != key || all[0].State != pb.Revision_COMMITTED {
			t.Fatalf("got the revisions %v after:\n%s", all, &w.out)
		}
	}
	for n, image := range []string{"web:1", "web:2"} {
		start(0, &pb.AppChange{Whole: true, App: &pb.App{
			Id: new("/shop/web"), Instances: new(int32(0)), Confined: new(n > 0),
			Container: &pb.Container{Type: new("DOCKER"), Docker: &pb.Docker{Image: &image}}, Networks: []*pb.Network{{Mode: new("container/bridge")}},
		}})
	}
	planned := find(&pb.FindRevisions{Rollback: new(uint32(1))}).Rollback.Apps[0].After
	start(1)
	w.receive(client, &pb.FindApps{Id: "/shop/web"})
	for name, got := range map[string]*pb.App{"planned": planned, "stored": lastSent[*pb.AppsFound](w).Apps[0].App} {
		if !got.GetConfined() || got.Container.Docker.GetImage() != "web:1" {
			t.Errorf("the %s app is %v, want web:1, confined", name, got)
		}
	}
}
