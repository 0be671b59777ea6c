package namedtest

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/ordered"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/messages/shards"
	"github.com/troupe-project/troupe/messages/typed"
)

// checkTimeout limits Porcupine's search for one actor.
const checkTimeout = time.Minute

// history records requests at the workers, so it includes those between actors. An operation lasts from the arrival of its request to the
// departure of its response. That is within the interval that its client sees, so the check is stricter than one at the clients.
type history struct {
	app        named.App
	operations ordered.Map[requestID, *operation] // in the order of arrival
	// denied contains the requests whose clients were told that they have had no effect.
	denied map[requestID]bool
	clock  int64
	err    error
}

type requestID struct {
	router actors.PID
	id     uint64
}

// operation is a request that its worker hasn't refused.
type operation struct {
	request *shards.Request
	// response is nil unless the worker has confirmed the request.
	response   *shards.Response
	begin, end int64
}

func newHistory(app named.App) *history { return &history{app: app, denied: map[requestID]bool{}} }

func (h *history) Record(life actors.Life) actors.Tape {
	if life.Self.Name != executorName {
		return actors.Silence{}
	}
	return workerTape{history: h}
}

type workerTape struct {
	actors.Silence
	*history
}

func (t workerTape) Received(from actors.PID, _ actors.Timer, _ time.Time, msg actors.Message) {
	if request, ok := msg.(*shards.Request); ok {
		id := requestID{from, request.Id}
		if t.operations.Has(id) || t.denied[id] {
			t.fail("%s has arrived again, or after its client got ErrNotHandled", describe(request))
		}
		t.clock++
		t.operations.Set(id, &operation{request: request, begin: t.clock})
	}
}

func (t workerTape) Sent(to actors.PID, msg actors.Message) {
	response, ok := msg.(*shards.Response)
	if !ok {
		return
	}
	id := requestID{to, response.Id}
	switch op := t.operations.Get(id); response.Outcome {
	case shards.Response_HANDLED:
		t.clock++
		op.response, op.end = response, t.clock
	case shards.Response_RETRY:
		t.operations.Delete(id)
	case shards.Response_NOT_HANDLED:
		t.fail("%s was refused: %s", describe(op.request), response.Reason)
	}
}

func (h *history) deny(router actors.PID, id uint64) {
	h.denied[requestID{router, id}] = true
	if op := h.operations.Get(requestID{router, id}); op != nil {
		h.fail("the client got ErrNotHandled for %s, which a worker has accepted", describe(op.request))
	}
}

func (h *history) fail(format string, args ...any) {
	h.err = cmp.Or(h.err, fmt.Errorf(format, args...))
}

// Err implements simulation.Checker.
func (h *history) Err() error { return h.err }

// Finish implements simulation.Checker.
func (h *history) Finish(time.Time) error {
	var byActor ordered.Map[named.Address, []*operation]
	for op := range h.operations.Values() {
		if address := (named.Address{Kind: op.request.Kind, Name: op.request.Name}); h.app.Kinds[address.Kind].IsDurable() {
			byActor.Set(address, append(byActor.Get(address), op))
		}
	}
	for address, operations := range byActor.All() {
		result, info := porcupine.CheckOperationsVerbose(model(h.app.Kinds[address.Kind]), intervals(operations), checkTimeout)
		switch result {
		case porcupine.Unknown:
			return fmt.Errorf("the check of %s has timed out; use more names, or replies that contain the state", address)
		case porcupine.Illegal:
			return fmt.Errorf("the requests to %s are not linearizable; the longest valid order ends with:\n%s", address, lastValid(info))
		}
	}
	return nil
}

// intervals gives an unconfirmed request the time until a later one is confirmed. By then, it must have had its effect, if any.
func intervals(operations []*operation) (list []porcupine.Operation) {
	nextEnd := int64(math.MaxInt64)
	for _, op := range slices.Backward(operations) {
		if op.response != nil {
			nextEnd = min(nextEnd, op.end)
		}
		list = append(list, porcupine.Operation{Input: op, Call: op.begin, Return: cmp.Or(op.end, nextEnd)})
	}
	return list
}

// model has the encoded states of an actor as strings.
func model(kind named.Kind) porcupine.Model {
	return (&porcupine.NondeterministicModel{
		Init: func() []any { return []any{""} },
		Step: func(state, input, _ any) (next []any) {
			op := input.(*operation)
			if op.response == nil {
				next = append(next, state)
			}
			after, reply, err := kind.Apply([]byte(state.(string)), op.request)
			if err == nil && (op.response == nil || bytes.Equal(reply, op.response.Body)) {
				next = append(next, string(after))
			}
			return next
		},
	}).ToModel()
}

func lastValid(info porcupine.LinearizationInfo) string {
	var longest []porcupine.Operation
	for _, order := range info.PartialLinearizationsOperations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	var text strings.Builder
	for _, valid := range longest[max(0, len(longest)-3):] {
		op := valid.Input.(*operation)
		fmt.Fprintf(&text, "  %s -> %s\n", describe(op.request), describeBody(op.response.GetBody()))
	}
	return cmp.Or(text.String(), "  no request")
}

func describe(request *shards.Request) string {
	sent := time.Unix(0, request.Time).UTC().Format("15:04:05.000")
	return fmt.Sprintf("the request %s of %s to %s/%s", describeBody(request.Body), sent, request.Kind, request.Name)
}

func describeBody(body []byte) string {
	msg, err := typed.Unpack[actors.Message](body)
	if err != nil {
		return "no reply"
	}
	return fmt.Sprintf("%s{%.200s}", typed.Name(body), fmt.Sprint(msg))
}
