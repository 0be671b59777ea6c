package router

import (
	"testing"

	"github.com/troupe-project/troupe/actors/image"
	"github.com/troupe-project/troupe/messages/local"
)

// The state must not contain functions, channels or pointers to external data, which can't be recorded.
func TestStateCanBeAnImage(t *testing.T) {
	if err := image.Check(New(&local.RouterConfig{})); err != nil {
		t.Error(err)
	}
}
