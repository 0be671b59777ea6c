package marathon

import (
	pb "github.com/troupe-project/troupe/messages/marathon"
	"github.com/troupe-project/troupe/messages/rights"
)

// rights returns the permissions of the current request's sender. Marathon's own changes have all permissions.
func (m *Marathon) rights() rights.Set { return m.caller.GetRights() }

// require returns a refusal unless the sender of the current request has the level for all these apps or groups.
func (m *Marathon) require(level rights.Level, ids ...string) *pb.Refused {
	for _, id := range ids {
		if err := m.rights().Require(level, id); err != nil {
			return refuse(forbidden, "%v", err)
		}
	}
	return nil
}
