package node

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/alerter"
	"github.com/troupe-project/troupe/actors/registrar"
	"github.com/troupe-project/troupe/actors/snapshotter"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api"
	"github.com/troupe-project/troupe/cluster/api/metrics"
	"github.com/troupe-project/troupe/cluster/api/operator"
	"github.com/troupe-project/troupe/cluster/imagestore"
	"github.com/troupe-project/troupe/cluster/invitation"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/cluster/webui"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// front is the HTTP side of a master's node. Its view belongs to one term, or to the time between two terms, when it
// shows the current leader. The next term has a new view, so that data of a previous term is never shown.
type front struct {
	node    *Node
	began   time.Time
	options MasterOptions
	// agreement elects the leader of several masters; nil: this is the only master.
	agreement agreement
	serial    int
	current   atomic.Pointer[api.Master]
	timers    *metrics.MasterTimers
	// toAgents configures the access to files of agents.
	toAgents api.ToAgents
	// losses is the adapter that notifies hooks of lost agents.
	losses actors.PID
	// registry is the size of the registry's entries in the current or last term, in bytes.
	registry atomic.Int64
	// registryRead: this master has read the registry in its current or last term.
	registryRead atomic.Bool
	// standing is the last known number of candidates, including this master; 0: there is no election.
	standing atomic.Int64
	leaders  leaders
	rejected rejectedPeers
	services atomic.Pointer[termServices] // nil between terms
	view     *openView                    // of the current handler, between terms
	monitor  *monitor
	images   *imagestore.Store
	secrets  atomic.Pointer[secretstore.Store] // of the current handler
	hosts    *joinedHosts                      // nil: hosts can't join
}

func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.options.Join != nil && strings.HasPrefix(r.URL.Path+"/", invitation.Path+"/") {
		f.options.Join.ServeHTTP(w, r)
		return
	}
	if page := webui.PageOfService(r.URL.Path, f.serviceKind); page != nil {
		page.ServeHTTP(w, r)
		return
	}
	f.current.Load().ServeHTTP(w, r)
}

func (f *front) serviceKind(name string) string { return f.current.Load().ServiceKind(name) }

// refusingOtherSites exempts the requests of nodes for images. They need a token that no web page has, and use the names in the
// list of masters, which can be aliases.
func (f *front) refusingOtherSites() http.Handler {
	guarded := f.options.Access.RefuseOtherSites(f)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, imagestore.NodePath+"/") {
			f.ServeHTTP(w, r)
		} else {
			guarded.ServeHTTP(w, r)
		}
	})
}

// renew replaces the handler. If its view panics, it calls panicked: otherwise, clients would permanently see the last
// state. The term and its services are nil between terms.
func (f *front) renew(t *term, services *operator.Services, panicked alarm) (*openView, error) {
	f.serial++
	var grants *access.Store
	if t != nil {
		grants = f.openGrants(t)
	}
	secrets := secretstore.New(t.askRegistrar, f.options.protection())
	f.secrets.Store(secrets)
	if f.hosts != nil {
		f.hosts.services.Store(services)
	}
	runtime := f.node.runtime
	config := api.MasterConfig{
		Messenger: runtime.Messenger(), Actor: runtime.PID(masterName), Registrar: runtime.PID(registrarName),
		Allocator: runtime.PID(allocatorName), MaxExecutors: int(f.options.Master.GetMaxExecutorsPerAgent()), Streams: fmt.Sprintf("stream-%d", f.serial),
		Flags: f.options.Flags, Unused: f.options.Unused, Build: f.options.Build, LogFile: f.options.LogFile,
		Counters: runtime.Counters, Gauges: f.gauges, Timers: f.timers, Log: f.options.Log, Fallback: webui.Handler(), Access: f.options.Access,
		Hooks: f.options.Hooks, LossesPID: f.losses, ToAgents: f.toAgents, Provider: f.options.Provider, ServicePrincipals: f.options.ServicePrincipals, Network: f.options.Master.GetNetworkRange() != "", MaxSubscribers: int(f.options.MaxSubscribers), Troubles: f.troubles,
		Grants:   grants,
		Services: services, ForgetService: f.forgetService, Versions: f.versions, Masters: f.masters, CheckRegistry: registrar.Check,
		Secrets: secrets, Images: f.images, Observer: f.node.observer,
		Alerter: runtime.PID(alerter.Kind), Snapshotter: runtime.PID(snapshotter.Kind), Egress: f.egressPolicy,
		IsRevoked:   func(hostname string) bool { return f.hosts.isRevoked(hostname) && !f.runsMaster(hostname) },
		Joined:      f.hosts.entries,
		HostRecords: f.hosts.records,
		JoinedAt:    f.hosts.nameAt,
		Silent:      func() map[string]time.Time { return f.node.transport.Silent(unusualSilence) },
	}
	if own, ok := f.agreement.(*ownQuorum); ok {
		config.Quorum, config.Members = own.Ask, func() []string { return own.Now().GetMembers() }
		config.Founded = func() int64 { return int64(own.Now().GetEpoch() >> 32) } // see epochOf in actors/quorum
	}
	handler := api.NewMaster(config)
	messenger, watch, err := open(runtime, f.node.inject, fmt.Sprintf("view-%d", f.serial), handler.View(), panicked)
	if err != nil {
		return nil, err
	}
	f.current.Store(handler)
	return &openView{messenger, watch}, nil
}

// gauges adds the metrics of the node itself, such as the queue lengths of its actors and its connections.
func (f *front) gauges(add func(name string, value float64)) {
	add("master/uptime_secs", time.Since(f.began).Seconds()) // in and between all terms
	f.node.queueGauges(add)
	f.node.transport.Gauges(add)
	add("registrar/registry_size_bytes", float64(f.registry.Load()))
	// Mesos uses these names for its replicated log, which the registry replaces.
	add("registrar/log/recovered", 0)
	if f.registryRead.Load() {
		add("registrar/log/recovered", 1)
	}
	add("registrar/log/ensemble_size", float64(max(1, f.standing.Load())))
	if f.options.Access != nil {
		f.options.Access.RateLimits.Each(func(principal string, received, processed int) {
			add("frameworks/"+principal+"/messages_received", float64(received))
			add("frameworks/"+principal+"/messages_processed", float64(processed))
		})
	}
}

// unusualSilence is longer than the time between two heartbeats.
const unusualSilence = 6 * time.Second

// openView is the view that clients see, and the actor that watches it for panics.
type openView struct{ messenger, watch actors.Messenger }

func (v *openView) close() {
	v.watch.Close()
	v.messenger.Close()
}

// lead starts the view of a term, and returns the PID to which the master sends facts.
func (f *front) lead(t *term) (string, error) {
	f.leave()
	services := &operator.Services{}
	view, err := f.renew(t, services, t.fail)
	if err != nil {
		return "", err
	}
	f.services.Store(&termServices{Services: services, registrar: f.node.runtime.PID(registrarName), began: time.Now(), kindOf: f.serviceKind})
	t.closers = append(t.closers, func() error { f.services.Store(nil); view.close(); return nil })
	return view.messenger.Self().Text(), nil
}

// stand shows that this master is not leading, and the leader. If leader is nil, leaderless explains why none is known.
// elsewhere is the result of agreement.otherMasters.
func (f *front) stand(self, leader *mesos.MasterInfo, leaderless, elsewhere string) error {
	if f.view == nil {
		view, err := f.renew(nil, nil, f.node.end)
		if err != nil {
			return err
		}
		f.view = view
	}
	f.node.runtime.Messenger().Send(f.view.messenger.Self(), &local.MasterViewChanged{Facts: []*local.MasterFact{{
		Fact: &local.MasterFact_Master{Master: &local.MasterChanged{Master: self, Leader: leader, Leaderless: leaderless, Elsewhere: elsewhere}},
	}}})
	return nil
}

// leave closes the view for the time between terms.
func (f *front) leave() {
	if f.view != nil {
		f.view.close()
		f.view = nil
	}
}

// agentAccess configures HTTP access to agents with the same TLS and authentication as the wire protocol.
func agentAccess(place Place) (api.ToAgents, error) {
	to := api.ToAgents{Scheme: "http", Proven: place.Wire != nil && place.Wire.Demands("agent")}
	if place.TLS != nil {
		to.Scheme = "https"
	}
	client, err := place.TLS.HTTPClient()
	to.Client = client
	return to, err
}
