package namedtest_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/actors/sdk/named/namedtest"
	"github.com/troupe-project/troupe/isolation/host/hosttest"
)

// counter also replies with an ID and the time, which must be the same in the model.
func counter(c *named.Context, sum *wrapperspb.Int64Value, msg actors.Message) {
	sum.Value += msg.(*wrapperspb.Int64Value).Value
	c.Reply(wrapperspb.String(fmt.Sprint(sum.Value, c.NewID(), c.Now())))
}

func TestCounter(t *testing.T) {
	hosttest.Long(t)
	app := named.App{Name: "counters", Kinds: map[string]named.Kind{"counter": named.Durable(counter)}}
	namedtest.Check(t, app, namedtest.Options{Seeds: 2, Request: func(dice *actors.Dice) (named.Address, actors.Message) {
		return named.Address{Kind: "counter", Name: fmt.Sprint(dice.Intn(3))}, wrapperspb.Int64(int64(dice.Intn(10)))
	}})
}
