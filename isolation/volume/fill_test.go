package volume_test

import (
	"strings"
	"testing"
)

// The deletion of the present files is advised only if that would make room.
func TestFillWithoutRoom(t *testing.T) {
	err := newAgent(t).Fill(t.Context(), "a", "data", 1<<60, nil, func(string) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "free some space") || strings.Contains(err.Error(), "--discard_current") {
		t.Errorf("the error is %v", err)
	}
}
