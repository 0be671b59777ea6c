package handler

import (
	"context"
	"errors"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/sleep"
	"github.com/troupe-project/troupe/messages/calls"
)

// Ask returns an actor's response, which must arrive within a timeout.
func Ask[Response actors.Message](ctx context.Context, messenger actors.Messenger, actor actors.PID, request actors.Message, timeout time.Duration) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := messenger.Ask(ctx, actor, request)
	response, ok := reply.(Response)
	if err == nil && !ok {
		err = errors.New("unexpected response")
	}
	return response, err
}

// loadTimeout limits the wait of AskWhenLoaded.
const loadTimeout = 5 * time.Second

// AskWhenLoaded repeats a request while the actor responds with calls.NotLoaded. The alerter and the snapshotter do so until they have
// read their entries, a moment after the master has recovered.
func AskWhenLoaded(ctx context.Context, messenger actors.Messenger, actor actors.PID, request actors.Message) (actors.Message, error) {
	for began := time.Now(); ; {
		answer, err := messenger.Ask(ctx, actor, request)
		response, _ := answer.(interface{ GetError() string })
		if response == nil || response.GetError() != calls.NotLoaded || time.Since(began) > loadTimeout || !sleep.For(ctx, loadTimeout/100) {
			return answer, err
		}
	}
}
