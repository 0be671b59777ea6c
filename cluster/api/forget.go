package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/service"
)

// AllServices stands for the missing services of any type on a host.
const AllServices = "*"

// forgetService handles POST /forget-service, which Mesos doesn't have.
func (m *Master) forgetService(w http.ResponseWriter, r *http.Request) {
	if !m.ready(w, r) || !web.Allow(w, r, http.MethodPost) {
		return
	}
	service, host := web.Query(r).Get("service"), web.Query(r).Get("host")
	if service == "" || host == "" {
		web.BadRequest("Expecting the query parameters 'service' and 'host'").Send(w)
		return
	}
	if service == AllServices {
		m.forgetHost(w, r, host)
		return
	}
	var found bool
	var err error
	if m.config.ForgetService != nil {
		found, err = m.config.ForgetService(r.Context(), service, host)
	}
	switch {
	case err != nil:
		web.Unavailable("failed to store the change; try again: " + err.Error()).Send(w)
	case !found:
		web.Refuse(http.StatusNotFound, "No service '"+service+"' is missing on '"+host+"'; `troupe trouble` shows the command for each missing service").Send(w)
	default:
		web.Empty(w, http.StatusOK)
	}
}

// forgetHost stops expecting anything that is missing on a host, under any of its names: its master, its load balancer and its other
// services. It leaves those that still run, and can be repeated.
func (m *Master) forgetHost(w http.ResponseWriter, r *http.Request, host string) {
	names := m.namesOfHost(host)
	err := m.removeMissingMasters(r.Context(), names)
	for _, name := range names {
		if m.config.ForgetService != nil {
			_, failure := m.config.ForgetService(r.Context(), AllServices, name)
			err = errors.Join(err, failure)
		}
		err = errors.Join(err, m.forgetBalancers(r, name))
	}
	if err != nil {
		web.Unavailable("some services of the host are still expected; try again: " + err.Error()).Send(w)
		return
	}
	web.Empty(w, http.StatusOK)
}

// namesOfHost returns a host's name, its address and the hostname of its agent, given one of them.
func (m *Master) namesOfHost(host string) []string {
	if m.config.HostRecords == nil {
		return []string{host}
	}
	records, _ := m.config.HostRecords() // Without them, services under other names are still reported.
	for _, record := range records {
		if names := []string{record.Label(), record.Address, record.Agent.GetHostname()}; slices.Contains(names, host) {
			return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
		}
	}
	return []string{host}
}

func (m *Master) removeMissingMasters(ctx context.Context, hosts []string) error {
	if m.config.Quorum == nil || m.config.Masters == nil {
		return nil
	}
	shown, err := m.config.Masters(ctx)
	for _, member := range shown.GetMembers() {
		if host, _, _ := net.SplitHostPort(member.Address); !member.Present && slices.Contains(hosts, host) {
			if err := m.removeMaster(ctx, member.Address); err != nil {
				return fmt.Errorf("remove the master %s: %w", member.Address, err)
			}
		}
	}
	return err
}

func (m *Master) removeMaster(ctx context.Context, address string) error {
	if m.config.Images != nil {
		if err := m.config.Images.HandOver(ctx, address); err != nil {
			return err
		}
	}
	answer, err := m.config.Quorum(ctx, &local.ChangeMasters{Remove: address})
	switch changed, _ := answer.(*local.MastersChanged); {
	case changed.GetRefusal() != "":
		return errors.New(changed.Refusal)
	case changed.GetAgain():
		return errors.New("another change or an election is in progress")
	}
	return err
}

func (m *Master) forgetBalancers(r *http.Request, host string) error {
	for _, one := range m.services.Find(access.Rights(r)) {
		if one.Kind != service.Marathon {
			continue
		}
		_, err := m.services.CallFor(r, one.Name, http.MethodDelete, "/v2/balancers/"+url.PathEscape(host), nil)
		if err != nil && rest.StatusOf(err) != http.StatusNotFound {
			return err
		}
	}
	return nil
}
