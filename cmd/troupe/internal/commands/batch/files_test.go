package batch

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	"github.com/troupe-project/troupe/cmd/troupe/internal/client/sandbox"
	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestRefusedFetchNamesPermission(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer server.Close()
	agent := cli.Endpoint{Access: cli.Access{Scheme: "http", Client: server.Client()}, Address: server.Listener.Addr().String()}
	refusal := sandbox.Fetching{Agent: agent}.Named(t.Context(), "/sandbox/result")
	for image, want := range map[string]string{"": "only to its submitter", "train": "require deployer"} {
		err := explainRefusal(&pb.Status{Job: &pb.Job{Image: image}}, refusal)
		if cli.StatusOf(cli.ForScripts(err)) != cli.StatusRefused || !strings.Contains(err.Error(), want) {
			t.Errorf("image %q: got %v, want %q", image, err, want)
		}
	}
}
