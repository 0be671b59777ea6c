package explain

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/reason"
	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// This file finds what a framework lacks other than offers. The allocator sees only the effects: a framework without its volumes
// declines all offers, and one without its token is disconnected.

// tokenProblem returns why the token of a disconnected framework no longer lets it subscribe. The result is empty if the token is
// sufficient, or if the grants are unknown.
func (s *snapshot) tokenProblem(f *view.Framework, now time.Time) string {
	info := f.Fact.Framework
	isStored := access.IsToken(info.GetPrincipal()) && !strings.HasPrefix(info.GetPrincipal(), access.TaskPrincipal("/"))
	if f.Fact.Connected || !isStored || s.grantees == nil {
		return ""
	}
	grantees, known := s.grantees()
	at := slices.IndexFunc(grantees, func(one *local.Grantee) bool { return one.Principal == info.GetPrincipal() })
	_, name, _ := strings.Cut(info.GetPrincipal(), ":")
	if !known {
		return ""
	} else if at < 0 {
		return "its token " + name + " was revoked"
	}
	levels := map[string]rights.Level{}
	for _, grant := range grantees[at].Grants {
		levels[grant.Group], _ = rights.ParseLevel(grant.Level)
	}
	token, group, subscribed := grantees[at].Token, secrets.FrameworkGroup(info), max(f.Fact.RegisteredTime, f.Fact.ReregisteredTime)
	switch {
	case token.GetExpires() != 0 && now.Unix() >= token.GetExpires():
		return "its token " + name + " expired at " + moment(float64(token.GetExpires()))
	case secrets.IsConfined(info.Labels) && rights.Levels(levels).Level(group) < rights.Deployer:
		return "its token " + name + " is no longer a deployer of " + group
	case subscribed != 0 && float64(token.GetCreated()) > subscribed:
		return "its token " + name + " was replaced after its last subscription"
	}
	return ""
}

// needs returns the reasons for what a framework lacks. explained is the cause of the allocator's refusals that follow from these
// reasons, and which the caller therefore omits.
func (s *snapshot) needs(f *view.Framework, now time.Time) (reasons []*Reason, explained string) {
	if token := s.tokenProblem(f, now); token != "" {
		return []*Reason{because("token", "%s", token)}, "inactive"
	}
	if !f.Fact.Connected || len(f.Fact.AwaitedVolumes) == 0 {
		return nil, ""
	}
	for _, awaited := range f.Fact.AwaitedVolumes {
		reasons = append(reasons, because("volume", "it waits for its volumes: %s", awaited.Problem))
	}
	return reasons, "filter"
}

// waitingFrameworks returns the frameworks that have asked for the host of a volume for longer than a task needs to start.
func waitingFrameworks(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		if !f.Fact.Connected || len(f.Fact.AwaitedVolumes) == 0 {
			continue
		}
		if awaited, name := f.Fact.AwaitedVolumes[0], nameOfFramework(f); now.Sub(atSeconds(awaited.Since)) >= usualStart {
			found = append(found, &trouble.Trouble{
				Kind: "framework_waits", Key: name + ": ", Observer: observerOf(f), Since: awaited.Since, Step: reason.Do(reason.Explain, f.ID()),
				Group: secrets.FrameworkGroup(f.Fact.Framework), Volume: awaited.Name, Reason: "volume " + awaited.Name,
				Text: "framework " + name + " is waiting: " + awaited.Problem,
			})
		}
	}
	return found
}

// publicationTime is how long a framework may take to publish its references after a failover or a subscription.
const publicationTime = 10 * time.Second

// missingReferences returns the frameworks that block the removal of images, because the master doesn't know what they need.
func missingReferences(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		since, rejection := max(s.self.ElectedTime, f.Fact.RegisteredTime, f.Fact.ReregisteredTime), f.Fact.ReferencesRejection
		if f.Fact.References != references.State_MISSING || rejection == "" && s.isTooRecent(now, atSeconds(since), publicationTime) {
			continue
		}
		name, group := nameOfFramework(f), secrets.FrameworkGroup(f.Fact.Framework)
		effect := "no images are removed"
		if group != "" {
			effect = "no images of " + group + " are removed"
		}
		if !secrets.IsConfined(f.Fact.Framework.Labels) {
			effect += ", and deployers can't change secrets, images or volumes that it may use"
		}
		cause := "it hasn't published them"
		if rejection != "" {
			cause = "the master has rejected them: " + rejection
		} else if !f.Fact.Connected {
			if cause = "start it"; len(f.Tasks)+len(f.Unreachable) == 0 {
				cause += " (if it will never run again, use `" + command("teardown", f.ID()) + "`)"
			}
		}
		found = append(found, &trouble.Trouble{
			Kind: "references_missing", Key: name + ": ", Observer: observerOf(f), Group: group, Since: since, Step: reason.Do(reason.Explain, f.ID()),
			Text: "the references of framework " + name + " are unknown, so " + effect + "; " + cause,
		})
	}
	return found
}
