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
	"github.com/troupe-project/troupe/messages/routing"
	"github.com/troupe-project/troupe/messages/trouble"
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
	return cmp.Or(m.config.ToAgents.Scheme, "http") + "://" + net.JoinHostPort(self.GetHostname(), strconv.Itoa(int(self.GetPort()))) + "/#/alerts"
}

func (m *Master) findProblems(ctx context.Context, request *alerts.FindProblems) *alerts.ProblemsFound {
	if !m.view.Self().GetRecovered() {
		return nil
	}
	m.failingReceivers.Store(&request.Failing)
	found := &alerts.ProblemsFound{Troubles: m.troubles.All(ctx), Unknown: m.disconnectedSources()}
	for _, one := range found.Troubles {
		one.Text = "" // It can contain output of tasks.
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
			event.Kind, event.Summary, event.Text = eventKinds[one.Kind], one.Text, ""
			event.Key = fmt.Sprintf("%s: %s at %.3f", f.Framework.GetName(), one.Text, one.Since)
			events = append(events, event)
		}
	}
	return events
}

// disconnectedSources returns the beginnings of the keys or summaries of problems that frameworks and agents can't report now.
func (m *Master) disconnectedSources() (prefixes []string) {
	connected := map[string]bool{}
	note := func(source string, is bool) { connected[source] = connected[source] || is }
	frameworks, _ := m.view.Frameworks(nil)
	for _, f := range frameworks {
		note(f.Fact.Framework.GetName(), f.Fact.Connected)
	}
	for _, a := range m.view.Agents(nil) {
		note("agent "+a.Fact.Agent.GetHostname(), a.Fact.Connected)
	}
	for _, info := range m.view.RecoveringAgents(nil) {
		note("agent "+info.GetHostname(), false)
	}
	for _, lost := range m.view.LostAgents() {
		note("agent "+lost.Hostname, false)
	}
	for source, is := range connected {
		if !is {
			prefixes = append(prefixes, source+": ")
		}
	}
	return prefixes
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
		address, _, _ := strings.Cut(a.Fact.Pid[strings.LastIndexByte(a.Fact.Pid, '@')+1:], "#")
		addresses = append(addresses, address)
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
