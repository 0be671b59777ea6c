package definition

import (
	"net/url"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
)

// isPinned reports whether the instances of an app have volumes that a replacement couldn't use while they run.
func isPinned(a *pb.App) bool { return a.IsStateful() || Exclusive(a) }

// SetInstances sets the number of instances of an app or a pod.
func SetInstances(a *pb.App, instances int32) {
	a.Instances = &instances
	if IsPod(a) {
		a.Pod.Scaling.Instances = &instances
	}
}

// MinimumOf returns the lowest number of instances that a policy allows.
func MinimumOf(policy *pb.Autoscale) int32 {
	if policy.Min == nil {
		return 1
	}
	return *policy.Min
}

// MaximumOf returns the highest number of instances that a policy allows.
func MaximumOf(policy *pb.Autoscale) int32 {
	if policy.GetIdleSeconds() > 0 && !HasTarget(policy) {
		return 1
	}
	return policy.GetMax()
}

// HasTarget reports whether a policy, which can be nil, depends on the load.
func HasTarget(policy *pb.Autoscale) bool {
	return policy != nil && (ReadsUsage(policy) || policy.Url != nil)
}

// WithinRange returns the nearest number of instances that a policy allows.
func WithinRange(policy *pb.Autoscale, instances int32) int32 {
	return max(MinimumOf(policy), min(instances, MaximumOf(policy)))
}

// ReadsUsage reports whether a policy depends on the use of CPUs or memory.
func ReadsUsage(policy *pb.Autoscale) bool { return policy.Cpus != nil || policy.Mem != nil }

// ShortNameIn returns the host of a URL if it is the short name of an app; otherwise it is empty.
func ShortNameIn(address string) string {
	parsed, err := url.Parse(address)
	if err != nil || strings.ContainsAny(parsed.Hostname(), ".:") || strings.EqualFold(parsed.Hostname(), "localhost") {
		return ""
	}
	return strings.ToLower(parsed.Hostname())
}

const (
	MaxPriority = 100
	// PreemptAfter is how long an instance must have waited.
	PreemptAfter = 30 * time.Second
	// ClaimTime is how long a claim lasts after its victims have stopped.
	ClaimTime = 30 * time.Second
	// PauseAfterFailure is how long an app doesn't preempt after victims were stopped in vain.
	PauseAfterFailure = 10 * time.Minute
	// MaxClaims limits the unused claims of an app, and thus the work of a turn.
	MaxClaims = 100
	// Waiting apps are checked at PreemptionInterval. Each turn searches victims for only one app, because a search
	// reads all instances; the next one follows after SearchInterval.
	PreemptionInterval, SearchInterval = 2 * time.Second, 100 * time.Millisecond
	// PreemptionShown is how long clients see a preemption after its victim has been replaced.
	PreemptionShown = time.Hour
)

// disabled is the unreachableStrategy of apps whose tasks are never replaced while they may still be running.
const disabled = "disabled"

// UnreachableTimeouts returns the times in an app's unreachableStrategy; ok is false if it is disabled.
func UnreachableTimeouts(a *pb.App) (inactive, expunge time.Duration, ok bool) {
	if a.GetUnreachableStrategy().GetStringValue() == disabled || hasAnonymousVolumes(a) {
		return 0, 0, false
	}
	fields := a.GetUnreachableStrategy().GetStructValue().GetFields()
	return values.Seconds(fields["inactiveAfterSeconds"].GetNumberValue()), values.Seconds(fields["expungeAfterSeconds"].GetNumberValue()), true
}
