package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/batch"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/troupe/internal/lib/batchapi"
	pb "github.com/troupe-project/troupe/messages/batch"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	masterv1 "github.com/troupe-project/troupe/messages/mesos/v1/master"
	"github.com/troupe-project/troupe/messages/resources"
)

const (
	batchPort       = 4500
	batchSecurePort = 4543
)

// batchFlags are the flags of the batch queue.
type batchFlags struct {
	serviceFlags
	queue batch.Config
}

func newBatchQueueCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "batch-queue",
		Short: "Run the queue for batch jobs",
		Long: `Run the queue behind "troupe batch". Clients reach it through the leading master, so its principal must be in --service_principals
of the masters. Jobs survive a restart with the same --work_dir.

For high availability, run several instances with a --master list of masters with a built-in quorum, or with --zk. The instances elect a
leader and share its state.`,
		Args: cli.NoArguments,
	}
	if onlyListed(command, line) {
		return command
	}
	f := newBatchFlags(flags.On(command.Flags()))
	command.RunE = func(command *cobra.Command, _ []string) error { return f.run(command.Context(), f.start) }
	return command
}

func newBatchFlags(set *flags.Set) *batchFlags {
	defer set.Section("")()
	f := &batchFlags{
		serviceFlags: newServiceFlags(set, "batch", batchapi.Endpoints, mesos.FrameworkInfo_Capability_GPU_RESOURCES),
		queue:        batch.Config{Retention: 7 * 24 * time.Hour, PublishReferences: true},
	}
	info := framework.SetPreemptible(f.options.Info)
	info.Name, info.Roles = new(pb.Service), []string{resources.AnyRole}
	f.serviceListen.port, f.securePort = batchPort, batchSecurePort
	set.Gather(f.check)
	f.define()
	set.TextVar(&f.options.StateDir, "work_dir", "directory for jobs if this is the only instance")
	set.DurationVar(&f.queue.Retention, "retention", "how long jobs are kept after their end")
	set.TextVar(&f.zk, "zk", "ZooKeeper URL for leader election and job storage: zk://host:port,…/path")
	set.Secret("zk")
	return f
}

// check validates combinations of values, and reads the secret.
func (f *batchFlags) check() error {
	_, wrongInstance := f.instance()
	_, wrongGuard := f.guard(nil)
	return errors.Join(f.traceFlags.check(), f.readSecret(), wrongInstance, wrongGuard,
		when(f.queue.Retention < time.Minute, "flag --retention: expected at least a minute"),
		when(f.refuse == 0, "flag --decline_offer_duration: expected more than 0"))
}

// start runs the queue until ctx ends, and reports the address of its API.
func (f *batchFlags) start(ctx context.Context, log zerolog.Logger, tell func(address string)) error {
	s, err := f.begin(log, "Troupe-Batch-Via")
	if err != nil {
		return err
	}
	s.needsQuotas = func(r *http.Request) bool {
		return r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/v1/jobs")
	}
	defer s.serve(s.front, log)()
	tell(s.address)
	if err := s.findKeeper(ctx); err != nil {
		return ended(err)
	}
	f.queue.Refuse = time.Duration(f.refuse) * time.Millisecond
	return s.lead(ctx, func() framework.Scheduler { return batch.New(f.queue) },
		func(messenger actors.Messenger, queue actors.PID) (http.Handler, error) {
			return batchapi.New(s.api, messenger, queue, s.secrets(), s.followCapacity(s.term, messenger, queue)), nil
		})
}

// The agents are read at capacityInterval, and before a submission if the last answer is older than capacityLifetime.
const capacityInterval, capacityLifetime = 30 * time.Second, time.Second

// emptyCapacityLifetime applies to an answer without agents.
const emptyCapacityLifetime = 10 * time.Millisecond

// followCapacity sends the sizes and the usage of the agents and the weights of the roles to the queue, until ctx ends. refresh reads them at once.
func (s *service) followCapacity(ctx context.Context, messenger actors.Messenger, queue actors.PID) (refresh func()) {
	var (
		mu     sync.Mutex
		leader cli.Endpoint // finds the next leader itself
		read   time.Time
	)
	refresh = func() {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(read) < capacityLifetime {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, cli.ToolTimeout)
		defer cancel()
		var answer, weights *masterv1.Response
		var err error
		if leader.Address == "" {
			leader, err = s.master.Leader(ctx, s.way)
		}
		if err == nil {
			answer, err = leader.MasterCall(ctx, masterv1.Call_GET_AGENTS)
		}
		if err == nil {
			weights, err = leader.MasterCall(ctx, masterv1.Call_GET_WEIGHTS)
		}
		if read = time.Now(); err != nil {
			s.log.Warn().Err(err).Msg("failed to read the sizes of the agents")
			return
		}
		capacity := capacityOf(answer.GetGetAgents(), weights.GetGetWeights().GetWeightInfos())
		if len(capacity.Agents) == 0 { // They are about to register.
			read = read.Add(emptyCapacityLifetime - capacityLifetime)
		}
		messenger.Send(queue, capacity)
	}
	go func() {
		for sleep.For(ctx, capacityInterval) {
			refresh()
		}
	}()
	return refresh
}

// capacityOf includes the agents that are expected after a master failover.
func capacityOf(agents *masterv1.Response_GetAgents, weights []*mesos.WeightInfo) *pb.Capacity {
	capacity := &pb.Capacity{Weights: map[string]float64{}}
	for _, weight := range weights {
		capacity.Weights[weight.GetRole()] = weight.GetWeight()
	}
	add := func(info *mesos.AgentInfo, allocated []*mesos.Resource) {
		total, used := resources.New(info.GetResources()...).Filter(resources.Unreserved), resources.New(allocated...).Filter(resources.Unreserved)
		capacity.Agents = append(capacity.Agents, &pb.Capacity_Agent{
			Id: info.GetId().GetValue(), Host: strings.ToValidUTF8(info.GetHostname(), "?"), Cpus: total.CPUs().Float(), Mem: total.Mem().Float(), Gpus: total.GPUs().Float(),
			UsedCpus: used.CPUs().Float(), UsedMem: used.Mem().Float(), UsedGpus: used.GPUs().Float(),
		})
	}
	for _, info := range agents.GetRecoveredAgents() {
		add(info, nil)
	}
	for _, agent := range agents.GetAgents() {
		add(agent.GetAgentInfo(), agent.GetAllocatedResources())
	}
	return capacity
}

// defineBatch defines the batch queue of a local cluster. Clients reach it through the master, so it takes any free port.
func (f *localFlags) defineBatch(set *flags.Set) localService {
	return localService{
		name: "The batch queue", flag: "batch", wanted: set.Bool("batch", false, "run the queue for batch jobs on the cluster"),
		ports: func() []localPort { return nil },
		run: func(ctx context.Context, master string, log zerolog.Logger, tell func(where string)) error {
			queue, err := parseFlags(newBatchFlags, append(f.framework(pb.Service, master, 0), "--zk="))
			if err != nil {
				return cli.UsageError{Err: err}
			}
			return queue.start(ctx, log, func(at string) {
				tell(fmt.Sprintf("http://%s; try `troupe batch submit --master=%s --cpus=0.1 -- echo hello`", at, master))
			})
		},
	}
}
