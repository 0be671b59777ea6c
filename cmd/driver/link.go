package driver

import (
	"context"
	"net/http"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/cluster/detector"
	"github.com/troupe-project/troupe/cluster/election"
	"github.com/troupe-project/troupe/cluster/nodekey"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
	schedulerv1 "github.com/troupe-project/troupe/messages/mesos/v1/scheduler"
)

// link connects a framework with its masters.
type link struct {
	// master is the HTTP adapter; zero if follow provides the master's address.
	master actors.PID
	// needs is an adapter that the framework depends on; zero if there is none.
	needs actors.PID
	// follow notifies the framework of the leading master until the returned function is called.
	follow func(framework actors.PID) (stop func())
	// masters describes where the leading master is looked up, without credentials.
	masters string
	// explain asks the framework's master why it is waiting.
	explain explainer
	// prove asks the leading master for the proof of a connection to another node of the framework.
	prove nodekey.Issuer
	close func()
}

// settle waits until the masters have received the last messages of the framework, such as its teardown.
func (l link) settle(runtime *live.Node) {
	if l.needs.IsZero() {
		return // The transport sends everything before it closes.
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	_, _ = runtime.Messenger().Ask(ctx, l.needs, &local.ReportDelivery{}) // An unresponsive master detects the end by itself.
}

func linkToMaster(runtime *live.Node, options Options) (link, error) {
	if options.HTTP != nil {
		return linkOverHTTP(runtime, options)
	}
	client, err := options.TLS.HTTPClient()
	if err != nil {
		return link{}, err
	}
	source, err := election.ParseSource(options.Wire, election.SourceOptions{Client: client, TLS: options.TLS != nil})
	if err != nil {
		return link{}, err
	}
	wire, closeWire, err := dialOut(runtime, options)
	if err != nil {
		return link{}, err
	}
	follow := func(framework actors.PID) func() {
		return detector.Follow(runtime.Messenger(), wire, source, framework, options.Log)
	}
	return link{
		close: closeWire, masters: source.String(), explain: explainByAddress(options), prove: options.proveByAddress, follow: follow,
	}, nil
}

// proveByAddress asks the master from which the transport has received the last message.
func (o Options) proveByAddress(ctx context.Context, request nodekey.Request) (nodekey.Proof, error) {
	address, _ := o.membership.master.Load().(string)
	master, err := o.clientOf(address)
	if err != nil {
		return nodekey.Proof{}, err
	}
	defer master.Close()
	return master.Prove(ctx, request)
}

// listen opens the port of a program's scheduler. Other schedulers only dial.
func (o Options) listen() (*meshPort, error) {
	if o.standalone {
		return dialOnly(o.membership.frameworkID, o.Log)
	}
	masters := o.Wire
	if o.HTTP != nil {
		masters = strings.Join(o.HTTP.Masters, ",")
	}
	source, _ := election.ParseSource(masters, election.SourceOptions{}) // The link reports an error.
	return listen(o.Listen, election.Likely(source), o.membership.frameworkID, o.Log)
}

// rules limit who may send messages to the framework. It only accepts messages from the master to which it has
// connected, since anybody could claim to be one.
var rules = []transport.Rule{{
	From: "master", Dialled: true, To: []string{frameworkName},
	Messages: []string{
		"troupe.wire.SchedulerCallRefused", "troupe.wire.ReferencesPublished", "troupe.wire.StopsDecided", "troupe.wire.VolumesSynced", "mesos.v1.scheduler.Event",
		"troupe.wire.RevisionsChanged",
	},
}}

// dialOut adds a transport to a runtime that opens connections but accepts none.
func dialOut(runtime *live.Node, options Options) (*transport.Transport, func(), error) {
	proof := &access.Wire{}
	if options.Credential != nil {
		proof.Own = access.NewProver(*options.Credential)
	}
	wire, err := transport.Listen(transport.Config{
		Advertise: runtime.PID("").Address, Kind: "framework", TLS: options.TLS, Allow: rules, Access: proof, Log: options.Log,
		OnlyLeaders: true,
		Admit: func(master transport.Peer, message proto.Message) (proto.Message, error) {
			options.membership.master.Store(master.Address)
			event, _ := message.(*schedulerv1.Event)
			options.membership.note(event)
			return message, nil
		},
	})
	if err != nil {
		return nil, nil, err
	}
	if err := wire.Serve(runtime.System(), nil, runtime.Count); err != nil {
		return nil, nil, err
	}
	return wire, func() { closeTransport(wire) }, nil
}

// masterSource returns the settings of HTTP clients, and where they find the leading master.
func masterSource(options Options) (client.Config, election.Source, error) {
	config := *options.HTTP
	config.Log = options.Log
	source := options.Leader
	if source == nil {
		var err error
		source, err = election.ParseSource(strings.Join(config.Masters, ","), election.SourceOptions{Client: config.Client, TLS: config.Scheme == "https"})
		if err != nil {
			return config, nil, err
		}
	}
	config.Masters, _ = election.Listed(source) // Other sources provide the leader, and may not be addresses themselves.
	config.Check = func(response *http.Response) error { return election.CheckCluster(source, response, options.Log) }
	return config, source, nil
}

func linkOverHTTP(runtime *live.Node, options Options) (link, error) {
	config, source, err := masterSource(options)
	if err != nil {
		return link{}, err
	}
	heard := config.Heard
	if options.contact != nil {
		heard = options.contact.note
	}
	config.Heard = func(event *schedulerv1.Event) {
		if options.membership.note(event); heard != nil {
			heard(event)
		}
	}
	scheduler := client.NewScheduler(config)
	messenger, err := runtime.Open("http-master", options.adapter("http-master", scheduler))
	if err != nil {
		return link{}, err
	}
	explain := func(ctx context.Context, _ actors.PID, framework string) ([]string, error) {
		return scheduler.Explain(ctx, framework)
	}
	follow := func(framework actors.PID) func() {
		return followOverHTTP(runtime.Messenger(), scheduler, messenger.Self(), election.Alert(source, scheduler.Breaks()), framework, options)
	}
	return link{
		needs: messenger.Self(), close: scheduler.Close, masters: source.String(), explain: explain, prove: scheduler.Prove, follow: follow,
	}, nil
}

// followOverHTTP configures the adapter for each new leader. The framework always communicates with the adapter. The
// message makes a waiting framework subscribe immediately instead of after its backoff, which can reach half a minute.
func followOverHTTP(
	messenger actors.Messenger, scheduler *client.Scheduler, adapter actors.PID, source election.Source, framework actors.PID, options Options,
) (stop func()) {
	_, listed := election.Listed(source)
	return detector.Watch(source, options.Log, func(_ context.Context, now election.Status, same bool) {
		// If none of the listed masters answers, only this instance may be disconnected.
		options.contact.detected(now.Leader == nil && !listed, same)
		if now.Leader == nil {
			return // The former leader may still answer.
		}
		scheduler.Follow(client.MasterAddress(now.Leader))
		messenger.Send(framework, &local.MasterDetected{Pid: adapter.Text(), Same: true})
	})
}
