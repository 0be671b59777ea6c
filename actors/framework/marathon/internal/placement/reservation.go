package placement

import (
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	"github.com/troupe-project/troupe/actors/internal/volumes"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
)

// OwnerOf returns the framework and the instance for which a resource is reserved; empty if there is none.
func OwnerOf(r *resources.Resource) (framework, instance string) {
	for _, reservation := range r.Reservations() {
		for _, label := range reservation.GetLabels().GetLabels() {
			switch label.GetKey() {
			case volumes.LabelFramework:
				framework = label.GetValue()
			case volumes.LabelInstance:
				instance = label.GetValue()
			}
		}
	}
	return framework, instance
}

// IsFree reports whether a resource is available to any instance.
func IsFree(r *resources.Resource) bool {
	_, instance := OwnerOf(r)
	return instance == "" && r.Disk() == nil && !namedvolume.Reserved(r)
}

// Adjustment compares the CPUs and memory that an instance needs with those that are reserved for it. It returns the
// unreserved resources to add, and the reserved ones that it doesn't need.
func Adjustment(need, reserved resources.Resources) (missing, surplus resources.Resources) {
	for _, one := range []struct {
		name       string
		difference resources.Milli
	}{{"cpus", need.CPUs() - reserved.CPUs()}, {"mem", need.Mem() - reserved.Mem()}} {
		if one.difference > 0 {
			missing = missing.Add(resources.New(values.Scalar(one.name, one.difference.Float())))
		} else if found, enough := reserved.Find(resources.New(values.Scalar(one.name, -one.difference.Float()))); enough {
			surplus = surplus.Add(found)
		}
	}
	return missing, surplus
}

// AsVolume describes a persistent volume on a reserved disk.
func AsVolume(disk resources.Resources, id, containerPath, principal string) *mesos.Resource {
	volume := proto.CloneOf(disk.Protos()[0])
	if volume.Disk == nil {
		volume.Disk = &mesos.Resource_DiskInfo{}
	}
	volume.Disk.Persistence = &mesos.Resource_DiskInfo_Persistence{Id: &id, Principal: values.TextOf(principal)}
	volume.Disk.Volume = &mesos.Volume{Mode: mesos.Volume_RW.Enum(), ContainerPath: &containerPath}
	return volume
}

// Reserve returns the operation that makes these reservations.
func Reserve(what resources.Resources) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: what.Protos()}}
}

// Create returns the operation that creates persistent volumes.
func Create(volumes ...*mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_CREATE.Enum(), Create: &mesos.Offer_Operation_Create{Volumes: volumes}}
}

// Release destroys the volumes among reserved resources, and unreserves them.
func Release(reserved resources.Resources) []*mesos.Offer_Operation {
	var operations []*mesos.Offer_Operation
	if volumes := reserved.Filter(resources.PersistentVolumes); !volumes.IsEmpty() {
		destroy := &mesos.Offer_Operation{
			Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: &mesos.Offer_Operation_Destroy{Volumes: volumes.Protos()},
		}
		left, err := reserved.Apply(destroy)
		if err != nil {
			return nil
		}
		operations, reserved = append(operations, destroy), left
	}
	return append(operations, &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_UNRESERVE.Enum(), Unreserve: &mesos.Offer_Operation_Unreserve{Resources: reserved.Protos()},
	})
}
