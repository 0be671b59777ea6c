package explain

import (
	"time"

	"github.com/troupe-project/troupe/messages/references"
	"github.com/troupe-project/troupe/messages/secrets"
	"github.com/troupe-project/troupe/messages/trouble"
)

// publicationTime is how long a framework may take to publish its references after a failover or a subscription.
const publicationTime = 10 * time.Second

// missingReferences returns the frameworks that block the removal of images, because the master doesn't know what they need.
func missingReferences(s *snapshot, now time.Time) (found []*trouble.Trouble) {
	for _, f := range s.registered {
		since, rejection := max(s.self.ElectedTime, f.Fact.RegisteredTime, f.Fact.ReregisteredTime), f.Fact.ReferencesRejection
		if f.Fact.References != references.State_MISSING || rejection == "" && now.Sub(atSeconds(since)) < publicationTime {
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
				cause += " (if it will never run again: " + command("teardown", f.ID()) + ")"
			}
		}
		found = append(found, &trouble.Trouble{
			Kind: "references_missing", Key: name + ": ", Observer: observerOf(f), Group: group, Since: since, Next: command("why", f.ID()),
			Text: "the references of framework " + name + " are unknown, so " + effect + "; " + cause,
		})
	}
	return found
}
