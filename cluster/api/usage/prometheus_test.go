package usage

import (
	"slices"
	"testing"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/secrets"
)

func TestFrameworkCannotNameAppsOfOtherGroups(t *testing.T) {
	for group, want := range map[string]string{"": "/shop/web", "/shop": "/shop/web", "/lab": "/lab/shop/web"} {
		r := reading{tasks: []view.TaskRun{{
			LocalTaskChanged: &local.LocalTaskChanged{Task: &mesos.Task{TaskId: &mesos.TaskID{Value: new("shop_web.instance-1")}}},
			Framework: &mesos.FrameworkInfo{
				Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(secrets.GroupLabel), Value: &group}}},
			},
		}}}
		if got := r.labels()[slices.Index(labels, "app")]; got != want {
			t.Errorf("in the group %q, the app is %s, want %s", group, got, want)
		}
	}
}
