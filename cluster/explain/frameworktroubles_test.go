package explain

import (
	"testing"

	"github.com/troupe-project/troupe/cluster/api/view"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

func TestArgumentsOfJobNameNoApp(t *testing.T) {
	for id, want := range map[string]string{"shop_web.instance-1._app.1": "/shop/web", "ct:1:0:backup:--host=db.instance-1": ""} {
		task := &view.Task{Task: &mesos.Task{Name: new("name"), TaskId: &mesos.TaskID{Value: new(id)}}}
		if got := appOf(task); got != want {
			t.Errorf("the app of %s is %q, want %q", id, got, want)
		}
	}
}
