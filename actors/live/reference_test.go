package live

import (
	"fmt"
	"testing"

	"github.com/troupe-project/troupe/actors"
)

func TestReferencesForgetEndedActors(t *testing.T) {
	node := &Node{self: actors.PID{Address: "here:1"}}
	cache := references{node: node}
	localActor := func(name string, ended bool) *reference {
		found, box := cache.find(actors.PID{Name: name, Address: "here:1", Incarnation: node.self.Incarnation}), &mailbox{shell: &shell{}}
		box.shell.ended.Store(ended)
		found.mailbox.Store(box)
		return found
	}
	running, remote := localActor("running", false), cache.find(actors.PID{Name: "remote", Address: "there:1"})
	for i := range 2 * maxReferences {
		if localActor(fmt.Sprint("ended", i), true); len(cache.known) > minReferences {
			t.Fatalf("the cache has %d addresses after %d actors have ended", len(cache.known), i+1)
		}
	}
	if cache.find(running.pid) != running || cache.find(remote.pid) != remote {
		t.Error("the cache has forgotten an address that is in use")
	}
}
