package batch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-project/troupe/actors/framework"
	pb "github.com/troupe-project/troupe/messages/batch"
)

func TestNumbersSelectItems(t *testing.T) {
	s := newScene(t, 1)
	submit := func(array string) *pb.Status {
		return s.status(&pb.Submit{Numbered: true, Job: withCommand("sleep 20", &pb.Job{Array: array})})
	}
	first := submit("1,5-9:2%2")
	s.restart()
	if second := submit("0"); second.Id != 2 || first.FirstNumber != lowestNumber || second.FirstNumber != lowestNumber+4 {
		t.Fatalf("got %v and %v", first, second)
	}
	if status := s.expect(lowestNumber+1, "1 RUNNING"); status.Id != 1 || status.Items[0].Index != 5 || status.Number(status.Items[0]) != lowestNumber+1 {
		t.Error(status)
	}
	s.refuses(&pb.FindJob{Id: lowestNumber + 5}, "no batch job")
	s.refuses(&pb.ChangeJob{Id: lowestNumber, Items: "5", Action: pb.ChangeJob_CANCEL}, "has no items")

	after := func(number uint32) uint32 { return s.submit("true", &pb.Job{After: []*pb.Dependency{{Job: number}}}) }
	afterRunning, afterCanceled := after(lowestNumber), after(lowestNumber+3)
	s.refuses(&pb.Submit{Job: withCommand("true", &pb.Job{After: []*pb.Dependency{{Job: 1, Index: new(uint32(2))}}})}, "no item 2")
	s.status(&pb.ChangeJob{Id: lowestNumber + 3, Action: pb.ChangeJob_CANCEL})
	s.expect(afterRunning, "1 WAITING")
	s.expect(afterCanceled, "1 CANCELED")
	s.restart()
	s.pass(18 * time.Second)
	s.expect(first.Id, "1 RUNNING 2 SUCCEEDED 1 CANCELED")
	s.expect(afterRunning, "1 SUCCEEDED")
}

func TestNumbersBeginAgain(t *testing.T) {
	q := &queue{usedNumbers: numberCount - 3}
	for _, want := range []uint32{lowestNumber + numberCount - 3, lowestNumber} {
		j, _ := newJob(&pb.Submission{Job: &pb.Job{Array: "1-2"}})
		if q.assignNumbers(j); j.submission.FirstNumber != want {
			t.Errorf("got %d, want %d", j.submission.FirstNumber, want)
		}
	}
}

// newNamedScene returns a cluster whose queue knows the names of the agents.
func newNamedScene(t *testing.T, agents uint32) *scene {
	s, capacity := newScene(t, int(agents)), &pb.Capacity{}
	id := s.submit("true", &pb.Job{Tasks: agents, Spread: true})
	s.pass(10 * time.Second)
	for _, task := range s.expect(id, "1 SUCCEEDED").Items[0].Tasks {
		capacity.Agents = append(capacity.Agents, &pb.Capacity_Agent{Id: task.AgentId, Host: task.Host, Cpus: 16, Mem: 32768})
	}
	s.send(capacity)
	return s
}

func TestRequiredAndExcludedHosts(t *testing.T) {
	s := newNamedScene(t, 4)
	names := func(digits string) (hosts []string) {
		for _, digit := range digits {
			hosts = append(hosts, fmt.Sprintf("agent-%c", digit))
		}
		return hosts
	}
	for _, test := range []struct {
		tasks                           uint32
		hosts, excluded, allowed, error string
	}{
		{tasks: 1, hosts: "2", allowed: "2"},
		{tasks: 1, excluded: "0129", allowed: "3"},
		{tasks: 2, hosts: "031", allowed: "013"},
		{tasks: 2, hosts: "3", allowed: "0123"},
		{tasks: 3, hosts: "23", excluded: "0", allowed: "123"},
		{tasks: 2, hosts: "09", error: `no agent has the host name "agent-9"`},
		{tasks: 2, excluded: "012", error: "room for 1 of its 2 tasks"},
		{tasks: 1, hosts: "0", excluded: "0", error: "both required and excluded"},
	} {
		job := &pb.Job{Array: "1-5", Tasks: test.tasks, Spread: true, Hosts: names(test.hosts), ExcludedHosts: names(test.excluded)}
		if test.error != "" {
			s.refuses(&pb.Submit{Job: withCommand("true", job)}, test.error)
			continue
		}
		id := s.submit("true", job)
		s.pass(time.Minute)
		for _, item := range s.expect(id, "5 SUCCEEDED").Items {
			required := 0
			for _, task := range item.Tasks {
				if slices.Contains(job.Hosts, task.Host) {
					required++
				}
				if !slices.Contains(names(test.allowed), task.Host) {
					t.Errorf("%+v: a task has run on %s", test, task.Host)
				}
			}
			if required != min(len(job.Hosts), int(job.Tasks)) {
				t.Errorf("%+v: got %v", test, item.Tasks)
			}
		}
	}
}

// Small jobs don't keep a large one from its hosts, and a job that waits for a host doesn't block those of the same size.
func TestRoomIsCollectedOnRequiredHosts(t *testing.T) {
	for _, host := range []string{"agent-0", "agent-1", "agent-2"} {
		s := newNamedScene(t, 3)
		s.submit("sleep 1000", &pb.Job{Cpus: 16, Hosts: []string{host}})
		s.pass(time.Second)
		s.submit("true", &pb.Job{Cpus: 16, Hosts: []string{host}})
		free := s.submit("true", &pb.Job{Cpus: 16})
		s.pass(20 * time.Second)
		s.expect(free, "1 SUCCEEDED")

		for tasks := range uint32(2) {
			s = newNamedScene(t, 3)
			for _, length := range []string{"sleep 11", "sleep 13", "sleep 17"} {
				s.submit(length, &pb.Job{Cpus: 4, Array: "1-9999%4"})
			}
			s.pass(30 * time.Second)
			large := s.submit("true", &pb.Job{Cpus: 16, Tasks: tasks + 1, Spread: true, Hosts: []string{host}})
			s.pass(2 * time.Minute)
			s.expect(large, "1 SUCCEEDED")
		}
	}
}

func TestScripts(t *testing.T) {
	script := func(size int) string { return "#!/bin/sh\n" + strings.Repeat("#", size-10) }
	for want, spec := range map[string]*pb.Job{
		scriptVariable:           {Script: script(maxText)},
		framework.ScriptVariable: {Script: script(maxScript), Tasks: maxTasks, FirstOnly: true},
		"exceeds 2 MB":           {Script: script(maxScript + 1)},
		"exceeds 120 KB":         {Script: script(maxText + 1), Image: "alpine"},
		"null byte":              {Script: script(maxText) + "\x00"},
		"byte order mark":        {Script: "\uFEFF#!/bin/sh\n"},
	} {
		spec.User, spec.Directory = "ann", "/home"
		j, _ := newJob(&pb.Submission{Job: withDefaults(spec)})
		env, _ := j.environment(&pb.Item{}, 0, []string{"host"})
		if err := j.validate(); err == nil && env[want] != spec.Script || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", want, err)
		}
	}
}
