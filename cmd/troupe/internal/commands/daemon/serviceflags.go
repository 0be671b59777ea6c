package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/trace"
	clusteraccess "github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/gateway"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/predecessor"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/cluster/standby"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/cluster/zookeeper"
	"github.com/troupe-project/troupe/cmd/driver"
	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/cmd/internal/observer"
	"github.com/troupe-project/troupe/cmd/node"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	services "github.com/troupe-project/troupe/messages/service"
	"github.com/troupe-project/troupe/messages/version"
)

// serviceFlags are the common flags of framework daemons with an API, such as Marathon. They configure the master, the
// storage, the API's address and the election.
type serviceFlags struct {
	daemon string // prefix of its variables and directories

	set    *flags.Set
	unused flags.AllUnused
	way    cli.AccessFlags
	master cli.MasterFlags
	*loggingFlags
	*traceFlags
	serviceListen
	serviceGuard
	site *siteFlags

	options         driver.Options
	settings, zk    string
	config          []*string
	sessionTimeout  uint // in milliseconds
	secretFile      string
	failoverTimeout uint // in seconds
	refuse          uint // in milliseconds
}

// newServiceFlags returns the defaults of a framework with these capabilities, in addition to the common ones.
func newServiceFlags(set *flags.Set, daemon string, group clusteraccess.Group, more ...mesos.FrameworkInfo_Capability_Type) serviceFlags {
	info := &mesos.FrameworkInfo{Name: new(daemon), User: new(""), Principal: new(""), WebuiUrl: new(""), Checkpoint: new(true)}
	for _, capability := range append([]mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE,
		mesos.FrameworkInfo_Capability_PARTITION_AWARE, // An unreachable agent may still be running the tasks.
		mesos.FrameworkInfo_Capability_MULTI_ROLE,
	}, more...) {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: capability.Enum()})
	}
	services.Declare(info, frameworkOf(daemon))
	return serviceFlags{
		daemon: daemon, set: set, way: cli.DefineAccessFlags(set).WithoutProxy(), master: cli.DefineMasterFlags(set),
		loggingFlags: defineLoggingFlags(set), traceFlags: defineTraceFlags(set), site: defineSiteFlags(set),
		serviceGuard:    serviceGuard{group: group, realm: string(clusteraccess.Marathon)},
		options:         driver.Options{Info: info, HTTP: &client.Config{}, StateDir: defaultServiceDir(daemon)},
		failoverTimeout: 604800, refuse: 5000, settings: defaultServiceSettings(daemon, os.Args[0]), sessionTimeout: 10000,
		config: defineConfigFlags(set, daemon),
	}
}

// define defines the flags with the same meaning in all daemons.
func (f *serviceFlags) define() {
	set, info, access := f.set, f.options.Info, f.options.HTTP
	set.TextVar(&f.settings, "conf_dir", "directory of files that are named after flags and contain their values")
	set.UintVar(&f.refuse, "decline_offer_duration", "how long to decline unsuitable offers, in milliseconds")
	f.serviceGuard.define(set)
	f.serviceListen.define(set)
	defer set.Section("Cluster connection")()
	set.TextVar(info.WebuiUrl, "webui_url", "URL for links from the master's web UI (default: the API's)")
	set.TextVar(info.Principal, "mesos_authentication_principal", "principal to authenticate to the master as (default: that of --credential)")
	set.TextVar(&access.Secret, "mesos_authentication_secret", "secret of the principal")
	set.TextVar(&f.secretFile, "mesos_authentication_secret_file", "file with the secret of the principal")
	set.UintVar(&f.failoverTimeout, "failover_timeout", "how long tasks keep running without this program, in seconds")
	set.Secret("mesos_authentication_secret")
}

func (f *serviceFlags) defineUnused(unused flags.AllUnused) {
	f.unused = unused
	unused.Define(f.set)
}

// run completes the flags and starts the daemon.
func (f *serviceFlags) run(ctx context.Context, start func(ctx context.Context, log zerolog.Logger, tell func(address string)) error) error {
	if err := f.complete(os.Environ()); err != nil {
		return cli.UsageError{Err: err}
	}
	if _, err := f.master.Find(); err != nil {
		return err
	}
	log, _, err := f.open(f.daemon)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	surviveHangup(log)
	warnOfUnused(log, f.unused.Ignored(f.set))
	node.LimitHeap()
	saveMemory(ctx)
	return start(ctx, log, func(string) {})
}

// service is such a daemon with an open listener.
type service struct {
	*serviceFlags
	*apiAddress
	api      gateway.Config
	instance *driver.Instance // nil for a single instance
	front    *standby.Front
	log      zerolog.Logger
	// term ends when this instance stops leading. It is set before the scheduler starts.
	term context.Context
	// needsQuotas selects the requests before which the scheduler gets the current quotas; it can be nil.
	needsQuotas func(*http.Request) bool
	// fail ends lead.
	fail context.CancelCauseFunc
}

// begin opens the listener. Requests forwarded between instances have the header via.
func (f *serviceFlags) begin(log zerolog.Logger, via string) (*service, error) {
	access, err := f.way.Access()
	if err != nil {
		return nil, err
	}
	if f.options.Leader, err = f.master.Source(access); err != nil {
		return nil, err
	}
	instance, wrongInstance := f.instance()
	own, _ := f.way.Credential() // Access has reported errors.
	if f.options.HTTP.Secret != "" {
		own = &clusteraccess.Credential{Principal: f.options.Info.GetPrincipal(), Secret: f.options.HTTP.Secret}
	}
	// Reservations, volumes and changes of roles must name the principal that the master has authenticated.
	if own != nil && !f.set.Changed("mesos_authentication_principal") {
		*f.options.Info.Principal = own.Principal
	}
	api, wrongGuard := f.guard(own)
	if err := errors.Join(wrongInstance, wrongGuard); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	if f.byMasters {
		api.Access.Authenticators[clusteraccess.Marathon] = append(api.Access.Authenticators[clusteraccess.Marathon], &clusteraccess.Masters{
			Client: access.Client, Leader: func(ctx context.Context) (string, error) {
				leader, err := f.master.Leader(ctx, f.way)
				return leader.Scheme + "://" + leader.Address, err
			},
		})
	}
	if err := f.defaultToLoopback(instance); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	at, err := f.listen()
	if err != nil {
		return nil, err
	}
	api.Address, api.Log = at.address, log
	api.Access = cmp.Or(api.Access, &clusteraccess.Guard{Group: f.group})
	api.Access.Log, api.Access.Sites = log, f.site.sites(append(at.names, f.hostname)...)
	api.Service = clusteraccess.Service{Name: f.options.Info.GetName(), Principal: f.options.Info.GetPrincipal()}
	if api.Service.Principal == "" && own != nil { // The master assigns it to the framework.
		api.Service.Principal = own.Principal
	}
	var cluster atomic.Value
	f.options.HTTP.Subscribed = func(name string) { cluster.Store(name) }
	api.Cluster = func() string {
		name, _ := cluster.Load().(string)
		return name
	}
	front := standby.New(at.address, via)
	front.TLS = at.peers
	f.derive(at)
	f.options.HTTP.Masters, f.options.HTTP.Client, f.options.HTTP.Scheme = cli.MastersOverHTTP(*f.master.Value), access.Client, access.Scheme
	s := &service{f, at, api, instance, front, log, nil, nil, nil}
	s.api.Master = func() rest.Client {
		masters := s.secrets()
		return rest.Client{HTTP: masters.HTTP, Leader: masters.Leader}
	}
	return s, nil
}

// serve answers requests until the returned function is called.
func (s *service) serve(handler http.Handler, log zerolog.Logger) (stop func()) {
	return s.apiAddress.serve(s.api.Access.RefuseOtherSites(handler), log)
}

// derive sets the framework's description for the master. Empty values are omitted.
func (f *serviceFlags) derive(at *apiAddress) {
	host, _, _ := net.SplitHostPort(at.address)
	info := f.options.Info
	info.Hostname, info.FailoverTimeout = &host, new(float64(f.failoverTimeout))
	if info.GetWebuiUrl() == "" {
		info.WebuiUrl = new(at.url())
	}
	if info.GetUser() == "" {
		info.User = nil
	}
	if f.options.HTTP.Secret != "" { // Otherwise, the HTTP client has the credential.
		f.options.HTTP.Principal = info.GetPrincipal()
	}
	if info.GetPrincipal() == "" {
		info.Principal = nil
	}
}

// lead runs the scheduler until ctx ends, and adds its API to the front end: immediately, or whenever this instance is
// elected.
func (s *service) lead(ctx context.Context, newScheduler func() framework.Scheduler, newAPI func(messenger actors.Messenger, scheduler actors.PID) (http.Handler, error)) error {
	ctx, s.fail = context.WithCancelCause(ctx)
	defer s.fail(nil)
	options := s.options
	options.Recording, options.Log = s.recording, s.log
	end := func() {}
	defer func() { end() }()
	options.Prepare = func(messenger actors.Messenger) error {
		end() // The scheduler of the previous term may have failed to start.
		if s.term, end = context.WithCancel(ctx); s.options.Prepare == nil {
			return nil
		}
		return s.options.Prepare(messenger)
	}
	options.Serve = func(messenger actors.Messenger, scheduler actors.PID) (func(), error) {
		term, end := s.term, end
		api, err := newAPI(messenger, scheduler)
		if err != nil {
			end()
			return nil, err
		}
		s.log.Info().Str("address", s.url()).Msg("the API is up")
		resign := s.front.Lead(s.followVersions(term, messenger, scheduler, api))
		return func() {
			resign()
			end()
		}, nil
	}
	var err error
	if s.instance == nil {
		_, err = driver.Run(ctx, options, newScheduler())
	} else {
		s.instance.Address, s.instance.Follow = s.address, s.front.Follow
		options.StateDir = ""
		_, err = s.instance.Run(ctx, options, newScheduler)
	}
	if tooOld, is := errors.AsType[*version.TooOldError](context.Cause(ctx)); is {
		return tooOld
	}
	return ended(err)
}

// observer returns the handler that shows and records the actors of a term.
func (s *service) observer(messenger actors.Messenger) http.Handler {
	build := cli.Build()
	return observer.New(live.NodeOf(messenger), trace.Options{Build: strings.TrimSpace(build.Version + " " + build.GitSHA), Node: s.address, Log: s.log})
}

// ended returns nil after a normal termination, when tasks continue, and otherwise the error.
func ended(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// leader returns the address of the leading master's web UI.
func (f *serviceFlags) leader(ctx context.Context) (string, error) {
	leader, err := f.master.Leader(ctx, f.way)
	return leader.Scheme + "://" + leader.Address + "/", err
}

// before describes the program that may have used this ZooKeeper path.
func (s *service) before(log zerolog.Logger) predecessor.Options {
	return predecessor.Options{
		Ensemble: s.instance.Ensemble, SessionTimeout: s.instance.SessionTimeout, Address: s.address, KeyFrameworkID: framework.KeyFrameworkID, Log: log,
	}
}

// instance returns this instance for the election; nil for a single instance.
func (f *serviceFlags) instance() (*driver.Instance, error) {
	if f.zk == "" {
		return nil, nil
	}
	ensemble, err := zookeeper.Parse(f.zk)
	if err != nil {
		return nil, fmt.Errorf("flag --zk: %w", err)
	}
	if f.sessionTimeout == 0 {
		return nil, errors.New("flag --zk_session_timeout: must be greater than zero")
	}
	return &driver.Instance{Ensemble: ensemble, SessionTimeout: time.Duration(f.sessionTimeout) * time.Millisecond}, nil
}

// askMastersDelay is the delay before masters are asked again if none could answer.
const askMastersDelay = 500 * time.Millisecond

// findKeeper uses the masters' built-in quorum, if there is one, to store the daemon's state and to elect one of its
// instances. An explicitly configured storage takes precedence, and so does existing state in the default directory. It
// waits for the masters until ctx ends.
func (s *service) findKeeper(ctx context.Context) error {
	folder := s.options.StateDir
	if s.instance != nil || s.set.Changed("work_dir") {
		return nil
	}
	masters, isList := election.Listed(s.options.Leader)
	if !isList {
		return nil
	}
	if statestore.Exists(folder) {
		if len(masters) == 1 { // Only several masters are worth a move.
			return nil
		}
		s.log.Warn().Str("work_dir", folder).Msg("state is stored in a local directory, so this must be the only instance; `troupe move` moves the state to the masters")
		return nil
	}
	config := *s.options.HTTP
	config.Masters, config.Log = masters, s.log
	way := client.NewInstances(config, s.options.Info.GetName(), nil)
	defer way.Close()
	for said := false; ; said = true {
		kept, err := way.Kept()
		switch {
		case kept:
			s.log.Info().Msg("state is stored by the masters, which also elect the leading instance")
			s.instance = &driver.Instance{ByMasters: true}
			s.options.HTTP.Masters = masters
			return nil
		case err == nil:
			s.log.Warn().Str("work_dir", folder).Msg("the masters can't store state of frameworks (a single master, Apache Mesos, or ZooKeeper elections); it is stored in a local directory, so this must be the only instance; --zk allows several")
			return nil
		case !said:
			s.log.Warn().Err(err).Msg("waiting for a master that can store state")
		}
		if !sleep.For(ctx, askMastersDelay) {
			return context.Cause(ctx)
		}
	}
}
