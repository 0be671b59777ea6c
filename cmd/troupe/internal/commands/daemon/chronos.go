package daemon

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/framework/chronos"
	"github.com/troupe-project/troupe/cluster/access"
	chronosapi "github.com/troupe-project/troupe/cluster/api/chronos"
	"github.com/troupe-project/troupe/cluster/notify"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/webui"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// chronosFlags are the supported flags of Chronos, and --work_dir for a single instance.
type chronosFlags struct {
	serviceFlags

	scheduler             chronos.Config
	hosts, path, login    string // for ZooKeeper
	retry                 uint   // in milliseconds
	disableAfter, history uint32
	notices               notify.Options
	slack, mattermost     string
}

func newChronosCommand(line []string) *cobra.Command {
	command := &cobra.Command{
		Use:   "chronos",
		Short: "Run a Chronos-compatible job scheduler",
		Long: `Run commands on a schedule, given as an ISO 8601 repeating interval or a cron expression, or after other jobs.

The Chronos REST API listens on --http_port; Chronos clients and "troupe job" use it. Jobs survive a restart with the same --work_dir,
and runs that were missed in the meantime are made up for.

For high availability, run several instances with --zk_hosts, or with a --master list of masters with a built-in quorum (troupe master
--masters=…). The instances elect a leader, share its state, and forward requests to it.

When invoked as chronos, the program also reads /etc/chronos/conf, where the file NAME contains the value of --NAME.`,
		Args: cli.NoArguments,
	}
	if onlyListed(command, line) {
		return command
	}
	f := newChronosFlags(flags.On(command.Flags()))
	command.RunE = func(command *cobra.Command, _ []string) error { return f.run(command.Context(), f.start) }
	return command
}

func newChronosFlags(set *flags.Set) *chronosFlags {
	defer set.Section("")()
	f := &chronosFlags{
		serviceFlags: newServiceFlags(set, "chronos", access.ChronosEndpoints),
		scheduler:    chronos.Config{Role: "*", CPUs: 0.1, Mem: 128, Disk: 256, Reclaim: true},
		path:         "/chronos/state", retry: 60000, history: 10,
	}
	info := f.options.Info
	set.Gather(f.check)
	f.define()
	set.TextVar(&f.options.StateDir, "work_dir", "directory for jobs if this is the only instance")
	set.TextVar(info.Name, "mesos_framework_name", "name to register as a framework with")
	set.TextVar(&f.scheduler.Role, "mesos_role", "role to run jobs in")

	set.Section("Jobs")
	set.TextVar(&f.scheduler.User, "user", "user for jobs that specify none (default: the current user)")
	set.Float64Var(&f.scheduler.CPUs, "mesos_task_cpu", "default CPUs of a job")
	set.Float64Var(&f.scheduler.Mem, "mesos_task_mem", "default memory of a job in MB")
	set.Float64Var(&f.scheduler.Disk, "mesos_task_disk", "default disk space of a job in MB")
	set.BoolVar(info.Checkpoint, "mesos_checkpoint", "let jobs survive restarts of their agent")
	set.UintVar(&f.retry, "failure_retry", "delay before a failed job is retried, in milliseconds")
	set.DurationVar(&f.scheduler.MinUnreachableTime, "min_unreachable_time", "how long a run must be unreachable before the next one may replace it")
	set.Uint32Var(&f.disableAfter, "disable_after_failures", "number of consecutive failures after which a job is disabled; 0: never")
	set.Uint32Var(&f.history, "job_history_limit", "number of finished runs to keep per job")
	set.Text("marathon", "", "no effect: the masters report the hosts of named volumes")

	set.Section("High availability")
	set.TextVar(&f.hosts, "zk_hosts", "ZooKeeper servers for leader election and job storage: host:port,…")
	set.TextVar(&f.path, "zk_path", "ZooKeeper path for leader election and job storage")
	set.TextVar(&f.login, "zk_auth", "ZooKeeper credentials: user:password")
	set.UintVar(&f.sessionTimeout, "zk_session_timeout", "ZooKeeper session timeout in milliseconds")
	set.Alias("zk_timeout", "zk_session_timeout")

	set.Section("Failure notifications")
	set.TextVar(&f.scheduler.Cluster, "cluster_name", "cluster name at the start of failure notifications")
	set.TextVar(&f.notices.URL, "http_notification_url", "URL that receives failure notifications as JSON")
	set.TextVar(&f.notices.Credentials, "http_notification_credentials", "credentials for --http_notification_url: user:password")
	set.TextVar(&f.slack, "slack_url", "Slack webhook URL for failure notifications")
	set.TextVar(&f.mattermost, "mattermost_url", "Mattermost webhook URL for failure notifications")
	set.TextVar(&f.notices.Mail.Server, "mail_server", "mail server for failure notifications to job owners: host:port")
	set.TextVar(&f.notices.Mail.From, "mail_from", "sender address of failure notifications")
	set.TextVar(&f.notices.Mail.User, "mail_user", "user name for the mail server")
	set.TextVar(&f.notices.Mail.Password, "mail_password", "password for the mail server")
	set.BoolVar(&f.notices.Mail.TLS, "mail_ssl", "connect to the mail server over TLS; otherwise STARTTLS is used if offered")

	set.Secret("marathon", "zk_auth", "http_notification_url", "http_notification_credentials", "slack_url", "mattermost_url", "mail_password")
	f.defineUnused(unusedByChronos)
	return f
}

// check validates combinations of values, and reads the secret.
func (f *chronosFlags) check() error {
	if f.hosts != "" {
		f.zk = zookeeper.Scheme + strings.TrimPrefix(f.hosts, zookeeper.Scheme)
		if f.login != "" {
			f.zk = zookeeper.Scheme + f.login + "@" + strings.TrimPrefix(f.hosts, zookeeper.Scheme)
		}
		f.zk = strings.TrimSuffix(f.zk, "/") + "/" + strings.TrimPrefix(f.path, "/")
	}
	_, wrongInstance := f.instance()
	_, wrongGuard := f.guard(nil)
	_, _, wrongServer := net.SplitHostPort(f.notices.Mail.Server)
	return errors.Join(unusedByChronos.Check(f.set), f.traceFlags.check(), f.readSecret(), inFlag("zk_hosts", wrongInstance), wrongGuard,
		when(f.notices.Mail.Server != "" && wrongServer != nil, "flag --mail_server: expected host:port, such as mail.example.com:25"),
		when(f.notices.Mail.Server != "" && f.notices.Mail.From == "", "flag --mail_server requires --mail_from"),
		when(f.notices.Credentials != "" && !strings.Contains(f.notices.Credentials, ":"), "flag --http_notification_credentials: expected user:password"),
		when(f.login != "" && !strings.Contains(f.login, ":"), "flag --zk_auth: expected user:password"),
		when(f.scheduler.CPUs <= 0 || f.scheduler.Mem <= 0 || f.scheduler.Disk <= 0,
			"flags --mesos_task_cpu, --mesos_task_mem and --mesos_task_disk: expected more than 0"),
		when(f.retry == 0, "flag --failure_retry: expected more than 0"),
		when(f.history == 0, "flag --job_history_limit: expected more than 0"))
}

// start runs Chronos until ctx ends, and reports the address of its API.
func (f *chronosFlags) start(ctx context.Context, log zerolog.Logger, tell func(address string)) error {
	s, err := f.begin(log, chronosapi.ViaHeader)
	if err != nil {
		return err
	}
	defer s.serve(webui.Chronos(chronosapi.Standing(s.front), f.leader), log)()
	tell(s.address)
	if err := s.findKeeper(ctx); err != nil {
		return ended(err)
	}

	if s.instance != nil && !s.instance.ByMasters { // Only ZooKeeper can contain data of the original program.
		s.instance.Succeed = predecessor.NewChronos(ctx, s.before(log), predecessor.ChronosOptions{
			KeyFormer: chronos.KeyFormer, KeyTakeover: chronos.KeyTakeover,
		}).Succeed
	}
	f.options.Info.Roles, f.scheduler.PublishReferences = []string{f.scheduler.Role}, true
	f.scheduler.Retry, f.scheduler.Refuse = time.Duration(f.retry)*time.Millisecond, time.Duration(f.refuse)*time.Millisecond
	for _, chat := range []string{f.slack, f.mattermost} {
		if chat != "" {
			f.notices.Chats = append(f.notices.Chats, chat)
		}
	}
	f.notices.Log, f.scheduler.Notify = log, f.notices.Anybody()
	f.scheduler.DisableAfter, f.scheduler.History = int32(f.disableAfter), int(f.history)
	s.options.Prepare = func(messenger actors.Messenger) error {
		_, err := messenger.Open(chronos.Notifier, notify.New(f.notices))
		return err
	}
	return s.lead(ctx, func() framework.Scheduler { return chronos.New(f.scheduler) },
		func(messenger actors.Messenger, scheduler actors.PID) (http.Handler, error) {
			api := s.api
			api.Observer = s.observer(messenger)
			return chronosapi.New(api, messenger, scheduler), nil
		})
}
