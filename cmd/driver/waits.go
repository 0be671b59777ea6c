package driver

import (
	"context"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/client"
	"github.com/troupe-project/troupe/messages/local"
)

// explainTimeout is how long a master may take to explain why a framework is waiting.
const explainTimeout = 5 * time.Second

// explainer asks a master why a framework is waiting. It returns one sentence for each reason.
type explainer func(ctx context.Context, master actors.PID, framework string) (reasons []string, err error)

// waits logs what a framework is waiting for, and why.
type waits struct {
	log     zerolog.Logger
	masters string // where the framework looks for masters; empty if it runs on a master's node
	explain explainer
}

// Receive implements actors.Adapter.
func (w waits) Receive(_ actors.Messenger, _ actors.PID, msg actors.Message) {
	waiting, ok := msg.(*local.FrameworkWaiting)
	if !ok {
		return
	}
	if waiting.FrameworkId == "" {
		w.log.Warn().Str("masters", w.masters).Msg("waiting for a master to accept the framework; check that one is running, and that the framework's credential is valid")
		return
	}
	master, _ := actors.ParsePID(waiting.MasterPid) // The framework has communicated with this master.
	ctx, cancel := context.WithTimeout(context.Background(), explainTimeout)
	defer cancel()
	reasons, err := w.explain(ctx, master, waiting.FrameworkId)
	event := w.log.Warn().Str("id", waiting.FrameworkId)
	if err != nil {
		w.log.Debug().Err(err).Msg("failed to get the reason for missing offers from the master")
	}
	if len(reasons) > 0 {
		event.Str("why", strings.Join(reasons, "; "))
	}
	event.Msg("waiting for suitable offers; no tasks have been launched yet")
}

// explainByAddress asks the node to which the master's actor belongs.
func explainByAddress(options Options) explainer {
	return func(ctx context.Context, master actors.PID, framework string) ([]string, error) {
		asking, err := options.clientOf(master.Address)
		if err != nil {
			return nil, err
		}
		defer asking.Close()
		return asking.Explain(ctx, framework)
	}
}

// clientOf returns an HTTP client for a master that the framework reaches through the transport.
func (o Options) clientOf(master string) (*client.Scheduler, error) {
	config := client.Config{Masters: []string{master}}
	if o.TLS != nil {
		secure, err := o.TLS.HTTPClient()
		if err != nil {
			return nil, err
		}
		config.Client, config.Scheme = secure, "https"
		if o.Credential != nil { // Without TLS, the transport sends no secrets, so this client doesn't either.
			config.Principal, config.Secret = o.Credential.Principal, o.Credential.Secret
		}
	}
	return client.NewScheduler(config), nil
}
