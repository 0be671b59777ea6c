package client

import (
	"fmt"
	"io"
	"net/http"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/wire"
)

// joinNetwork sends a request about the network "troupe". Masters without that endpoint don't provide the network.
func (s *Scheduler) joinNetwork(request *wire.JoinNetwork) *wire.NetworkJoined {
	joined, err := s.postNetwork(request)
	switch {
	case err == nil:
		return joined
	case statusOf(err) == http.StatusNotFound, statusOf(err) == http.StatusMethodNotAllowed:
		return &wire.NetworkJoined{Sequence: request.Sequence, Disabled: true}
	}
	s.config.Log.Warn().Err(err).Msg("failed to reach the master about the network")
	return &wire.NetworkJoined{Sequence: request.Sequence, Error: err.Error()}
}

func (s *Scheduler) postNetwork(request *wire.JoinNetwork) (*wire.NetworkJoined, error) {
	body, err := proto.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	e := s.send(callTimeout)
	defer s.end(e)
	response, err := s.post(e, "/network", http.Header{"Content-Type": {Protobuf.contentType}}, body, s.streamID())
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxExplanation)); err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	joined := &wire.NetworkJoined{}
	return joined, codec.UnmarshalJSON(body, joined)
}
