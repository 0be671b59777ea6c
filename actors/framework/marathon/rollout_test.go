package marathon_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/definition"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// rollOut runs the script commands for runs, canaries and moves:
//
//	promote APP [force]   promotes the canaries of the app's deployment
//	cancel APP [force]    cancels the app's deployment
//	renew N               renews the run of the Nth task
//	stop N [force]        deletes the run of the Nth task
//	rejected N            the master reports that the offer for the Nth task was no longer valid
//	move N...             marks these tasks as leaving
//	command N             prints the command of the Nth task
//	states                prints the states of the apps in a list
//	reasons APP           prints the state and the diagnosis of an app
//	steps                 prints the remaining steps of all deployments
//	slots APP             prints the app's stored rollout, with the commands of its versions
//	unroll APP            removes the app's stored rollout, which version 0.3.0 didn't write
//	unseal APP            removes the entry that version 0.3.0 deletes when it leads
//	sample FILE           replaces the stored state with an app's record in testdata/former
func (w *world) rollOut(t *testing.T, d *datadriven.TestData) {
	var tasks []string
	var first *mesos.TaskInfo
	for _, arg := range d.CmdArgs {
		if n, err := strconv.Atoi(arg.Key); err == nil && n <= len(w.tasks) {
			tasks, first = append(tasks, w.tasks[n-1].GetTaskId().GetValue()), cmp.Or(first, w.tasks[n-1])
		}
	}
	run := strings.TrimRight(first.GetTaskId().GetValue(), "0123456789")
	switch run = strings.TrimSuffix(run, "."); d.Cmd {
	case "promote":
		w.receive(client, &pb.PromoteDeployment{Id: w.deploymentOf(d.CmdArgs[0].Key), Force: d.HasArg("force")})
	case "cancel":
		w.receive(client, &pb.CancelDeployment{Id: w.deploymentOf(d.CmdArgs[0].Key), Force: d.HasArg("force")})
	case "renew":
		w.receive(client, &pb.RenewRun{Id: run})
	case "stop":
		w.receive(client, &pb.DeleteRun{Id: run, Force: d.HasArg("force")})
	case "move":
		w.receive(client, &pb.MoveInstances{TaskIds: tasks})
	case "states":
		for _, effect := range w.rt.Receive(client, &pb.FindApps{WithState: true}) {
			found, _ := effect.Msg.(*pb.AppsFound)
			for _, status := range found.GetApps() {
				fmt.Fprintln(&w.out, status.App.GetId(), status.State)
			}
		}
	case "reasons":
		for _, effect := range w.rt.Receive(client, &pb.FindApps{Id: d.CmdArgs[0].Key, WithDiagnosis: true}) {
			found, _ := effect.Msg.(*pb.AppsFound)
			for _, status := range found.GetApps() {
				fmt.Fprintln(&w.out, status.State)
				w.showDiagnosis(status.Diagnosis)
			}
		}
	case "steps":
		for _, effect := range w.rt.Receive(client, &pb.FindDeployments{}) {
			if found, ok := effect.Msg.(*pb.DeploymentsFound); ok {
				w.showSteps(found.Deployments)
			}
		}
	case "slots", "unroll", "sample":
		w.storedRollout(t, d.Cmd, d.CmdArgs[0].Key)
	case "unseal":
		delete(w.kept, "marathon/lost/seal"+d.CmdArgs[0].Key)
	case "command":
		fmt.Fprintln(&w.out, first.GetCommand().GetValue())
	case "rejected":
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
			TaskId: first.TaskId, State: mesos.TaskState_TASK_DROPPED.Enum(), Reason: mesos.TaskStatus_REASON_INVALID_OFFERS.Enum(),
		}}})
	}
}

func (w *world) showSteps(deployments []*pb.Deployment) {
	for _, d := range deployments {
		for _, step := range d.Steps[d.GetCurrentStep()-1:] {
			for _, action := range step.Actions {
				fmt.Fprintln(&w.out, action.GetAction(), action.GetApp())
			}
		}
	}
}

func (w *world) deploymentOf(app string) string {
	for _, effect := range w.rt.Receive(client, &pb.FindApps{Id: app}) {
		if found, ok := effect.Msg.(*pb.AppsFound); ok {
			return strings.Join(found.Apps[0].Deployments, "")
		}
	}
	return ""
}

// showRollout prints the responses about runs and moves, and reports whether msg is one.
func (w *world) showRollout(msg actors.Message) bool {
	line := func(words ...string) {
		fmt.Fprintln(&w.out, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
	}
	switch msg := msg.(type) {
	case *pb.RunsFound:
		for _, run := range msg.Runs {
			line(run.AppId, "'"+run.Cmd+"'", run.State, map[bool]string{true: "(active)"}[run.Active], run.Message)
			for _, name := range run.OmittedVolumes {
				line("without", name)
			}
		}
	case *pb.MovesFound:
		for _, move := range msg.Moves {
			line(move.AppId, move.Host, move.State, move.Reason)
		}
		for _, app := range msg.Rebalancing {
			line("rebalancing", app)
		}
	case *pb.DeploymentsFound:
		for _, abort := range msg.Aborts {
			line("aborted:", abort.GetReason())
		}
		return len(msg.Aborts) > 0
	default:
		return false
	}
	return true
}

// testdata/former/rollouts.json is the state that the first version with runs, canaries and moves stored: a running
// release, a ready canary that is promoted after a minute, and a leaving instance.
func TestStoredRollouts(t *testing.T) {
	w := &world{t: t}
	w.loadState("rollouts.json")
	w.start(true)
	w.receive(client, &pb.FindRuns{})
	w.receive(client, &pb.FindMoves{})
	w.see(w.rt.Advance(time.Minute))
	w.receive(client, &pb.FindDeployments{})
	for _, want := range []string{"/web 'migrate' running (active)", "/worker h1 moving", "ReleaseApplication /web", "RestartApplication /api"} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("got:\n%s\nwant %q", &w.out, want)
		}
	}
}

func (w *world) storedRollout(t *testing.T, command, argument string) {
	if command == "sample" {
		sample := &pb.AppRecord{}
		stored, err := os.ReadFile("testdata/former/" + argument)
		if err := cmp.Or(err, proto.Unmarshal(stored, sample)); err != nil {
			t.Fatal(err)
		}
		w.kept = map[string][]byte{"marathon/app" + sample.GetId(): stored}
		return
	}
	record := w.storedApp(t, argument)
	switch r := record.Rollout; command {
	case "unroll":
		record.Rollout, record.ByOperation = nil, nil
		w.replaceApp(record)
	default:
		name := func(version string) string { return cmp.Or(definition.At(record, version).GetCmd(), "none") }
		fmt.Fprintf(&w.out, "%s, stable %s, target %s", strings.TrimSuffix(fmt.Sprint(r.Phase, r.Reason), " NONE"), name(r.Stable.GetVersion()), name(r.Target.Version))
		for _, slots := range r.Held {
			fmt.Fprintf(&w.out, ", holds %s: %s", cmp.Or(slots.Name, fmt.Sprint(slots.Count)), name(slots.Version))
		}
		fmt.Fprintln(&w.out)
	}
}

// showDiagnosis marks the blocking reasons with "!".
func (w *world) showDiagnosis(d *pb.Diagnosis) {
	fmt.Fprintln(&w.out, d.Id+":", d.Summary)
	for _, one := range d.Reasons {
		fmt.Fprintf(&w.out, "%s %s: %s\n", map[bool]string{true: "!", false: "-"}[one.Blocking], one.Code, one.Text)
		if one.Instructions() != "" {
			fmt.Fprintln(&w.out, " ", one.Instructions())
		}
	}
	for _, member := range d.Members {
		w.showDiagnosis(member)
	}
}
