package supervision

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/master"
	"github.com/troupe-project/troupe/messages/alerts"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/snapshots"
)

// term supervises the actors of a leading master. It stops them one at a time in reverse order, so that none loses an actor on
// which it depends, and then stops itself. Its node resigns only afterwards, so a successor doesn't overlap with them.
type term struct {
	config *local.TermConfig
	owner  actors.PID
	// children contains those that haven't stopped, in spawn order.
	children []child
	// ending is set while the last child is being stopped.
	ending *local.TermEnded
}

type child struct {
	pid       actors.PID
	essential bool
}

func newTerm(config *local.TermConfig) *term {
	return &term{config: config, owner: actors.MustParsePID(Term, config.GetOwnerPid())}
}

// Receive implements actors.Actor.
func (t *term) Receive(ctx actors.Context, msg actors.Message) {
	switch msg := msg.(type) {
	case *local.Started:
		t.begin(ctx)
	case *local.EndTerm:
		t.end(ctx, nil)
	case *local.ActorTerminated:
		t.childStopped(ctx, msg)
	}
}

func (t *term) begin(ctx actors.Context) {
	tree := masterTree()
	for _, b := range tree[slices.IndexFunc(tree, func(b branch) bool { return b.kind == Term })].children {
		if config := b.config(ctx, t.config); config != nil {
			pid := ctx.Spawn(string(b.kind), b.kind, config)
			ctx.Watch(pid)
			t.children = append(t.children, child{pid, b.essential})
		}
	}
	ctx.Send(t.owner, &local.TermBegan{})
}

func (t *term) end(ctx actors.Context, cause *local.ActorTerminated) {
	if t.ending == nil {
		t.ending = &local.TermEnded{Cause: cause}
		t.stopLast(ctx)
	}
}

func (t *term) childStopped(ctx actors.Context, msg *local.ActorTerminated) {
	i := slices.IndexFunc(t.children, func(c child) bool { return c.pid.Text() == msg.GetPid() })
	if i < 0 {
		return
	}
	stopped := t.children[i]
	t.children = slices.Delete(t.children, i, i+1)
	switch {
	case t.ending != nil && i == len(t.children):
		t.stopLast(ctx)
	case stopped.essential:
		t.end(ctx, msg)
	}
}

func (t *term) stopLast(ctx actors.Context) {
	if n := len(t.children); n > 0 {
		ctx.Stop(t.children[n-1].pid)
		return
	}
	ctx.Send(t.owner, t.ending)
	ctx.Stop(ctx.Self())
}

// childPID returns the PID of a child in the format of configs, also before it is spawned.
func childPID(ctx actors.Context, kind actors.Kind) string {
	pid := ctx.Self()
	pid.Name = string(kind)
	return pid.Text()
}

func registrarConfig(_ actors.Context, term *local.TermConfig) actors.Message {
	config := proto.CloneOf(term.Registrar)
	config.StorePid = term.StorePid
	return config
}

func allocatorConfig(ctx actors.Context, term *local.TermConfig) actors.Message {
	config := proto.CloneOf(term.Allocator)
	config.MasterPid = childPID(ctx, master.Kind)
	return config
}

func masterConfig(ctx actors.Context, term *local.TermConfig) actors.Message {
	config := proto.CloneOf(term.Master)
	config.RegistrarPid, config.AllocatorPid, config.ViewPid = childPID(ctx, registrarKind), childPID(ctx, allocatorKind), term.ViewPid
	return config
}

func alerterConfig(ctx actors.Context, term *local.TermConfig) actors.Message {
	if term.AlertSenderPid == "" {
		return nil
	}
	return &alerts.AlerterConfig{RegistrarPid: childPID(ctx, registrarKind), SenderPid: term.AlertSenderPid}
}

func snapshotterConfig(ctx actors.Context, term *local.TermConfig) actors.Message {
	if term.SnapshotRunnerPid == "" {
		return nil
	}
	return &snapshots.SnapshotterConfig{RegistrarPid: childPID(ctx, registrarKind), RunnerPid: term.SnapshotRunnerPid}
}
