package chronos

import (
	"testing"

	"github.com/troupe-project/troupe/actors/internal/volumes"
	pb "github.com/troupe-project/troupe/messages/chronos"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/namedvolume"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/wire"
)

// The variables that every run gets don't keep the agent from recognizing a second copy of an app.
func TestRunWithoutCommandIsSecondCopy(t *testing.T) {
	job := &pb.Job{
		Name: "copy", Shell: new(false), EnvironmentVariables: []*pb.Variable{{Name: pb.GroupVariable, Value: "/shop"}},
		Container: &pb.Container{Type: typeDocker, Image: "postgres", Volumes: []*pb.Volume{{ContainerPath: "/data", Persistent: &pb.PersistentVolume{Name: "data"}}}},
	}
	c := &Chronos{volumes: namedVolumes{locations: map[string]*wire.VolumeLocation{"/shop/data": {Id: "v"}}}}
	instance := &mesos.TaskInfo{Container: &mesos.ContainerInfo{
		Docker:  &mesos.ContainerInfo_DockerInfo{Image: new("postgres:17")},
		Volumes: []*mesos.Volume{namedvolume.Mount{ID: "v", Exclusive: "/shop/db"}.At("/data", false)},
	}}
	run := c.task(job, &pb.Run{Wish: &pb.Wish{}}, &mesos.Offer{}, resources.New())
	if _, found := volumes.SecondCopy(run, instance); !found {
		t.Errorf("not recognized: %v", run)
	}
}
