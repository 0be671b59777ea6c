package protoactor_test

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/sdk"
	"github.com/troupe-project/troupe/actors/sdk/protoactor"
)

// fake responds to each message with that message.
type fake struct{}

func (fake) Receive(ctx actors.Context, msg actors.Message) { ctx.Reply(msg) }

func newFakeLedger(actors.Message) actors.Actor   { return fake{} }
func newFakeDatabase(actors.Message) actors.Actor { return fake{} }

// database could block in Receive.
type database struct{}

func (database) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	if !from.IsZero() {
		messenger.Send(from, msg)
	}
}

func openDatabase(actors.Message) actors.Adapter { return database{} }

// A program has an adapter of its own, and an existing actor.
func Example() {
	var program sdk.Program
	props := actor.PropsFromFunc(func(ctx actor.Context) { fmt.Println(ctx.Message()) })

	program.Adapters = map[actors.Kind]sdk.Adapter{
		"shop.database": {New: openDatabase, StandIn: newFakeDatabase},
	}

	bridge := protoactor.NewBridge(actor.NewActorSystem())
	program.Adapters["shop.ledger"] = sdk.Adapter{New: bridge.Adapter(props), StandIn: newFakeLedger}
}
