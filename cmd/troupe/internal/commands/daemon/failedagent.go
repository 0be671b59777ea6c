package daemon

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/internal/flags"
	"github.com/troupe-project/troupe/isolation/checkpoint"
	"github.com/troupe-project/troupe/messages/trouble"
)

// failureTimeout limits the delay of an agent's exit.
const failureTimeout = 3 * time.Second

// reportFailure notifies the leading master why this agent can't start or continue, so that `troupe trouble` shows it.
// Only an agent that was registered before is missed. If the report fails, the reason is still in the agent's log.
func (f *agentFlags) reportFailure(ctx context.Context, failure error) {
	hostname := checkpoint.PreviousAgent(f.options.Agent.WorkDir).GetHostname()
	if f.master == "" || hostname == "" {
		return
	}
	problem := failure.Error()
	if errors.Is(failure, syscall.EADDRINUSE) {
		problem = trouble.See(problem, "ss", "-ltnp")
	}
	ctx, cancel := context.WithTimeout(ctx, failureTimeout)
	defer cancel()
	set := flags.On(pflag.NewFlagSet("", pflag.ContinueOnError))
	masters, access := cli.DefineMasterFlags(set), cli.DefineAccessFlags(set).WithoutProxy()
	for name, value := range map[string]string{
		"master": f.master, "credential": f.auth.credential, "ssl_ca_file": f.tls.CA, "ssl_cert_file": f.tls.Cert, "ssl_key_file": f.tls.Key,
	} {
		if value == "" {
			continue
		}
		if err := set.Set(name, value); err != nil {
			return
		}
	}
	leader, err := masters.Leader(ctx, access)
	if err != nil {
		return
	}
	report := url.Values{"hostname": {hostname}, "problem": {problem}}
	if answer, err := leader.Ask(ctx, http.MethodPost, "/failed-agent", strings.NewReader(report.Encode()), "application/x-www-form-urlencoded"); err == nil {
		answer.Close()
	}
}
