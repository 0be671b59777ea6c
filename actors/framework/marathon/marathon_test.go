package marathon_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/actortest"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/actors/replay/replaytest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/local"
	pb "github.com/troupe-project/troupe/messages/marathon"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
	"github.com/troupe-project/troupe/messages/resources"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/snapshots"
	"github.com/troupe-project/troupe/messages/termination"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
	"github.com/troupe-project/troupe/messages/version"
	"github.com/troupe-project/troupe/messages/wire"
)

// The state must not contain functions, channels or pointers to external data, which can't be recorded.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(framework.New(&local.FrameworkConfig{}, marathon.New(marathon.Config{}))); err != nil {
		t.Error(err)
	}
}

var (
	self   = actors.PID{Name: "marathon", Address: "10.0.0.9:0"}
	master = actors.PID{Name: "master", Address: "10.0.0.1:5050"}
	client = actors.PID{Name: "client", Address: "10.0.0.9:0"}
	prober = actors.PID{Name: marathon.Prober, Address: "10.0.0.9:0"}
	store  = actors.PID{Name: "store", Address: "10.0.0.9:0"}
)

// TestScripts runs testdata/*.txt. The script controls a master, a store and clients:
//
//	new [prod] [restart] [at=D] [adopted] [region=…] [master=HOSTNAME]
//	                      starts the scheduler; restart keeps the stored state, D advances its clock, region is that
//	                      of the master. With adopted, instance IDs differ from those in reservations, as after an
//	                      import from the original Marathon.
//	state FILE            replaces the stored state and the launched tasks with those in testdata/former
//	app [put|create|…] [minimum=D]  changes apps, one JSON object per line; D is the minimum running time
//	pod [put|create|…]    changes pods
//	                      With file, the definitions are complete and come from files; SEEN is the version with which
//	                      they were compared, and plan only returns the effect: app file [seen=SEEN] [force] [plan] [writer=ID]
//	offer HOST RESOURCES [reserved[=volumes|rest]] [to=ROLE] [mounts=(PATH:MB,…)] [attributes=…] [region=…] [zone=…] [hostname=…]
//	                      offers the resources of an agent, including earlier reservations. With more, it is sent
//	                      together with the next one.
//	update N STATE [healthy|unhealthy|retrying] [check=STATUS|timeout] [address=…] [reason=…] [cause=…]
//	                      status of the Nth launched task, and its address if it has its own network. The input is its message.
//	probed N [FAILURE]    result of a health check of the Nth task
//	readiness N [FAILURE] result of a readiness check of the Nth task
//	scheduler N           readiness of the scheduler in the Nth task
//	task N                prints the Nth launched task, one field per line
//	ids                   prints the IDs of all launched tasks
//	call NAME             any other call, with its fields in text format
//	hang-up               disconnects the last client
//	refuse CALL           reports that a call has not reached the master
//	removed               the master reports that it has removed the framework
//	as [LEVEL GROUP]      sets the grant of the client; without arguments, it may do everything
//	wait D                advances the clock
//	back D                sets the clock back, or forward if D is negative, without an effect on timers
//	apps                  prints the apps as clients see them
//
// The output contains the messages to the master and to clients. The store answers immediately, unless `store slow`
// delays its answers until `store answers`.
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
		w := &world{t: t, images: images, kept: map[string][]byte{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w.out.Reset()
			w.run(t, d)
			if d.HasArg("quiet") {
				return ""
			}
			return w.out.String()
		})
		w.checkStoredVersions(t)
		for _, message := range w.sent {
			if !proto.Equal(message.now, message.then) {
				t.Errorf("a message has changed since it was sent: got %v, want %v", message.now, message.then)
			}
		}
	})
}

// world is the environment of the scheduler.
type world struct {
	entry    entry
	members  members
	caller   *local.Caller // of requests
	t        *testing.T
	load     load
	actor    *observed // nil with images
	images   bool
	rt       *actortest.Runtime
	out      strings.Builder
	kept     map[string][]byte
	slow     bool
	held     []*local.StoreEntries
	offers   int
	batch    []*mesos.Offer // that are not sent yet
	tasks    []*mesos.TaskInfo
	lives    uint64
	clock    time.Duration   // at which the next scheduler starts
	killed   map[string]bool // by task ID
	role     string
	settings marathon.Config // except for the role
	agent    string          // agent of the last offer
	removed  int             // number of removals of the framework
	region   string          // of the master
	master   string          // its hostname
	sent     []asSent        // only in scripts
	// reconcile answers reconciliations; nil: they are only printed.
	reconcile func(*schedulerv1.Call_Reconcile)
	// offered contains the resources in the last offer of each agent, and reserved those reserved there since.
	offered, reserved map[string]resources.Resources
	// report is the master's response about volumes, without its sequence.
	report *wire.VolumesSynced
	// reports counts its changes.
	reports   uint64
	requested requestedVolumes
	scheduler *marathon.Marathon
	written   int // bytes of all changes
	// isUpgrading means that the format of the store depends on the reported versions.
	isUpgrading bool
}

func (w *world) run(t *testing.T, d *datadriven.TestData) {
	if w.runScaling(t, d) || w.runMembers(d) || w.runRequests(t, d) {
		return
	}
	switch d.Cmd {
	case "new":
		if d.HasArg("prod") {
			w.role = "prod"
		}
		w.region, w.master = argument(t, d, "region"), argument(t, d, "master")
		w.isUpgrading = d.HasArg("upgrading")
		if d.HasArg("adopted") {
			w.rename(t)
		}
		w.clock, _ = time.ParseDuration(argument(t, d, "at"))
		if d.HasArg("kill_grace_period") {
			w.settings.KillGracePeriod, _ = time.ParseDuration(argument(t, d, "kill_grace_period"))
		}
		if d.HasArg("min_unreachable_time") {
			w.settings.MinUnreachableTime, _ = time.ParseDuration(argument(t, d, "min_unreachable_time"))
		}
		if d.HasArg("no_backoff_after") {
			w.settings.NoBackoffAfter, _ = time.ParseDuration(argument(t, d, "no_backoff_after"))
		}
		w.settings.PullBeforeUpdate = w.settings.PullBeforeUpdate || d.HasArg("pull_before_update")
		w.settings.PinImages = w.settings.PinImages || d.HasArg("pin_images")
		w.settings.PublishReferences = w.settings.PublishReferences || d.HasArg("references")
		if d.HasArg("acme") {
			w.settings.ACMEDirectory = "https://acme.test"
		}
		if d.HasArg("drill") { // All stored versions are from the first minute.
			w.kept[snapshots.DrillKey] = []byte("2026-01-01T00:01:00.000Z")
		}
		if !d.HasArg("restart") {
			w.report = nil
		}
		w.start(d.HasArg("restart"))
	case "state":
		w.loadState(d.CmdArgs[0].Key)
	case "app", "pod":
		w.change(t, d)
	case "offer":
		w.offers++
		offered := framework.MustParse(d.CmdArgs[1].String())
		if w.offered == nil {
			w.offered, w.reserved = map[string]resources.Resources{}, map[string]resources.Resources{}
		}
		for _, arg := range d.CmdArgs {
			if arg.Key == "mounts" {
				offered = offered.Add(mounts(t, arg.Vals))
			}
			if agent := "S-" + d.CmdArgs[0].Key; arg.Key == "uncreated" { // The agent has lost the creation of its volumes.
				destroy := &mesos.Offer_Operation_Destroy{Volumes: w.reserved[agent].Filter(resources.PersistentVolumes).Protos()}
				var err error
				if w.reserved[agent], err = w.reserved[agent].Apply(&mesos.Offer_Operation{Type: mesos.Offer_Operation_DESTROY.Enum(), Destroy: destroy}); err != nil {
					t.Fatal(err)
				}
			}
			if arg.Key == "reserved" {
				offered = offered.Add(w.reserved["S-"+d.CmdArgs[0].Key].Filter(func(r *resources.Resource) bool {
					return len(arg.Vals) == 0 || resources.PersistentVolumes(r) == (arg.Vals[0] == "volumes")
				}))
			}
		}
		if d.HasArg("reserved") || argument(t, d, "to") == "troupe" {
			w.reportVolumesOf(d.CmdArgs[0].Key, !d.HasArg("reserved"))
		}
		w.offered["S-"+d.CmdArgs[0].Key] = offered
		w.agent = "S-" + d.CmdArgs[0].Key
		w.batch = append(w.batch, &mesos.Offer{
			Id: &mesos.OfferID{Value: new(fmt.Sprintf("O%d", w.offers))}, Hostname: new(cmp.Or(argument(t, d, "hostname"), d.CmdArgs[0].Key)),
			AgentId: &mesos.AgentID{Value: new("S-" + d.CmdArgs[0].Key)}, Resources: offered.Protos(), AllocationInfo: w.allocation(d),
			Attributes: w.attributes(d), Domain: domain(argument(t, d, "region"), argument(t, d, "zone")),
		})
		if !d.HasArg("more") {
			w.tell(&schedulerv1.Event{Type: schedulerv1.Event_OFFERS.Enum(), Offers: &schedulerv1.Event_Offers{Offers: w.batch}})
			w.batch = nil
		}
	case "update":
		w.update(d)
	case "task":
		var task int
		fmt.Sscan(d.CmdArgs[0].Key, &task)
		w.out.WriteString(inLines(w.tasks[task-1]))
	case "ids":
		for _, task := range w.tasks {
			fmt.Fprintln(&w.out, task.GetTaskId().GetValue())
		}
	case "scheduler":
		w.reportReadiness(d)
	case "probed", "readiness":
		var task int
		fmt.Sscan(d.CmdArgs[0].Key, &task)
		var words []string
		for _, word := range d.CmdArgs[1:] {
			words = append(words, word.Key)
		}
		probed := &pb.Probed{TaskId: w.tasks[task-1].GetTaskId().GetValue(), Failure: strings.Join(words, " ")}
		if probed.Readiness = d.Cmd == "readiness"; probed.Readiness {
			probed.Response = &pb.ProbeResponse{Status: 200, Body: "so far"}
		}
		w.receive(prober, probed)
	case "port": // of a load balancer, and how its check has failed
		w.receive(prober, &pb.Probed{Balancer: d.CmdArgs[0].Key, Failure: d.Input})
	case "call":
		w.receive(client, parse(t, d))
	case "feature": // adds one of level 1 for the field in the input
		released := version.Features
		w.t.Cleanup(func() { version.Features = released })
		version.Features = append([]version.Feature{{Level: 1, Name: "novelties", Field: d.Input, Needs: version.Servers | version.Agents}}, released...)
	case "versions": // NOW is the version of this build
		versions := &local.ClusterVersions{}
		if err := prototext.Unmarshal([]byte(strings.ReplaceAll(d.Input, "NOW", version.Reported())), versions); err != nil {
			d.Fatalf(t, "%v", err)
		}
		w.receive(client, versions)
	case "entries": // lists the stored keys with a prefix; with level=N, it first sets their values
		for _, key := range w.state().Keys(d.CmdArgs[0].Key) {
			fmt.Fprintln(&w.out, key)
			if level, err := strconv.Atoi(argument(t, d, "level")); err == nil {
				w.kept[key], _ = proto.Marshal(wrapperspb.Int32(int32(level)))
			}
		}
	case "image": // of the Nth task
		n, _ := strconv.Atoi(d.CmdArgs[0].Key)
		docker, own := w.tasks[n-1].Container.GetDocker(), w.tasks[n-1].Container.GetMesos().GetImage()
		name := strings.Replace(cmp.Or(docker.GetImage(), own.GetDocker().GetName()), "sha256:"+strings.Repeat("0", 63), "", 1)
		fmt.Fprintln(&w.out, name, "pull:", docker.GetForcePullImage() || !own.GetCached())
	case "labels": // of the Nth task
		w.printLabels(d)
	case "stored": // merges the input into the stored definition of an app, which an earlier version may have accepted
		w.changeStored(t, d)
	case "as":
		if w.caller = nil; len(d.CmdArgs) > 0 {
			level, _ := rights.ParseLevel(d.CmdArgs[0].Key)
			w.caller = &local.Caller{Principal: "eve", Rights: rights.Levels(map[string]rights.Level{d.CmdArgs[1].Key: level})}
		}
	case "promote", "cancel", "renew", "stop", "rejected", "move", "command", "states", "reasons", "steps", "slots", "sample", "unroll", "unseal":
		w.rollOut(t, d)
	case "report": // the master's list of the named volumes on these hosts; HOST=AGENT gives one another ID
		w.reportVolumes(d)
	case "writer": // the app that a record in the last report names, and the time of its configuration
		w.reportWriter(d.CmdArgs[0].Key, d.CmdArgs[1].Key, d.Input)
	case "mounted": // the tasks on a volume in the last report, one per line
		w.reportTasks(d.CmdArgs[0].Key, d.Input)
	case "unused": // the volumes with data of an app that it doesn't use
		w.showUnusedVolumes(d.CmdArgs[0].Key)
	case "lose": // The last operations on a host have not reached it.
		delete(w.reserved, "S-"+d.CmdArgs[0].Key)
	case "hang-up":
		w.receive(client, &local.ActorTerminated{Pid: client.Text()})
	case "wait", "back":
		duration, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		if d.Cmd == "back" {
			w.rt.SetClock(-duration)
			break
		}
		w.rt.AdvanceWithStore(duration, w.see)
	case "refuse":
		w.receive(master, &wire.SchedulerCallRefused{
			Type: schedulerv1.Call_Type(schedulerv1.Call_Type_value[d.CmdArgs[0].Key]).Enum(), Status: new(uint32(503)), Message: new("connection refused"),
		})
	case "removed":
		w.removed++
		w.receive(master, &schedulerv1.Event{
			Type: schedulerv1.Event_ERROR.Enum(), Error: &schedulerv1.Event_Error{Message: new("Framework has been removed")},
		})
	case "store":
		w.slow = d.CmdArgs[0].Key == "slow"
		for _, change := range w.held {
			w.receive(store, w.keep(change))
		}
		w.held = nil
	case "apps":
		w.receive(client, &pb.FindApps{})
	case "pods":
		w.receive(client, &pb.FindApps{Pods: true})
	default:
		if !w.runEntry(t, d) {
			d.Fatalf(t, "unknown command %s", d.Cmd)
		}
	}
}

// loadState reads a JSON object with the stored entries. Its tasks are numbered in the order of their IDs.
func (w *world) loadState(name string) {
	w.kept, w.tasks = nil, nil
	content, err := os.ReadFile("testdata/former/" + name)
	if err := cmp.Or(err, json.Unmarshal(content, &w.kept)); err != nil {
		w.t.Fatal(err)
	}
	for _, entry := range w.everything().Entries {
		if r := (&pb.InstanceRecord{}); strings.HasPrefix(entry.Key, "marathon/instance/") && proto.Unmarshal(entry.Value, r) == nil {
			w.tasks = append(w.tasks, &mesos.TaskInfo{Name: r.Task.Id, TaskId: &mesos.TaskID{Value: r.Task.Id}, AgentId: &mesos.AgentID{Value: r.Task.SlaveId}})
		}
	}
}

// rename changes instance IDs to the format of early versions of Marathon.
func (w *world) rename(t *testing.T) {
	for key, value := range maps.Clone(w.kept) {
		record := &pb.InstanceRecord{}
		if !strings.HasPrefix(key, "marathon/instance/") {
			continue
		}
		if err := proto.Unmarshal(value, record); err != nil {
			t.Fatal(err)
		}
		id, _, _ := strings.Cut(record.Task.GetId(), "._app.")
		record.Reservation, record.Task.Id = &id, new(strings.Replace(id, "instance-", "", 1)+".1")
		renamed, err := proto.Marshal(record)
		if err != nil {
			t.Fatal(err)
		}
		delete(w.kept, key)
		w.kept["marathon/instance/"+record.Task.GetId()] = renamed
	}
}

// imageArgument expands the argument image=NAME@DIGIT to a full digest.
func imageArgument(t *testing.T, d *datadriven.TestData) []string {
	return strings.Fields(strings.Replace(argument(t, d, "image"), "@", "@sha256:"+strings.Repeat("0", 63), 1))
}

// argument returns the value of a named argument in the script command; empty if it is missing.
func argument(t *testing.T, d *datadriven.TestData, name string) string {
	value := ""
	if d.HasArg(name) {
		d.ScanArgs(t, name, &value)
	}
	return value
}

func (w *world) attributes(d *datadriven.TestData) []*mesos.Attribute {
	attributes, err := resources.ParseAttributes(argument(w.t, d, "attributes"))
	if err != nil {
		d.Fatalf(w.t, "%v", err)
	}
	return attributes
}

// mounts returns disks that can only be used as a whole.
func mounts(t *testing.T, disks []string) resources.Resources {
	var all []*mesos.Resource
	for _, disk := range disks {
		path, text, _ := strings.Cut(disk, ":")
		size, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, &mesos.Resource{
			Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &size},
			Disk: &mesos.Resource_DiskInfo{Source: &mesos.Resource_DiskInfo_Source{
				Type: mesos.Resource_DiskInfo_Source_MOUNT.Enum(), Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: &path},
			}},
		})
	}
	return resources.New(all...)
}

// domain returns nil without a region.
func domain(region, zone string) *mesos.DomainInfo {
	if region == "" {
		return nil
	}
	return &mesos.DomainInfo{FaultDomain: &mesos.DomainInfo_FaultDomain{
		Region: &mesos.DomainInfo_FaultDomain_RegionInfo{Name: &region}, Zone: &mesos.DomainInfo_FaultDomain_ZoneInfo{Name: &zone},
	}}
}

// allocation returns the role that receives the offer, if the script specifies one.
func (w *world) allocation(d *datadriven.TestData) *mesos.Resource_AllocationInfo {
	if !d.HasArg("to") {
		return nil
	}
	var role string
	d.ScanArgs(w.t, "to", &role)
	return &mesos.Resource_AllocationInfo{Role: &role}
}

// observed is an actor whose turns a benchmark can measure.
type observed struct {
	actors.Actor
	// around runs each turn, unless it is nil.
	around func(msg actors.Message, turn func())
}

func (o *observed) Receive(ctx actors.Context, msg actors.Message) {
	if o.around != nil {
		o.around(msg, func() { o.Actor.Receive(ctx, msg) })
		return
	}
	o.Actor.Receive(ctx, msg)
}

func (w *world) start(again bool) {
	if !again {
		w.kept = map[string][]byte{}
	}
	config := &local.FrameworkConfig{
		Info: &mesos.FrameworkInfo{User: new("root"), Name: new("marathon")}, StorePid: store.Text(), MasterPid: master.Text(),
	}
	scheduler := marathon.New(w.config())
	if w.scheduler = scheduler; !w.isUpgrading {
		scheduler.SplitRecords()
	}
	if w.images {
		w.rt = actortest.New(self, framework.New(config, scheduler))
		w.rt.ThroughImages(func() actors.Actor {
			*scheduler = *marathon.New(w.config())
			return framework.New(config, scheduler)
		})
	} else {
		w.actor = &observed{Actor: framework.New(config, scheduler)}
		w.rt = actortest.New(self, w.actor)
	}
	w.rt.SkipIDs(100 * w.lives)
	w.lives++
	w.rt.SetClock(w.clock)
	w.see(w.rt.Start())
}

func (w *world) config() marathon.Config {
	config := w.settings
	config.Role = w.role
	return config
}

func (w *world) tell(event *schedulerv1.Event) { w.receive(master, event) }

func (w *world) change(t *testing.T, d *datadriven.TestData) {
	kind := pb.AppChange_PUT
	for name, value := range pb.AppChange_Kind_value {
		if d.HasArg(strings.ToLower(name)) {
			kind = pb.AppChange_Kind(value)
		}
	}
	change := &pb.ChangeApps{Force: d.HasArg("force"), DryRun: d.HasArg("plan"), Images: imageArgument(t, d), KeepImages: d.HasArg("keep")}
	change.Remove, change.Unlisted = strings.Fields(argument(t, d, "remove")), strings.Fields(argument(t, d, "unlisted"))
	if text := argument(t, d, "minimum"); text != "" {
		minimum, err := time.ParseDuration(text)
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		change.MinRunningTime = durationpb.New(minimum)
	}
	for line := range strings.Lines(d.Input) {
		app, fields := &pb.App{}, map[string]any{}
		var into proto.Message = app
		if d.Cmd == "pod" {
			app.Pod = &pb.Pod{}
			into = app.Pod
		}
		if err := protojson.Unmarshal([]byte(line), into); err != nil {
			d.Fatalf(t, "%v", err)
		}
		json.Unmarshal([]byte(line), &fields)
		if app.Pod != nil {
			app.Id = app.Pod.Id
		}
		changed := &pb.AppChange{App: app, Kind: kind, Whole: d.HasArg("file"), Declared: d.HasArg("file"), ForceInstances: d.HasArg("force"), Together: d.HasArg("together")}
		changed.AcceptedWriters, changed.File = strings.Fields(argument(t, d, "writer")), argument(t, d, "number")
		if seen := argument(t, d, "seen"); seen != "" {
			app.VersionInfo = &pb.VersionInfo{LastConfigChangeAt: &seen}
		}
		for name := range fields {
			changed.Fields = append(changed.Fields, name)
		}
		change.Changes = append(change.Changes, changed)
	}
	w.receive(client, change)
}

func (w *world) update(d *datadriven.TestData) {
	var n int
	if _, err := fmt.Sscan(d.CmdArgs[0].Key, &n); err != nil || n < 1 || n > len(w.tasks) {
		fmt.Fprintf(&w.out, "no task %s was launched", d.CmdArgs[0].Key)
		return
	}
	status := &mesos.TaskStatus{
		TaskId: w.tasks[n-1].TaskId, AgentId: w.tasks[n-1].AgentId,
		State: mesos.TaskState(mesos.TaskState_value["TASK_"+d.CmdArgs[1].Key]).Enum(),
	}
	if d.Input != "" {
		status.Message = new(d.Input)
	}
	if image := imageArgument(w.t, d); len(image) > 0 {
		status.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(local.ImageLabel), Value: &image[0]}}}
	}
	if cause := argument(w.t, d, "cause"); cause != "" {
		status.Labels = (&termination.Termination{Cause: cause}).Labels()
	}
	if reason := argument(w.t, d, "reason"); reason != "" {
		status.Reason = mesos.TaskStatus_Reason(mesos.TaskStatus_Reason_value["REASON_"+reason]).Enum()
	}
	if d.HasArg("healthy") || d.HasArg("unhealthy") {
		status.Healthy = new(d.HasArg("healthy"))
	}
	if d.HasArg("retrying") {
		status.Healthy, status.Labels = new(false), &mesos.Labels{Labels: []*mesos.Label{{Key: new(local.RetryingLabel), Value: new("true")}}}
	}
	status.CheckStatus = checkStatus(argument(w.t, d, "check"))
	if address := argument(w.t, d, "address"); address != "" {
		status.ContainerStatus = &mesos.ContainerStatus{NetworkInfos: []*mesos.NetworkInfo{{
			IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: &address}},
		}}}
	}
	w.tell(&schedulerv1.Event{Type: schedulerv1.Event_UPDATE.Enum(), Update: &schedulerv1.Event_Update{Status: status}})
}

// asSent contains a message and a copy from the time when it was sent. Sent messages must not change, since others may
// read them at any time.
type asSent struct{ now, then proto.Message }

func (w *world) note(message proto.Message) {
	if w.t != nil {
		w.sent = append(w.sent, asSent{message, proto.Clone(message)})
	}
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
		if w.note(effect.Msg); w.showRollout(effect.Msg) || w.seeMembers(effect.Msg) || w.seeEntry(effect.PID, effect.Msg) {
			continue
		}
		switch msg := effect.Msg.(type) {
		case *local.FetchEntries:
			w.receive(store, w.everything())
		case *local.StoreEntries:
			if w.slow {
				w.held = append(w.held, msg)
				continue
			}
			w.receive(store, w.keep(msg))
		case *schedulerv1.Call:
			w.hear(msg)
		case *wire.SyncVolumes:
			w.sync(msg)
		case *wire.PublishReferences:
			for _, group := range msg.Groups {
				for _, definition := range group.Definitions {
					fmt.Fprintln(&w.out, "reference", definition.Id, definition.AllImages())
					if cached := definition.CachedImages; cached != nil {
						fmt.Fprintln(&w.out, "  cached", regexp.MustCompile("sha256:0+").ReplaceAllString(fmt.Sprint(cached), ""))
					}
					if definition.Scheduler {
						fmt.Fprintln(&w.out, "  scheduler")
					}
					if set := definition.Set; set != nil {
						fmt.Fprintf(&w.out, "  set of %d, of which %d may be unavailable\n", set.Size, set.MaxUnavailable)
					}
				}
			}
			w.receive(master, &wire.ReferencesPublished{Revision: msg.Revision})
		case *pb.MeasureLoad:
			w.measure(msg)
		case *pb.AppsFound:
			w.show(msg.Apps)
		case *pb.DeploymentsFound:
			for _, d := range msg.Deployments {
				fmt.Fprintf(&w.out, "deployment %s: step %d of %d", short(d.GetId()), d.GetCurrentStep(), d.GetTotalSteps())
				for _, action := range d.GetCurrentActions() {
					fmt.Fprintf(&w.out, ", %s %s", action.GetAction(), action.GetApp()+action.GetPod())
					for _, result := range action.GetReadinessCheckResults() {
						fmt.Fprintf(&w.out, ", %s: %t after '%s'", result.GetName(), result.GetReady(), result.GetLastResponse().GetBody())
					}
				}
				w.out.WriteByte('\n')
			}
		case *pb.Event:
			fmt.Fprintf(&w.out, "event %s", msg.GetEventType())
			for _, about := range []string{
				msg.GetAppId(), msg.GetTaskStatus(), msg.GetRunSpecId(), msg.GetCondition(), msg.GetAppDefinition().GetId(), short(msg.GetId()),
				msg.GetGroupId(), msg.GetReason(), msg.GetVolumeId(), msg.GetPreemptedBy(),
			} {
				if about != "" {
					fmt.Fprintf(&w.out, " %s", about)
				}
			}
			if msg.Alive != nil {
				fmt.Fprintf(&w.out, " alive: %t", msg.GetAlive())
			}
			if msg.HealthCheck != nil {
				fmt.Fprintf(&w.out, " %s", msg.GetHealthCheck().GetPath())
			}
			for _, action := range msg.GetCurrentStep().GetActions() {
				fmt.Fprintf(&w.out, " %s %s", action.GetAction(), action.GetApp())
			}
			w.out.WriteByte('\n')
		case *pb.QueueFound:
			for _, item := range msg.Items {
				fmt.Fprintf(&w.out, "%s: %d wait, for another %vs", item.App.GetId(), item.Count, item.SecondsLeft)
				if item.VolumeProblem != "" {
					fmt.Fprintf(&w.out, " (%s)", item.VolumeProblem)
				}
				for _, r := range item.Rejections {
					if r.Declined > 0 {
						fmt.Fprintf(&w.out, ", %s %d of %d", r.Reason, r.Declined, r.Processed)
					}
				}
				w.out.WriteByte('\n')
			}
		case *pb.VersionsFound:
			for _, version := range msg.Versions {
				fmt.Fprintf(&w.out, "%s: %d of %s, configured %s",
					version.GetVersion(), version.GetInstances(), version.GetCmd(), version.GetVersionInfo().GetLastConfigChangeAt())
				if slices.Contains(msg.Failed, version.GetVersion()) {
					w.out.WriteString(", failed")
				}
				w.out.WriteByte('\n')
			}
		case *pb.AppsPlanned:
			for _, change := range msg.Changes {
				fmt.Fprintf(&w.out, "%s: same %t, restart %t, %d replaced, %d -> %d instances, since %s\n", change.After.GetId(), change.Same, change.Restart,
					change.Replaced, change.Before.GetInstances(), change.After.GetInstances(), change.Before.GetVersionInfo().GetLastConfigChangeAt())
				if change.PredecessorImage != "" {
					fmt.Fprintln(&w.out, "  its predecessor has", change.PredecessorImage)
				}
				for _, address := range change.BalancerPorts {
					fmt.Fprintln(&w.out, "  a balancer has", address)
				}
				for _, effect := range change.Volumes {
					if effect.Kind != "" {
						fmt.Fprintf(&w.out, "  %s (%s:%s)\n", effect.Text, effect.Kind, effect.Name)
					} else {
						fmt.Fprintf(&w.out, "  %s (warning: %t)\n", effect.Text, effect.Warning)
					}
				}
				for _, effect := range change.Warnings {
					fmt.Fprintln(&w.out, "  !", effect.Text)
				}
			}
			for _, app := range msg.Unlisted {
				fmt.Fprintln(&w.out, codec.Describe(app))
			}
		case *pb.VolumesFound:
			w.showVolumes(msg.Volumes...)
		case *pb.VolumeStatus:
			w.showVolumes(msg)
		case *pb.AppsChanged:
			fmt.Fprintf(&w.out, "deployment %s\n", short(msg.DeploymentId))
		case *pb.OperationsFound:
			for _, op := range msg.Operations {
				fmt.Fprintln(&w.out, describeOperation(op))
			}
		case *wire.ReportTroubles:
			fmt.Fprintf(&w.out, "%s\n", codec.Describe(withoutRepetitions(msg)))
		default:
			fmt.Fprintf(&w.out, "%s\n", codec.Describe(msg))
		}
	}
}

func (w *world) hear(call *schedulerv1.Call) {
	switch call.GetType() {
	case schedulerv1.Call_SUBSCRIBE:
		w.tell(&schedulerv1.Event{Type: schedulerv1.Event_SUBSCRIBED.Enum(), Subscribed: &schedulerv1.Event_Subscribed{
			FrameworkId: &mesos.FrameworkID{Value: new(fmt.Sprintf("F%d", 1+w.removed))}, HeartbeatIntervalSeconds: new(1e6),
			MasterInfo: &mesos.MasterInfo{Domain: domain(w.region, ""), Hostname: new(w.master)},
		}})
	case schedulerv1.Call_ACCEPT:
		for _, operation := range call.GetAccept().GetOperations() {
			w.apply(operation)
			for _, task := range append(operation.GetLaunch().GetTaskInfos(), operation.GetLaunchGroup().GetTaskGroup().GetTasks()...) {
				w.tasks = append(w.tasks, task)
				fmt.Fprintf(&w.out, "launch %d: %s on %s\n", len(w.tasks), task.GetName(), task.GetAgentId().GetValue())
			}
			if group := operation.GetLaunchGroup(); group != nil {
				fmt.Fprintf(&w.out, "under %s\n", codec.Describe(group.GetExecutor()))
			}
		}
	case schedulerv1.Call_KILL:
		if w.killed == nil {
			w.killed = map[string]bool{}
		}
		w.killed[call.GetKill().GetTaskId().GetValue()] = true
		for i, task := range w.tasks {
			if task.GetTaskId().GetValue() == call.GetKill().GetTaskId().GetValue() {
				fmt.Fprintf(&w.out, "kill %d\n", i+1)
			}
		}
	case schedulerv1.Call_ACKNOWLEDGE:
	case schedulerv1.Call_RECONCILE:
		fmt.Fprintln(&w.out, "reconcile")
		if w.reconcile != nil {
			w.reconcile(call.GetReconcile())
		}
	case schedulerv1.Call_UPDATE_FRAMEWORK:
		fmt.Fprintf(&w.out, "take part as %s\n", strings.Join(call.GetUpdateFramework().GetFrameworkInfo().GetRoles(), ", "))
	default:
		words := []string{strings.ToLower(call.GetType().String())}
		for _, role := range append(call.GetRevive().GetRoles(), call.GetSuppress().GetRoles()...) {
			if role != cmp.Or(w.role, "*") {
				words = append(words, role)
			}
		}
		fmt.Fprintln(&w.out, strings.Join(words, " "))
	}
}

// apply simulates how an agent handles reservations and volumes.
func (w *world) apply(operation *mesos.Offer_Operation) {
	var changed []*mesos.Resource
	for resource := range resources.OperationResources(operation) {
		changed = append(changed, resource)
	}
	if len(changed) == 0 || operation.GetLaunch() != nil || operation.GetLaunchGroup() != nil {
		return
	}
	agent := w.agent
	after, err := w.offered[agent].Apply(operation)
	if err != nil {
		fmt.Fprintf(&w.out, "%s is refused: %v\n", strings.ToLower(operation.GetType().String()), err)
		return
	}
	elsewhere := w.reserved[agent].Subtract(w.offered[agent].Filter(resources.Reserved))
	w.offered[agent], w.reserved[agent] = after, elsewhere.Add(after.Filter(resources.Reserved))
	fmt.Fprintf(&w.out, "%s %s\n", strings.ToLower(operation.GetType().String()), resources.New(changed...))
}

// show summarizes apps.
func (w *world) show(apps []*pb.AppStatus) {
	for _, a := range apps {
		fmt.Fprintf(&w.out, "%s: %d of %d run", a.App.GetId(), a.Running, a.App.GetInstances())
		if a.Staged > 0 {
			fmt.Fprintf(&w.out, ", %d start", a.Staged)
		}
		if a.Healthy+a.Unhealthy > 0 {
			fmt.Fprintf(&w.out, ", %d healthy, %d not", a.Healthy, a.Unhealthy)
		}
		if a.Rollout != nil {
			fmt.Fprintf(&w.out, ", %d ready, %d failures", a.Rollout.Ready, a.Rollout.Failures)
		}
		for _, deployment := range a.Deployments {
			fmt.Fprintf(&w.out, ", deployment %s", short(deployment))
		}
		w.out.WriteByte('\n')
	}
}

// inLines formats a message with one line for each field and variable.
func inLines(task *mesos.TaskInfo) string {
	var out strings.Builder
	for _, variable := range task.GetCommand().GetEnvironment().GetVariables() {
		fmt.Fprintf(&out, "%s=%s\n", variable.GetName(), variable.GetValue())
	}
	rest := proto.CloneOf(task)
	if rest.Command != nil {
		rest.Command.Environment = nil
	}
	fields := rest.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); rest.ProtoReflect().Has(field) {
			one := &mesos.TaskInfo{}
			one.ProtoReflect().Set(field, rest.ProtoReflect().Get(field))
			fmt.Fprintf(&out, "%s\n", strings.TrimSuffix(strings.TrimPrefix(codec.Describe(one), "TaskInfo{"), "}"))
		}
	}
	return out.String()
}

// short returns the distinctive last part of an ID.
func short(id string) string { return strings.TrimLeft(id[strings.LastIndexByte(id, '-')+1:], "0") }

// parse parses an API call.
func parse(t *testing.T, d *datadriven.TestData) actors.Message {
	t.Helper()
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("troupe.marathon." + d.CmdArgs[0].Key))
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	msg := kind.New().Interface()
	if err := prototext.Unmarshal([]byte(d.Input), msg); err != nil {
		d.Fatalf(t, "%v", err)
	}
	return msg
}

// keep simulates the store: it applies a change and confirms it.
func (w *world) keep(change *local.StoreEntries) *local.EntriesStored {
	w.written += proto.Size(change)
	for _, entry := range change.Put {
		w.kept[entry.Key] = entry.Value
	}
	for _, key := range change.Delete {
		delete(w.kept, key)
	}
	return &local.EntriesStored{Correlation: change.Correlation}
}

func (w *world) everything() *local.EntriesFetched {
	fetched := &local.EntriesFetched{}
	for _, key := range slices.Sorted(maps.Keys(w.kept)) {
		fetched.Entries = append(fetched.Entries, &local.Entry{Key: key, Value: w.kept[key]})
	}
	return fetched
}

// Each recording of a real run begins with a description. After an intended change of the scheduler's behavior, record
// it again with -rewrite.
func TestRecordings(t *testing.T) {
	replaytest.Check(t, "testdata/update.trace", framework.Spec(func() framework.Scheduler { return marathon.New(marathon.Config{}) }))
}

// withoutRepetitions omits the revision, and the fields of problems that only repeat parts of their texts.
func withoutRepetitions(report *wire.ReportTroubles) *wire.ReportTroubles {
	report = proto.CloneOf(report)
	report.Revision = nil
	for _, one := range report.Troubles {
		if one.Step = nil; one.Output == "" {
			one.Summary = ""
		}
		if one.Output = ""; one.Reason != kinds.ReasonNoResponse {
			one.Reason = ""
		}
	}
	return report
}
