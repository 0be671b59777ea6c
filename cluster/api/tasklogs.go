package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/troupe-project/troupe/actors"
	"github.com/troupe-project/troupe/cluster/access"
	"github.com/troupe-project/troupe/cluster/api/files"
	"github.com/troupe-project/troupe/cluster/api/internal/handler"
	"github.com/troupe-project/troupe/cluster/api/state"
	"github.com/troupe-project/troupe/cluster/api/tasklogs"
	"github.com/troupe-project/troupe/cluster/api/view"
	"github.com/troupe-project/troupe/cluster/api/web"
	mesos "github.com/troupe-project/troupe/messages/mesos/v1"
	"github.com/troupe-project/troupe/messages/rights"
	"github.com/troupe-project/troupe/messages/secrets"
)

const taskLogsHelp = "Searches the output of running and finished tasks: app=ID, group=ID, job=NAME or task=ID, and optionally since=SECONDS, until=SECONDS, grep=REGEXP and last=LINES. At a master, host=NAME selects one host."

// taskLogs searches the output on the agent's disk. With list=true, it only lists the tasks.
func (a *Agent) taskLogs(w http.ResponseWriter, r *http.Request) {
	query, ok := parseLogQuery(w, r)
	if !ok {
		return
	}
	who, onlyList := access.Rights(r), web.Query(r).Get("list") == "true"
	body := tasklogs.Serve(func(yield func(tasklogs.Lines) bool) {
		tasks := a.storedTasks(who, query)
		if onlyList {
			for i := 0; i < len(tasks) && yield(tasklogs.Lines{Task: &tasks[i]}); i++ {
			}
			return
		}
		// Tasks of a custom executor share its output.
		tasks = slices.CompactFunc(tasks, func(a, b tasklogs.Task) bool { return a.Directory == b.Directory })
		tasks = slices.DeleteFunc(tasks, func(t tasklogs.Task) bool { return !query.Covers(t) })
		tasklogs.Scan(r.Context(), query, tasks, func(t *tasklogs.Task, stream string) (*tasklogs.Output, error) {
			output, err := a.files.To(who).History(path.Join(t.Directory, stream))
			if errors.Is(err, files.ErrNotFound) && !errors.Is(err, unix.EMFILE) { // The task didn't start, or was just removed.
				err = nil
			}
			return output, err
		})(yield)
	})
	defer body.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	web.CopyLive(w, body)
}

func parseLogQuery(w http.ResponseWriter, r *http.Request) (tasklogs.Query, bool) {
	if !web.Allow(w, r, http.MethodGet) {
		return tasklogs.Query{}, false
	}
	query, err := tasklogs.ParseQuery(web.Query(r))
	if err != nil {
		web.BadRequest("%s", err.Error()).Send(w)
	}
	return query, err == nil
}

// storedTasks returns the selected tasks whose output a reader may view, sorted by their start.
func (a *Agent) storedTasks(who rights.Set, query tasklogs.Query) (selected []tasklogs.Task) {
	running, isActive := map[string]bool{}, map[string]bool{} // by sandbox, and by executor
	active, _ := a.view.Executors(nil)
	for _, executor := range active {
		running[path.Clean(executor.Directory)] = true
		isActive[executor.Executor.GetExecutorId().GetValue()] = true
	}
	maySelect := func(executor string) bool { return query.MaySelect(executor) && (!query.Running || isActive[executor]) }
	for run := range a.view.StoredRuns(maySelect) {
		if run.Owner == nil && !who.SeesAll(rights.AccessSandbox) || run.Owner != nil && !who.MayFor(rights.AccessSandbox, *run.Owner) {
			continue
		}
		for _, task := range tasksOf(run) {
			if task.Running = running[run.Sandbox]; query.Selects(task) {
				task.Started, _ = fileTimes(run.Sandbox)
				_, stdout := fileTimes(path.Join(task.Directory, "stdout"))
				_, stderr := fileTimes(path.Join(task.Directory, "stderr"))
				task.Written = max(stdout, stderr)
				selected = append(selected, task)
			}
		}
	}
	slices.SortStableFunc(selected, func(a, b tasklogs.Task) int { return cmp.Compare(a.Started, b.Started) })
	return selected
}

// maxTaskName keeps the description of a task within the limit of clients.
const maxTaskName = 1024

// tasksOf returns the tasks of a run. Without a checkpoint, it assumes a command task, which has the ID of its executor.
func tasksOf(run view.StoredRun) (list []tasklogs.Task) {
	tasks := run.Tasks
	if len(tasks) == 0 {
		tasks = []*mesos.Task{{TaskId: &mesos.TaskID{Value: &run.ExecutorID}, Name: &run.ExecutorID}}
	}
	owner := cmp.Or(run.Owner, &rights.Owner{Group: rights.GroupOf(run.ExecutorID, nil)})
	mayHaveJobs := secrets.FrameworkGroup(run.Framework) == "" // See AppAndJob.
	for _, t := range tasks {
		name := t.GetName()
		task := tasklogs.Task{
			ID: t.GetTaskId().GetValue(), Name: name[:min(len(name), maxTaskName)], Framework: run.FrameworkID, User: owner.User, Group: owner.Group, Directory: run.Sandbox,
		}
		if run.Executor.GetType() == mesos.ExecutorInfo_DEFAULT && len(run.Tasks) > 0 {
			task.Directory = path.Join(run.Sandbox, "tasks", task.ID)
		}
		app, job := tasklogs.AppAndJob(t, run.Framework)
		task.App, task.Job = app, job[:min(len(job), maxTaskName)]
		if parts := strings.Split(task.ID, ":"); len(run.Tasks) == 0 && len(parts) > 4 && parts[0] == "ct" && mayHaveJobs {
			task.Job = parts[3]
		}
		list = append(list, task)
	}
	return list
}

// fileTimes returns when a file was created and last written, in nanoseconds since 1970; 0 if this is unknown.
func fileTimes(name string) (created, written int64) {
	var status unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME|unix.STATX_MTIME, &status) != nil {
		return 0, 0
	}
	return status.Btime.Sec*1e9 + int64(status.Btime.Nsec), status.Mtime.Sec*1e9 + int64(status.Mtime.Nsec)
}

// The master's response is held in memory, so it contains only the last lines, and only the beginning of long ones.
const (
	defaultLogLines = 1000
	maxLogLines     = 10_000
	maxLogLine      = 16 << 10
)

type logLine struct {
	Time      int64  `json:"time"`
	Host      string `json:"hostname"`
	Framework string `json:"framework_id"`
	Task      string `json:"task_id"`
	Name      string `json:"name"`
	Stream    string `json:"stream"`
	Text      string `json:"text"`
}

// taskLogs searches the output on all agents, for browsers that can only reach the master. With hosts=true, it only lists
// the agents, for clients that query them directly.
func (m *Master) taskLogs(w http.ResponseWriter, r *http.Request) {
	if !m.leads(w, r) {
		return
	}
	if web.Query(r).Get("hosts") == "true" {
		web.JSON(w, r, web.NewBody(web.PlainJSON(m.logHosts())))
		return
	}
	query, ok := parseLogQuery(w, r)
	if !ok {
		return
	}
	limit := min(cmp.Or(query.Last, defaultLogLines), maxLogLines)
	query.Last = limit + 1 // One more line shows that there are earlier ones.
	found := tasklogs.Find(r.Context(), m.selectedHosts(r), m.getLogs(r), query)
	// An agent can have fewer restrictions than the master.
	found.Tasks = slices.DeleteFunc(found.Tasks, func(t *tasklogs.Task) bool {
		return !access.Rights(r).MayFor(rights.AccessSandbox, rights.Owner{User: t.User, Group: t.Group})
	})
	result := struct {
		Lines    []logLine `json:"lines"`
		More     bool      `json:"more"`
		Tasks    int       `json:"tasks"`
		Failures []string  `json:"failures"`
	}{Lines: []logLine{}, Failures: []string{}}
	for _, task := range found.Tasks {
		if query.Covers(*task) {
			result.Tasks++
		}
	}
	for lines := range found.Search(r.Context()) {
		for line := range bytes.Lines(lines.Text) {
			t, text := lines.Task, string(line[:min(len(line)-1, maxLogLine)])
			if len(line)-1 > maxLogLine {
				text += "…"
			}
			result.Lines = append(result.Lines, logLine{lines.Time, t.Host.Name, t.Framework, t.ID, cmp.Or(t.App, t.Job, t.Name), lines.Stream, text})
		}
	}
	if result.More = int64(len(result.Lines)) > limit; result.More {
		result.Lines = result.Lines[1:]
	}
	for _, failure := range found.Failures {
		result.Failures = append(result.Failures, failure.Error())
	}
	web.JSON(w, r, web.NewBody(web.PlainJSON(result)))
}

// logHosts returns the registered agents, and the hosts from which none is registered at the moment.
func (m *Master) logHosts() []*tasklogs.Host {
	hosts, known := []*tasklogs.Host{}, map[string]bool{}
	add := func(id, name, pid string) {
		if pid != "" || !known[name] {
			hosts, known[name] = append(hosts, &tasklogs.Host{ID: id, Name: name, PID: pid}), true
		}
	}
	for _, agent := range m.view.Agents(nil) {
		info := agent.Fact.GetAgent()
		add(info.GetId().GetValue(), info.GetHostname(), state.PID(agent.Fact.GetPid()))
	}
	for _, info := range m.view.RecoveringAgents(nil) {
		add(info.GetId().GetValue(), info.GetHostname(), "")
	}
	for _, lost := range m.view.LostAgents() {
		add(lost.AgentId.GetValue(), cmp.Or(lost.Hostname, lost.AgentId.GetValue()), "")
	}
	return hosts
}

// getLogs returns a function that sends requests to agents on behalf of a client.
func (m *Master) getLogs(r *http.Request) tasklogs.Get {
	return func(ctx context.Context, host *tasklogs.Host, path string) (io.ReadCloser, error) {
		answer, err := m.toAgents.Get(ctx, r, actors.AddressOf(host.PID), path)
		if err != nil {
			return nil, fmt.Errorf("its agent doesn't respond: %s", handler.Reason(ctx, err))
		}
		if answer.StatusCode == http.StatusOK {
			return answer.Body, nil
		}
		answer.Body.Close()
		if answer.StatusCode == http.StatusNotFound {
			return nil, tasklogs.ErrUnsupported
		}
		return nil, fmt.Errorf("its agent responds with %s", answer.Status)
	}
}
