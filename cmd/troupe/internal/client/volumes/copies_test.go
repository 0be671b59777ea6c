package volumes

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/troupe/internal/client/marathonapi"
)

// An interruption after the commit doesn't undo it, so the error must not look like that of an aborted restore.
func TestInterruptionAfterCommit(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Client{waiting: func(string) {}}.AwaitRecord(ctx, marathonapi.Volume{ID: "/shop/data", Name: "/shop/data", Generation: 2})
	if want := "/shop/data has already been switched to generation 2"; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a cancellation with %q", err, want)
	}
}
