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
	// hasRollbackFlag reports whether the user has set Rollback. Otherwise, Marathon decides. It is nil for a command without that flag.
	hasRollbackFlag func() bool
}

const defaultTimeout = 10 * time.Minute

// DefineTimeout defines the flag that limits the wait for a deployment.
func DefineTimeout(set *flags.Set) *time.Duration {
	return set.Duration("timeout", defaultTimeout, "how long to wait without progress; 0: no limit")
}

// DefineRollback defines the flag --rollback.
func (f *Rollouts) DefineRollback(set *flags.Set) {
	f.Rollback = set.Bool("rollback", false, "if new instances fail, restore the last version that worked; false: never (default: if that is harmless)")
	f.hasRollbackFlag = func() bool { return set.Changed("rollback") }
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
