package access

import "net/http"

// Door is the former name of Guard.
//
// Deprecated: use Guard.
type Door = Guard

// Patience is the former name of Backoff.
//
// Deprecated: use Backoff.
type Patience = Backoff

// Guard is the former name of Protect.
//
// Deprecated: use Protect.
func (g *Guard) Guard(endpoint string, next http.Handler) http.Handler {
	return g.Protect(endpoint, next)
}

// Rations is the former name of LimitsRates.
//
// Deprecated: use LimitsRates.
func (g *Guard) Rations() bool { return g.LimitsRates() }

// Brake is the former name of Throttle.
//
// Deprecated: use Throttle.
type Brake = Throttle

// LearnEnforced lets a standby find out whether the cluster has had a grant, unless it already knows that.
//
// Deprecated: use LearnFromLeader, which distinguishes a leader that doesn't respond.
func (g *Grants) LearnEnforced(askLeader func() bool) {
	g.LearnFromLeader(func() (enforced, answered bool) {
		enforced = askLeader()
		return enforced, enforced
	})
}
