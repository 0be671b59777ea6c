package gateway

import (
	"context"
	"fmt"
	"net/http"

	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/web"
	"github.com/troupe-project/troupe/messages/codec"
	"github.com/troupe-project/troupe/messages/rights"
)

// Limits of the requests of users other than the admins of /. Decoded, a value needs up to a hundred times the memory of its text.
const (
	largestLimitedBody = 4 << 20
	mostValues         = 50_000
	deepestValue       = 40
)

func isLimited(r *http.Request) bool {
	return access.Of(r).IsLimited() && access.Rights(r).Level("/") < rights.Admin
}

// decodeLimited calls decode if the body is within the limits, as soon as there is enough memory.
func decodeLimited(body []byte, decode func(body []byte) error) error {
	values, depth := 0, 0
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '{', '[':
			values, depth = values+1, depth+1
		case '}', ']':
			depth--
		case ',':
			values++
		case '"':
			for i++; i < len(body) && body[i] != '"'; i++ {
				if body[i] == '\\' {
					i++
				}
			}
		}
		if values > mostValues || depth > deepestValue {
			return web.Refuse(http.StatusRequestEntityTooLarge,
				fmt.Sprintf("Expecting JSON with at most %d values and %d levels; send fewer definitions at once", mostValues, deepestValue))
		}
	}
	return codec.JSONInRoom(body, func() error { return decode(body) })
}

// limitedChanges has an element for each change of a limited user that a scheduler is storing. Further ones wait, so that the
// masters' log, which can be slower than the clients, doesn't fall behind.
var limitedChanges = make(chan struct{}, 4)

// awaitTurn waits until a request may be sent to the scheduler, and returns the context for that. Call done after the response.
func awaitTurn(r *http.Request) (ctx context.Context, done func(), err error) {
	if !isLimited(r) || access.OnlyReads(r) {
		return r.Context(), func() {}, nil
	}
	waiting, cancel := context.WithTimeout(r.Context(), Timeout)
	defer cancel()
	select {
	case limitedChanges <- struct{}{}:
		// The scheduler continues if the client disconnects.
		return context.WithoutCancel(r.Context()), func() { <-limitedChanges }, nil
	case <-waiting.Done():
		return nil, nil, web.Unavailable("Too many changes are waiting; nothing was changed. Try again")
	}
}
