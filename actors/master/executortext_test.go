package master

import (
	"strings"
	"testing"

	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// A recording doesn't mask texts, so a secret in one would be readable, and differ in a replay.
func TestExecutorTextHasNoSecrets(t *testing.T) {
	const hidden = "hunter2"
	mount := &mesos.Volume_Source_CSIVolume_VolumeCapability_MountVolume{MountFlags: []string{"password=" + hidden}}
	info := &mesos.ExecutorInfo{Container: &mesos.ContainerInfo{
		Mesos: &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{Docker: &mesos.Image_Docker{
			Name: new("shop/web"), Credential: &mesos.Credential{Principal: new("eve"), Secret: new(hidden)},
		}}},
		Volumes: []*mesos.Volume{{Source: &mesos.Volume_Source{CsiVolume: &mesos.Volume_Source_CSIVolume{
			StaticProvisioning: &mesos.Volume_Source_CSIVolume_StaticProvisioning{
				VolumeCapability: &mesos.Volume_Source_CSIVolume_VolumeCapability{AccessType: &mesos.Volume_Source_CSIVolume_VolumeCapability_Mount{Mount: mount}},
			},
		}}}},
	}}
	if text := executorText(info); strings.Contains(text, hidden) || !strings.Contains(text, "eve") || len(mount.MountFlags) != 1 {
		t.Errorf("got %s; the flags are now %q", text, mount.MountFlags)
	}
}
