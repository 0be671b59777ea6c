package agent

import (
	"testing"
	"time"

	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
)

// The task of a deployer can't outlive its framework by choosing a long grace period.
func TestShutdownOfConfinedFrameworkIsShort(t *testing.T) {
	a := &Agent{config: &local.AgentConfig{}}
	e := &executor{
		framework: &framework{info: &mesos.FrameworkInfo{}},
		info:      &mesos.ExecutorInfo{ShutdownGracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(24 * time.Hour))}},
	}
	if got := a.shutdownGrace(e); got != 24*time.Hour {
		t.Errorf("unconfined: got %v", got)
	}
	e.framework.info.Labels = &mesos.Labels{Labels: []*mesos.Label{{Key: new(rights.ConfinedLabel), Value: new("true")}}}
	if got := a.shutdownGrace(e); got != maxConfinedShutdown {
		t.Errorf("confined: got %v", got)
	}
}
