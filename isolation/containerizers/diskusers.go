package containerizers

import (
	"cmp"
	"iter"

	"github.com/troupe-project/troupe/isolation/container"
	"github.com/troupe-project/troupe/messages/mesos/v1"
)

// DiskUsers returns the directories of containers, sandboxes and images, by a name for messages. The tasks of an app or job share
// their names. sandboxes yields directories with the IDs of their executors.
func (s *Composing) DiskUsers(sandboxes iter.Seq2[string, string]) map[string][]string {
	users := map[string][]string{}
	add := func(kind, task string, directories ...string) {
		owner, _ := definitionOf(&mesos.TaskID{Value: &task})
		users[kind+" of "+owner] = append(users[kind+" of "+owner], directories...)
	}
	for sandbox, executor := range sandboxes {
		add("logs and sandboxes", executor, sandbox)
	}
	if s.Images == nil {
		return users
	}
	users["pulled images"] = []string{s.Images.LayersDirectory()}
	for _, id := range s.List() {
		order := s.Order(id)
		add("container files", cmp.Or(order.GetTaskId().GetValue(), order.GetExecutorId().GetValue(), container.Key(id)), s.Images.Changes(id)...)
	}
	return users
}
