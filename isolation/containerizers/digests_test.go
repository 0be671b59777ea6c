package containerizers

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/images"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

// A refused login stays a problem until the registry accepts one, and is checked often so that a renewal ends it soon.
func TestChecksOfImageWithLogin(t *testing.T) {
	image := &mesos.Image{Docker: &mesos.Image_Docker{Config: secrets.Reference("shop/pull")}}
	watched := &watchedImage{image: "ghcr.io/shop/web:1", order: &local.LaunchContainer{
		TaskId: &mesos.TaskID{Value: new("shop_web.instance-1")}, Container: &mesos.ContainerInfo{Mesos: &mesos.ContainerInfo_MesosInfo{Image: image}},
	}}
	now := time.Now()
	for n, step := range []struct {
		result error
		kind   string
		pause  time.Duration
	}{
		{nil, "", loginInterval},
		{images.ErrDenied, "login_refused", auditInterval},
		{errors.New("timeout"), "login_refused", loginInterval},
		{nil, "", loginInterval},
		{fs.ErrNotExist, "image_lost", digestRetryInterval},
	} {
		watched.record(step.result, now)
		if kind, pause := watched.trouble().GetKind(), watched.next.Sub(now); kind != step.kind || pause != step.pause {
			t.Errorf("step %d: got the problem %q and a pause of %v, want %q and %v", n, kind, pause, step.kind, step.pause)
		}
	}
}
