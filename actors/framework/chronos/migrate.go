package chronos

import "github.com/troupe-project/troupe/actors/framework"

// migrate converts the loaded records of earlier releases. It runs at each start, because a backup can have any age. Jobs stay as they
// are, because their runs would change; see audit.go.
func (c *Chronos) migrate(s *framework.Session) {
	for taskID, run := range c.doomed.All() {
		if run.Ended == 0 { // The first releases didn't store the time.
			run.Ended = s.Now().UnixMilli()
			c.journal.Keep(keyDoomed+taskID, run)
		}
	}
}
