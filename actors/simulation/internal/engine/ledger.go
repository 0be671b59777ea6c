package engine

import (
	"fmt"
	"net/http"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/simulation"
	pb "github.com/troupe-project/troupe/messages/marathon"
	simulationpb "github.com/troupe-project/troupe/messages/simulation"
)

// MarathonRole is Marathon's role, for which it reserves volumes.
const MarathonRole = "services"

// creatorKind creates the volumes of Options.NamedVolumes in each life of Marathon.
const creatorKind actors.Kind = "volume-creator"

// requireMarathon adds Marathon without apps, unless the cluster has one. It keeps the ledger of the guests' volumes.
func (c *Cluster) requireMarathon() {
	if c.FindService(marathon.Kind) != nil {
		return
	}
	kinds := map[actors.Kind]actors.Spec{
		marathon.Kind: marathon.Spec(),
		creatorKind:   {New: func(actors.Message) actors.Actor { return &volumeCreator{c, c.Options.NamedVolumes} }},
	}
	c.AddService(&FrameworkHost{}, kinds, MarathonRole, marathon.New(marathon.Config{Role: MarathonRole}), func(n *simulation.Node) {
		n.Spawn(string(creatorKind), creatorKind, nil)
	})
}

// volumeCreator sends one request at a time.
type volumeCreator struct {
	cluster *Cluster
	missing []string
}

// Receive implements actors.Actor.
func (v *volumeCreator) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *pb.VolumeStatus:
		v.missing = v.missing[1:]
	case *pb.Refused:
		if msg.GetStatus() != http.StatusServiceUnavailable {
			v.cluster.World.Fail(fmt.Errorf("create the volume %s of Options.NamedVolumes: %s", v.missing[0], msg.GetMessage()))
		}
	case *simulationpb.WorkloadDue:
		ctx.Send(SchedulerOf(ctx), &pb.ChangeVolume{Kind: pb.ChangeVolume_CREATE, Id: v.missing[0], Host: v.cluster.Agents[0].Hostname})
		return
	}
	if len(v.missing) > 0 {
		ctx.After(100*time.Millisecond, &simulationpb.WorkloadDue{})
	}
}
