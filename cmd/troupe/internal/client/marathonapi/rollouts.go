package marathonapi

import (
	"cmp"
	"context"
	"fmt"
	"github.com/troupe-project/troupe/cmd/internal/target"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// Rollout is the progress of an app's update. It includes the releases and canaries for which the deployment waits, which can belong to
// other apps.
type Rollout struct {
	Ready, Failures int
	Abandoned       int // failed instances that aren't replaced
	Releases        []struct{ AppID, State, Message, TaskID, Host string }
	Canaries        []Canaries
	Pulls           []struct{ Image, Host, TaskID string }
	PromotionAt     string
	ClosedPort      string
	Abort           *Abort
	// Phase and Reason are the names of values in RolloutRecord.
	Phase, Reason string
	// Held contains the instances that keep a former version, even if they restart.
	Held []struct {
		Version string
		Count   int
	}
}

// Verdict describes an update that has failed or stalled; empty for others.
func (r Rollout) Verdict() string {
	if r.Phase != "FAILED" && r.Phase != "STALLED" {
		return ""
	}
	verdict := strings.ToLower(r.Phase) + map[string]string{
		"CRASHED": ", because new instances keep failing", "NOT_READY": ", because a new instance wasn't ready in time", "NO_IMAGE": ", because its image can't be pulled",
	}[r.Reason]
	counts := map[string]int{}
	for _, slots := range r.Held {
		counts[slots.Version] += slots.Count
	}
	for _, version := range slices.Sorted(maps.Keys(counts)) {
		verdict += fmt.Sprintf("; version %s stays in %d of the instances", version, counts[version])
	}
	return verdict
}

// IsAtGate reports whether the deployment waits for a release or canaries. Ready and Failures then refer to old instances.
func (r Rollout) IsAtGate() bool { return len(r.Releases)+len(r.Canaries) > 0 }

// AwaitsPromotion reports whether only `troupe app promote` continues the deployment.
func (r Rollout) AwaitsPromotion() bool {
	return len(r.Canaries) > 0 && r.PromotionAt == "" && !slices.ContainsFunc(r.Canaries, Canaries.AreIncomplete)
}

// Pulling describes the pulls for which a deployment waits; empty if there are none.
func (r Rollout) Pulling() string {
	if len(r.Pulls) == 0 {
		return ""
	}
	first := fmt.Sprintf("waiting for %s to pull image '%s'", cmp.Or(target.Host(r.Pulls[0].Host), "an agent"), r.Pulls[0].Image)
	if len(r.Pulls) == 1 {
		return first
	}
	return fmt.Sprintf("%s; %d pulls are unfinished", first, len(r.Pulls))
}

// Refusal describes a new instance that doesn't listen on the port of its domain; empty if there is none.
func (r Rollout) Refusal() string {
	if r.ClosedPort == "" {
		return ""
	}
	return "the port of its domain refuses connections at " + r.ClosedPort
}

// HasFailingCanaries reports whether canaries fail clearly more requests than the other instances.
func (r Rollout) HasFailingCanaries() bool {
	return slices.ContainsFunc(r.Canaries, func(c Canaries) bool {
		return slices.ContainsFunc(c.Traffic, func(t Traffic) bool { return t.Failing })
	})
}

// Canaries are the first new instances of an app.
type Canaries struct {
	AppID            string
	Instances, Ready int
	Traffic          []Traffic
}

// AreIncomplete reports whether some canaries aren't ready.
func (c Canaries) AreIncomplete() bool { return c.Ready < c.Instances }

// Traffic contains the requests that load balancers have sent to a version since the canaries have been ready.
type Traffic struct {
	Version                                   string
	Canary, Failing                           bool
	Requests, Errors, MedianMillis, P95Millis float64
}

func (t Traffic) String() string {
	name := "version " + t.Version
	if t.Canary {
		name = "the canary"
	}
	if t.Requests == 0 {
		return name + ": no requests"
	}
	return fmt.Sprintf("%s: %.0f requests, %.0f errors (%.1f%%), median %.0f ms, 95%% within %.0f ms", name, t.Requests, t.Errors, 100*t.Errors/t.Requests, t.MedianMillis, t.P95Millis)
}

// Abort is the reason why a deployment was undone.
type Abort struct{ DeploymentID, AppID, Reason, TaskID, Timestamp string }

// Aborts returns the known aborts, oldest first; nil if they can't be read.
func (c Client) Aborts(ctx context.Context) (all []Abort) {
	c.Get(ctx, "/v2/deployments?aborted=true", &all)
	return slices.DeleteFunc(all, func(a Abort) bool { return a.DeploymentID == "" }) // Other versions return deployments instead.
}

// Run is a release or a one-off command.
type Run struct {
	ID, AppID, DeploymentID, State, Message, TaskID, Host, EndedAt string
	Active                                                         bool
}

// Runs returns the runs of an app; with an empty ID, those of all apps. The original Marathon has none.
func (c Client) Runs(ctx context.Context, id string) ([]Run, error) {
	path := "/v2/runs"
	if id != "" {
		path += "?appId=" + url.QueryEscape(id)
	}
	var found struct{ Runs []Run }
	err := c.Get(ctx, path, &found)
	return found.Runs, err
}
