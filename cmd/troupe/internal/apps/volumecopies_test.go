package apps

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// An interruption after the commit doesn't undo it, so the error must not look like that of an aborted restore.
func TestInterruptionAfterCommit(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := marathonAddress{waiting: func(string) {}}.awaitRecord(ctx, Volume{ID: "/shop/data", Name: "/shop/data", Generation: 2})
	if want := "/shop/data has already been switched to generation 2"; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a cancellation with %q", err, want)
	}
}
