package marathon

import (
	"fmt"
	"testing"

	pb "github.com/troupe-project/troupe/messages/marathon"
)

// A group can't return to a time for which the version of an app is no longer stored. The rollback would delete that app.
func TestRollbackBeforeRememberedVersions(t *testing.T) {
	m := &Marathon{}
	a := m.app("/shop/db")
	version := func(n int) string { return fmt.Sprintf("2026-01-01T00:00:00.%03dZ", n) }
	for n := range rememberedVersions + 1 {
		a.define(&pb.App{Id: new("/shop/db"), Version: new(version(n))})
	}
	for n, isRefused := range []bool{true, false} {
		next := &regrouping{}
		m.rollBack(next, "/shop", version(n))
		if refusal := next.problems.Refusal(); (refusal != nil) != isRefused {
			t.Errorf("the rollback to version %d has the refusal %v", n, refusal)
		}
	}
}
