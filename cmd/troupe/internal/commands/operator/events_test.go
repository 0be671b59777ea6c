package operator

import (
	"testing"

	"github.com/troupe-project/troupe/cluster/api/operator"
)

func TestResumeHeaderIsThatOfMasters(t *testing.T) {
	if nextEvent != operator.NextEvent {
		t.Errorf("the command sends %s, and masters read %s", nextEvent, operator.NextEvent)
	}
}
