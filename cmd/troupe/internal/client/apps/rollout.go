package apps

import (
	"time"

	"github.com/troupe-project/troupe/cmd/internal/flags"
)

// Rollouts contains the flags of commands that replace the configuration of an app. Such a command fails if the new
// instances do.
type Rollouts struct {
	Marathon
	Detach, Rollback *bool
	Timeout          *time.Duration
}

const defaultTimeout = 10 * time.Minute

// DefineTimeout defines the flag that limits the wait for a deployment.
func DefineTimeout(set *flags.Set) *time.Duration {
	return set.Duration("timeout", defaultTimeout, "how long to wait without progress; 0: no limit")
}

// Awaiting returns rollouts with the default values, for a command that lacks these flags.
func (p Marathon) Awaiting() Rollouts {
	return Rollouts{Marathon: p, Detach: new(bool), Rollback: new(bool), Timeout: new(defaultTimeout)}
}

// withForce makes changes replace deployments in progress.
func (p Marathon) withForce() Marathon {
	p.Force = new(true)
	return p
}
