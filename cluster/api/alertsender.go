package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/notify"
	"github.com/troupe-project/troupe/cluster/secretstore"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/egress"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// AlertSender returns the adapter of the alerter.
func (m *Master) AlertSender() actors.Adapter { return m.sender }

func (m *Master) newSender() *notify.Sender {
	return &notify.Sender{
		Cluster: m.config.Flags["cluster"], Page: m.alertsPage, Find: m.findProblems, Secret: m.receiverURL, Policy: m.egressPolicy, Log: m.config.Log,
	}
}

func (m *Master) alertsPage() string {
	self := m.view.Self().GetMaster()
	return m.toAgents.Scheme + "://" + net.JoinHostPort(self.GetHostname(), strconv.Itoa(int(self.GetPort()))) + "/#/alerts"
}

func (m *Master) findProblems(ctx context.Context, request *alerts.FindProblems) *alerts.ProblemsFound {
	if !m.view.Self().GetRecovered() {
		return nil
	}
	m.failingReceivers.Store(&request.Failing)
	found := m.troubles.Found(ctx, request)
	found.Observers = append(found.Observers, m.snapshotObserver())
	if slices.ContainsFunc(request.Observers, func(name string) bool { return strings.HasPrefix(name, masterObserver) }) {
		found.Observers = append(found.Observers, m.masterObservers(ctx)...)
	}
	if len(request.Events) > 0 {
		found.Events = m.recentEvents()
	}
	return found
}

// eventKinds contains the names of events in Receiver.events.
var eventKinds = map[string]string{trouble.KindDeploymentFinished: alerts.Deployments, trouble.KindRunFinished: alerts.Jobs}

func (m *Master) recentEvents() (events []*trouble.Trouble) {
	for _, f := range m.view.ConnectedFrameworks() {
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

// masterObserver precedes the address of a member of the quorum in the observer of its host's problems.
const masterObserver = "master "

func (m *Master) masterObservers(ctx context.Context) (all []*alerts.Observer) {
	if m.config.Members == nil {
		return nil
	}
	shown, _ := m.config.Masters(ctx) // After an error, no member counts as present.
	for _, address := range m.config.Members() {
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

func (m *Master) snapshotObserver() *alerts.Observer {
	report := m.snapshots.report.Load()
	return observer(kinds.Snapshotter, report != nil && !report.Incomplete)
}

func (m *Master) receiverURL(ctx context.Context, secret string) ([]byte, error) {
	value, err := m.config.Secrets.Get(ctx, secret)
	if errors.Is(err, secretstore.ErrNotFound) {
		return nil, errors.New("its URL was deleted with the data key; set it again with `troupe alert add --replace`")
	}
	return value, err
}

// egressPolicy returns the policy for the current masters and agents.
func (m *Master) egressPolicy() egress.Policy {
	var addresses []string
	var taskPorts [][2]uint16
	if m.config.Members != nil {
		addresses = slices.Clone(m.config.Members())
	}
	for _, a := range m.view.Agents(nil) {
		addresses = append(addresses, actors.AddressOf(a.Fact.Pid))
		for _, ports := range routing.PortRanges(a.Fact.Agent.GetResources()) {
			if !slices.Contains(taskPorts, ports) {
				taskPorts = append(taskPorts, ports)
			}
		}
	}
	if m.config.Egress == nil {
		return egress.Policy{}
	}
	return m.config.Egress(addresses, taskPorts)
}
