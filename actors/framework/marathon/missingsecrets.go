package marathon

import (
	"slices"

	"github.com/troupe-project/troupe/actors/framework/marathon/internal/refusal"
	"github.com/troupe-project/troupe/actors/framework/marathon/internal/values"
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/marathon/appid"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

// refuseMissingSecrets refuses new references to secrets that don't exist, because no instance could start. It doesn't reveal which secrets
// other groups have.
func (m *Marathon) refuseMissingSecrets(msg *pb.StartOperation) *pb.Refused {
	problems := &refusal.Problems{}
	for _, change := range msg.Changes {
		var former []string
		if a := m.apps.Get(appid.Absolute(change.App.GetId())); a != nil {
			former = referencesOf(a.definition()).GetSecrets()
		}
		for _, key := range values.SortedKeys(change.App.GetSecrets()) {
			name := secrets.Name(change.App.Secrets[key].GetSource())
			isVisible := m.rights().Level(secrets.Owner(name)) >= rights.Viewer
			if isVisible && slices.Contains(msg.MissingSecrets, name) && !slices.Contains(former, name) {
				problems.Add("/secrets/"+key, "the secret %s doesn't exist; create it with `troupe secret set %[1]s`", name)
			}
		}
	}
	return problems.Refusal()
}
