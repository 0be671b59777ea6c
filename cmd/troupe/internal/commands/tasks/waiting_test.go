package tasks

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// A job ends with the reason if the master rejects its subscription for lack of permission.
func TestDeniedJob(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden} {
		reason := fmt.Sprintf("%d %s", status, http.StatusText(status))
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.Error(w, reason+".", status) }))
		defer master.Close()
		ctx, cancel := context.WithTimeout(t.Context(), hosttest.Patience)
		defer cancel()
		command := newExecuteCommand()
		command.SetArgs([]string{"--master=" + master.Listener.Addr().String(), "--name=denied", "--command=true"})
		if err := command.ExecuteContext(ctx); ctx.Err() != nil || err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("error %v, want %s", err, reason)
		}
	}
}
