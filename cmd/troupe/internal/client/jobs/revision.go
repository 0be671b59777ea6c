package jobs

import (
	"context"
	"net/http"
	"net/url"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/cmd/internal/cli"
	pb "github.com/troupe-project/troupe/messages/chronos"
)

// Of returns the Chronos of a cluster.
func Of(cluster *cli.Cluster) Chronos {
	service := ChronosService
	service.Credential = cli.CredentialIn("CHRONOS_CREDENTIAL")
	return Chronos{Client: Client{service}}.In(cluster)
}

// Revision contains the jobs of a project's revision; see pb.PrepareRevision.
type Revision struct {
	Jobs     []map[string]any `json:"jobs,omitempty"`
	Remove   []string         `json:"remove,omitempty"`
	Restores string           `json:"restores,omitempty"`
	Recorded bool             `json:"recorded,omitempty"`
	Force    bool             `json:"force,omitempty"`
	ForSteps bool             `json:"forSteps,omitempty"`
}

// Prepare gives Chronos the jobs that it changes when the revision with a key is committed.
func (c Chronos) Prepare(ctx context.Context, group, key string, revision Revision) (*pb.RevisionPrepared, error) {
	prepared := &pb.RevisionPrepared{}
	return prepared, c.callRevision(ctx, http.MethodPut, group, key, revision, prepared)
}

// Revision returns the state of a prepared revision.
func (c Chronos) Revision(ctx context.Context, group, key string) (*pb.RevisionFound, error) {
	found := &pb.RevisionFound{}
	return found, c.callRevision(ctx, http.MethodGet, group, key, nil, found)
}

func (c Chronos) callRevision(ctx context.Context, method, group, key string, body any, into proto.Message) error {
	answer, err := c.Send(ctx, method, "revisions"+(&url.URL{Path: group}).EscapedPath()+"?key="+url.QueryEscape(key), body)
	if err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(answer, into)
}
