package daemon

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
)

// An agent that has registered before the first invitation keeps its name, which other hosts may not know.
func TestJoinWarnsOfUnresolvableAgents(t *testing.T) {
	withoutDNS := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no name server")
	}}
	var out strings.Builder
	warnOfNames(t.Context(), &out, withoutDNS, []listedAgent{
		{Hostname: "first.invalid", PID: "slave(1)@192.0.2.1:5051", Active: true},
		{Hostname: "192.0.2.2", PID: "slave(1)@192.0.2.2:5051", Active: true},
		{Hostname: "disconnected.invalid"},
	})
	const want = `warning: this host can't resolve the agent first.invalid, so it can't reach or check its tasks; add "192.0.2.1 first.invalid" to /etc/hosts` + "\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

// A failover must not remove the ACLs.
func TestNewMasterNeedsAuthorization(t *testing.T) {
	for _, c := range []struct{ theirs, own, missing string }{
		{"", "", ""},
		{"cluster credentials", "", ""},
		{"acls cluster", "acls", ""},
		{"acls cluster", "cluster", "acls"},
		{"acls authorizers", "acls", "authorizers"},
	} {
		err := checkAuthorization("host1:5050", strings.Fields(c.theirs), strings.Fields(c.own))
		if (err == nil) != (c.missing == "") || err != nil && !strings.Contains(err.Error(), "sets "+c.missing) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
