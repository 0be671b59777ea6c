package chronos_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	pb "github.com/troupe-project/troupe/messages/chronos"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// The state must not contain functions, channels or pointers to external data, which can't be recorded.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(framework.New(&local.FrameworkConfig{}, chronos.New(chronos.Config{}))); err != nil {
		t.Error(err)
	}
}

var (
	self   = actors.PID{Name: "chronos", Address: "10.0.0.9:0"}
	master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}
	client = actors.PID{Name: "client", Address: "10.0.0.9:0"}
	store  = actors.PID{Name: "store", Address: "10.0.0.9:0"}
)

// TestScripts runs testdata/*.txt. The script controls a master, a store and clients:
//
//	new [restart] [notices]  starts the scheduler; restart keeps the stored state, notices enables notifications,
//	                      patient sets MinUnreachableTime, fields prints the fields of problems
//	left                  jobs stored by the original Chronos, in the format of job; the next start imports them
//	job                   creates or changes jobs, one JSON object per line
//	plan                  prints the effect of such changes without making them
//	run|success|kill|delete NAME [ARGUMENTS]   client requests for a job
//	offer HOST RESOURCES [attributes=…] [role=…]  offers the resources of an agent
//	update N STATE [agent] [reason=…]  status of the Nth launched task, from the master or, with `agent`, from an agent;
//	                      the input is its message
//	found ID STATE        the master reports a task that was not launched here
//	stored NAME           turns the stored record of a job into one of version 0.1.0
//	located               sets the master's response about named volumes
//	refuse CALL           reports that a call has not reached the master
//	task N                prints the Nth launched task, one field per line
//	as [LEVEL GROUP]      sets the grant of the client; without arguments, it may do everything
//	wait D                advances time
//	clock D               changes the clock by D, forward or back
//	jobs                  prints the jobs as clients see them
//	metrics               prints the counters
//
// The output contains the messages to the master and to clients. The store answers immediately, unless `store slow` delays its answers until `store answers`. The clock starts at the beginning of 2026 in UTC.
func TestScripts(t *testing.T) { runScripts(t, false) }

// The effects are the same if the framework is saved to an image and restored after every turn.
func TestScriptsThroughImages(t *testing.T) {
	hosttest.Slow(t, "simulation")
	runScripts(t, true)
}

func runScripts(t *testing.T, images bool) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		w := &world{t: t, images: images, now: actortest.Epoch}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w.out.Reset()
			w.run(d)
			return w.out.String()
		})
		for _, message := range w.sent {
			if !proto.Equal(message[0], message[1]) {
				t.Errorf("a message has changed since it was sent: got %v, want %v", message[0], message[1])
			}
		}
	})
}

// world is the environment of the scheduler.
type world struct {
	showsReasons bool

	watch   *wire.WatchRevisions // the last request
	located *wire.VolumesSynced  // the response to requests about volumes
	claims  string               // the last ones

	caller   *local.Caller // of requests
	t        *testing.T
	images   bool
	rt       *actortest.Runtime
	now      time.Time
	out      strings.Builder
	kept     map[string][]byte
	slow     bool
	troubled bool // problems were reported to operators
	notices  bool
	fields   bool // problems are printed with their fields
	patient  bool // with MinUnreachableTime
	held     []*local.StoreEntries
	left     []*pb.Job // by the original Chronos
	offers   int
	tasks    []*mesos.TaskInfo
	sent     [][2]proto.Message // Sent messages and copies of them: sent messages must not change, since others may read them at any time.
}

func (w *world) run(d *datadriven.TestData) {
	if w.runRevisions(d) {
		return
	}
	argument := func(i int) string {
		if i < len(d.CmdArgs) {
			return d.CmdArgs[i].String()
		}
		return ""
	}
	switch d.Cmd {
	case "new":
		w.notices, w.patient, w.fields = d.HasArg("notices"), d.HasArg("patient"), d.HasArg("fields")
		w.start(d.HasArg("restart"))
	case "job", "plan", "left":
		plan := &pb.PlanJobs{}
		for line := range strings.Lines(d.Input) {
			job := &pb.Job{}
			if err := protojson.Unmarshal([]byte(line), job); err != nil {
				d.Fatalf(w.t, "%v", err)
			}
			put := &pb.PutJob{Job: job, Dependent: len(job.Parents) > 0}
			switch d.Cmd {
			case "job":
				w.receive(client, put)
			case "plan":
				plan.Jobs = append(plan.Jobs, put)
			case "left":
				w.left = append(w.left, job)
			}
		}
		if d.Cmd == "plan" {
			w.receive(client, plan)
		}
	case "stored":
		key, record := "chronos/job/"+argument(0), &pb.JobRecord{}
		if err := proto.Unmarshal(w.kept[key], record); err != nil || record.Job == nil {
			d.Fatalf(w.t, "no entry %s: %v", key, err)
		}
		record.Rules = 0
		w.kept[key], _ = proto.Marshal(record)
	case "found":
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: &mesos.TaskStatus{
			TaskId: &mesos.TaskID{Value: new(argument(0))}, AgentId: &mesos.AgentID{Value: new("S-h")},
			State: mesos.TaskState(mesos.TaskState_value["TASK_"+argument(1)]).Enum(), Uuid: []byte(argument(1)),
		}}})
	case "run":
		w.receive(client, &pb.RunJob{Name: argument(0), Arguments: argument(1)})
	case "as":
		if w.caller = nil; len(d.CmdArgs) > 0 {
			level, _ := rights.ParseLevel(d.CmdArgs[0].Key)
			w.caller = &local.Caller{Principal: "eve", Rights: rights.Levels(map[string]rights.Level{d.CmdArgs[1].Key: level})}
		}
	case "versions": // NOW is the version of this build
		versions := &local.ClusterVersions{}
		if err := prototext.Unmarshal([]byte(strings.ReplaceAll(d.Input, "NOW", version.Reported())), versions); err != nil {
			d.Fatalf(w.t, "%v", err)
		}
		w.receive(client, versions)
	case "group": // ACTION GROUP
		action := pb.ChangeGroup_Action(pb.ChangeGroup_Action_value[argument(0)])
		w.receive(client, &pb.ChangeGroup{Action: action, Group: argument(1)})
	case "success":
		w.receive(client, &pb.MarkSuccess{Name: argument(0)})
	case "kill":
		w.receive(client, &pb.KillRuns{Name: argument(0)})
	case "delete":
		w.receive(client, &pb.DeleteJob{Name: argument(0)})
	case "offer":
		w.offers++
		offer := &mesos.Offer{
			Id: &mesos.OfferID{Value: new(fmt.Sprintf("O%d", w.offers))}, Hostname: new(argument(0)), AgentId: &mesos.AgentID{Value: new("S-" + argument(0))},
			Resources: framework.MustParse(argument(1)).Protos(),
		}
		if role, given := d.Arg("role"); given {
			offer.AllocationInfo = &mesos.Resource_AllocationInfo{Role: &role.Vals[0]}
		}
		if d.HasArg("attributes") {
			var text string
			d.ScanArgs(w.t, "attributes", &text)
			offer.Attributes, _ = resources.ParseAttributes(text)
		}
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: []*mesos.Offer{offer}}})
	case "update":
		var n int
		if _, err := fmt.Sscan(argument(0), &n); err != nil || n < 1 || n > len(w.tasks) {
			d.Fatalf(w.t, "no task %s was launched", argument(0))
		}
		status := &mesos.TaskStatus{
			TaskId: w.tasks[n-1].TaskId, AgentId: w.tasks[n-1].AgentId, State: mesos.TaskState(mesos.TaskState_value["TASK_"+argument(1)]).Enum(),
		}
		if d.Input != "" {
			status.Message = new(d.Input)
		}
		if d.HasArg("agent") {
			status.Uuid = []byte(fmt.Sprintf("%s of %d at %d", argument(1), n, w.rt.Now().UnixNano()))
		}
		if d.HasArg("reason") {
			var reason string
			d.ScanArgs(w.t, "reason", &reason)
			status.Reason = mesos.TaskStatus_Reason(mesos.TaskStatus_Reason_value["REASON_"+reason]).Enum()
		}
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: status}})
	case "located": // in text format
		located := &wire.VolumesSynced{}
		if err := prototext.Unmarshal([]byte(d.Input), located); err != nil {
			d.Fatalf(w.t, "%v", err)
		}
		w.located = located
	case "refuse":
		w.receive(master, &wire.SchedulerCallRefused{
			Type: schedulerv1.Call_Type(schedulerv1.Call_Type_value[argument(0)]).Enum(), Status: new(uint32(503)), Message: new("connection refused"),
		})
	case "task":
		var n int
		fmt.Sscan(argument(0), &n)
		w.out.WriteString(strings.ReplaceAll(codec.Describe(w.tasks[n-1]), ", ", "\n"))
	case "wait", "clock":
		wait, err := time.ParseDuration(argument(0))
		if err != nil {
			d.Fatalf(w.t, "%v", err)
		}
		if d.Cmd == "clock" {
			w.rt.SetClock(wait)
		} else {
			w.rt.AdvanceWithStore(wait, w.see)
		}
	case "store":
		w.slow = argument(0) == "slow"
		for _, change := range w.held {
			w.receive(store, w.keep(change))
		}
		w.held = nil
	case "jobs":
		w.showsReasons = d.HasArg("reasons")
		w.receive(client, &pb.FindJobs{})
	case "metrics":
		w.receive(client, &pb.FindMetrics{})
	default:
		d.Fatalf(w.t, "unknown command %s", d.Cmd)
	}
}

// command is a script command.
func command(name string, args ...string) *datadriven.TestData {
	d := &datadriven.TestData{Cmd: name}
	for _, arg := range args {
		d.CmdArgs = append(d.CmdArgs, datadriven.CmdArg{Key: arg})
	}
	return d
}

func (w *world) start(again bool) {
	if !again {
		w.kept = map[string][]byte{}
	}
	if w.rt != nil {
		w.now = w.rt.Now()
	}
	w.held, w.slow, w.troubled = nil, false, false // State that was not stored yet is lost.
	config := &local.FrameworkConfig{
		Info: &mesos.FrameworkInfo{User: new("root"), Name: new("chronos")}, StorePid: store.Text(), MasterPid: master.Text(),
	}
	settings := chronos.Config{DisableAfter: 3, Notify: w.notices, Cluster: "prod"}
	if w.patient {
		settings.MinUnreachableTime = 22 * time.Second
	}
	scheduler := chronos.New(settings)
	w.rt = actortest.New(self, framework.New(config, scheduler))
	w.rt.SetClock(w.now.Sub(actortest.Epoch))
	if w.images {
		w.rt.ThroughImages(func() actors.Actor {
			*scheduler = *chronos.New(settings)
			return framework.New(config, scheduler)
		})
	}
	w.see(w.rt.Start())
}

func (w *world) tell(event *schedulerv1.Event) { w.receive(master, event) }

func (w *world) note(message proto.Message) {
	w.sent = append(w.sent, [2]proto.Message{message, proto.Clone(message)})
}

// receive delivers a message to the scheduler and handles its effects.
func (w *world) receive(from actors.PID, message actors.Message) {
	if field := message.ProtoReflect().Descriptor().Fields().ByName("caller"); field != nil && w.caller != nil {
		message.ProtoReflect().Set(field, protoreflect.ValueOf(w.caller.ProtoReflect()))
	}
	w.note(message)
	w.see(w.rt.Receive(from, message))
}

// see simulates the other participants: it answers requests to the store and the master, and prints relevant messages.
func (w *world) see(effects actortest.Effects) {
	for _, effect := range effects {
		if effect.Kind != actortest.Sent {
			continue
		}
		w.note(effect.Msg)
		switch msg := effect.Msg.(type) {
		case *local.FetchEntries:
			fetched := &local.EntriesFetched{}
			for _, key := range slices.Sorted(maps.Keys(w.kept)) {
				fetched.Entries = append(fetched.Entries, &local.Entry{Key: key, Value: w.kept[key]})
			}
			for _, job := range w.left {
				encoded, err := proto.Marshal(job)
				if err != nil {
					w.t.Fatal(err)
				}
				fetched.Entries = append(fetched.Entries, &local.Entry{Key: chronos.KeyFormer + job.Name, Value: encoded})
			}
			w.left = nil
			w.receive(store, fetched)
		case *local.StoreEntries:
			if w.slow {
				w.held = append(w.held, msg)
				continue
			}
			w.receive(store, w.keep(msg))
		case *schedulerv1.Call:
			w.hear(msg)
		case *pb.JobsFound:
			for _, status := range msg.Jobs {
				w.show(status)
			}
		case *pb.JobsPlanned:
			for _, job := range msg.Jobs {
				if job.Refused != "" {
					fmt.Fprintln(&w.out, job.Refused)
					continue
				}
				fmt.Fprintf(&w.out, "%s: created %t, same %t", job.After.Name, job.Before == nil, proto.Equal(job.Before, job.After))
				if job.Next != 0 {
					fmt.Fprintf(&w.out, ", next %s", w.clock(time.UnixMilli(job.Next)))
				}
				w.out.WriteByte('\n')
			}
		case *pb.MetricsFound:
			for _, numbers := range []map[string]int64{msg.Gauges, msg.Counters} {
				for _, name := range slices.Sorted(maps.Keys(numbers)) {
					fmt.Fprintf(&w.out, "%s %d\n", name, numbers[name])
				}
			}
		case *pb.Refused:
			fmt.Fprintf(&w.out, "%d %s\n", msg.Status, msg.Message)
		case *pb.Notice:
			fmt.Fprintf(&w.out, "notice: %s\n%s\n", msg.Subject, strings.TrimSpace(msg.Message))
		case *wire.ReportTroubles:
			w.report(msg.Troubles)
		case *wire.SyncVolumes:
			w.synced(msg)
		case *wire.WatchRevisions:
			w.watch = msg
			for _, step := range msg.Taken {
				result := step.Result
				fmt.Fprintf(&w.out, "took %s: refusal %q, jobs %v, overridden %t\n", step.Id, result.Refusal, result.Jobs, result.Overridden)
			}
		case *pb.RevisionPrepared:
			fmt.Fprintln(&w.out, len(msg.Changes), "changes")
		case *pb.RevisionFound:
			fmt.Fprintln(&w.out, "committed", msg.Committed, "overridden", msg.Overridden, "refused", msg.Refusals, "modified", msg.Modified)
		case *pb.GroupChanged:
			fmt.Fprintf(&w.out, "changed %v, running %v\n", msg.Jobs, msg.Running)
		case *pb.Done:
			w.out.WriteString("done\n")
		default:
			fmt.Fprintf(&w.out, "%s\n", codec.Describe(msg))
		}
	}
}

// synced responds to a request about volumes, and prints its claims if they have changed.
func (w *world) synced(request *wire.SyncVolumes) {
	var claims strings.Builder
	for _, claim := range request.Claims {
		fmt.Fprintln(&claims, "claim", claim.Name, "for", claim.Jobs)
	}
	if claims.String() != w.claims {
		w.claims = claims.String()
		w.out.WriteString(w.claims)
	}
	w.see(w.rt.Receive(client, &wire.VolumesSynced{Sequence: request.Sequence, Error: w.located.GetError(), Locations: w.located.GetLocations()}))
}

// report prints problems reported to operators, beginning with the first one.
func (w *world) report(troubles []*trouble.Trouble) {
	if len(troubles) == 0 && w.troubled {
		w.out.WriteString("all is well\n")
	}
	w.troubled = len(troubles) > 0
	for _, one := range troubles {
		fmt.Fprintf(&w.out, "%s since %s: %s; next: %s\n", strings.ToLower(one.Severity.String()), w.clock(time.UnixMilli(int64(one.Since*1e3))), one.Text, one.Next)
		if w.fields {
			fmt.Fprintf(&w.out, "  %s\n", codec.Describe(&trouble.Trouble{Hosts: one.Hosts, Volume: one.Volume, Reason: one.Reason, Output: one.Output, Summary: one.Summary}))
		}
	}
}

func (w *world) hear(call *schedulerv1.Call) {
	switch call.GetType() {
	case schedulerv1.Call_SUBSCRIBE:
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId: &mesos.FrameworkID{Value: new("F")}, HeartbeatIntervalSeconds: new(1e7),
		}})
	case schedulerv1.Call_ACCEPT:
		for _, operation := range call.GetAccept().GetOperations() {
			for _, task := range operation.GetLaunch().GetTaskInfos() {
				w.tasks = append(w.tasks, task)
				fmt.Fprintf(&w.out, "%s launch %d: %s on %s\n", w.clock(w.rt.Now()), len(w.tasks), task.GetTaskId().GetValue(), task.GetAgentId().GetValue())
			}
		}
	case schedulerv1.Call_KILL:
		for i, task := range w.tasks {
			if task.GetTaskId().GetValue() == call.GetKill().GetTaskId().GetValue() {
				fmt.Fprintf(&w.out, "kill %d\n", i+1)
			}
		}
	case schedulerv1.Call_UPDATE_FRAMEWORK:
		fmt.Fprintln(&w.out, "roles", call.GetUpdateFramework().GetFrameworkInfo().GetRoles())
	case schedulerv1.Call_ACKNOWLEDGE:
	default:
		fmt.Fprintln(&w.out, strings.ToLower(call.GetType().String()))
	}
}

func (w *world) clock(t time.Time) string { return t.UTC().Format("02 15:04:05") }

// show summarizes a job.
func (w *world) show(status *pb.JobStatus) {
	job := status.Job
	if w.showsReasons {
		fmt.Fprintln(&w.out, job.Name, "is", status.State)
		for _, one := range status.Reasons {
			fmt.Fprintln(&w.out, strings.TrimSpace(fmt.Sprintf("- %s: %s. %s", one.Code, one.Text, one.Instructions())))
		}
		return
	}
	fmt.Fprintf(&w.out, "%s: %s%s", job.Name, job.Schedule, strings.Join(job.Parents, ", "))
	if job.Disabled {
		w.out.WriteString(", disabled")
	}
	if status.Next != 0 {
		fmt.Fprintf(&w.out, ", next %s", w.clock(time.UnixMilli(status.Next)))
	}
	if status.Queued {
		fmt.Fprintf(&w.out, ", queued (%s)", status.Unused)
	}
	if len(status.Runs) > 0 && len(status.Waiting) > 0 {
		fmt.Fprintf(&w.out, ", %d waiting", len(status.Waiting))
	}
	fmt.Fprintf(&w.out, ", %d succeeded, %d failed, %d missed\n", job.SuccessCount, job.ErrorCount, status.Missed)
	for _, run := range append(status.Past, status.Runs...) {
		fmt.Fprintf(&w.out, "  %s %s %s\n", run.TaskId, run.State, run.Message)
	}
}

// keep simulates the store: it applies a change and confirms it.
func (w *world) keep(change *local.StoreEntries) *local.EntriesStored {
	for _, entry := range change.Put {
		w.kept[entry.Key] = entry.Value
	}
	for _, key := range change.Delete {
		delete(w.kept, key)
	}
	return &local.EntriesStored{Correlation: change.Correlation}
}

// Each recording of a real run begins with a description. After an intended change of the scheduler's behavior, record
// it again with -rewrite.
func TestRecordings(t *testing.T) {
	replaytest.Check(t, "testdata/life.trace", chronos.Spec())
}
