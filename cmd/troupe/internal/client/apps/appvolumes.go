package apps

import (
	"context"
	"slices"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// NamedVolumes returns the named volumes of an app. It asks Marathon only if the definition has any.
func NamedVolumes(ctx context.Context, client marathonapi.Client, app marathonapi.App) ([]marathonapi.Volume, error) {
	if !slices.ContainsFunc(app.GetContainer().GetVolumes(), func(m *pb.Volume) bool { return m.GetPersistent().GetName() != "" }) {
		return nil, nil
	}
	volumes, err := client.Volumes(ctx)
	return slices.DeleteFunc(volumes, func(v marathonapi.Volume) bool { return !slices.Contains(v.Apps, app.GetId()) }), err
}

// OwnVolumes returns the persistent volumes without a name that are deleted with an app or a pod, such as "data on host1".
func OwnVolumes(ctx context.Context, client marathonapi.Client, id string, pod bool) (volumes []string, err error) {
	add := func(host string, local []*pb.LocalVolume) {
		for _, volume := range local {
			volumes = append(volumes, volume.GetContainerPath()+" on "+host)
		}
	}
	if pod {
		var found marathonapi.Pod
		found, err = client.Pod(ctx, id)
		for _, instance := range found.Instances {
			add(instance.AgentHostname, instance.LocalVolumes)
		}
	} else {
		var found marathonapi.App
		found, err = client.App(ctx, id)
		for _, task := range found.Tasks {
			add(task.GetHost(), task.LocalVolumes)
		}
	}
	if cli.IsNotFound(err) {
		return nil, nil
	}
	return volumes, err
}
