package api

import (
	"cmp"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/actorapi"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/alertapi"
	"github.com/troupe-project/troupe/cluster/api/internal/explainapi"
	"github.com/troupe-project/troupe/cluster/api/internal/grantapi"
	"github.com/troupe-project/troupe/cluster/api/internal/historyapi"
	"github.com/troupe-project/troupe/cluster/api/internal/instances"
	"github.com/troupe-project/troupe/cluster/api/internal/login"
	"github.com/troupe-project/troupe/cluster/api/internal/secretapi"
	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/api/internal/snapshotapi"
	"github.com/troupe-project/troupe/cluster/api/internal/terminal"
	"github.com/troupe-project/troupe/cluster/api/internal/workloads"
	"github.com/troupe-project/troupe/cluster/explain"
	"github.com/troupe-project/troupe/cluster/imagestore"
)

// parts contains the parts of a Master that have their own packages. Like the Master, they last for one term.
type parts struct {
	toAgents  *agentapi.Client
	services  *services.Directory
	workloads *workloads.Index
	secrets   *secretapi.Server
	grants    *grantapi.Server
	snapshots *snapshotapi.Server
	troubles  *explain.Troubles
	explain   explainapi.Server
	alerts    *alertapi.Server
	history   *historyapi.Server
	instances *instances.Server
	terminals *terminal.Server
	programs  *actorapi.Server
	logins    *login.Server
	tagSteps  tagSteps
}

// connectParts creates the parts, each after those that it uses.
func (m *Master) connectParts() {
	c := &m.config
	m.toAgents = &agentapi.Client{View: m.view, Transport: c.ToAgents.transport(), Scheme: cmp.Or(c.ToAgents.Scheme, "http"), Proven: c.ToAgents.Proven}
	m.services = &services.Directory{View: m.view, Access: c.Access, Principals: c.ServicePrincipals, Transport: services.NewTransport(m.toAgents.Transport)}
	m.workloads = &workloads.Index{View: m.view, Access: c.Access, Services: m.services, HasServices: len(c.ServicePrincipals) > 0}
	m.secrets = &secretapi.Server{
		Store: c.Secrets, View: m.view, Messenger: c.Messenger, Actor: c.Actor, Agents: m.toAgents, Inputs: m.workloads,
		Access: c.Access, Principal: c.Principal, ServicePrincipals: c.ServicePrincipals, Log: c.Log,
	}
	m.secrets.WatchRevisions()
	m.grants = &grantapi.Server{
		Store: c.Grants, Access: c.Access, View: m.view, Inputs: m.workloads.ServeInputs,
		Now: c.Now, Joined: c.Joined,
	}
	m.snapshots = snapshotapi.New(snapshotapi.Config{
		View: m.view, Messenger: c.Messenger, Snapshotter: c.Snapshotter, Agents: m.toAgents, Services: m.services, Secrets: m.secrets, Images: c.Images,
		CopyState: m.copyState, Principal: c.Principal, Versions: c.Versions,
	})
	why := &explain.Explainer{
		View: m.view, Messenger: c.Messenger, Allocator: c.Allocator, MaxExecutors: c.MaxExecutors,
		JoinedAt: c.JoinedAt, Grantees: m.grants.Grantees,
	}
	m.troubles = &explain.Troubles{Explainer: why, Own: m.ownTroubles, Silent: c.Silent, IsRevoked: c.IsRevoked, Quorum: c.Quorum != nil}
	m.explain = explainapi.Server{Troubles: m.troubles, Ready: m.ready, HostRecords: c.HostRecords}
	m.alerts = alertapi.New(alertapi.Config{
		View: m.view, Messenger: c.Messenger, Alerter: c.Alerter, Troubles: m.troubles, Secrets: m.secrets,
		OwnKnown: m.lookups.areKnown, SnapshotsKnown: m.snapshots.KnowsTroubles, Members: c.Members, Masters: c.Masters, Egress: c.Egress,
		Principal: c.Principal, Cluster: c.Flags["cluster"], Scheme: m.toAgents.Scheme, Log: c.Log,
	})
	m.history = &historyapi.Server{
		Agents: m.toAgents, Services: m.services, Past: m.alerts.Past,
		Hosts: m.logHosts, HostName: m.hostName, HostNames: why.HostNames,
	}
	m.instances = &instances.Server{
		View: m.view, Messenger: c.Messenger, Actor: c.Actor, Quorum: c.Quorum, Known: c.Services, IsRevoked: c.IsRevoked,
		Versions:   c.Versions,
		KindByName: m.services.KindByName, Firewalls: m.firewalls, Leads: m.leads, Ready: m.ready, NameMasters: m.nameMasters, Principal: c.Principal, BodyLimit: c.BodyLimit,
		Published: m.published,
	}
	m.terminals = &terminal.Server{View: m.view, Access: c.Access, Agents: m.toAgents}
	m.programs = &actorapi.Server{View: m.view, Messenger: c.Messenger, Actor: c.Actor}
	m.logins = &login.Server{View: m.view, Access: c.Access, Provider: c.Provider, Leads: m.leads, Masters: m.addresses, Log: c.Log}
}

// ServiceKind returns the kind of the service with a name, which may not have subscribed yet.
func (m *Master) ServiceKind(name string) string { return m.services.KindByName(name) }

// ImageUsers returns the users of pushed images.
func (m *Master) ImageUsers() imagestore.Users { return m.workloads }

// AlertSender returns the adapter of the alerter.
func (m *Master) AlertSender() actors.Adapter { return m.alerts.Sender() }

// SnapshotRunner returns the adapter of the snapshotter.
func (m *Master) SnapshotRunner() actors.Adapter { return m.snapshots }
