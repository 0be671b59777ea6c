package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/marathon"
	"github.com/troupe-project/troupe/cluster/access"
	marathonapi "github.com/troupe-project/troupe/cluster/api/marathon"
	"github.com/troupe-project/troupe/cluster/otlp"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/probe"
	"github.com/troupe-project/troupe/cluster/webui"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// marathonVersion is the compatible version of Marathon. Clients read it and adapt to it.
const marathonVersion = "1.11.24"

// marathonFlags are the supported flags of Marathon, and --work_dir for a single instance. Most of them set an option
// of the driver or the scheduler.
type marathonFlags struct {
	serviceFlags

	scheduler           marathon.Config
	acme                acmeFlags
	mostRequests        uint
	withoutCheckpoint   bool
	maxApps             uint
	launchesPerOffer    uint
	firstPort, lastPort uint16
	draining            uint   // in seconds
	origins             string // comma-separated
	newGroups           string // off or top
	exactInfo           bool
}

func newMarathonCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "marathon",
		Short: "Run a Marathon-compatible app scheduler",
		Long: `Keep apps running: start the requested number of instances of each app, and replace instances that fail.

The Marathon REST API listens on --http_port; Marathon clients and "troupe app" use it. Apps and tasks survive a restart with the same
--work_dir.

For high availability, run several instances with --zk, or with a --master list of masters with a built-in quorum (troupe master
--masters=…). The instances elect a leader, share its state, and forward requests to it.

When invoked as marathon, the program also reads /etc/marathon/conf, where the file NAME contains the value of --NAME.`,
		Args: cli.NoArguments,
	}
	if onlyListed(command, line) {
		return command
	}
	f := newMarathonFlags(flags.On(command.Flags()))
	version := cli.DefineVersionFlag(f.set)
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *version {
			_, err := fmt.Fprintln(command.OutOrStdout(), "Marathon", marathonVersion)
			return err
		}
		return f.run(command.Context(), f.start)
	}
	return command
}

func newMarathonFlags(set *flags.Set) *marathonFlags {
	defer set.Section("")()
	f := &marathonFlags{
		serviceFlags: newServiceFlags(set, "marathon", access.MarathonEndpoints,
			mesos.FrameworkInfo_Capability_GPU_RESOURCES, // Otherwise agents with GPUs are not offered.
			mesos.FrameworkInfo_Capability_REGION_AWARE), // Otherwise agents in other regions are not offered.
		firstPort: 10000, lastPort: 20000, launchesPerOffer: 5,
		scheduler: marathon.Config{Role: "*", DefaultRoles: "any", GPUs: "restricted", Executor: "//cmd", Bridge: "mesos-bridge", Placement: "spread", Reclaim: true}, newGroups: "off",
	}
	info := f.options.Info
	set.Gather(f.check)
	f.define()
	set.TextVar(&f.options.StateDir, "work_dir", "directory for apps and tasks if this is the only instance")
	set.TextVar(info.Name, "framework_name", "name to register as a framework with")
	set.UintVar(&f.maxApps, "max_apps", "maximum number of apps; 0: unlimited")

	set.Section("Apps")
	set.TextVar(&f.scheduler.Role, "mesos_role", "default role of apps")
	set.TextVar(&f.newGroups, "new_group_enforce_role", "role of apps in new top-level groups: top (must be the name of the group) or off (any)")
	set.TextVar(&f.scheduler.DefaultRoles, "accepted_resource_roles_default_behavior",
		"resources for apps without acceptedResourceRoles: any, unreserved, or reserved (for their role)")
	set.TextVar(info.User, "mesos_user", "user to run tasks as (default: the current user)")
	set.BoolVar(info.Checkpoint, "checkpoint", "let tasks survive restarts of their agent")
	set.BoolVar(&f.withoutCheckpoint, "disable_checkpoint", "opposite of --checkpoint")
	set.TextVar(&f.scheduler.Executor, "executor", "default executor for apps: a path, or //cmd for the agent's command executor")
	set.TextVar(&f.scheduler.VariablePrefix, "env_vars_prefix", "prefix for the environment variables HOST and PORT… of tasks")
	set.Uint16Var(&f.firstPort, "local_port_min", "lowest service port to assign automatically")
	set.Uint16Var(&f.lastPort, "local_port_max", "highest service port to assign automatically")
	set.TextVar(&f.scheduler.DefaultNetwork, "default_network_name", "container network for apps that don't name one")
	set.TextVar(&f.scheduler.Bridge, "mesos_bridge_name", "CNI network for Mesos containers in bridge mode")
	set.TextVar(&f.scheduler.GPUs, "gpu_scheduling_behavior", "apps that may use agents with GPUs: restricted (only apps that need GPUs) or unrestricted")
	set.TextVar(&f.scheduler.Placement, "placement", "where to run instances of an app: spread (over agents and zones) or pack (on as few agents as possible)")
	set.UintVar(&f.launchesPerOffer, "max_instances_per_offer", "maximum number of instances to launch per offer, to spread them over agents")
	set.DurationVar(&f.scheduler.MinRunningTime, "min_running_time",
		"how long new instances without checks have to run before an update stops old ones, unless the client requests a time")
	set.DurationVar(&f.scheduler.MinUnreachableTime, "min_unreachable_time",
		"how long an instance must be unreachable before it is replaced, even if its unreachableStrategy allows less")
	set.DurationVar(&f.scheduler.NoBackoffAfter, "no_backoff_after",
		"running time after which an instance that exits is replaced without a delay; 0ns: always wait for backoffSeconds")
	set.DurationVar(&f.scheduler.KillGracePeriod, "kill_grace_period",
		"time between SIGTERM and SIGKILL for apps without taskKillGracePeriodSeconds; 0ns: the agent's 3 seconds")
	set.BoolVar(&f.scheduler.PinImages, "pin_images", "run the same image in all tasks of an app's version, even if its tag moves")
	set.BoolVar(&f.scheduler.PullBeforeUpdate, "pull_before_update", "make agents pull the new image of an app before an update stops old instances")
	set.UintVar(&f.draining, "draining_seconds", "how long before its maintenance an agent gets no new tasks, in seconds")

	set.Section("High availability")
	set.TextVar(&f.zk, "zk", "ZooKeeper URL for leader election and app storage: zk://[user:password@]host:port,…/path")
	set.UintVar(&f.sessionTimeout, "zk_session_timeout", "ZooKeeper session timeout in milliseconds")

	set.Section("API")
	set.UintVar(&f.mostRequests, "http_max_concurrent_requests", "maximum number of concurrent API requests, beyond which clients get status 503; 0: unlimited")
	set.TextVar(&f.origins, "access_control_allow_origin", "web origins that may read from the API (CORS), comma-separated, such as http://ui:80; *: all")
	set.BoolVar(&f.exactInfo, "exact_info", "limit /v2/info to the keys of Marathon 1.11, for clients that reject others")

	f.acme.define(set)
	f.defineUnused(unusedByMarathon)
	set.Alias("max_tasks_per_offer", "max_instances_per_offer")
	useSafeDefaults(set, "marathon")
	return f
}

// derive sets values that depend on other flags.
func (f *marathonFlags) derive() {
	info := f.options.Info
	info.Checkpoint = new(info.GetCheckpoint() && !f.withoutCheckpoint)
	f.scheduler.Principal, info.Roles = info.GetPrincipal(), []string{f.scheduler.Role}
	if info.GetName() != "marathon" { // The default is left out of recordings.
		f.scheduler.Name = info.GetName()
	}
	f.scheduler.Draining, f.scheduler.EnforceNewGroups = time.Duration(f.draining)*time.Second, f.newGroups == "top"
	f.scheduler.FirstPort, f.scheduler.LastPort = int32(f.firstPort), int32(f.lastPort)
	f.scheduler.MaxApps, f.scheduler.LaunchesPerOffer = int(f.maxApps), int(f.launchesPerOffer)
	f.scheduler.ACMEDirectory, f.scheduler.PublishReferences = f.acme.directory, true
	f.scheduler.Refuse = time.Duration(f.refuse) * time.Millisecond
}

// check validates combinations of values, and reads the secret.
func (f *marathonFlags) check() error {
	_, wrongInstance := f.instance()
	_, wrongGuard := f.guard(nil)
	return errors.Join(unusedByMarathon.Check(f.set), f.traceFlags.check(), f.readSecret(), wrongInstance, wrongGuard, f.acme.check(),
		f.set.OneOf("new_group_enforce_role", "off", "top"),
		f.set.OneOf("placement", "spread", marathon.PlacementPack),
		f.set.OneOf("gpu_scheduling_behavior", "restricted", "unrestricted"),
		f.set.OneOf("accepted_resource_roles_default_behavior", "any", "unreserved", "reserved"))
}

// launchSteps reads the steps of a task's launch, for traces. They are optional.
func (f *marathonFlags) launchSteps(ctx context.Context, framework, task string) []marathonapi.LaunchStep {
	var usage struct{ Launch []marathonapi.LaunchStep }
	if leader, err := f.master.Leader(ctx, f.way); err == nil {
		leader.Get(ctx, "/task-usage?"+url.Values{"framework_id": {framework}, "task_id": {task}}.Encode(), &usage)
	}
	return usage.Launch
}

// start runs Marathon until ctx ends, and reports the address of its API.
func (f *marathonFlags) start(ctx context.Context, log zerolog.Logger, tell func(address string)) error {
	s, err := f.begin(log, marathonapi.ViaHeader)
	if err != nil {
		return err
	}
	defer s.serve(marathonapi.Limit(webui.Marathon(marathonapi.Standing(s.front), f.leader), f.mostRequests), log)()
	tell(s.address)
	if err := s.findKeeper(ctx); err != nil {
		return ended(err)
	}

	f.derive()
	origins := strings.FieldsFunc(f.origins, func(c rune) bool { return c == ',' || c == ' ' })
	api := marathonapi.Config{Config: s.api, Secure: s.secure, Version: marathonVersion, Flags: f.shown(), Origins: origins, ExactInfo: f.exactInfo}
	if s.instance != nil {
		api.Abdicate = s.instance.Abdicate
	}
	if s.instance != nil && s.instance.ByMasters {
		f.scheduler.MaxWrite = calls.MaxBody * 3 / 4 // The rest is for instances and other records.
	}
	if s.instance != nil && !s.instance.ByMasters { // Only ZooKeeper can contain data of the original program.
		s.instance.Succeed = predecessor.NewMarathon(ctx, s.before(log), func(left predecessor.Apps) []*local.Entry {
			return marathon.Adopt(f.scheduler, left.Apps, left.Groups, left.Instances)
		}).Succeed
	}
	exporter := otlp.FromEnvironment("marathon", log)
	if exporter != nil {
		running, stop := context.WithCancel(ctx)
		var ended sync.WaitGroup
		ended.Go(func() { exporter.Run(running) })
		defer ended.Wait()
		defer stop()
	}
	// The scheduler sends requests as soon as it has restored its state, and would wait for lost ones permanently.
	s.options.Prepare = func(messenger actors.Messenger) error {
		if _, err := messenger.Open(marathon.Prober, probe.New()); err != nil {
			return err
		}
		if _, err := messenger.Open(marathon.Meter, f.meter()); err != nil {
			return err
		}
		certifier, err := f.acme.certifier(s)
		if err == nil {
			_, err = messenger.Open(marathon.Certifier, certifier)
		}
		if err != nil {
			return err
		}
		api.Certificate, api.Passwords, api.MissingSecrets = certifier.Certificate, s.secrets().Passwords, s.secrets().Missing
		return nil
	}
	return s.lead(ctx, func() framework.Scheduler { return marathon.New(f.scheduler) },
		func(messenger actors.Messenger, scheduler actors.PID) (http.Handler, error) {
			api.Observer = s.observer(messenger)
			gateway := marathonapi.New(api, messenger, scheduler)
			if exporter == nil {
				return gateway, nil
			}
			traces := marathonapi.NewTraces(exporter.Send, f.launchSteps)
			return traces.Follow(gateway), traces.Listen(messenger, scheduler)
		})
}
