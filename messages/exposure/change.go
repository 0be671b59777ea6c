package exposure

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
)

// Change is the change of an input by a user who isn't an admin of /.
type Change struct {
	Input
	// Writer is the name of a workload that would write to a volume; empty if the user replaces the input.
	Writer string `json:"writer,omitempty"`
}

// Added omits the changes by writers that are stored already.
func Added(changes []Change, workloads []Workload) []Change {
	stored := map[Change]bool{}
	for _, w := range workloads {
		for _, write := range w.Writes {
			stored[write] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(changes), func(change Change) bool { return stored[change] })
}

// Check returns an error if a change affects a workload with access to its host.
func Check(changes []Change, workloads []Workload) error {
	changed := map[Input]bool{}
	for _, change := range changes {
		changed[change.Input] = true
	}
	for _, w := range workloads {
		at := slices.IndexFunc(w.Inputs, func(input Input) bool { return changed[input] })
		if at < 0 || w.Access == "" {
			continue
		}
		input := w.Inputs[at]
		if w.Group != input.Group() && !appid.Inside(w.Group, input.Group()) { // The user may not be allowed to see it.
			w.Name, w.Access = "a task of another group", "has access to its host"
		}
		return fmt.Errorf("only an admin of / can change the %s, because %s uses it and %s; ask an admin to make the change, "+
			"or to confine that task or give it another %s", input, w.Name, w.Access, input.Kind)
	}
	return nil
}

// ChangesOf returns the changes of volumes in a request to Marathon or Chronos.
func ChangesOf(request proto.Message) []Change {
	switch request := request.(type) {
	case *marathon.ChangeApps:
		return writesIn("/", &marathon.GroupChange{Apps: request.Changes})
	case *marathon.StartOperation:
		return writesIn("/", &marathon.GroupChange{Apps: request.Changes})
	case *marathon.ChangeGroup:
		return writesIn("/", request.Group)
	case *chronos.PutJob:
		if request.Job != nil {
			return OfJob(request.Job).Writes
		}
	case *chronos.PrepareRevision:
		var changes []Change
		for _, job := range request.Jobs {
			changes = append(changes, OfJob(job).Writes...)
		}
		return changes
	case *marathon.ChangeVolume:
		if request.Kind != marathon.ChangeVolume_DELETE { // A created volume can be filled from an archive.
			name, _, _ := strings.Cut(appid.Absolute(request.Id), "@")
			return []Change{{Input: Input{Volume, name}}}
		}
	}
	return nil
}

func writesIn(above string, group *marathon.GroupChange) (changes []Change) {
	id := appid.Under(above, group.GetId())
	for _, change := range group.GetApps() {
		changes = append(changes, ofAppIn(id, change.GetApp()).Writes...)
	}
	for _, below := range group.GetGroups() {
		changes = append(changes, writesIn(id, below)...)
	}
	return changes
}
