package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/isolation/host"
	"github.com/troupe-project/troupe/isolation/internal/taskfiles"
	"github.com/troupe-project/troupe/messages/local"
	"github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/wire"
	"google.golang.org/protobuf/proto"
)

// adapter connects actors with a store. The messages are defined in messages/local/checkpoint.proto.
type adapter struct{ store *Store }

// NewAdapter returns the adapter "checkpoint" of an agent. Several adapters can share a store.
func NewAdapter(store *Store) actors.Adapter { return adapter{store} }

func (a adapter) Receive(messenger actors.Messenger, from actors.PID, msg actors.Message) {
	s := a.store
	stored := func(correlation uint64, write func(*batch, *operation)) {
		s.enqueue(&operation{messenger: messenger, to: from, write: write, answer: func(err error) actors.Message {
			return &local.CheckpointStored{Correlation: correlation, Error: text(err)}
		}})
	}
	switch msg := msg.(type) {
	case *local.StoreAgent:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeAgent(b, op, msg) })
	case *local.StoreFramework:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeFramework(b, op, msg) })
	case *local.StoreExecutor:
		s.enqueue(&operation{messenger: messenger, to: from,
			write: func(b *batch, op *operation) { s.storeExecutor(b, op, msg) },
			answer: func(err error) actors.Message {
				// The IDs may have been rejected, so the path isn't clean yet.
				return &local.CheckpointStored{
					Correlation: msg.GetCorrelation(), Error: text(err), Directory: filepath.Clean(s.sandbox(executorRun(msg).path()))}
			}})
	case *local.StoreTask:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeTask(b, op, msg) })
	case *local.StoreUpdate:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeUpdate(b, op, msg) })
	case *local.StoreSentinel:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeSentinel(b, op, msg) })
	case *local.StoreResources:
		stored(msg.GetCorrelation(), func(_ *batch, op *operation) {
			op.valid(s.reserve.Spend(func() error { return s.storeResources(msg) }))
		})
	case *local.SyncDiskRecords:
		go s.syncDiskRecords(messenger, from, msg)
	case *local.FindLastWrite:
		go func() { messenger.Send(from, s.findLastWrite(msg.GetId())) }()
	case *wire.TransferVolume:
		if s.Transfer != nil {
			s.Transfer(msg, func(status *wire.TransferStatus) { messenger.Send(from, status) })
		}
	case *local.StoreDrainConfig:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeDrainConfig(b, op, msg) })
	case *local.StoreDeparture:
		stored(msg.GetCorrelation(), func(b *batch, op *operation) { s.storeDeparture(b, op, msg) })
	case *local.LoadCheckpoint:
		loaded := &local.CheckpointLoaded{}
		s.enqueue(&operation{messenger: messenger, to: from,
			write:  func(*batch, *operation) { loaded = s.load(msg.GetEnded()) },
			answer: func(error) actors.Message { return loaded }})
	case *local.RemovePath:
		s.remove(messenger, from, msg)
	case *local.MeasureDiskUsage:
		measured := &local.DiskUsageMeasured{}
		s.enqueue(&operation{messenger: messenger, to: from,
			write:  func(*batch, *operation) { measured = s.measure() },
			answer: func(error) actors.Message { return measured }})
	}
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func (s *Store) storeAgent(b *batch, op *operation, msg *local.StoreAgent) {
	at := run{agent: msg.GetAgent().GetId().GetValue()}
	if !op.valid(at.check(1)) {
		return
	}
	b.makeFolder(op, s.sandbox(at.agentPath()))
	b.makeFolder(op, s.meta(at.agentPath()))
	b.replaceMessage(op, s.meta(at.agentPath(), agentInfoFile), msg.GetAgent())
	b.link(op, s.sandbox(slavesFolder, latestLink), at.agent)
	b.link(op, s.meta(slavesFolder, latestLink), at.agent)
	b.replace(op, s.meta(bootIDFile), []byte(s.bootID))
}

func (s *Store) storeFramework(b *batch, op *operation, msg *local.StoreFramework) {
	at := run{agent: msg.GetAgentId().GetValue(), framework: msg.GetFramework().GetId().GetValue()}
	if !op.valid(at.check(2)) {
		return
	}
	b.makeFolder(op, s.meta(at.frameworkPath()))
	b.replaceMessage(op, s.meta(at.frameworkPath(), frameworkInfoFile), msg.GetFramework())
}

// executorRun returns the run that msg refers to. The framework ID of the message takes precedence over the one in
// ExecutorInfo.
func executorRun(msg *local.StoreExecutor) run {
	framework := msg.GetFrameworkId()
	if framework == nil {
		framework = msg.GetExecutor().GetFrameworkId()
	}
	return run{
		agent: msg.GetAgentId().GetValue(), framework: framework.GetValue(),
		executor: msg.GetExecutor().GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(),
	}
}

func (s *Store) storeExecutor(b *batch, op *operation, msg *local.StoreExecutor) {
	at := executorRun(msg)
	if !op.valid(at.check(4)) {
		return
	}
	s.makeSandbox(op, at, msg.GetUser())
	if !msg.GetDurable() {
		return
	}
	b.makeFolder(op, s.meta(at.path()))
	info := msg.GetExecutor()
	if info.GetFrameworkId().GetValue() != at.framework {
		info = proto.CloneOf(info)
		info.FrameworkId = &mesos.FrameworkID{Value: &at.framework}
	}
	b.replaceMessage(op, s.meta(at.executorPath(), executorInfoFile), info)
	if msg.GetCommandExecutor() {
		b.replace(op, s.meta(at.path(), commandMarkerFile), nil)
	}
	// Write the link last: a run that `latest` refers to has its description on disk.
	b.link(op, s.meta(at.executorPath(), runsFolder, latestLink), at.container)
}

// makeSandbox creates the sandbox of a run. It isn't synced, because the run doesn't survive a crash of the machine.
func (s *Store) makeSandbox(op *operation, at run, user string) {
	path, latest := s.sandbox(at.path()), s.sandbox(at.executorPath(), runsFolder, latestLink)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = s.closeGates(filepath.Dir(path))
	}
	if err == nil {
		err = os.Mkdir(path, 0o750)
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		s.failedFolder = existingFolder(path)
		op.fail(err)
		return
	}
	if err := setOwner(path, user); err != nil {
		op.fail(err)
		return
	}
	if os.Symlink(at.container, latest) == nil { // the executor's first run
		return
	}
	temporary := s.temporary(latest)
	if err := errors.Join(os.Symlink(at.container, temporary), os.Rename(temporary, latest)); err != nil {
		op.fail(err)
	}
}

// setOwner makes the user the owner of a new sandbox. It ignores unknown users, because the launch reports them to the
// framework.
func setOwner(path, user string) error {
	account, err := host.LookUp(user)
	if err != nil {
		return nil
	}
	root, err := taskfiles.OpenSandbox(path)
	if err != nil {
		return err
	}
	defer root.Close()
	return account.OwnIn(root, ".")
}

func (s *Store) storeTask(b *batch, op *operation, msg *local.StoreTask) {
	at := run{
		agent: msg.GetAgentId().GetValue(), framework: msg.GetTask().GetFrameworkId().GetValue(),
		executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(),
	}
	task := msg.GetTask().GetTaskId().GetValue()
	if !op.valid(at.check(4)) || !op.valid(checkID("task", task)) {
		return
	}
	b.makeFolder(op, s.meta(at.taskPath(task)))
	b.replaceMessage(op, s.meta(at.taskPath(task), taskInfoFile), msg.GetTask())
	if msg.GetLaunch() != nil {
		b.replaceMessage(op, s.meta(at.taskPath(task), taskLaunchFile), msg.GetLaunch())
	}
}

func (s *Store) storeUpdate(b *batch, op *operation, msg *local.StoreUpdate) {
	at := run{
		agent: msg.GetAgentId().GetValue(), framework: msg.GetFrameworkId().GetValue(),
		executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(),
	}
	task := msg.GetTaskId().GetValue()
	if !op.valid(at.check(4)) || !op.valid(checkID("task", task)) {
		return
	}
	record, err := appendRecord(s.record[:0], msg.GetRecord())
	if !op.valid(err) {
		return
	}
	s.record = record
	b.appendTo(op, s.updatesPath(at, task), record)
}

func (s *Store) storeSentinel(b *batch, op *operation, msg *local.StoreSentinel) {
	at := run{
		agent: msg.GetAgentId().GetValue(), framework: msg.GetFrameworkId().GetValue(),
		executor: msg.GetExecutorId().GetValue(), container: msg.GetContainerId().GetValue(),
	}
	if op.valid(at.check(4)) {
		b.makeFolder(op, s.meta(at.path()))
		b.replace(op, s.meta(at.path(), sentinelFile), nil)
	}
}

func (s *Store) storeDrainConfig(b *batch, op *operation, msg *local.StoreDrainConfig) {
	at := run{agent: msg.GetAgentId().GetValue()}
	if !op.valid(at.check(1)) {
		return
	}
	b.makeFolder(op, s.meta(at.agentPath()))
	path := s.meta(at.agentPath(), drainConfigFile)
	if msg.GetDrainConfig() != nil {
		b.replaceMessage(op, path, msg.GetDrainConfig())
		return
	}
	b.remove(op, path)
}

// replaceMessage replaces a file with the encoded message.
func (b *batch) replaceMessage(op *operation, path string, message proto.Message) {
	content, err := appendRecord(nil, message)
	if err != nil {
		op.fail(fmt.Errorf("encode %s: %w", path, err))
		return
	}
	b.replace(op, path, content)
}

// valid records the error, if any, and reports whether there was none.
func (op *operation) valid(err error) bool {
	if err != nil {
		op.fail(err)
	}
	return err == nil
}
