package container

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// Launches that never finish delay others only for maxSlotTime.
func TestLaunchSlotsExpire(t *testing.T) {
	h := newTestHost(t)
	defer h.Close()
	for range cap(launchSlots) + 1 {
		defer h.newContainer(h.shell("stuck", "true")).awaitSlot()()
	}
}

// Nested containers, downloads and destroyed containers don't wait for a slot.
func TestLaunchWithoutSlot(t *testing.T) {
	h := newTestHost(t)
	defer h.Close()
	for range cap(launchSlots) {
		launchSlots <- struct{}{}
		defer func() { <-launchSlots }()
	}
	nested, download := h.shell("nested", "true"), h.shell("download", "true")
	nested.ContainerId.Parent = &mesos.ContainerID{Value: proto.String("parent")}
	download.Command.Uris = []*mesos.CommandInfo_URI{{Value: proto.String("/file")}}
	destroyed := h.newContainer(h.shell("destroyed", "true"))
	destroyed.destroy(nil)
	for _, ct := range []*container{h.newContainer(nested), h.newContainer(download), destroyed} {
		ct.awaitSlot()()
		if len(launchSlots) != cap(launchSlots) {
			t.Fatalf("%s has freed the slot of another container", ct.key)
		}
	}
}
