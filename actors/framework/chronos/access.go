package chronos

import "github.com/troupe-project/troupe/messages/rights"

// rights returns the permissions of the current request's sender.
func (c *Chronos) rights() rights.Set { return c.caller.GetRights() }
