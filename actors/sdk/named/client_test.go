package named_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/actors/sdk/named"
	"github.com/troupe-project/troupe/messages/shards"
)

// silentWorker has the only shard, and reports requests without responding.
type silentWorker chan struct{}

func (h silentWorker) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	switch msg.(type) {
	case *shards.GetTable:
		messenger.Send(from, &shards.Table{Shards: 1, Leases: []*shards.Lease{{Worker: messenger.Self().Text(), Shards: []uint32{0}}}})
	case *shards.Request:
		h <- struct{}{}
	}
}

func TestErrorsSayWhetherARequestMayHaveBeenHandled(t *testing.T) {
	node := live.NewNode(live.Config{Address: "127.0.0.1:0", Log: zerolog.Nop()})
	defer node.Stop(context.Background())
	client, err := named.NewClient(node.Messenger(), node.PID("worker"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ann := named.Address{Kind: "cart", Name: "ann"}
	expect := func(ctx context.Context, to named.Address, msg actors.Message, want error, text string) {
		t.Helper()
		if _, err := client.Ask(ctx, to, msg); !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v; expected %v with %q", err, want, text)
		}
	}
	brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	expect(brief, ann, &emptypb.Empty{}, named.ErrNotHandled, "deadline exceeded")
	expect(t.Context(), named.Address{Kind: "cart", Name: strings.Repeat("a", 1025)}, &emptypb.Empty{}, named.ErrNotHandled, "invalid name")
	expect(t.Context(), ann, wrapperspb.Bytes(make([]byte, 5<<20)), named.ErrNotHandled, "over the limit")

	requests := make(silentWorker)
	worker, err := node.Open("worker", requests)
	if err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	go func() {
		<-requests
		cancel()
		<-requests
		worker.Close()
	}()
	expect(canceled, ann, &emptypb.Empty{}, named.ErrMaybeHandled, "context canceled")
	expect(t.Context(), ann, &emptypb.Empty{}, named.ErrMaybeHandled, "connection lost")
	client.Close()
	expect(t.Context(), ann, &emptypb.Empty{}, named.ErrNotHandled, "the client is closed")
}

func TestValidate(t *testing.T) {
	kind := named.InMemory(func(*named.Context, *emptypb.Empty, actors.Message) {})
	kinds := map[string]named.Kind{"shop.cart": kind}
	for want, app := range map[string]named.App{
		"App.Name":   {Name: "My Shop", Kinds: kinds},
		"App.Shards": {Name: "shop", Kinds: kinds, Shards: 5000},
		"App.Idle":   {Name: "shop", Kinds: kinds, Idle: -1},
		"App.Kinds":  {Name: "shop"},
		`"a/b"`:      {Name: "shop", Kinds: map[string]named.Kind{"a/b": kind}},
		`"zero"`:     {Name: "shop", Kinds: map[string]named.Kind{"zero": {}}},
	} {
		if err := app.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, expected %s", err, want)
		}
	}
}
