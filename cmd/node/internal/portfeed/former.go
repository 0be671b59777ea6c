package portfeed

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/rest"
	"github.com/troupe-project/troupe/messages/routing"
)

const (
	pollInterval = time.Second
	// maxResponse limits responses that grow with the cluster.
	maxResponse = 1 << 30
)

// Former polls a master that sends no port table: one of version 0.2.0 or earlier, or of Mesos.
type Former struct {
	HTTP *http.Client
	// Leader returns the URL of the leading master.
	Leader func(context.Context) (string, error)
	// Token authenticates reports, and Authorize adds the agent's credential to other requests.
	Token     string
	Authorize func(*http.Request)

	nextPoll *time.Timer
}

// report sends a report to the master, and returns its table. It calls pollDue when the table should be requested again. nextPoll
// needs no lock, because the guard sends one report at a time.
func (f *Former) report(ctx context.Context, report routing.PortReport, pollDue func()) (table *routing.PortTable, err error) {
	if f.nextPoll != nil {
		f.nextPoll.Stop()
	}
	report.Token = f.Token
	_, err = rest.Client{HTTP: f.HTTP, Leader: f.Leader, Limit: maxResponse}.Call(ctx, http.MethodPost, routing.PortTablePath, report, &table)
	if report.NeedsTable {
		f.nextPoll = time.AfterFunc(pollInterval, pollDue)
	}
	if rest.StatusOf(err) == http.StatusNotFound { // Mesos and version 0.1.0 have no table.
		return nil, nil
	}
	return table, err
}

func (f *Former) daemons(ctx context.Context) ([]string, error) {
	leader, err := f.Leader(ctx)
	if err != nil {
		return nil, err
	}
	var response struct {
		Agents  []struct{ PID string } `json:"slaves"`
		Members []struct{ Address string }
	}
	credentials := &http.Request{Header: http.Header{}}
	f.Authorize(credentials)
	master := rest.Client{HTTP: f.HTTP, URL: leader, Header: credentials.Header, Limit: maxResponse}
	if _, err := master.Call(ctx, http.MethodGet, "/slaves", nil, &response); err != nil {
		return nil, err
	}
	_, _ = master.Call(ctx, http.MethodGet, "/masters", nil, &response) // A single master has no such list.
	_, own, _ := strings.Cut(strings.TrimSuffix(leader, "/"), "://")
	addresses := []string{own}
	for _, agent := range response.Agents {
		addresses = append(addresses, actors.AddressOf(agent.PID))
	}
	for _, member := range response.Members {
		addresses = append(addresses, member.Address)
	}
	return addresses, nil
}
