package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/actors/framework"
	"github.com/troupe-project/troupe/messages/local"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/typed"
)

const progressInterval = 10 * time.Second

var mapperID = &mesos.ExecutorID{Value: new("mapper")}

type scheduler struct {
	framework.HeldOffers
	job     job
	splits  []*Split // in the order of job.inputs
	reducer actors.PID
}

func newScheduler(j job) *scheduler {
	j.inputs = slices.Compact(slices.Sorted(slices.Values(j.inputs)))
	m := &scheduler{job: j}
	for _, input := range j.inputs {
		host, path, _ := strings.Cut(input, ":")
		m.splits = append(m.splits, &Split{Host: host, Path: path})
	}
	return m
}

func (m *scheduler) Restored(s *framework.Session, entries []*local.Entry) error {
	for _, entry := range entries {
		split, err := typed.Unpack[*Split](entry.Value)
		if err != nil {
			return err
		}
		if split.TaskId != "" {
			s.Adopt(split.TaskId, &mesos.AgentID{Value: new(split.AgentId)}) // An update follows even if the task was lost.
		}
		if i := slices.Index(m.job.inputs, entry.Key); i >= 0 {
			m.splits[i] = split
		}
	}
	return nil
}

func (m *scheduler) Started(s *framework.Session) {
	m.reducer = s.Spawn(s.Self().Name+".reducer", reducerKind, &ReducerConfig{ParentPid: s.Self().Text()})
	s.Watch(m.reducer)
	s.After(progressInterval, &ProgressDue{})
}

// Removed continues with the stored results after the master has removed the framework and its tasks.
func (m *scheduler) Removed(*framework.Session) {
	for _, split := range m.splits {
		split.TaskId = ""
	}
}

func (m *scheduler) Offers(s *framework.Session, offers []*mesos.Offer) {
	m.Add(offers...)
	for i, split := range m.splits {
		if split.TaskId != "" || split.Result != nil {
			continue
		}
		task := framework.Command(s.NewID(), "", "cpus:0.5;mem:64")
		task.Name, task.Data, task.Command = new(m.job.inputs[i]), []byte(split.Path), nil
		task.Executor = &mesos.ExecutorInfo{
			Type: mesos.ExecutorInfo_CUSTOM.Enum(), ExecutorId: mapperID, FrameworkId: s.FrameworkID(),
			Command: &mesos.CommandInfo{Value: new(m.job.executor)}, Resources: framework.MustParse("cpus:0.1;mem:64").Protos(),
		}
		if offer := m.Place(task, func(offer *mesos.Offer) bool { return offer.GetHostname() == split.Host }); offer != nil {
			split.TaskId, split.AgentId = task.GetTaskId().GetValue(), offer.GetAgentId().GetValue()
			s.StoreMessage(m.job.inputs[i], split)
		}
	}
	m.Settle(s)
}

func (m *scheduler) Update(s *framework.Session, status *mesos.TaskStatus) {
	i := slices.IndexFunc(m.splits, func(split *Split) bool { return split.TaskId == status.GetTaskId().GetValue() })
	if i < 0 || !status.GetState().IsTerminal() {
		return
	}
	split := m.splits[i]
	switch status.GetState() {
	case mesos.TaskState_TASK_FINISHED:
		var err error
		if split.Result, err = typed.Unpack[*Counts](status.GetData()); err != nil {
			s.Finish("", fmt.Errorf("result of %s: %w", m.job.inputs[i], err))
			return
		}
		s.Send(m.reducer, &AddPart{Index: uint32(i), Counts: split.Result})
	case mesos.TaskState_TASK_LOST: // A lost task doesn't count as an attempt.
	default:
		if split.Failures++; int(split.Failures) >= m.job.attempts {
			s.Finish("", fmt.Errorf("count the words of %s: %s", m.job.inputs[i], status.GetMessage()))
		}
	}
	split.TaskId = ""
	s.StoreMessage(m.job.inputs[i], split) // The SDK acknowledges the update when this is durable.
}

func (m *scheduler) Receive(s *framework.Session, msg actors.Message) {
	switch msg := msg.(type) {
	case *ReducerStarted:
		s.Reply(&ExpectParts{Parts: uint32(len(m.splits))})
		for i, split := range m.splits {
			if split.Result != nil {
				s.Reply(&AddPart{Index: uint32(i), Counts: split.Result})
			}
		}
	case *Counts:
		s.Store(nil, m.job.inputs) // The files may change before the next run.
		s.Finish(summary(msg.Words), nil)
	case *local.ActorTerminated:
		s.Finish("", fmt.Errorf("the reducer keeps panicking: %s", msg.Reason))
	case *ProgressDue:
		for _, split := range m.splits {
			if split.TaskId != "" {
				s.SendToExecutor(&mesos.AgentID{Value: new(split.AgentId)}, mapperID, &ReportProgress{TaskId: split.TaskId})
			} else if split.Result == nil {
				s.Log().Info().Str("host", split.Host).Str("path", split.Path).Msg("waiting for an offer from the file's host")
			}
		}
		s.After(progressInterval, msg)
	default:
		m.Due(s, msg)
	}
}

func (m *scheduler) FromExecutor(s *framework.Session, _ *mesos.AgentID, _ *mesos.ExecutorID, msg actors.Message) {
	if progress, ok := msg.(*Progress); ok {
		s.Log().Info().Str("task", progress.TaskId).Uint32("parts", progress.Parts).Msg("counting")
	}
}
