package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/executor/custom"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
)

// mapper is the executor. Each task has a combiner, whose name is the ID of the task.
type mapper struct {
	custom.Worker
	parts map[string]uint32 // by task
}

func combinerOf(s *custom.Session, taskID string) actors.PID {
	return actors.PID{Name: taskID, Address: s.Self().Address}
}

func (m *mapper) Launch(s *custom.Session, task *mesos.TaskInfo) {
	s.Watch(s.Spawn(task.GetTaskId().GetValue(), combinerKind, &ReducerConfig{ParentPid: s.Self().Text()}))
	s.Run(task)
}

func (m *mapper) WorkCompleted(s *custom.Session, taskID string) {
	s.Send(combinerOf(s, taskID), &ExpectParts{Parts: m.parts[taskID]})
}

func (m *mapper) Receive(s *custom.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *PartCounted:
		s.Send(combinerOf(s, msg.TaskId), &AddPart{Index: m.parts[msg.TaskId], Counts: msg.Counts})
		m.parts[msg.TaskId]++
	case *Counts:
		s.Finish(s.Sender().Name, msg)
	case *local.ActorTerminated:
		if taskID := actors.NameOf(msg.Pid); msg.Crashed {
			s.Interrupt(taskID, 0)
			s.Update(taskID, mesos.TaskState_TASK_FAILED, "the combiner panicked: "+msg.Reason)
		}
	}
}

func (m *mapper) FromScheduler(s *custom.Session, msg actors.Message) {
	if request, ok := msg.(*ReportProgress); ok {
		s.SendToScheduler(&Progress{TaskId: request.TaskId, Parts: m.parts[request.TaskId]})
	}
}

// readFile is the work of a task. It is the only code that blocks, and the only code that simulations replace.
func readFile(ctx context.Context, task *mesos.TaskInfo, tell func(actors.Message)) error {
	file, err := os.Open(string(task.GetData()))
	if err != nil {
		return err
	}
	defer file.Close()
	defer context.AfterFunc(ctx, func() { file.Close() })()
	return count(file, 100_000, task, tell)
}

// count reports the words of a text in parts of at most partSize words.
func count(text io.Reader, partSize int, task *mesos.TaskInfo, tell func(actors.Message)) error {
	scanner := bufio.NewScanner(text)
	scanner.Split(bufio.ScanWords)
	for {
		words := map[string]uint64{}
		for i := 0; i < partSize && scanner.Scan(); i++ {
			words[strings.ToLower(scanner.Text())]++ // ToLower also replaces invalid UTF-8.
		}
		if len(words) == 0 {
			return scanner.Err()
		}
		tell(&PartCounted{TaskId: task.GetTaskId().GetValue(), Counts: &Counts{Words: words}})
	}
}
