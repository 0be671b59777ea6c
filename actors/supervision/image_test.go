package supervision

import (
	"testing"

	"github.com/troupe-project/troupe/actors/image"
)

func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(testTerm()); err != nil {
		t.Error(err)
	}
}
