// Package alertapi connects the alerter, which decides about notifications, to users and to the master's problems. It serves the receivers
// and silences, and provides the adapter that delivers messages. Mesos has none of these endpoints.
package alertapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/internal/lookup"
	"github.com/troupe-project/troupe/cluster/notify"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// Config contains what a Server needs from its master.
type Config struct {
	View *view.OfMaster
	// Messenger reaches Alerter, which is zero if this master sends no notifications.
	Messenger actors.Messenger
	Alerter   actors.PID
	Troubles  Troubles
	Secrets   Secrets
	// OwnKnown and SnapshotsKnown report whether the master and the snapshotter have found all their problems.
	OwnKnown, SnapshotsKnown func() bool
	// Members and Masters return the addresses and the state of the masters with a built-in quorum. Without one, Members is nil.
	Members func() []string
	Masters func(context.Context) (*local.QuorumShown, error)
	// Egress returns the policy for URLs of limited users, given the host:port of other daemons and the ports of tasks; optional.
	Egress    func(daemons []string, taskPorts [][2]uint16) egress.Policy
	Principal func(*http.Request) string
	// Cluster and the Scheme of the web UI appear in messages.
	Cluster, Scheme string
	Log             zerolog.Logger
}

// Troubles finds the problems of the cluster, and the names that they can have; see explain.Troubles.
type Troubles interface {
	Found(context.Context, *alerts.FindProblems) *alerts.ProblemsFound
	Knows(who rights.Set, target string) bool
	HostNames(who rights.Set, host string) []string
}

// Secrets stores the URLs of receivers; see secretapi.Server.
type Secrets interface {
	Get(ctx context.Context, name string) ([]byte, error)
	Set(ctx context.Context, who rights.Set, name string, value []byte, author string) (*local.SecretInfo, error)
	DeleteUnused(ctx context.Context, name string)
}

// Server serves the alerter of one term. Its handlers return errors instead of sending them.
type Server struct {
	Config
	sender  *notify.Sender
	failing atomic.Pointer[[]*trouble.Trouble]
}

// New returns a Server.
func New(config Config) *Server {
	s := &Server{Config: config}
	s.sender = &notify.Sender{Cluster: s.Cluster, Page: s.alertsPage, Find: s.findProblems, Secret: s.receiverURL, Policy: s.egressPolicy, Log: s.Log}
	return s
}

// Sender returns the adapter of the alerter.
func (s *Server) Sender() actors.Adapter { return s.sender }

// FailingReceivers returns the problems that the alerter has last reported.
func (s *Server) FailingReceivers() []*trouble.Trouble {
	if failing := s.failing.Load(); failing != nil {
		return *failing
	}
	return nil
}

func (s *Server) alertsPage() string {
	self := s.View.Self().GetMaster()
	return s.Scheme + "://" + net.JoinHostPort(self.GetHostname(), strconv.Itoa(int(self.GetPort()))) + "/#/alerts"
}

func (s *Server) findProblems(ctx context.Context, request *alerts.FindProblems) *alerts.ProblemsFound {
	if !s.View.Self().GetRecovered() {
		return nil
	}
	s.failing.Store(&request.Failing)
	found := s.Troubles.Found(ctx, request)
	found.Observers = append(found.Observers, observer(lookup.Observer, s.OwnKnown()), observer(kinds.Snapshotter, s.SnapshotsKnown()))
	if slices.ContainsFunc(request.Observers, func(name string) bool { return strings.HasPrefix(name, masterObserver) }) {
		found.Observers = append(found.Observers, s.masterObservers(ctx)...)
	}
	found.Events = s.recentEvents()
	return found
}

// eventKinds maps the kinds of events to their names in Receiver.events.
var eventKinds = map[string]string{trouble.KindDeploymentFinished: alerts.Deployments, trouble.KindRunFinished: alerts.Jobs}

func (s *Server) recentEvents() (events []*trouble.Trouble) {
	for _, f := range s.View.ConnectedFrameworks() {
		for _, one := range f.Troubles {
			if !one.IsEvent() || time.Since(time.Unix(int64(one.Since), 0)) > 2*trouble.EventLifetime {
				continue
			}
			event := proto.CloneOf(one)
			event.Kind, event.Summary, event.Text, event.Output = eventKinds[one.Kind], cmp.Or(one.Summary, one.Text), "", ""
			event.Key = fmt.Sprintf("%s: %s at %.3f", f.Framework.GetName(), event.Summary, one.Since)
			events = append(events, event)
		}
	}
	return events
}

// masterObserver is the prefix of an observer that is a member of the quorum. The member's address follows.
const masterObserver = "master "

func (s *Server) masterObservers(ctx context.Context) (all []*alerts.Observer) {
	if s.Members == nil {
		return nil
	}
	shown, _ := s.Masters(ctx) // After an error, no member counts as present.
	for _, address := range s.Members() {
		isPresent := slices.ContainsFunc(shown.GetMembers(), func(member *local.QuorumMember) bool { return member.Address == address && member.Present })
		all = append(all, observer(masterObserver+address, isPresent))
	}
	return all
}

func observer(name string, isPresent bool) *alerts.Observer {
	if !isPresent {
		return &alerts.Observer{Name: name}
	}
	return &alerts.Observer{Name: name, Session: "present"}
}

func (s *Server) receiverURL(ctx context.Context, secret string) ([]byte, error) {
	value, err := s.Secrets.Get(ctx, secret)
	if errors.Is(err, secretstore.ErrNotFound) {
		return nil, errors.New("its URL was deleted with the data key; set it again with `troupe alert add --replace`")
	}
	return value, err
}

// egressPolicy returns the policy for the current masters and agents.
func (s *Server) egressPolicy() egress.Policy {
	if s.Egress == nil {
		return egress.Policy{}
	}
	var addresses []string
	var taskPorts [][2]uint16
	if s.Members != nil {
		addresses = slices.Clone(s.Members())
	}
	for _, a := range s.View.Agents(nil) {
		addresses = append(addresses, actors.AddressOf(a.Fact.Pid))
		for _, ports := range routing.PortRanges(a.Fact.Agent.GetResources()) {
			if !slices.Contains(taskPorts, ports) {
				taskPorts = append(taskPorts, ports)
			}
		}
	}
	return s.Egress(addresses, taskPorts)
}
