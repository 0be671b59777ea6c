package machine

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// write is a request that is being written to disk. A crash can occur between its stages:
//
//	content   data written in place: directories and appended log records
//	renames   files that are moved to their final names after all content is synced, one after the other
type write struct {
	content func(*disk)
	renames []func(*disk)
	// err is the reason why the request can't be stored.
	err error
}

// newWrite returns the write for a message; nil if the message stores nothing.
func newWrite(msg actors.Message, now time.Time, boot int) *write {
	switch msg := msg.(type) {
	case *local.StoreAgent:
		return writeAgent(msg, now, boot)
	case *local.StoreFramework:
		return writeFramework(msg)
	case *local.StoreExecutor:
		return writeExecutor(msg)
	case *local.StoreTask:
		return writeTask(msg)
	case *local.StoreUpdate:
		return writeUpdate(msg)
	case *local.StoreSentinel:
		at := location{agent: msg.GetAgentId().GetValue(), framework: msg.GetFrameworkId().GetValue(),
			executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue()}
		return &write{err: at.check(4), content: func(d *disk) { d.run(at) },
			renames: []func(*disk){func(d *disk) { d.run(at).completed = now }}}
	case *local.StoreResources:
		// The target state is applied in two steps. A crash can occur before or after the second one.
		state := &local.ResourceState{Operations: msg.GetOperations(), Resources: msg.GetResources()}
		return &write{err: proto.CheckInitialized(state), content: func(d *disk) { d.storeResources(state) }}
	case *local.StoreDrainConfig:
		return writeDrainConfig(msg)
	case *local.StoreDeparture:
		return &write{content: func(d *disk) { d.latest = "" }}
	}
	return nil
}

func writeAgent(msg *local.StoreAgent, now time.Time, boot int) *write {
	id, info := msg.GetAgent().GetId().GetValue(), msg.GetAgent()
	return &write{
		err: cmp.Or(location{agent: id}.check(1), proto.CheckInitialized(info)),
		content: func(d *disk) {
			d.sandboxes[id] = true
			d.agent(id)
		},
		renames: []func(*disk){
			func(d *disk) { d.agent(id).info = info },
			func(d *disk) {
				if d.latest != id {
					d.latest, d.since = id, now
				}
			},
			func(d *disk) { d.boot = boot },
		},
	}
}

func writeFramework(msg *local.StoreFramework) *write {
	at := location{agent: msg.GetAgentId().GetValue(), framework: msg.GetFramework().GetId().GetValue()}
	return &write{
		err:     cmp.Or(at.check(2), proto.CheckInitialized(msg.GetFramework())),
		content: func(d *disk) { d.framework(at) },
		renames: []func(*disk){func(d *disk) { d.framework(at).info = msg.GetFramework() }},
	}
}

// executorPlace returns the location of an executor's run. The request's framework ID takes precedence over the one in
// ExecutorInfo.
func executorPlace(msg *local.StoreExecutor) location {
	framework := cmp.Or(msg.GetFrameworkId(), msg.GetExecutor().GetFrameworkId())
	return location{agent: msg.GetAgentId().GetValue(), framework: framework.GetValue(),
		executor: msg.GetExecutor().GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue()}
}

func writeExecutor(msg *local.StoreExecutor) *write {
	at, info := executorPlace(msg), msg.GetExecutor()
	w := &write{err: at.check(4), content: func(d *disk) { d.makeSandbox(at) }}
	if !msg.GetDurable() {
		return w
	}
	if info.GetFrameworkId().GetValue() != at.framework {
		info = proto.CloneOf(info)
		info.FrameworkId = &mesos.FrameworkID{Value: &at.framework}
	}
	w.err = cmp.Or(w.err, proto.CheckInitialized(info))
	w.content = func(d *disk) {
		d.makeSandbox(at)
		d.run(at)
	}
	w.renames = append(w.renames, func(d *disk) { d.executor(at).info = info })
	if msg.GetCommandExecutor() {
		w.renames = append(w.renames, func(d *disk) { d.run(at).commandExecutor = true })
	}
	w.renames = append(w.renames, func(d *disk) { d.executor(at).latest = at.container })
	return w
}

func writeTask(msg *local.StoreTask) *write {
	at := location{agent: msg.GetAgentId().GetValue(), framework: msg.GetTask().GetFrameworkId().GetValue(),
		executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(), task: msg.GetTask().GetTaskId().GetValue()}
	w := &write{
		err:     cmp.Or(at.check(5), proto.CheckInitialized(msg.GetTask())),
		content: func(d *disk) { d.task(at) },
		renames: []func(*disk){func(d *disk) { d.task(at).task = msg.GetTask() }},
	}
	if msg.GetLaunch() != nil {
		w.err = cmp.Or(w.err, proto.CheckInitialized(msg.GetLaunch()))
		w.renames = append(w.renames, func(d *disk) { d.task(at).launch = msg.GetLaunch() })
	}
	return w
}

// writeUpdate appends to a log. An incomplete record after a crash is removed when the log is loaded, as if it had
// never been written.
func writeUpdate(msg *local.StoreUpdate) *write {
	at := location{agent: msg.GetAgentId().GetValue(), framework: msg.GetFrameworkId().GetValue(),
		executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(), task: msg.GetTaskId().GetValue()}
	return &write{
		err: cmp.Or(at.check(5), proto.CheckInitialized(msg.GetRecord())),
		content: func(d *disk) {
			task := d.task(at)
			task.updates = append(task.updates, msg.GetRecord())
		},
	}
}

func writeDrainConfig(msg *local.StoreDrainConfig) *write {
	at := location{agent: msg.GetAgentId().GetValue()}
	w := &write{err: at.check(1)}
	if config := msg.GetDrainConfig(); config != nil {
		w.err = cmp.Or(w.err, proto.CheckInitialized(config))
		w.content = func(d *disk) { d.agent(at.agent) }
		w.renames = []func(*disk){func(d *disk) { d.agent(at.agent).drain = config }}
	} else {
		w.content = func(d *disk) { d.agent(at.agent).drain = nil }
	}
	return w
}

// check rejects IDs that are not valid file names, in the first `depth` parts of the location.
func (p location) check(depth int) error {
	ids := []struct{ kind, value string }{
		{"agent", p.agent}, {"framework", p.framework}, {"executor", p.executor}, {"container", p.container}, {"task", p.task}}
	for _, id := range ids[:depth] {
		if id.value == "" || id.value == "." || id.value == ".." || strings.ContainsAny(id.value, "/\x00") {
			return fmt.Errorf("invalid id of %s: %q is not a valid file name", id.kind, id.value)
		}
	}
	return nil
}

// tear applies the part of a batch that remains after a crash: the contents of some of the first writes and, if all
// contents were written, some of the first renames.
func (d *disk) tear(dice *actors.Dice, batch []*write) {
	written := dice.Intn(len(batch) + 1)
	for _, w := range batch[:written] {
		w.content(d)
	}
	if written < len(batch) {
		return
	}
	var renames []func(*disk)
	for _, w := range batch {
		renames = append(renames, w.renames...)
	}
	for _, rename := range renames[:dice.Intn(len(renames)+1)] {
		rename(d)
	}
}
