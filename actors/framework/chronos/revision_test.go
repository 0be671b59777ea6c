package chronos_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "github.com/troupe-project/troupe/messages/chronos"
	marathonpb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/wire"
)

func revisionKey(number string) string { return "2026-01-01T00:00:0" + number + ".000Z" }

// runRevisions runs these commands for the group /shop:
//
//	prepare N [restores=N] [force] [remove=NAME]   prepares the jobs in the input; with the key k instead of N, for steps
//	steps                                          the master's complete list of steps, in text format
//	revised [N=open|committed]…                    the master's complete list
//	revision N                                     prints the state of a revision
//	commands                                       prints the stored jobs
//	history [purge]                                lists or deletes the jobs that revisions keep
//	sample                                         stores a revision in the format 1
func (w *world) runRevisions(d *datadriven.TestData) bool {
	switch d.Cmd {
	case "prepare":
		request := &pb.PrepareRevision{Group: "/shop", Key: revisionKey(d.CmdArgs[0].Key), Force: d.HasArg("force"), Recorded: d.HasArg("recorded")}
		if d.CmdArgs[0].Key == "k" {
			request.Key, request.ForSteps = "k", true
		}
		if d.MaybeScanArgs(w.t, "remove", &request.Remove); d.MaybeScanArgs(w.t, "restores", &request.Restores) {
			request.Restores = revisionKey(request.Restores)
		}
		for line := range strings.Lines(d.Input) {
			job := &pb.Job{}
			if err := protojson.Unmarshal([]byte(line), job); err != nil {
				d.Fatalf(w.t, "%v", err)
			}
			job.Schedule, job.EnvironmentVariables = "@yearly", []*pb.Variable{{Name: pb.GroupVariable, Value: "/shop"}}
			request.Jobs = append(request.Jobs, job)
		}
		w.receive(client, request)
	case "revised":
		project := &references.Project{Group: "/shop"}
		for _, arg := range d.CmdArgs {
			project.Revisions = append(project.Revisions, &references.Revision{Key: revisionKey(arg.Key), Number: uint32(arg.Key[0] - '0'), Committed: arg.Vals[0] == "committed"})
		}
		w.receive(master, &wire.RevisionsChanged{Sequence: w.watch.Sequence, Complete: new(true), Projects: []*references.Project{project}})
	case "steps":
		project := &references.Project{Group: "/shop"}
		for line := range strings.Lines(d.Input) {
			step := &references.Step{}
			if err := prototext.Unmarshal([]byte(`group: "/shop" `+line), step); err != nil {
				d.Fatalf(w.t, "%v", err)
			}
			project.Steps = append(project.Steps, step)
		}
		w.receive(master, &wire.RevisionsChanged{Sequence: w.watch.Sequence, Complete: new(true), Projects: []*references.Project{project}})
	case "revision":
		w.receive(client, &pb.FindRevision{Group: "/shop", Key: revisionKey(d.CmdArgs[0].Key)})
	case "commands":
		for _, key := range slices.Sorted(maps.Keys(w.kept)) {
			if r := (&pb.JobRecord{}); strings.HasPrefix(key, "chronos/job/") && proto.Unmarshal(w.kept[key], r) == nil {
				fmt.Fprintf(&w.out, "%s: %s, disabled %t\n", r.Job.Name, r.Job.Command, r.Job.Disabled)
			}
		}
	case "history":
		if d.HasArg("purge") {
			w.receive(client, &marathonpb.DeleteHistory{Group: "/shop"})
		} else {
			w.receive(client, &marathonpb.FindHistory{Group: "/shop"})
		}
	case "sample":
		stored, err := os.ReadFile("testdata/revision.binpb")
		if err != nil {
			d.Fatalf(w.t, "%v", err)
		}
		w.kept["chronos/revision/shop@"+revisionKey("9")] = stored
	default:
		return false
	}
	return true
}
