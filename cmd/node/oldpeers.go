package node

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/libprocess"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/messages/text"
	"github.com/troupe-project/troupe/messages/trouble"
)

// serveLibprocess adds support for executors on libmesos and for Mesos masters to the handler. These executors don't
// support tokens: if tokens are required, none of them is accepted. reconnect contacts the executors that the previous
// agent left. A contacted executor exits if this agent exits before the executor has registered, so call reconnect only
// when the agent can no longer refuse to start.
func (n *Node) serveLibprocess(options AgentOptions, foreign []checkpoint.MesosExecutor,
	verify func(r *http.Request, framework, executor string) error, next http.Handler) (handler http.Handler, reconnect func()) {
	guard := options.Access
	waiting := map[string]string{}
	for _, run := range foreign {
		if run.Libmesos != "" {
			waiting[run.Libmesos] = run.AgentID
		}
	}
	old, reconnect := libprocess.ForAgent(libprocess.Config{
		Transport: n.transport, Access: options.Wire, AnyAddress: options.AnyPeerAddress, Log: options.Log,
	}, libprocess.AgentConfig{
		Messenger: n.runtime.Messenger(), Actor: n.runtime.PID(agentName),
		NoExecutors: guard != nil && len(guard.Authenticators[access.Executor]) > 0,
		Verify:      verify,
		File:        filepath.Join(options.Agent.GetWorkDir(), "libmesos_executors"),
		Refused:     n.end,
		Waiting:     waiting,
	})
	n.atStop(old.Close)
	return old.Before(guard.RefuseOtherSites(next)), reconnect
}

// rejectedPeers contains the last program with libmesos that was rejected because of its address.
type rejectedPeers struct{ last atomic.Pointer[rejectedPeer] }

type rejectedPeer struct {
	cause *libprocess.AddressError
	at    time.Time
}

// rejectionLifetime is twice the longest time between two attempts of a driver to register.
const rejectionLifetime = 2 * time.Minute

func (r *rejectedPeers) add(cause *libprocess.AddressError) {
	r.last.Store(&rejectedPeer{cause, time.Now()})
}

func (r *rejectedPeers) find(context.Context) []*trouble.Trouble {
	last := r.last.Load()
	if last == nil || time.Since(last.at) > rejectionLifetime {
		return nil
	}
	sender, host := last.cause.Sender, last.cause.Host.String()
	return []*trouble.Trouble{{
		Kind: "peer_rejected", Hosts: []string{host},
		Text: fmt.Sprintf("the master rejects %s, which connects from %s; set LIBPROCESS_ADVERTISE_IP=%s in the environment of this program", sender, host, host),
		Next: text.ShellLine("ssh", host, "ss", "-ltnp", "sport", "=", fmt.Sprint(":", sender.Address.Port())),
	}}
}
