package roleapi

import (
	"reflect"
	"testing"
)

// A new quota has only the amounts in its definition, so that a plan doesn't list "none → none".
func TestNewQuota(t *testing.T) {
	got, err := (&Settings{}).Quota("eng", map[string]any{"limit": "cpus:4"})
	if want := map[string]any{"limit": "cpus:4"}; err != nil || got.Before != nil || !reflect.DeepEqual(got.After, want) {
		t.Errorf("got %v → %v, %v; want %v", got.Before, got.After, err, want)
	}
}
