package agent

import (
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/resources"
)

// A repeated creation leaves one volume, even if there is enough reserved space for a second one.
func TestVolumeIsCreatedOnce(t *testing.T) {
	total, err := resources.Parse("disk(db):128", "*")
	if err != nil {
		t.Fatal(err)
	}
	volume := &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(64.0)}, Reservations: total.Protos()[0].Reservations,
		Disk: &mesos.Resource_DiskInfo{
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("data")},
			Volume:      &mesos.Volume{ContainerPath: new("data"), Mode: mesos.Volume_RW.Enum()},
		},
	}
	create := &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: []*mesos.Resource{volume}}}
	a := &Agent{total: total}
	for range 2 {
		if a.total, err = a.totalAfter(create); err != nil {
			t.Fatal(err)
		}
		if volumes := a.total.Filter(resources.PersistentVolumes).Protos(); len(volumes) != 1 {
			t.Fatalf("got %v, want one volume", a.total)
		}
	}
}
