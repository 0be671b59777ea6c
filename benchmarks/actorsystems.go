package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/live"
	"github.com/troupe-project/troupe/cluster/transport"
	"github.com/troupe-project/troupe/messages/local"
)

// troupeActors is a node with the transport and the limits of a framework's process.
var troupeActors = newRole("troupe-actors", func(_ context.Context, receiver string) {
	mesh := transport.MeshWithKey("benchmark", []byte("key of the benchmark"))
	wire := must(transport.Listen(transport.Config{Bind: "127.0.0.1:0", Mesh: mesh, Log: zerolog.Nop()}))
	node := live.NewNode(live.Config{Address: wire.Address(), Log: zerolog.Nop()})
	mesh.Inbox = node.Inbox
	check(wire.Serve(node.System(), nil, node.Count))
	spawn := func(name string, a actors.Actor) actors.PID {
		return must(node.SpawnAs(name, "benchmark", actors.Spec{New: func(actors.Message) actors.Actor { return a }}, nil))
	}
	if receiver == "" {
		tell(spawn("receiver", troupeReceiver{}).Text())
		awaitEnd()
		return
	}
	serveLoads(func(p *pacer) { spawn(rand.Text()[:8], &troupeSender{p, must(actors.ParsePID(receiver))}) })
})

type troupeSender struct {
	*pacer
	receiver actors.PID
}

func (s *troupeSender) Receive(ctx actors.Context, msg actors.Message) {
	send := func(data []byte) { ctx.Send(s.receiver, wrapperspb.Bytes(data)) }
	switch msg.(type) {
	case *local.Started:
		s.fill(send)
	case *wrapperspb.BytesValue:
		s.confirm(send)
	}
}

type troupeReceiver struct{}

func (troupeReceiver) Receive(ctx actors.Context, msg actors.Message) {
	if request, ok := msg.(*wrapperspb.BytesValue); ok && responseTo(request.Value) != nil {
		ctx.Reply(wrapperspb.Bytes(responseTo(request.Value)))
	}
}

// remoteActors is an actor system with protoactor's remote. It has the default settings, apart from TLS 1.3 as in Troupe.
var remoteActors = newRole("remote-actors", func(_ context.Context, receiver string) {
	system := quietActorSystem()
	remote.NewRemote(system, encryptedRemote()).Start()
	if receiver == "" {
		must(system.Root.SpawnNamed(actor.PropsFromFunc(remoteReceiver), "receiver"))
		tell(system.Address())
		awaitEnd()
		return
	}
	serveLoads(func(p *pacer) {
		system.Root.Spawn(actor.PropsFromFunc(remoteSender(p, actor.NewPID(receiver, "receiver"))))
	})
})

func quietActorSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

func encryptedRemote() *remote.Config {
	encryption := credentials.NewTLS(selfSignedTLS())
	return remote.Configure("127.0.0.1", 0,
		remote.WithServerOptions(grpc.Creds(encryption)), remote.WithDialOptions(grpc.WithTransportCredentials(encryption)))
}

func remoteSender(p *pacer, receiver *actor.PID) actor.ReceiveFunc {
	return func(ctx actor.Context) {
		send := func(data []byte) { ctx.Request(receiver, wrapperspb.Bytes(data)) }
		switch ctx.Message().(type) {
		case *actor.Started:
			p.fill(send)
		case *wrapperspb.BytesValue:
			p.confirm(send)
		}
	}
}

func remoteReceiver(ctx actor.Context) {
	if request, ok := ctx.Message().(*wrapperspb.BytesValue); ok && responseTo(request.Value) != nil {
		ctx.Respond(wrapperspb.Bytes(responseTo(request.Value)))
	}
}

// selfSignedTLS returns settings for both ends of a connection on loopback.
func selfSignedTLS() *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	check(err)
	certificate := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private))
	return &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
	}
}
