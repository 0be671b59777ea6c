package api

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/quorum"
	"github.com/troupe-project/troupe/cluster/statestore"
	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/local"
)

// changeMasters handles POST /change-masters, which Mesos doesn't have. It retries changes that are temporarily
// impossible.
func (m *Master) changeMasters(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	if m.config.Quorum == nil {
		web.Refuse(http.StatusNotFound, "These masters were not started with --masters. Change their configuration instead").Send(w)
		return
	}
	change := &local.ChangeMasters{}
	if refusal := web.ReadCall(w, r, change, m.config.BodyLimit); refusal != nil {
		refusal.Send(w)
		return
	}
	if _, _, err := net.SplitHostPort(change.Add + change.Remove); err != nil || change.Add != "" && change.Remove != "" {
		web.BadRequest("Expecting 'add' or 'remove', the host:port of a master").Send(w)
		return
	}
	if change.Remove != "" && m.config.Images != nil {
		if err := m.config.Images.HandOver(r.Context(), change.Remove); err != nil {
			web.Refuse(http.StatusConflict, err.Error()).Send(w)
			return
		}
	}
	m.askQuorum(w, r, change)
}

// ownQuorum handles GET /quorum, which Mesos doesn't have. It returns the state of the quorum as this master knows it,
// whether it leads or not.
func (m *Master) ownQuorum(w http.ResponseWriter, r *http.Request) {
	if web.Allow(w, r, http.MethodGet) && m.hasQuorum(w) {
		m.askQuorum(w, r, &local.ShowQuorum{})
	}
}

// initQuorum handles POST /quorum/init, which creates a cluster although some of its masters can't be started.
func (m *Master) initQuorum(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) || !m.hasQuorum(w) {
		return
	}
	init := &local.InitQuorum{}
	if refusal := web.ReadCall(w, r, init, m.config.BodyLimit); refusal != nil {
		refusal.Send(w)
		return
	}
	m.askQuorum(w, r, init)
}

// largestBackup is far above the size of a registry with a million agents.
const largestBackup = 4 << 30

// restoreQuorum handles POST /quorum/restore, which creates a cluster from the backup in the body. The cluster starts
// when a majority of its masters have the backup.
func (m *Master) restoreQuorum(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodPost) || !m.hasQuorum(w) {
		return
	}
	web.Long(w, r) // A large backup can take longer than other requests.
	backup, err := statestore.ReadBackup(http.MaxBytesReader(w, r.Body, largestBackup))
	if err == nil && m.config.CheckRegistry != nil {
		err = m.config.CheckRegistry(backup.Entries)
	}
	if err != nil {
		web.BadRequest("The backup can't be restored: %v", err).Send(w)
		return
	}
	query := r.URL.Query()
	if id := query.Get("id"); id != "" && uuid.Validate(id) != nil {
		web.BadRequest("Expecting a UUID in 'id'").Send(w)
		return
	}
	backup.DropOutdatedReferences()
	question, err := quorum.Question(backup, query.Get("force") == "true", query.Get("id"))
	if err != nil {
		web.BadRequest("The backup can't be restored: %v", err).Send(w)
		return
	}
	question.Members = query["member"]
	for _, address := range question.Members {
		if _, _, err := net.SplitHostPort(address); err != nil {
			web.BadRequest("Expecting host:port in 'member'").Send(w)
			return
		}
	}
	m.askQuorum(w, r, question)
}

func (m *Master) hasQuorum(w http.ResponseWriter) bool {
	if m.config.Quorum == nil {
		web.Refuse(http.StatusNotFound, "This master was started without --masters, and has no quorum").Send(w)
		return false
	}
	return true
}

// askQuorum sends a request to this master's member of the quorum, and returns its response.
func (m *Master) askQuorum(w http.ResponseWriter, r *http.Request, question actors.Message) {
	answer, err := m.config.Quorum(r.Context(), question)
	if err != nil {
		web.Unavailable("the masters' quorum doesn't respond: " + err.Error()).Send(w)
		return
	}
	if changed, ok := answer.(*local.MastersChanged); ok && changed.Refusal != "" {
		web.Refuse(http.StatusConflict, changed.Refusal).Send(w)
		return
	}
	handler.SendMessage(w, r, answer)
}

// masters handles /masters, which Mesos doesn't have. Only the leader knows the log positions of the others.
func (m *Master) masters(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) || !web.Allow(w, r, http.MethodGet) {
		return
	}
	if m.config.Masters == nil {
		web.NotFound().Send(w)
		return
	}
	shown, err := m.config.Masters(r.Context())
	if err != nil {
		web.Unavailable("failed to get the other masters: " + err.Error()).Send(w)
		return
	}
	handler.SendMessage(w, r, shown)
}

// leads reports whether this master can handle the request. Otherwise it redirects the client to the leading master.
func (m *Master) leads(w http.ResponseWriter, r *http.Request) bool {
	if m.view.Leads() {
		m.nameCluster(w)
		return true
	}
	m.redirect(w, r)
	return false
}

// ready reports whether calls are accepted, which requires that this master leads and has recovered its registry. A request that names
// its cluster is refused by the masters of any other.
func (m *Master) ready(w http.ResponseWriter, r *http.Request) bool {
	if !m.leads(w, r) {
		return false
	}
	if !m.view.Self().Recovered {
		web.Recovering("Master").Send(w)
		return false
	}
	if founded := r.Header.Get(calls.FoundedHeader); founded != "" && founded != w.Header().Get(calls.FoundedHeader) {
		web.Refuse(http.StatusConflict, "The masters' state was replaced after the election of this instance").Send(w)
		return false
	}
	return true
}

// redirect redirects the client to the same path on the leading master, with the name of the process as a prefix, as
// libprocess does. /redirect itself leads to the root, because paths below it would be redirected again. The location
// has no scheme, so the client keeps its own.
func (m *Master) redirect(w http.ResponseWriter, r *http.Request) {
	m.nameMasters(w)
	self := m.view.Self()
	leader := self.Leader
	if leader == nil {
		details := ""
		if self.Leaderless != "" {
			details += ": " + self.Leaderless
		}
		if self.Elsewhere != "" {
			details += "; another master may lead, which --master=" + self.Elsewhere + " finds"
		}
		web.NoLeader(details).Send(w)
		return
	}
	location := "//" + net.JoinHostPort(leader.GetHostname(), strconv.Itoa(int(leader.GetPort())))
	path := "/master/" + strings.TrimLeft(strings.TrimPrefix(r.URL.EscapedPath(), "/master/"), "/")
	if strings.HasPrefix(path, "/master/redirect/") {
		web.NotFound().Send(w)
		return
	}
	if path != "/master/redirect" {
		location += path
		if r.URL.RawQuery != "" {
			location += "?" + r.URL.RawQuery
		}
	}
	w.Header().Set("Location", location)
	web.Empty(w, http.StatusTemporaryRedirect)
}

// nameCluster adds a header that distinguishes the master's cluster from former and later ones.
func (m *Master) nameCluster(w http.ResponseWriter) {
	if m.config.Founded == nil {
		return
	}
	if founded := m.config.Founded(); founded != 0 {
		w.Header().Set(calls.FoundedHeader, strconv.FormatInt(founded, 10))
	}
}

// nameMasters adds headers with the cluster and all its masters to the response.
func (m *Master) nameMasters(w http.ResponseWriter) {
	m.nameCluster(w)
	if m.config.Members == nil {
		return
	}
	if members := m.config.Members(); len(members) > 0 {
		w.Header().Set(calls.MastersHeader, strings.Join(members, ","))
	}
}

// addresses returns the host:port of all masters, as far as they are known. Each of them may be listed under two names, because
// redirects lead to the leader's host name.
func (m *Master) addresses(ctx context.Context) []string {
	addresses := []string{}
	if leader := m.view.Self().GetLeader(); leader != nil {
		addresses = append(addresses, net.JoinHostPort(leader.GetHostname(), strconv.Itoa(int(leader.GetPort()))))
	}
	return slices.Compact(slices.Sorted(slices.Values(append(addresses, m.members(ctx)...))))
}

// members returns the host:port of each master in the quorum or in ZooKeeper.
func (m *Master) members(ctx context.Context) (addresses []string) {
	if m.config.Members != nil {
		return m.config.Members()
	}
	if m.config.Masters != nil {
		shown, _ := m.config.Masters(ctx) // Without ZooKeeper, no other master can be elected.
		for _, member := range shown.GetMembers() {
			addresses = append(addresses, member.Address)
		}
	}
	return addresses
}

// OtherLeader returns the host:port of the leading master, or "" if there is none or this master leads.
func (m *Master) OtherLeader() string {
	leader := m.view.Self().GetLeader()
	if leader == nil || m.config.Grants != nil {
		return ""
	}
	return net.JoinHostPort(leader.GetHostname(), strconv.Itoa(int(leader.GetPort())))
}
