package explain

import (
	"cmp"
	"maps"
	"net"
	"slices"

	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/alerts"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
	"github.com/troupe-project/troupe/messages/trouble/kinds"
)

// namesOf returns all names of a host, given one of them: the hostname of its agent, the name with which it has joined, and its
// IP address. The first one stays the same when the agent is lost.
func (s *snapshot) namesOf(host string) []string {
	if s.hostNames == nil {
		s.indexHosts()
	}
	if names := s.hostNames[host]; names != nil {
		return names
	}
	switch joined := s.joinedName(host); {
	case joined == "":
		return []string{host}
	case s.view.WasMarkedGone(host): // Its agent had this hostname.
		return []string{host, joined}
	default:
		return []string{joined, host}
	}
}

// joinedName returns the name in the record of a host, given its address or its agent's hostname. It is empty if it is the same.
func (s *snapshot) joinedName(host string) string {
	if s.joinedAt == nil {
		return ""
	}
	if name := s.joinedAt(host); name != host {
		return name
	}
	return ""
}

// label returns the name of a host for messages, given its agent's hostname.
func (s *snapshot) label(hostname string) string { return cmp.Or(s.joinedName(hostname), hostname) }

// appendHosts ends the texts of a reported problem with the names of its hosts, which the reporter doesn't know.
func (s *snapshot) appendHosts(one *trouble.Trouble) {
	var named []string
	for _, host := range one.Hosts {
		if name := s.joinedName(host); name != "" {
			named = append(named, name+" at "+host)
		}
	}
	if len(named) == 0 {
		return
	}
	suffix := " [" + listOf(named) + "]"
	one.Text += suffix
	if one.Summary != "" {
		one.Summary += suffix
	}
}

func (s *snapshot) indexHosts() {
	s.hostNames = map[string][]string{}
	add := func(hostname, ip string) {
		names := slices.DeleteFunc([]string{hostname, s.joinedName(ip), ip}, func(name string) bool { return name == "" })
		for _, name := range names {
			// Agents with different hostnames can share an address.
			if known := s.hostNames[name]; known == nil || name == hostname && known[0] != name {
				s.hostNames[name] = names
			}
		}
	}
	for _, a := range s.agents {
		ip, _, _ := net.SplitHostPort(addressOf(a))
		add(hostOf(a), ip)
	}
	for _, info := range s.recovering {
		add(info.GetHostname(), info.GetHostname())
	}
	for _, lost := range s.lost {
		add(lost.Hostname, lost.Hostname)
	}
}

// listedNames maps the other names of a host to the hostname of its agent. These names are the host's address, the name with which it
// has joined, or else its own name if the agent's hostname is an address. The map omits a name that is ambiguous, or that is itself the
// hostname of an agent.
func (s *snapshot) listedNames() map[string]string {
	listed, isHostname := map[string]string{}, map[string]bool{}
	add := func(hostname, ip, machine string) {
		isHostname[hostname] = true
		if !mesos.IsAddress(hostname) || s.joinedName(ip) != "" {
			machine = ""
		}
		for _, name := range []string{ip, s.joinedName(ip), machine} {
			if other, isTaken := listed[name]; isTaken && other != hostname {
				listed[name] = ""
			} else {
				listed[name] = hostname
			}
		}
	}
	for _, a := range s.agents {
		ip, _, _ := net.SplitHostPort(addressOf(a))
		add(hostOf(a), ip, a.Fact.Host.GetMachine())
	}
	for _, info := range s.recovering {
		add(info.GetHostname(), info.GetHostname(), "")
	}
	for _, lost := range s.lost {
		if listed[lost.Hostname] == "" { // Otherwise, the host has returned under its name.
			add(lost.Hostname, lost.Hostname, "")
		}
	}
	maps.DeleteFunc(listed, func(name, hostname string) bool { return name == "" || hostname == "" || isHostname[name] })
	return listed
}

// ListedNames returns the other names and addresses of hosts, each with the hostname under which its agent is listed.
func (h *Explainer) ListedNames(who rights.Set) map[string]string {
	return h.snapshot(who).listedNames()
}

// addHostNames extends the hosts of each trouble by those of its cause, and by their other names.
func (s *snapshot) addHostNames(all []*trouble.Trouble) {
	lost := map[string][]string{} // hosts by key
	for _, one := range all {
		if kinds.Of(one).IsAbsence() {
			lost[one.Key] = one.Hosts
		}
	}
	for _, one := range all {
		var names []string
		for _, host := range slices.Concat(one.Hosts, lost[one.Cause]) {
			for _, name := range append([]string{host}, s.namesOf(host)...) {
				if !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
		}
		one.Hosts = names
	}
}

// HostNames returns all names of a host, given one of them. For any other name, it returns only that name.
func (h *Explainer) HostNames(who rights.Set, name string) []string {
	s := h.snapshot(who)
	return s.namesOf(cmp.Or(s.listedNames()[name], name))
}

// Knows reports whether a name belongs to a host, or to an app, group or job with a current or recent task.
func (t *Troubles) Knows(who rights.Set, name string) bool {
	s := t.snapshot(who)
	if s.indexHosts(); (s.hostNames[name] != nil || s.listedNames()[name] != "") && !who.SeesOnlyGroups() {
		return true
	}
	id := name
	if len(id) > 0 && id[0] != '/' {
		id = "/" + id
	}
	isOwn := func(task *view.Task) bool {
		owner := view.AppOf(task.Task)
		return owner == name || alerts.Within(owner, id) || alerts.Within(secrets.GroupOf(task.Labels), id)
	}
	return id == "/" || slices.ContainsFunc(s.registered, func(f *view.Framework) bool {
		return slices.ContainsFunc(f.Tasks, isOwn) || slices.ContainsFunc(f.Unreachable, isOwn) || slices.ContainsFunc(f.Completed, isOwn)
	})
}
