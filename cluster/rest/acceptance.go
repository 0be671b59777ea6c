package rest

import (
	"context"
	"encoding/json"

	"github.com/troupe-project/troupe/messages/calls"
	"github.com/troupe-project/troupe/messages/consequence"
)

type acceptanceKey struct{}

// Accepting returns a context whose requests accept these consequences, and are refused for all others. That includes the
// requests to routes of Marathon, which otherwise check none.
func Accepting(ctx context.Context, acceptance *consequence.Acceptance) context.Context {
	return context.WithValue(ctx, acceptanceKey{}, acceptance)
}

// Unaccepted returns the consequences for which a request was refused; nil for other errors.
func Unaccepted(err error) []*consequence.Consequence {
	var body struct{ Consequences []*consequence.Consequence }
	if CodeOf(err) != calls.CodeUnaccepted || json.Unmarshal(Refusal(err).Body, &body) != nil {
		return nil
	}
	return body.Consequences
}
