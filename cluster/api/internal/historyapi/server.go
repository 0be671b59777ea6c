// Package historyapi answers a history.Query at the leading master. It asks each agent for the samples of its host, and adds them up
// (report.go). It adds the deployments and problems that the master knows (events.go), and finds the worst spells (worst.go).
// Nothing is stored or cached.
package historyapi

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/internal/agentapi"
	"github.com/troupe-project/troupe/cluster/api/internal/services"
	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/internal/samples"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/history"
	"github.com/troupe-project/troupe/messages/rights"
)

// Rule is that of the endpoints of the master and the agents.
var Rule = access.Within(rights.ViewTask, rights.ViewContainer).In(access.ReadOnly).ByGroup()

// mayView returns the filter for a client. Traffic has no user, so only the group decides.
func mayView(r *http.Request) func(history.Key) bool {
	who := access.Rights(r)
	return func(workload history.Key) bool {
		owner := rights.Owner{User: workload.User, Group: workload.Group}
		return who.MayFor(rights.ViewTask, owner) && who.MayFor(rights.ViewContainer, owner)
	}
}

// ServeSamples returns the handler of an agent with these work directories.
func ServeSamples(agentDir, balancerDir string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !web.Allow(w, r, http.MethodGet) {
			return
		}
		query, err := history.ParseQuery(r.URL.Query(), time.Now())
		if err == nil {
			err = web.Message(w, r, web.ApplicationProtobuf, samples.Select(agentDir, balancerDir, query, mayView(r)))
		}
		if err != nil {
			web.BadRequest("%v", err).Send(w)
		}
	}
}

// Server is the handler of the leading master.
type Server struct {
	Agents   *agentapi.Client
	Services *services.Directory
	// Hosts returns the registered agents, and the hosts from which none is registered.
	Hosts func() []*tasklogs.Host
	// HostName returns the name that users know, given an agent's hostname.
	HostName func(hostname string) string
	// HostNames returns all names of the host with one name.
	HostNames func(who rights.Set, name string) []string
	// Past returns the problems and finished deployments of the last week.
	Past func() ([]*alerts.Problem, error)
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !web.Allow(w, r, http.MethodGet) {
		return
	}
	parameters, now := r.URL.Query(), time.Now()
	query, err := history.ParseQuery(parameters, now)
	if err != nil {
		web.BadRequest("%v", err).Send(w)
		return
	}
	// An interval appears when its first measurement is on the disks.
	if measured := now.Add(-time.Second).Truncate(samples.Interval); query.Until.After(measured) {
		query.Until = measured
	}
	hosts, isWhole := s.Hosts(), query.SelectsAll()
	if name := parameters.Get("host"); name != "" {
		if hosts, isWhole = s.named(r, hosts, name), false; len(hosts) == 0 {
			web.Refuse(http.StatusNotFound, fmt.Sprintf("the cluster has no host %s", name)).Send(w)
			return
		}
	} else if named := s.named(r, hosts, query.Name); len(named) > 0 {
		hosts, query.Name = named, ""
	}
	sum := s.collect(r, query, hosts)
	report := sum.report()
	if parameters.Get("events") != "false" {
		events, err := s.events(r, now)
		if err != nil {
			report.Missing = append(report.Missing, history.Missing{Reason: "the deployments and problems are unavailable: " + err.Error()})
		}
		report.Events = sum.related(events, isWhole)
		report.Worst = sum.worst(report)
		report.Events = report.Events[max(0, len(report.Events)-maxEvents):]
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(report)))
}

func (s *Server) named(r *http.Request, hosts []*tasklogs.Host, name string) []*tasklogs.Host {
	if name == "" {
		return nil
	}
	names := append(s.HostNames(access.Rights(r), name), name)
	return slices.DeleteFunc(slices.Clone(hosts), func(host *tasklogs.Host) bool { return !slices.Contains(names, host.Name) })
}

func (s *Server) collect(r *http.Request, query history.Query, hosts []*tasklogs.Host) *sum {
	all, names, paths := newSum(query, mayView(r)), map[string]string{}, map[string]string{}
	if !query.Since.Before(query.Until) {
		return all
	}
	for _, host := range hosts {
		names[host.ID], paths[host.ID] = s.HostName(host.Name), history.SamplesPath+"?"+query.Encode()
	}
	for _, agent := range s.Agents.View.Agents(nil) {
		if paths[agent.ID()] != "" && !agent.Fact.Connected { // It would delay the response until the timeout.
			all.miss(names[agent.ID()], agentapi.ErrDisconnected)
			delete(paths, agent.ID())
		}
	}
	var mu sync.Mutex
	s.Agents.Each(r, paths, func(agent string, body io.Reader, err error) {
		selection := &history.Selection{}
		if err == nil {
			err = decode(body, selection)
		}
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			err = all.add(names[agent], selection)
		}
		if err != nil {
			all.miss(names[agent], err)
		}
	})
	return all
}

func decode(body io.Reader, into *history.Selection) error {
	content, err := io.ReadAll(body)
	if err == nil && proto.Unmarshal(content, into) != nil {
		err = errors.New("its agent has sent invalid samples")
	}
	return err
}
