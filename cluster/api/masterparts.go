package api

import (
	"cmp"

	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/internal/login"
	"github.com/troupe-project/troupe/cluster/api/internal/terminal"
)

// parts contains the parts of a Master that have their own packages. Like the Master, they last for one term.
type parts struct {
	versions  handler.Versions
	toAgents  *agentapi.Client
	terminals *terminal.Server
	logins    *login.Server
}

// connectParts creates the parts, each after those that it uses.
func (m *Master) connectParts() {
	c := &m.config
	m.versions = c.Versions
	m.toAgents = &agentapi.Client{View: m.view, Transport: c.ToAgents.transport(), Scheme: cmp.Or(c.ToAgents.Scheme, "http"), Proven: c.ToAgents.Proven}
	m.terminals = &terminal.Server{View: m.view, Access: c.Access, Agents: m.toAgents}
	m.logins = &login.Server{View: m.view, Access: c.Access, Provider: c.Provider, Leads: m.leads, Log: c.Log}
}
