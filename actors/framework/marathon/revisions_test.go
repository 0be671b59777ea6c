package marathon_test

import (
	"os"
	"slices"
	"testing"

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
	for reported, want := range map[string]string{"0.3.0+5": "", version.Reported(): "2026-01-01T00:00:09.001Z"} {
		w.receive(client, &local.ClusterVersions{Servers: []*local.ServerVersion{{Name: "chronos", Version: reported}}})
		w.receive(client, &pb.FindRevisions{Group: "/shop", NewKey: true})
		if got := lastSent[*pb.RevisionsFound](w); got == nil || got.Key != want {
			t.Errorf("with Chronos %s: got %v, want the key %q", reported, got, want)
		}
	}
}
