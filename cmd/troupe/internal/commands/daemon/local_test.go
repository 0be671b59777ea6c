package daemon

import (
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/pflag"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Tasks of agents that don't return are soon replaced: after a start with fewer agents, `troupe local` shouldn't report
// them as running for ten minutes. An explicit setting has priority.
func TestLocalAgentReturnTimeout(t *testing.T) {
	set := flags.On(pflag.NewFlagSet("local", pflag.ContinueOnError))
	f := &localFlags{set: set, loggingFlags: defineLoggingFlags(set), traceFlags: defineTraceFlags(set), masters: new(uint(1)), ip: new("127.0.0.1")}
	for setting, want := range map[string]time.Duration{"": agentReturnTimeout, "20mins": 20 * time.Minute} {
		t.Run(setting, func(t *testing.T) {
			if setting != "" {
				t.Setenv("MESOS_AGENT_REREGISTER_TIMEOUT", setting)
			}
			masters, err := f.masterOptions(t.TempDir(), 0, zerolog.Nop(), "")
			if err != nil {
				t.Fatal(err)
			}
			if got := time.Duration(masters[0].Master.GetAgentReregisterTimeoutNanos()); got != want {
				t.Errorf("timeout %v, want %v", got, want)
			}
		})
	}
}
